import { assertEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import { Serialized } from "../../../protocol/serialized.ts";
import { KeptOperands } from "./kept_operands.ts";

/** Returns a function that gives for an operand the number of the decoding that its value comes from. */
function decodings(): (frame: Uint8Array, serializer?: string) => unknown {
  const kept = new KeptOperands();
  let count = 0;
  return (frame, serializer = "msgpack") =>
    kept.get({}, new Serialized({ serializer }, [frame]), () => ++count);
}

const frameOf = (first: number, middle = 0) => new Uint8Array(5000).with(0, first).with(2000, middle);

Deno.test("KeptOperands keeps an operand from its second use on, while many others pass", () => {
  const use = decodings();
  assertEquals([1, 1, 1].map((first) => use(frameOf(first))), [1, 2, 2]);
  for (let first = 2; first < 200; first++) {
    use(frameOf(first));
    assertEquals(use(frameOf(1)), 2);
  }
});

Deno.test("KeptOperands tells operands apart that differ only in one byte, or their header", () => {
  const use = decodings();
  assertEquals([0, 0, 1, 1].map((middle) => use(frameOf(1, middle))), [1, 2, 3, 3]);
  assertEquals(use(frameOf(1, 1), "javascript"), 4);
});

Deno.test("KeptOperands is not misled by a frame that another task has changed since", () => {
  const use = decodings();
  const frame = frameOf(1);
  assertEquals([use(frame), use(frame)], [1, 2]);
  assertEquals(use(frame.fill(1, 2000, 2001)), 3);
});

Deno.test("KeptOperands gives a task different objects for operands with equal bytes", () => {
  const kept = new KeptOperands();
  for (const task of [{}, {}]) {
    const values = [1, 2, 3, 4].map(() => kept.get(task, new Serialized({}, [frameOf(1)]), () => []));
    assertEquals(new Set(values).size, 4);
  }
});

Deno.test("KeptOperands shares only objects whose changes show in the source of a function", () => {
  const isShared = (part: unknown, header = {}) => {
    const kept = new KeptOperands();
    const decode = () => {
      const value = { rows: [new Map([[new Set([part]), 1]])], self: {} };
      return value.self = value;
    };
    const [, second, third] = [1, 2, 3].map(() => kept.get({}, new Serialized(header, [frameOf(1)]), decode));
    return second === third;
  };
  for (const part of [null, "a", 1n, new Date(0), new Float32Array(1), [{}]]) {
    assertEquals(isShared(part), true);
  }
  for (
    const part of [
      /a/y,
      Buffer.alloc(1),
      new Error("a"),
      new ArrayBuffer(1),
      new DataView(new ArrayBuffer(1)),
    ]
  ) {
    assertEquals(isShared(part), false);
  }
  assertEquals([isShared(1, { size: 2n ** 60n }), isShared(1, { "is-collection": true })], [true, false]);
});

Deno.test("KeptOperands finds an operand again by its row, but not for a task that has it", () => {
  const kept = new KeptOperands();
  const [row, twin, task] = [{}, {}, {}];
  const use = (at: object) => kept.get({}, new Serialized({}, [frameOf(1)]), () => [], at);
  use(row);
  assertEquals(kept.getByRow(task, row), undefined);
  const value = [row, row, twin].map(use).at(-1);
  assertEquals(kept.getByRow(task, row) === value, true);
  assertEquals([kept.getByRow(task, twin), kept.getByRow({}, {})], [undefined, undefined]);
});
