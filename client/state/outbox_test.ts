import { assertEquals } from "@std/assert";
import type { GraphAnnotations, TaskRow } from "../../messages/client_scheduler.ts";
import type { FunctionHash, Key } from "../../messages/common.ts";
import type { RetryPolicy } from "../../messages/retry_policy.ts";
import { Outbox } from "./outbox.ts";

const fn = { hash: "aa" as FunctionHash, body: new Uint8Array([1]) };

Deno.test("Outbox gives no task an annotation of its neighbour, whichever that is", () => {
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

/**
 * Returns the messages for some steps. `+x<y` submits `x` with the input `y`, `?x` asks for it, `-x` releases
 * it when it has finished, and `~x` before that.
 */
function messagesOf(steps: string, tellsNumbers = true): string {
  const outbox = new Outbox(tellsNumbers);
  for (const step of steps.split(" ")) {
    const [key, ...inputs] = step.slice(1).split("<") as [Key, ...Key[]];
    const row: TaskRow = [key, new Uint8Array(), inputs.map((input, i) => [input, i])];
    if (step.startsWith("+")) outbox.addTask(fn, row, {}, true);
    else if (step.startsWith("?")) outbox.desire([key]);
    else outbox.releaseKey(key, step.startsWith("-"));
  }
  return outbox.take().map((message) => {
    if (message.op === "update-graph") return `+${message.groups[0]?.tasks.map(([key]) => key)}`;
    return message.op === "client-releases-keys" ? `-${message.keys}` : "?";
  }).join(" ");
}

Deno.test("Outbox makes two messages of submits and releases that alternate", () => {
  assertEquals(messagesOf("-a +x -b +y<m -c +z"), "-a,b,c +x,y,z");
});

Deno.test("Outbox lets no release pass what may need its key", () => {
  assertEquals(messagesOf("-a +b -b +b"), "-a +b -b +b");
  assertEquals(messagesOf("-a +x<b -b +y -x"), "-a +x -b,x +y");
  assertEquals(messagesOf("-a +x ~b"), "-a +x -b", "x may be running for b");
  assertEquals(messagesOf("-a ?b +x -b"), "-a ? +x -b");
  assertEquals(messagesOf(`-a +x${"<m".repeat(2000)}<b -b`), "-a +x -b");
});

Deno.test("Outbox keeps tasks apart for Dask's scheduler, which would cancel all for one", () => {
  assertEquals(messagesOf("-a +x -b +y", false), "-a +x -b +y");
});
