/** The values in the golden journals. The existing files can't change, so neither can these values. */

import { EnumMember, Float, Pickled, Serialized } from "../../../protocol/msgpack/serialized.ts";

/** The folder of the golden journals. */
export const GOLDEN_FOLDER: URL = new URL("../../journal/testdata/", import.meta.url);

/** Returns the name of the golden journal of a format. */
export function goldenName(schemaVersion: number, payloadVersion: number): string {
  return `schema-${schemaVersion}-payload-${payloadVersion}.journal`;
}

/** Arguments of tasks, one for each encoding. */
export const ARGUMENTS: Readonly<Record<string, unknown>> = {
  plain: { text: "é😀", numbers: [1, -2.5, 2 ** 40], yes: true, none: null },
  undefined: undefined,
  bytes: Uint8Array.of(0, 255),
  array: Float64Array.of(1.5, -0, NaN),
  columns: Array.from({ length: 300 }, (_, id) => ({ id, city: `c${id % 3}` })),
  clone: new Map<unknown, unknown>([
    [1n, new Set([new Date(86_400_000)])],
    [/a/g, new URL("https://a.test/")],
  ]),
  buffers: { large: new Uint8Array(70_000).fill(7), small: Int16Array.of(-1) },
};

/** The value of a variable. */
export const SETTINGS = { model: "small", $ref: "é\u0000", limits: [1, 0.5, Infinity], none: null };

/** A value for each tag of `protocol/values/tagged_json.ts`, which is stored as the metadata `tags`. */
export const TAGGED: Readonly<Record<string, unknown>> = {
  number: [NaN, -Infinity, -0],
  bigint: 2n ** 63n,
  undefined: [undefined],
  bytes: Uint8Array.of(1, 2),
  serialized: new Serialized({ serializer: "pickle" }, [Uint8Array.of(3), new Uint8Array()]),
  pickled: new Pickled({ "pickled-obj": Uint8Array.of(4) }, [Uint8Array.of(5)]),
  float: new Float(2),
  enum: new EnumMember("distributed.core", "Status", "running"),
  map: new Map([[1, "one"]]),
  set: new Set(["a"]),
  object: [{ $bytes: 1 }],
};
