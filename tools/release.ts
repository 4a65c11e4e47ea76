/**
 * Prepares a release: builds the npm tarball in the checkout's root, and runs a dry run of publishing to JSR.
 * With `--publish`, it publishes to JSR instead, if the tarball was built (`docs/internals/releasing.md`).
 *
 * Run with `deno task release`. It needs `npm`.
 */

import { toolFlags } from "./common/flags.ts";
import { readManifest, root } from "./common/package.ts";
import { pathWithDeno, printLine, run } from "./common/run.ts";
import { checkPublish } from "./release/publish.ts";

/** Builds the tarball, and returns whether that worked. npm runs `release/npm_dist.ts` for its contents. */
async function packForNpm(): Promise<boolean> {
  const command = ["npm", "pack", "--loglevel=warn"] as const;
  const { code, output } = await run(command, { cwd: root, env: { PATH: pathWithDeno() }, quiet: true });
  printLine(code === 0 ? `npm: built ${/^\S+\.tgz$/m.exec(output)?.[0]}` : output.trimEnd());
  return code === 0;
}

/** Publishes to JSR, or only checks the package, and returns whether that worked. */
async function sendToJsr(publishes: boolean): Promise<boolean> {
  const { files, problems, output, downloadFailure } = await checkPublish(publishes);
  if (downloadFailure !== undefined) {
    printLine(`JSR: not checked, because Deno could not download its publishing tool: ${downloadFailure}`);
    return false;
  }
  if (problems.length > 0 || publishes) printLine(output.trimEnd());
  for (const problem of problems) printLine(problem);
  const { name, version } = await readManifest();
  const outcome = problems.length > 0 ? "has problems" : publishes ? "is published" : "can be published";
  printLine(`JSR: ${name}@${version} ${outcome} (${files.length} files)`);
  return problems.length === 0;
}

const { on } = toolFlags(Deno.args, { publish: { type: "boolean", help: "Publish to JSR" } });
Deno.exit(await packForNpm() && await sendToJsr(on["publish"] === true) ? 0 : 1);
