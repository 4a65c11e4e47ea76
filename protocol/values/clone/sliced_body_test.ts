import { assert, assertEquals } from "@std/assert";
import { isDeepStrictEqual } from "node:util";
import { encodeMsgpack } from "../../msgpack/encode.ts";
import { deserializeValue, serializeInSlices, serializeValue } from "../serialize.ts";
import { joinSlices, SlicedPayload } from "../../msgpack/sliced_payload.ts";
import type { BufferTable } from "./format.ts";
import { slicedBody } from "./sliced_body.ts";

Deno.test("slicedBody writes the same bytes as the MessagePack encoder", () => {
  for (const count of [3, 16, 70_000]) {
    const sizes = [0, 1, 255, 256, 65_535];
    const buffers = Array.from(
      { length: count },
      (_, i) => i % 2 ? i : new Uint8Array(sizes[i / 2] ?? 9).fill(i),
    );
    const table: BufferTable = [buffers, [0, 8, 70_000]];
    const joined = joinSlices(slicedBody(table, Uint8Array.of(7)), (bytes) => new Uint8Array(bytes));
    assert(isDeepStrictEqual(joined, Uint8Array.from([...encodeMsgpack(table), 7])), `${count} buffers`);
  }
});

Deno.test("serializeInSlices copies none of many small arrays, and they round-trip", () => {
  const small = Array.from({ length: 300 }, (_, i) => new Float64Array(500).fill(i));
  const value = { small, large: new Uint8Array(1e5).fill(1), view: small[7]?.subarray(3) };
  assert(serializeInSlices(value, "value", true) instanceof SlicedPayload);
  const copy = deserializeValue(serializeValue(value)) as typeof value;
  assert(isDeepStrictEqual(copy, value));
  assertEquals(copy.view?.buffer === copy.small[7]?.buffer, true);
});
