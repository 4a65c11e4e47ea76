/**
 * Runs the tests against Python's `distributed`, which it installs into a virtual environment in the user's
 * cache.
 *
 * Run with `deno task test interop`; further arguments are passed to `deno test`.
 */

import { exitWithCounts, runSuiteModules } from "./suite_runner.ts";
import { pythonWithDask, QUICK_PYTHON } from "../setup/python.ts";

await exitWithCounts(async () => {
  const python = await pythonWithDask();
  const oldest = await pythonWithDask("requirements-oldest.txt");
  const env = { ...QUICK_PYTHON, DASK_PYTHON: python, DASK_PYTHON_OLDEST: oldest };
  return await runSuiteModules("interop", Deno.args, env);
});
