/**
 * Runs the tests of compatibility with earlier versions, which are taken from the git history.
 *
 * Run with `deno task test:compat`; further arguments are passed to `deno test`.
 *
 * @module
 */

import { root } from "./package.ts";
import { run, say, TIME_LIMIT } from "./run.ts";
import { closingLine, type Counts, denoCounts, none } from "./summary.ts";

/** Their names do not end in `_test.ts`, because `deno task test` must work without the git history. */
const MODULES = ["api.ts", "flags.ts", "routes.ts", "peers.ts"].map((name) => `tests/compat/${name}`);

async function main(args: readonly string[]): Promise<Counts> {
  // `deno task test` checks the types.
  const command = [Deno.execPath(), "test", "-A", "--no-check", ...TIME_LIMIT, ...args, ...MODULES] as const;
  const { code, output } = await run(command, {
    cwd: root,
    env: { NO_COLOR: "1" },
    limit: 15, // for a test that hangs: a busy machine takes several times as long as an idle one
  });
  const counts = denoCounts(output) ?? none;
  return counts.failed === 0 && (code !== 0 || counts.passed === 0) ? { ...counts, failed: 1 } : counts;
}

if (import.meta.main) {
  const counts = await main(Deno.args);
  say("");
  say(closingLine(counts));
  Deno.exit(counts.failed === 0 ? 0 : 1);
}
