/**
 * Runs the tests of Tables. They are a suite of their own because they load DuckDB, which Deno would add to
 * `deno.lock`, and then download for everyone.
 *
 * Run with `deno task test table`; further arguments are passed to `deno test`.
 */

import { exitWithCounts, runSuiteModules } from "./suite_runner.ts";

await exitWithCounts(() => runSuiteModules("table", ["--no-lock", ...Deno.args]));
