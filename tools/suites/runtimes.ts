/**
 * Runs the tests of clients on Node and Bun. Installs both runtimes into the user's cache, and this package
 * into an empty folder for each of them, the way users install it.
 *
 * Run with `deno task test runtimes`; further arguments are passed to `deno test`.
 */

import { installAll, VARIABLE } from "../../tests/support/runtimes/installed.ts";
import { exitWithCounts, runSuiteModules } from "./suite_runner.ts";

await exitWithCounts(async () => {
  await using installed = await installAll();
  const env = { [VARIABLE]: JSON.stringify(installed.all) };
  return await runSuiteModules("runtimes", ["--parallel", ...Deno.args], env);
});
