import { assertEquals } from "@std/assert";
import { Serialized } from "../../../protocol/serialized.ts";
import { KeptOperands } from "./kept_operands.ts";

/** Returns a function that gives for an operand the number of the decoding that its value comes from. */
function decodings(): (frame: Uint8Array, serializer?: string) => unknown {
  const kept = new KeptOperands();
  let count = 0;
  return (frame, serializer = "msgpack") =>
    kept.valueOf(new Serialized({ serializer }, [frame]), () => ++count);
}

const frameOf = (first: number, last = 0) => new Uint8Array(5000).with(0, first).with(-1, last);

Deno.test("KeptOperands keeps an operand from its second use on, while many others pass", () => {
  const use = decodings();
  assertEquals([1, 1, 1].map((first) => use(frameOf(first))), [1, 2, 2]);
  for (let first = 2; first < 200; first++) {
    use(frameOf(first));
    assertEquals(use(frameOf(1)), 2);
  }
});

Deno.test("KeptOperands tells operands apart that differ only in their last byte, or their header", () => {
  const use = decodings();
  assertEquals([0, 0, 1, 1].map((last) => use(frameOf(1, last))), [1, 2, 3, 3]);
  assertEquals(use(frameOf(1, 1), "javascript"), 4);
});

Deno.test("KeptOperands is not misled by a frame that another task has changed since", () => {
  const use = decodings();
  const frame = frameOf(1);
  assertEquals([use(frame), use(frame)], [1, 2]);
  assertEquals(use(frame.fill(1, -1)), 3);
});
