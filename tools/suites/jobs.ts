/**
 * Runs the tests of the programs in `examples/`, and of real packages in tasks. They are a suite of their own
 * because two of the programs download large npm packages, and one a model. `deno.json` excludes those two,
 * and they run with `--no-lock`, so that no other check or test needs these packages.
 *
 * Run with `deno task test jobs`; further arguments are passed to `deno test`.
 */

import { exitWithCounts, runSuiteModules } from "./suite_runner.ts";

await exitWithCounts(() => runSuiteModules("jobs", Deno.args));
