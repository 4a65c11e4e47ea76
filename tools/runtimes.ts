/**
 * Runs the tests of clients on Node and Bun. Both are installed into the user's cache, and this package
 * into an empty folder for each, as users install it.
 *
 * Run with `deno task test:runtimes`; further arguments are passed to `deno test`.
 *
 * @module
 */

import { installAll, VARIABLE } from "../tests/support/runtimes/installed.ts";
import { root } from "./package.ts";
import { run, say, TIME_LIMIT } from "./run.ts";
import { closingLine, type Counts, denoCounts, none } from "./summary.ts";

const broke: Counts = { ...none, failed: 1 };

async function main(args: readonly string[]): Promise<Counts> {
  await using installed = await installAll();
  const files = ["clients.ts", "matrix.ts", "switches.ts"].map((name) => `tests/runtimes/${name}`);
  const { code, output } = await run([
    Deno.execPath(),
    "test",
    "-A",
    ...TIME_LIMIT,
    "--parallel",
    ...args,
    ...files,
  ], {
    cwd: root,
    env: { [VARIABLE]: JSON.stringify(installed.all), NO_COLOR: "1" },
    limit: 15, // for what hangs: a busy machine takes several times as long as an idle one
  });
  const counts = denoCounts(output) ?? none;
  return counts.failed === 0 && (code !== 0 || counts.passed === 0) ? broke : counts;
}

if (import.meta.main) {
  const counts = await main(Deno.args).catch((error) => {
    say(error instanceof Error ? error.message : String(error));
    return broke;
  });
  say("");
  say(closingLine(counts));
  Deno.exit(counts.failed === 0 ? 0 : 1);
}
