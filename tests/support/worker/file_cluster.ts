/** Helpers for tests of results in files. */

import { readdirSync, statSync } from "node:fs";
import { basename } from "node:path";
import type { Client, Future } from "../../../mod.ts";
import { rangeName } from "../../../protocol/messages/types/part_ranges.ts";
import { TestProcess } from "../processes.ts";
import type * as tasks from "./file_tasks.ts";

const TASKS = import.meta.resolve("./file_tasks.ts");

/** Calls a function of `file_tasks.ts` on a worker; on any, if `worker` is undefined. */
export function call(
  client: Client,
  worker: string | undefined,
  name: keyof typeof tasks,
  ...args: unknown[]
): Future<unknown> {
  const options = { key: `${name}-${crypto.randomUUID()}`, ...worker !== undefined && { workers: [worker] } };
  const run = async (url: string, name: string, args: unknown[]): Promise<unknown> =>
    await (await import(url))[name](...args);
  return client.with(options).submit(run, TASKS, name, args);
}

/** Returns the argument that stands for a range of a result's parts. */
export function range(parts: Future<unknown>, start: number, end: number): Record<string, Future<unknown>> {
  return { [rangeName([start, end])]: parts };
}

/** Returns the paths of the files in a worker's local directory that have any bytes, with their sizes. */
export function filesIn(directory: string): Map<string, number> {
  try {
    const paths = readdirSync(directory, { recursive: true }).map((name) => `${directory}/${name}`);
    return new Map(paths.flatMap((path) => {
      const facts = statSync(path);
      return facts.isFile() && facts.size > 0 ? [[path, facts.size] as const] : [];
    }));
  } catch {
    return filesIn(directory); // one was deleted meanwhile
  }
}

/**
 * Starts a worker process with 500 MB of memory, which has the name of its new local directory.
 *
 * @param diskBytes Makes that directory a private file system of this size, which needs root.
 */
export async function startDiskWorker(
  scheduler: string,
  folder: string,
  diskBytes?: number,
): Promise<TestProcess> {
  await Deno.mkdir(folder);
  const flags = ["--name", basename(folder), "--nthreads", "1", "--no-nanny", "--memory-limit", "500MB"];
  const entry = import.meta.resolve("../../../worker.ts");
  const own = [
    Deno.execPath(),
    "run",
    "-A",
    "--no-lock",
    entry,
    scheduler,
    ...flags,
    "--local-directory",
    folder,
  ] as const;
  const mount = `mount -t tmpfs -o size=${diskBytes} tmpfs ${folder} && exec "$@"`;
  const worker = new TestProcess({
    command: diskBytes === undefined ? own : ["unshare", "--mount", "sh", "-c", mount, "sh", ...own],
  });
  await worker.line(/Registered to:/);
  return worker;
}
