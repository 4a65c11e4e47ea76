/** The common part of the suites that run `deno test` after a set-up of their own. */

import { gateModules } from "../common/commit_sample.ts";
import { checkoutFiles, root } from "../common/package.ts";
import { printLine, run, TEST_SILENCE_MINUTES, TIME_LIMIT } from "../common/run.ts";
import { closingLine, type Counts, denoCounts, none } from "../common/summary.ts";
import { type PROGRAM_FOLDERS, programModules } from "./test_suites.ts";

/**
 * Runs the test modules of a suite, and returns their counts.
 *
 * @param args Additional arguments of `deno test`.
 * @param env Additional environment variables.
 * @param wrapper A command that runs the command in its further arguments.
 */
export async function runSuiteModules(
  suite: keyof typeof PROGRAM_FOLDERS,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
  wrapper: readonly [] | readonly [string, ...string[]] = [],
): Promise<Counts> {
  const modules = gateModules(programModules(await checkoutFiles(), suite));
  if (modules.length === 0) throw new Error(`The suite ${suite} has no test modules`);
  const command = [Deno.execPath(), "test", "-A", ...TIME_LIMIT, ...args, ...modules] as const;
  const { code, output } = await run([...wrapper, ...command], {
    cwd: root,
    env: { ...env, NO_COLOR: "1" },
    silenceLimit: TEST_SILENCE_MINUTES,
  });
  const counts = denoCounts(output) ?? none;
  // A run can fail without a failed test: because of a leak, a module that does not load, or no tests.
  return counts.failed === 0 && (code !== 0 || counts.passed === 0) ? { ...counts, failed: 1 } : counts;
}

/** Runs `main`, prints `N passed, N failed`, and exits. An exception counts as one failure. */
export async function exitWithCounts(main: () => Promise<Counts>): Promise<never> {
  const counts = await main().catch((error) => {
    printLine(error instanceof Error ? error.message : String(error));
    return { ...none, failed: 1 };
  });
  printLine(`\n${closingLine(counts)}`);
  Deno.exit(counts.failed === 0 ? 0 : 1);
}
