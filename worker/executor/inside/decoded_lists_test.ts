import { assertEquals } from "@std/assert";
import { decodeMsgpack, encodeMsgpack } from "../../../protocol/msgpack.ts";
import { DecodedLists } from "./decoded_lists.ts";
import type { PackedValue } from "./packing.ts";

/** Decodes a list for the first of two users, and returns whether the second gets it without its frame. */
function isKept(lists: DecodedLists, length: number): () => boolean {
  const value: PackedValue = [-1, 2];
  const frame = encodeMsgpack(new Array(length).fill(1));
  lists.decode(value, frame, decodeMsgpack);
  frame[frame.length - 1] = 2;
  return () => (lists.decode(value, frame, decodeMsgpack) as number[]).at(-1) === 1;
}

Deno.test("DecodedLists decodes a list once for all its users, as long as those that it keeps are small", () => {
  const lists = new DecodedLists();
  const [first, second] = [isKept(lists, 200_000), isKept(lists, 200_000)];
  assertEquals([first(), second()], [true, false]);
  assertEquals(isKept(lists, 200_000)(), true, "the last user of the first has made room");
});
