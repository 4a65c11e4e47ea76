import { assertEquals } from "@std/assert";
import type { GraphAnnotations, TaskRow } from "../../messages/client_scheduler.ts";
import type { FunctionHash } from "../../messages/common.ts";
import type { RetryPolicy } from "../../messages/retry_policy.ts";
import { Outbox } from "./outbox.ts";

Deno.test("Outbox gives no task an annotation of its neighbour, whichever that is", () => {
  const fn = { hash: "aa" as FunctionHash, body: new Uint8Array([1]) };
  const all: Required<GraphAnnotations> = {
    ...{ priority: 1, workers: ["x"], allow_other_workers: true, retries: 1, resources: { gpu: 1 } },
    ...{ retry_policy: {} as RetryPolicy, actor: true, timeout: 1, permissions: {}, own: { a: 1 } },
  };
  for (const [name, value] of Object.entries(all)) {
    const outbox = new Outbox(true);
    const given = [{}, { [name]: value }, {}];
    for (const annotations of given) outbox.addTask(fn, [] as unknown as TaskRow, annotations, true);
    assertEquals(outbox.take().map((graph) => graph.op === "update-graph" && graph.annotations), given);
  }
});
