/** Which errors make a task run again. */

import { assertEquals } from "@std/assert";
import type { RetryPolicy, TaskError } from "../../mod.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";

Deno.test("A retry policy matches errors by instanceof against its classes", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const attempts = async (errors: NonNullable<RetryPolicy["errors"]>, fails: () => void) => {
    const retrying = cluster.client.with({ retries: { times: 1, delay: 0, errors }, pure: false });
    return (await retrying.submit(fails).exception() as TaskError).remoteTask.attempt;
  };
  const ownError = () => {
    class HttpError extends TypeError {}
    throw new HttpError("busy");
  };
  const timeout = () => {
    throw new DOMException("late", "TimeoutError");
  };
  class HttpError extends TypeError {}
  for (const error of [HttpError, TypeError, Error]) assertEquals(await attempts([error], ownError), 2);
  for (const error of [DOMException, "TimeoutError"]) assertEquals(await attempts([error], timeout), 2);
  assertEquals([await attempts([RangeError], ownError), await attempts([HttpError], timeout)], [1, 1]);
});
