/**
 * Runs the tests of compatibility with earlier versions, which are taken from the git history.
 *
 * Run with `deno task test compat`; further arguments are passed to `deno test`.
 *
 * @module
 */

import { exitWithCounts, runSuiteModules } from "./suite_runner.ts";

// `deno task test` checks the types.
await exitWithCounts(() => runSuiteModules("compat", ["--no-check", ...Deno.args]));
