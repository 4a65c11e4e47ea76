import { assertEquals } from "@std/assert";
import type {
  GraphAnnotations,
  TaskRow,
  UpdateGraph,
} from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import type { RetryPolicy } from "../../protocol/messages/types/retry_policy.ts";
import { Outbox } from "./outbox.ts";

const fn = { hash: "aa" as FunctionHash, body: new Uint8Array([1]) };

/** Adds a task with each of `given`. Returns the options of the tasks of each graph. */
function optionsSent(given: readonly GraphAnnotations[], sendsAcks = true): unknown[][] {
  const outbox = new Outbox(sendsAcks);
  for (const annotations of given) outbox.addTask(fn, [] as unknown as TaskRow, annotations, true);
  return (outbox.take() as UpdateGraph[]).map(({ groups, annotations, variants }) =>
    groups.flatMap(({ tasks, variant = -1 }) => tasks.map(() => variants?.[variant] ?? annotations))
  );
}

Deno.test("Outbox gives no task an annotation of its neighbour, whichever that is", () => {
  const all: Required<GraphAnnotations> = {
    ...{ priority: 1, workers: ["x"], allow_other_workers: true, retries: 1, resources: { gpu: 1 } },
    ...{ retry_policy: {} as RetryPolicy, actor: true, timeout: 1, permissions: {}, own: { a: 1 } },
    limit: { concurrency: 1 },
    pure: true,
    named: true,
    rerun: false,
  };
  for (const [name, value] of Object.entries(all)) {
    const given = [{}, { [name]: value }, {}];
    const apart = given.map((annotations) => [annotations]);
    assertEquals(optionsSent(given), name === "priority" || name === "rerun" ? apart : [given]);
    assertEquals(optionsSent(given, false), apart, "for Dask's scheduler");
  }
});

Deno.test("Outbox keeps graphs of tasks that may not rerun too small to be split", () => {
  const sizes = (annotations: GraphAnnotations) =>
    optionsSent(Array(1200).fill(annotations)).map(({ length }) => length);
  assertEquals([sizes({ rerun: false }), sizes({})], [[500, 500, 200], [1200]]);
});

Deno.test("Outbox puts up to 16 different sets of options into one graph, however often each comes", () => {
  const options = (kinds: number) => Array.from({ length: 32 }, (_, i) => ({ own: { ids: [i % kinds] } }));
  assertEquals(optionsSent(options(16)), [options(16)]);
  assertEquals(optionsSent(options(32)), [options(32).slice(0, 16), options(32).slice(16)]);
});

/**
 * Returns the messages for some steps. `+x<y` submits `x` with the input `y`, `?x` asks for it, `-x` releases
 * it when it has finished, and `~x` before that.
 */
function messagesOf(steps: string, sendsAcks = true): string {
  const outbox = new Outbox(sendsAcks);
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

Deno.test("Outbox lets no release overtake a task that may need its key", () => {
  assertEquals(messagesOf("-a +b -b +b"), "-a +b -b +b");
  assertEquals(messagesOf("-a +x<b -b +y -x"), "-a +x -b,x +y");
  assertEquals(messagesOf("-a +x ~b"), "-a +x -b", "x may be running for b");
  assertEquals(messagesOf("-a ?b +x -b"), "-a ? +x -b");
  assertEquals(messagesOf(`-a +x${"<m".repeat(2000)}<b -b`), "-a +x -b");
});

Deno.test("Outbox keeps tasks apart for Dask's scheduler, which would cancel all for one", () => {
  assertEquals(messagesOf("-a +x -b +y", false), "-a +x -b +y");
});

Deno.test("Outbox gives options that name very many workers a graph of their own", () => {
  const many = { workers: Array.from({ length: 101 }, (_, i) => `${i}`) };
  assertEquals(optionsSent([{}, many, many, {}]), [[{}], [many, many], [{}]]);
});
