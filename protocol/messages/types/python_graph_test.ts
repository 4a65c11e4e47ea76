import { assertEquals, assertThrows } from "@std/assert";
import { Pickled, Serialized } from "../../msgpack/serialized.ts";
import { parseClientStreamMessage } from "../streams/client_to_scheduler.ts";
import { MessageError, type RawMessage } from "./field_validators.ts";
import { RUN } from "./python_graph.ts";

const EXPRESSION = new Serialized({ serializer: "pickle" }, [Uint8Array.of(1)]);
const LEAST = { op: "update-graph", expr_ser: EXPRESSION, keys: ["x"] };
const READ = {
  op: "pickled-graph",
  expression: EXPRESSION,
  keys: ["x"],
  order: null,
  submittingTask: null,
  fifoTimeout: 0,
  actors: false,
  annotations: null,
  metadata: null,
};

function parse(more: RawMessage): unknown {
  return parseClientStreamMessage({ ...LEAST, ...more });
}

Deno.test("parseClientStreamMessage reads graphs of Python clients", () => {
  const cases: readonly (readonly [sent: RawMessage, read: RawMessage])[] = [
    [{}, {}],
    [{ keys: new Set([1, "y"]) }, { keys: [keyOfOne(), "y"] }],
    [
      { internal_priority: null, submitting_task: null, fifo_timeout: null, actors: null, annotations: null },
      {},
    ],
    [{ internal_priority: { x: 3 } }, { order: { x: 3 } }],
    [{ internal_priority: { x: 3, y: [1] } }, {}],
    [
      { internal_priority: { x: -(2 ** 31) + 1, y: 2 ** 31 - 1 } },
      { order: { x: 1 - 2 ** 31, y: 2 ** 31 - 1 } },
    ],
    ...[NaN, Infinity, 0.5, 2 ** 31, -(2 ** 31)].map((y) =>
      [{ internal_priority: { x: 3, y } }, {}] as const
    ),
    [{ submitting_task: "parent" }, { submittingTask: "parent" }],
    [{ fifo_timeout: "100 ms" }, { fifoTimeout: 0.1 }],
    [{ fifo_timeout: 2 }, { fifoTimeout: 2 }],
    [{ actors: true }, { actors: true }],
    [{ actors: ["x"] }, { actors: ["x"] }],
    [
      { annotations: new Pickled({ "pickled-obj": Uint8Array.of(2) }, []) },
      { annotations: Uint8Array.of(2) },
    ],
    [{ annotations: new Pickled({ "pickled-obj": 2 }, []) }, {}],
    [{ span_metadata: new Pickled({ "pickled-obj": Uint8Array.of(3) }, []) }, { metadata: Uint8Array.of(3) }],
  ];
  for (const [sent, read] of cases) {
    const { order, ...rest } = parse(sent) as { order: object | null };
    assertEquals({ ...rest, order: order === null ? null : { ...order } }, { ...READ, ...read } as never);
  }
});

/** The canonical form of the Python key 1. */
function keyOfOne(): string {
  const { keys } = parseClientStreamMessage({ op: "client-releases-keys", keys: [1] }) as unknown as {
    keys: string[];
  };
  return keys[0] ?? "";
}

Deno.test("parseClientStreamMessage rejects malformed Python graphs, and says what is wrong", () => {
  const cases: readonly (readonly [sent: RawMessage, said: string])[] = [
    [{ expr_ser: 1 }, `"expr_ser" must be serialized`],
    [{ keys: 1 }, `"keys"`],
    [{ internal_priority: 1 }, `"internal_priority"`],
    [{ keys: ["k".repeat(20_000)], internal_priority: { ["k".repeat(20_000)]: 0 } }, `field "keys"`],
    [{ submitting_task: {} }, `"submitting_task"`],
    [{ fifo_timeout: true }, `"fifo_timeout" must be a duration`],
    [{ fifo_timeout: "soon" }, `"update-graph"`],
    [{ actors: [null] }, `"actors"`],
  ];
  for (const [sent, said] of cases) assertThrows(() => parse(sent), MessageError, said);
});

Deno.test("RUN reads what a Python worker answers", () => {
  const result = new Serialized({}, []);
  assertEquals(RUN.reply({ status: "OK", result }), { status: "OK", result });
  assertEquals(RUN.reply({ status: "error", exception_text: "no", more: 1 }), {
    status: "error",
    exception_text: "no",
  });
  for (
    const value of [null, { status: "OK", result: 1 }, { status: "busy" }, "OK", { status: "error?", result }]
  ) {
    assertThrows(
      () => RUN.reply(value),
      MessageError,
      'the reply must have the status "OK" and a serialized result, or the status "error"',
    );
  }
  const asked = { op: "run", function: Uint8Array.of(1), args: Uint8Array.of(2), kwargs: null, wait: true };
  assertEquals([RUN.op, RUN.answer, RUN.request(asked) as unknown], ["run", "small", asked]);
});
