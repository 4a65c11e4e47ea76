import { assertEquals } from "@std/assert";
import { sharedMemory } from "../../internal/v8/shared_memory.ts";
import { splitPayload } from "../../protocol/framing/payload_shards.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { detachedCopy } from "./copy_from_message.ts";

const SIZE = 2 ** 18;

function tableOf(...columns: Uint8Array[]): Serialized {
  return new Serialized({ serializer: "javascript" }, [new Uint8Array(9), ...columns]);
}

Deno.test("detachedCopy joins the shards of each table column in place", () => {
  const table = tableOf(sharedMemory(SIZE), sharedMemory(SIZE));
  const { frames } = detachedCopy(splitPayload(table, null, SIZE / 2));
  assertEquals(frames.map(({ buffer }, i) => buffer === table.frames[i]?.buffer), [true, true, true]);
});

Deno.test("detachedCopy separates columns that were read into one buffer", () => {
  const both = sharedMemory(2 * SIZE).fill(1, SIZE);
  const [, ...columns] = detachedCopy(tableOf(both.subarray(0, SIZE), both.subarray(SIZE))).frames;
  assertEquals(columns.map((one) => [one[0], one.buffer.byteLength]), [[0, SIZE], [1, SIZE]]);
});
