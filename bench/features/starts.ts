/** The start of `dask` commands and of a local cluster, compared with Python's. */

import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import type { Certificates } from "../../tests/support/clusters/certificates.ts";
import { TestProcess } from "../../tests/support/processes.ts";
import { type Cluster, type Kind, printedBy } from "../clusters.ts";
import { type Comparison, type Run, timed } from "./comparison.ts";

type Command = readonly [string, ...string[]];

const DENO = [Deno.execPath(), "run", "-A", "--no-lock"] as const;

function pathOf(file: string): string {
  return fileURLToPath(new URL(file, import.meta.url));
}

/** Times a command up to a line of its output, and then ends it. */
async function until(line: RegExp, stream: "stdout" | "stderr", command: Command): Promise<Run> {
  await using stack = new AsyncDisposableStack();
  return await timed(async () => void await stack.use(new TestProcess({ command })).line(line, { stream }));
}

/** Returns the comparisons. Workers register with `clusters`. */
export function starts(
  python: string,
  certificates: Certificates,
  clusters: Readonly<Record<Kind, Cluster>>,
): Comparison[] {
  const both = (title: string, run: (dask: Command, kind: Kind) => Promise<Run>): Comparison => ({
    title,
    ours: () => run([...DENO, pathOf("../../dask.ts")], "deno"),
    baseline: () => run([`${dirname(python)}/dask`], "python"),
  });
  const scheduler = [
    "--host",
    "127.0.0.1",
    "--port",
    "0",
    "--no-dashboard",
    ...certificates.flags("scheduler"),
  ];
  const worker = ["--nthreads", "1", "--nworkers", "1", "--no-dashboard", ...certificates.flags("worker")];
  return [
    both("`dask --help`", (dask) => until(/scheduler/, "stdout", [...dask, "--help"])),
    both(
      "`dask scheduler`, until it listens",
      (dask) => until(/Scheduler at:/, "stderr", [...dask, "scheduler", ...scheduler]),
    ),
    both(
      "`dask worker` with a nanny, until it has registered",
      (dask, kind) =>
        until(/Registered to:/, "stderr", [...dask, "worker", clusters[kind].address, ...worker]),
    ),
    both(
      "a program that runs one task on a local cluster",
      (_, kind) =>
        timed(() =>
          printedBy({
            command: kind === "deno" ? [...DENO, pathOf("one_task.ts")] : [python, pathOf("one_task.py")],
          })
        ),
    ),
  ];
}
