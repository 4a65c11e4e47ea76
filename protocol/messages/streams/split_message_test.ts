import { assert, assertEquals, assertMatch } from "@std/assert";
import { decodeError, encodeError } from "../../values/errors/remote_error.ts";
import { Serialized } from "../../msgpack/serialized.ts";
import { CLIENT_STREAM, taskCount, type UpdateGraph } from "./client_to_scheduler.ts";
import { CLIENT_REPORTS } from "./scheduler_to_client.ts";
import type { FunctionHash, Key } from "../types/field_validators.ts";
import type { StreamTable } from "../types/operation_table.ts";
import { splitMap, splitMessage } from "./split_message.ts";
import { WORKER_COMMANDS } from "./scheduler_to_worker.ts";
import { WORKER_STREAM } from "./worker_to_scheduler.ts";

const row = (key: string) => [key as Key, new Uint8Array(1), []] as const;
const hash = (name: string) => name as FunctionHash;

/** Splits messages until nothing can be split. */
function smallest<Message extends { readonly op: string }>(table: StreamTable, message: Message): Message[] {
  const parts = splitMessage(table, message);
  return parts.length === 0 ? [message] : parts.flatMap((part) => smallest(table, part));
}

Deno.test("splitMessage keeps the tasks of a graph in order, after its functions", () => {
  const graph = {
    op: "update-graph",
    groups: [
      { function: hash("f"), tasks: ["a", "b", "c"].map(row) },
      { function: hash("g"), tasks: ["d"].map(row) },
      { function: hash("f"), tasks: ["e"].map(row) },
    ],
    functions: [["f", new Uint8Array(1)], ["g", new Uint8Array(2)]],
    annotations: { priority: 1 },
    fifo_timeout: 0.1,
  } as unknown as UpdateGraph;
  const seen: string[] = [];
  for (const part of smallest(CLIENT_STREAM, graph)) {
    assertEquals(part.annotations, graph.annotations);
    seen.push(
      ...part.functions.map(([hash]) => hash),
      ...part.groups.flatMap(({ tasks }) => tasks.map(([key]) => key)),
    );
  }
  assertEquals(seen, ["f", "g", "a", "b", "c", "d", "e"]);
});

Deno.test("splitMessage puts no task before its input, however often parts are cut again", () => {
  const keys = Array.from({ length: 120 }, (_, i) => `k${i}`);
  const groups = keys.map((key, i) => ({
    function: `f${i * i % 7}`,
    tasks: [[key, new Uint8Array(1), i === 0 ? [] : [[keys[i - 1], 0]]]],
  }));
  const graph = { op: "update-graph", groups, functions: [] } as unknown as UpdateGraph;
  const rows = smallest(CLIENT_STREAM, graph).flatMap((part) => part.groups.flatMap(({ tasks }) => tasks));
  assertEquals(rows.map(([key]): string => key), keys);
});

Deno.test("splitMessage splits lists and maps, down to one item", () => {
  const keys = ["a", "b", "__proto__", "d", "e"];
  const cancel = { op: "cancel-keys", keys, force: true, reason: "r", msg: null };
  assertEquals(smallest(CLIENT_STREAM, cancel), keys.map((key) => ({ ...cancel, keys: [key] })));
  const holders = Object.fromEntries(keys.map((key) => [key, ["tcp://h:1"]]));
  const nbytes = Object.fromEntries(keys.map((key, i) => [key, i]));
  const acquire = { op: "acquire-replicas", who_has: holders, nbytes, stimulus_id: "s" };
  assertEquals(
    smallest(WORKER_COMMANDS, acquire).map((part) => [Object.keys(part.who_has), Object.values(part.nbytes)]),
    keys.map((key, i) => [[key], [i]]),
  );
});

Deno.test("splitMessage makes parts as large as they can be", () => {
  const sizes = {
    25_000: [10_000, 10_000, 5000],
    2500: [1000, 1000, 500],
    101: [100, 1],
    11: [10, 1],
    2: [1, 1],
    1: [],
  };
  for (const [count, parts] of Object.entries(sizes)) {
    const keys = Array.from({ length: Number(count) }, (_, i) => `k${i}`);
    const split = splitMessage(CLIENT_STREAM, { op: "client-releases-keys", keys });
    assertEquals(split.map((part) => part.keys.length), parts, count);
  }
});

Deno.test("splitMessage omits the yield points between parts of a large graph", () => {
  const tasks = Array.from({ length: 10_001 }, (_, i) => row(`k${i}`));
  const graph = { op: "update-graph", groups: [{ function: hash("f"), tasks }], functions: [] };
  assertEquals(splitMessage(CLIENT_STREAM, graph).map(({ groups }) => groups[0]?.tasks.length), [10_000, 1]);
});

Deno.test("splitMessage shortens a task's error once, and returns nothing for small messages", () => {
  const long = Object.assign(new RangeError("x".repeat(9000)), { stack: "y".repeat(9000) });
  const about = { op: "task-erred", key: "a", exception_text: "RangeError" };
  const erred = { ...about, exception: encodeError(long), traceback: "long", traceback_text: "long" };
  for (const table of [WORKER_STREAM, CLIENT_REPORTS]) {
    const [short, ...more] = smallest(table, erred);
    assertEquals(more, []);
    assert(short !== undefined && short.exception.nbytes < erred.exception.nbytes / 2);
    const { exception, ...others } = short;
    assertEquals<unknown>(others, { ...about, traceback: null, traceback_text: "" });
    const { name, message, stack } = decodeError(exception);
    assertEquals([name, stack], ["RangeError", undefined]);
    assertMatch(message, /^x{1000}… \(the error was too large to be sent\)$/);
  }
  const small = new Serialized({}, [new Uint8Array(8192)]);
  assertEquals(splitMessage(WORKER_STREAM, { ...erred, exception: small }), []);
  for (const op of ["keep-alive", "unknown", "toString", "steal-response"]) {
    assertEquals(splitMessage(WORKER_STREAM, { op }), []);
  }
});

Deno.test("splitMap splits only large graphs of independent tasks", () => {
  const rows = Array.from({ length: 4001 }, (_, i) => row(`k${i}`));
  const partsOf = (tasks: readonly unknown[]) => {
    const graph = { op: "update-graph", groups: [{ function: "f", tasks }], functions: [], number: 7 };
    return splitMap(graph as unknown as UpdateGraph) as UpdateGraph[] | undefined;
  };
  assertEquals(partsOf(rows)?.map(taskCount), [...Array(24).fill(125), 1000, 1]);
  assertEquals(partsOf(rows)?.map(({ more }) => more), [...Array(25).fill(true), undefined]);
  assertEquals(partsOf(rows.slice(0, 1000)), undefined);
  assertEquals(partsOf([...rows, ["sum", new Uint8Array(1), [["k0", 0]]]]), undefined);
});
