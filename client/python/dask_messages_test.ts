import { assertEquals, assertMatch, assertNotEquals, assertThrows } from "@std/assert";
import { systemIds } from "../../internal/ids.ts";
import type { UpdateGraph } from "../../protocol/messages/streams/client_to_scheduler.ts";
import {
  type FunctionHash,
  type Key,
  MessageError,
  type RawMessage,
} from "../../protocol/messages/types/field_validators.ts";
import { unpackTask } from "../../protocol/messages/types/opaque_deno_task.ts";
import { decodeMessage, encodeMessage } from "../../protocol/framing/message.ts";
import { decodePickle, type PyObject } from "../../protocol/pickle/decode.ts";
import { pythonNameOf } from "../../protocol/values/python/convert.ts";
import type { Pickled, Serialized } from "../../protocol/msgpack/serialized.ts";
import { DaskMessages } from "./dask_messages.ts";
import { pythonTask } from "./python_task.ts";

const HASH = "f" as FunctionHash;
const BODY = Uint8Array.of(1);
const ARGS = Uint8Array.of(0x91, 0xc0);

function graph(
  tasks: UpdateGraph["groups"][number]["tasks"],
  functions: UpdateGraph["functions"],
): UpdateGraph {
  return {
    op: "update-graph",
    groups: [{ function: HASH, tasks }],
    functions,
    annotations: { retries: 1, own: { note: "n" } },
    fifo_timeout: 60,
  };
}

/** The tasks of a message, and its annotations. */
function read({ expr_ser, annotations }: RawMessage): [Map<string, PyObject>, unknown] {
  const expression = decodePickle((expr_ser as Serialized).frames[0] as Uint8Array) as PyObject;
  const { header } = annotations as Pickled;
  return [expression.args[1] as Map<string, PyObject>, decodePickle(header["pickled-obj"] as Uint8Array)];
}

Deno.test("DaskMessages sends the function with each TypeScript task, even if it was sent before", () => {
  const messages = new DaskMessages(systemIds);
  messages.translate(graph([["a" as Key, ARGS, []]], [[HASH, BODY]]));
  const reference = ["a" as Key, 0] as const;
  const [message, ...others] = messages.translate(graph([["b" as Key, ARGS, [reference, reference]]], []));
  assertEquals(others, []);
  const [tasks, annotations] = read(message as RawMessage);
  const [, , packed, ...inputs] = tasks.get("b")?.args ?? [];
  assertEquals(unpackTask(packed as Uint8Array), {
    body: BODY,
    args: ARGS,
    references: [reference, reference],
  });
  assertEquals(inputs.map((input) => [pythonNameOf(input), (input as PyObject).args]), [
    ["dask._task_spec.Alias", ["a"]],
  ]);
  const expected = { note: "n", retries: 1, runtime: "deno", resources: new Map([["deno", 1]]) };
  assertEquals(annotations, new Map<string, unknown>(Object.entries(expected)));
  messages.translate({ op: "client-releases-functions", functions: [HASH] });
  assertThrows(() => messages.translate(graph([["c" as Key, ARGS, []]], [])), MessageError, "was released");
});

Deno.test("DaskMessages sends a graph for each runtime, in order", () => {
  const python = (key: string) => [key as Key, pythonTask(key as Key, Uint8Array.of(1), []), []] as const;
  const tasks = [python("a"), python("b"), ["c" as Key, ARGS, []] as const, python("d")];
  const graphs = new DaskMessages(systemIds).translate(graph(tasks, [[HASH, BODY]]));
  assertEquals(graphs.map(({ keys }) => keys), [new Set(["a", "b"]), new Set(["c"]), new Set(["d"])]);
  assertEquals(graphs.map((one) => (read(one)[1] as Map<string, unknown>).has("runtime")), [
    false,
    true,
    false,
  ]);
});

Deno.test("A graph reaches Dask's scheduler neither compressed nor in shards", () => {
  const large = graph([["a" as Key, new Uint8Array(100_000), []]], [[HASH, BODY]]);
  const [message] = new DaskMessages(systemIds).translate(large);
  for (const options of [{ compression: "lz4" }, { shardBytes: 1000 }]) {
    const [tasks] = read(decodeMessage(encodeMessage(message, options)) as RawMessage);
    assertEquals([...tasks.keys()], ["a"]);
  }
});

Deno.test("DaskMessages gives each graph a token, or Dask's scheduler would hash all its tasks", () => {
  const messages = new DaskMessages(systemIds);
  const [first, second] = [1, 2].map(() => {
    const [message] = messages.translate(graph([["a" as Key, ARGS, []]], [[HASH, BODY]]));
    const expression = decodePickle((message?.["expr_ser"] as Serialized).frames[0] as Uint8Array);
    assertEquals(pythonNameOf(expression), "dask._expr.Expr._reconstruct");
    return String((expression as PyObject).args[2]);
  });
  assertMatch(String(first), /^[0-9a-f]{32}$/);
  assertNotEquals(first, second);
});
