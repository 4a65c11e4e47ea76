import { assertEquals, assertThrows } from "@std/assert";
import { encodeMsgpack } from "../../msgpack/encode.ts";
import { deserializeArguments, serializeArguments } from "../../values/serialize.ts";
import { type Key, MessageError } from "./field_validators.ts";
import { bodyOfSource, packTask, unpackTask } from "./opaque_deno_task.ts";

const TUPLE = '\u0001["x",0]' as Key;

Deno.test("unpackTask reads what packTask wrote, with keys of Python and arguments of any family", () => {
  const body = Uint8Array.of(1);
  for (const value of [[1, null], [new Map([[1, new Float64Array(2)]])]]) {
    const args = serializeArguments(value);
    const references = [["a" as Key, 1], [TUPLE, 0, "rows", 2]] as const;
    const task = unpackTask(packTask({ body, args, references }));
    assertEquals(
      { ...task, args: null },
      { body, references: references.map((one) => [...one]), args: null },
    );
    assertEquals(deserializeArguments(task.args), value);
  }
});

Deno.test("unpackTask reads what Python wrote, and reports Python's error if packing failed", () => {
  const args = encodeMsgpack([null]);
  const packed = encodeMsgpack({ source: "(x) => x", arguments: args, references: [[["x", 0], 0]] });
  assertEquals(unpackTask(packed), { body: bodyOfSource("(x) => x"), args, references: [[TUPLE, 0]] });
  assertThrows(() => unpackTask(encodeMsgpack({ error: "no", references: [] })), MessageError, "no");
});

Deno.test("unpackTask rejects bytes that are not a task", () => {
  const task = { body: Uint8Array.of(1), arguments: Uint8Array.of(0x90), references: [] };
  const odd = [
    null,
    [],
    {},
    { ...task, body: "b" },
    { ...task, arguments: [1, 2] },
    { ...task, references: null },
  ];
  for (const packed of [...odd, { ...task, references: [[{}, 0]] }]) {
    assertThrows(() => unpackTask(encodeMsgpack(packed)), MessageError, "Cannot read a task");
  }
});
