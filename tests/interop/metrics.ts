/** Metrics of a running Dask, and of a cluster of this package. */

import { assertEquals } from "@std/assert";
import { pythonProgram } from "../support/python/python.ts";
import { compareMetrics } from "../../tools/docs/metrics.ts";

Deno.test("every Dask metric is exported with the same type and labels, or has a note that explains why not", async () => {
  const [, problems] = await compareMetrics(pythonProgram());
  assertEquals(problems, []);
});
