import { assert, assertEquals } from "@std/assert";
import { makeCertificates } from "../clusters.ts";
import { bareCluster, bareFirstResult, bareGather } from "./bare.ts";

// Only whether they work: the programs check their results, and fail otherwise.
Deno.test("bareCluster, bareFirstResult and bareGather each come to a time, and leave no process", async () => {
  await using certificates = await makeCertificates();
  const { scheduler, worker, tasks } = await bareCluster(certificates, 300, 10);
  assertEquals(tasks.length, 300);
  // Each returns only when the output of all its processes has ended.
  const others = [await bareFirstResult(certificates), await bareGather(certificates, 1e6 + 1)];
  assert([scheduler, worker, ...tasks, ...others].every((seconds) => seconds > 0));
});
