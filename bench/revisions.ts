/** Copies git revisions of this package to temporary folders, so that they can be compared. */

import { type Ran, run } from "../tools/common/run.ts";

/**
 * The benchmark programs that are copied into each revision, so that both run the same code. They use only
 * the public API.
 */
const DRIVERS = ["everyday.ts", "starts.ts", "workload_client.ts", "workloads.ts"] as const;

/** A copy of a revision. */
export interface Revision {
  /** Description of the revision, for the report. */
  readonly title: string;
  /** Folder of the copy, with a trailing slash. */
  readonly root: URL;
  /** The `*_bench.ts` files, relative to `root`. */
  readonly benchmarks: readonly string[];
}

/**
 * Copies `revision` of the checkout `repository` to `folder`. Without `revision`, copies the working tree,
 * including uncommitted files, without ignored ones. The checkout and its index are not changed.
 */
export async function copyRevision(
  repository: URL,
  folder: URL,
  revision: string | undefined,
): Promise<Revision> {
  const index = await Deno.makeTempDir();
  try {
    const git = async (...args: string[]): Promise<string> => {
      const env = { GIT_INDEX_FILE: `${index}/index` };
      return succeeded(
        await run(["git", ...args], { cwd: repository, env, quiet: true }),
        `git ${args.join(" ")}`,
      );
    };
    const title = revision === undefined
      ? "the working tree"
      : await git("log", "-1", "--format=%h (%s)", "--end-of-options", revision, "--");
    await (revision === undefined ? git("add", "--all") : git("read-tree", `${revision}^{commit}`));
    await git("checkout-index", "--all", `--prefix=${folder.pathname}`);
    const files = (await git("ls-files")).split("\n");
    return { title, root: folder, benchmarks: files.filter((file) => file.endsWith("_bench.ts")) };
  } finally {
    await Deno.remove(index, { recursive: true });
  }
}

/** Adds the benchmark programs to a copy, and fills Deno's cache, so that no round pays for compilation. */
export async function prepare({ root, benchmarks }: Revision): Promise<void> {
  await Deno.mkdir(new URL("bench/", root), { recursive: true });
  for (const name of DRIVERS) {
    await Deno.copyFile(new URL(name, import.meta.url), new URL(`bench/${name}`, root));
  }
  const programs = [
    "scheduler.ts",
    "worker.ts",
    "bench/everyday.ts",
    "bench/starts.ts",
    "bench/workload_client.ts",
    ...benchmarks,
  ];
  succeeded(
    await run([Deno.execPath(), "cache", "--quiet", ...programs], { cwd: root, quiet: true }),
    `deno cache in ${root.pathname}`,
  );
}

/** Returns the output of a command. Throws an `Error` with it if the command `what` has failed. */
export function succeeded({ code, output }: Ran, what: string): string {
  if (code !== 0) throw new Error(`"${what}" failed:\n${output}`);
  return output.trim();
}
