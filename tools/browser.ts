/**
 * Runs the tests of the dashboard in a real browser. Where there is no Chromium, and none can be installed,
 * it says so, and they count as skipped.
 *
 * Run with `deno task test:browser`; further arguments are passed to `deno test`.
 *
 * @module
 */

import { CHROMIUM, findChromium } from "./chromium.ts";
import { root } from "./package.ts";
import { run, say, TIME_LIMIT } from "./run.ts";
import { closingLine, type Counts, denoCounts, none, skipLine } from "./summary.ts";

/** What they are: no other run takes them for tests. */
const TESTS = ["tests/browser/dashboard.ts"];

async function main(args: readonly string[]): Promise<Counts> {
  const chromium = await findChromium();
  if (chromium === undefined) {
    say(skipLine("browser tests", "Chromium is not installed"));
    return { ...none, skipped: 1 };
  }
  const { code, output } = await run([Deno.execPath(), "test", "-A", ...TIME_LIMIT, ...args, ...TESTS], {
    cwd: root,
    env: { [CHROMIUM]: chromium, NO_COLOR: "1" },
    limit: 15, // for what hangs: a busy machine takes several times as long as an idle one
  });
  const counts = denoCounts(output) ?? none;
  return counts.failed === 0 && (code !== 0 || counts.passed === 0) ? { ...none, failed: 1 } : counts;
}

if (import.meta.main) {
  const counts = await main(Deno.args);
  say("");
  say(closingLine(counts));
  Deno.exit(counts.failed === 0 ? 0 : 1);
}
