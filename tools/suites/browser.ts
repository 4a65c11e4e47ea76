/**
 * Runs the dashboard's tests in a real browser. They count as skipped if Chromium is missing and cannot be
 * installed.
 *
 * Run with `deno task test browser`; further arguments are passed to `deno test`.
 */

import { CHROMIUM, findChromium } from "../setup/chromium.ts";
import { printLine } from "../common/run.ts";
import { exitWithCounts, runSuiteModules } from "./suite_runner.ts";
import { none, skipLine } from "../common/summary.ts";

await exitWithCounts(async () => {
  const chromium = await findChromium();
  const args = ["--no-lock", ...Deno.args]; // a test runs a Table, whose DuckDB must stay out of `deno.lock`
  if (chromium !== undefined) return await runSuiteModules("browser", args, { [CHROMIUM]: chromium });
  printLine(skipLine("browser tests", "Chromium is not installed"));
  return { ...none, skipped: 1 };
});
