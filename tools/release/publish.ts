/**
 * Copies the files that would be published to a folder, and runs a dry run of publishing there. Only
 * warnings about the dynamic imports that load tasks are accepted.
 */

import { pathToFileURL } from "node:url";
import { stage } from "../common/package.ts";

/** Result of a dry run. */
export interface PublishResult {
  /** Files that would be published. */
  readonly files: readonly string[];
  /** Problems that prevent publishing. */
  readonly problems: readonly string[];
  /** Output of the dry run. */
  readonly output: string;
  /** Why the dry run could not start: Deno failed to download its publishing tool. Otherwise undefined. */
  readonly downloadFailure: string | undefined;
}

/**
 * Runs the dry run, or publishes. For publishing, the real packages of the registry replace the stand-ins.
 */
export async function checkPublish(publishes = false): Promise<PublishResult> {
  const folder = await Deno.makeTempDir({ prefix: "dask-stage-" });
  try {
    const base = pathToFileURL(`${folder}/`);
    const files = await stage(base, !publishes);
    const { code, stderr, stdout } = await new Deno.Command(Deno.execPath(), {
      // `deno check` has checked the types of the checkout.
      args: ["publish", "--allow-dirty", ...publishes ? [] : ["--dry-run", "--no-check"]],
      cwd: new URL("package/", base),
      env: { NO_COLOR: "1" },
      stdin: "null",
    }).output();
    const decoder = new TextDecoder();
    const output = decoder.decode(stdout) + decoder.decode(stderr);
    const downloadFailure = code === 0 || publishes ? undefined : failedDownload(output);
    const problems: string[] = [];
    if (downloadFailure === undefined) {
      problems.push(...warnings(output).filter((problem) => !isTaskLoading(problem)));
      if (code !== 0) problems.push(`deno publish ended with ${code}`);
    }
    for (const path of ["LICENSE", "README.md", "deno.json"]) {
      if (!files.includes(path)) problems.push(`${path} is missing from what would be published`);
    }
    return { files, problems, output, downloadFailure };
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/**
 * Returns the reason, on one line, if the output of `deno publish` says that Deno could not download the jsr
 * CLI, which it runs to publish. Returns undefined for every other failure.
 */
export function failedDownload(output: string): string | undefined {
  const found = /^error: (Failed (?:resolving|downloading) the jsr CLI.*)(?:\s+Caused by:\s+(?:0: )?(.+))?/m
    .exec(output);
  if (found === null) return undefined;
  const [, what, cause] = found;
  return cause === undefined ? what : `${what}: ${cause}`;
}

/** Returns the warnings and errors in the output of `deno publish`, without their explanations. */
export function warnings(output: string): string[] {
  const found: string[] = [];
  const start = /^(?=warning\[|error\[|Warning |error: )/m;
  for (const block of output.split(start)) {
    if (block.search(start) === 0) found.push(block.split("\n\n")[0]?.trim() ?? block);
  }
  return found;
}

/** Whether a warning is about imports of tasks and preloads, whose URLs come from users. */
function isTaskLoading(problem: string): boolean {
  return problem.startsWith("warning[unanalyzable-dynamic-import]") &&
    /\/package\/runtime\/modules\/import_module\.ts:/.test(problem);
}
