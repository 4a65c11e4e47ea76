/** Metrics of a running Dask, and of a cluster of this package. */

import { assertEquals } from "@std/assert";
import { pythonProgram } from "../support/python.ts";
import { compareMetrics } from "../../tools/metrics.ts";

Deno.test("every metric of Dask's is here with its type and labels, or has a note", async () => {
  const [, problems] = await compareMetrics(pythonProgram());
  assertEquals(problems, []);
});
