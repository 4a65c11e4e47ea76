import { assertThrows } from "@std/assert";
import { decodeLimits } from "../../protocol/framing/message.ts";
import { decodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { Decoder } from "../../protocol/msgpack/decode.ts";
import { Serialized, type SerializedHeader } from "../../protocol/msgpack/serialized.ts";
import { deserializeValue } from "../../protocol/values/serialize.ts";
import { corpus } from "../support/fuzz/corpus.ts";
import { fuzzCosts, type Measured, SOUND } from "../support/fuzz/costs.ts";
import { FuzzFinding } from "../support/fuzz/fuzz.ts";

const SEEDS = corpus();
const INPUTS = 1000;

Deno.test("Messages that expand when decoded cost no more than ordinary messages", () => {
  fuzzCosts(SEEDS, 3, INPUTS);
});

const isString = (value: unknown) => typeof value === "string";

/** Bugs that were there, and what is found of them. */
const PLANTED: readonly (readonly [bug: string, code: Partial<Measured>, found: string])[] = [
  ["payload headers that are decoded again for each reference", {
    decode: (frames) => {
      const payload = (index: number): Serialized =>
        new Serialized(decodeMsgpack(frames[index] ?? new Uint8Array()) as SerializedHeader, []);
      const source = { header: () => Uint8Array.of(0xc0), payload };
      return new Decoder().decode(frames[0] ?? new Uint8Array(), source, decodeLimits({ values: 4000 }));
    },
  }, "values where 4000 are allowed"],
  ["registrations that are stored unfiltered", { parse: (message) => message }, " kept of"],
  ["names without a length limit", {
    parse: ({ op, name, client, address }) => ({ op, names: [name, client, address].filter(isString) }),
  }, "characters is kept of"],
  ["metrics that are stored unfiltered", { parse: ({ metrics }) => ({ metrics }) }, "deep, are kept of"],
  ["sparse arrays that allocate memory for their full length", {
    deserialize: (payload) => {
      return (deserializeValue(payload) as unknown[]).filter(Array.isArray).map(({ length }) => {
        const array: unknown[] = [];
        array.length = length;
        return array;
      });
    },
  }, "bytes for a value of"],
];

for (const [bug, code, found] of PLANTED) {
  Deno.test(`The fuzzer finds ${bug}`, () => {
    assertThrows(() => fuzzCosts(SEEDS, 3, INPUTS, { ...SOUND, ...code }), FuzzFinding, found);
  });
}
