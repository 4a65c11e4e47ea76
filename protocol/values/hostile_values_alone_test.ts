/** Decoding untrusted values and errors takes time and memory proportional to their size in bytes. */

import { assert, assertEquals, assertThrows } from "@std/assert";
import { cloneBody, rootArray, slot } from "../../tests/support/protocol/clone_body.ts";
import { heapBytes } from "../../tests/support/heap.ts";
import { flat } from "../../tests/support/fuzz/corpus.ts";
import { encodeFrames, FrameReader } from "../framing/frames.ts";
import { signatureOf } from "../msgpack/long_strings.ts";
import { splitPayload } from "../framing/payload_shards.ts";
import { decodePickle } from "../pickle/decode.ts";
import { decodeError, type RemoteErrorInfo } from "./errors/remote_error.ts";
import { SerializationError, Serialized } from "../msgpack/serialized.ts";
import { encodeClone } from "./clone/encode.ts";
import { decodeClone } from "./clone/decode.ts";
import { payloadForPython, pickleValue } from "./python_payloads.ts";
import { deserializeValue, serializeValue } from "./serialize.ts";

const MIB = 2 ** 20;

/** A payload of the family of structured clones. */
function clone(values: readonly unknown[], table?: unknown, ...buffers: Uint8Array[]): Serialized {
  return new Serialized({ serializer: "javascript" }, [cloneBody(values, table), ...buffers]);
}

/** Builds a pickle. Strings hold opcodes and their data, one byte per character. */
function pickle(...parts: (string | Uint8Array)[]): Uint8Array {
  const bytes = (part: string) => Uint8Array.from(part, (character) => character.charCodeAt(0));
  const encoded = parts.map((part) => typeof part === "string" ? bytes(part) : part);
  return flat([Uint8Array.of(0x80, 5), ...encoded, bytes(".")]);
}

function pickled(...parts: (string | Uint8Array)[]): Serialized {
  return new Serialized({ serializer: "pickle" }, [pickle(...parts)]);
}

/** Encodes a string as a pickle opcode. */
function text(value: string): Uint8Array {
  const bytes = new TextEncoder().encode(value);
  const encoded = new Uint8Array(5 + bytes.length);
  encoded[0] = 0x58; // BINUNICODE
  new DataView(encoded.buffer).setUint32(1, bytes.length, true);
  encoded.set(bytes, 5);
  return encoded;
}

/** A list with two references to a list with two references …: as text it would have 2^60 parts. */
const ENDLESS = "]\x940" + Array.from({ length: 60 }, (_, i) => {
  const get = `h${String.fromCharCode(i)}`;
  return `](${get}${get}e\x940`;
}).join("") + "h\x3c";

Deno.test("deserializeValue takes no memory for the length of a sparse array, nor for numbers as names", () => {
  const many = (count: number, made: unknown[], contents: unknown[]) =>
    clone([...rootArray(Array(count).fill(made)), ...Array(count).fill(contents).flat()]);
  const sparse = many(20, slot("Sparse", 30_000_000), [0]);
  const named = many(2000, slot("Object"), [null, 1, "1000", 1]);
  const shaped = many(2000, slot("Object"), [["1000"], 1]);
  for (const payload of [sparse, named, shaped]) {
    const bytes = heapBytes(() => deserializeValue(payload));
    assert(bytes < 8 * MIB, `${bytes} bytes`); // 4.7 GB and 24 MB without dictionary-mode elements
  }
  const [first] = deserializeValue(sparse) as unknown[][];
  assertEquals([first?.length, Object.keys(first ?? [])], [30_000_000, []]);
});

Deno.test("deserializeValue rejects values that expand through repeated references", () => {
  const buffer = new Uint8Array(100).subarray(1);
  const long = "x".repeat(2000);
  const cases: readonly (readonly [payload: Serialized, reason: string])[] = [
    [clone([1], [[0, 0], []], buffer), "refers to a frame twice"],
    [clone(slot("Object", null, 1, ...slot("SameObject", 0), 1)), "not allowed at this position"],
    [clone(slot("Map", 1, long, ...slot("SameString", signatureOf(long)))), "not allowed at this position"],
    [clone(slot("Object", [long], 1)), "invalid list of field names"],
    [clone(slot("Array", 0, 1, "1000", 1)), "encoded as a property"],
    [collection([1, -1, 1]), "its header does not match"],
    [collection([1, 0.5]), "its header does not match"],
    [collection([2]), "its header does not match"],
  ];
  for (const [payload, reason] of cases) {
    assertThrows(() => deserializeValue(payload), SerializationError, reason, reason);
  }
});

/** A list of bytes whose items have that many frames each; it has one frame in all. */
function collection(counts: readonly number[]): Serialized {
  const item = { serializer: "dask", type: "bytes" };
  const header = { "is-collection": true, "type-serialized": "list", "frame-lengths": counts };
  return new Serialized({ ...header, "sub-headers": counts.map(() => item) }, [new Uint8Array(1)]);
}

Deno.test("deserializeValue makes one copy of what a pickle refers to many times, and no sets of the same list", () => {
  const many = Array(1000).fill("h\0").join("");
  const bytes = deserializeValue(pickled("(C\x03abc\x94", many, "t")) as Uint8Array[];
  assertEquals([bytes.length, new Set(bytes).size], [1001, 1]);
  // PUT 0: the class, PUT 1: a list; then many calls of one with the other.
  const items = "K\x01K\x02K\x03K\x04K\x05K\x06K\x07K\x08";
  const sets = Array(100).fill("h\0h\x01\x85R").join("");
  const again = pickled(`cbuiltins\nset\n\x94](${items}${items}e\x940`, "0(", sets, "t");
  assertThrows(
    () => deserializeValue(again),
    SerializationError,
    "repeated references expand beyond the size limit",
  );
  const encoded = Array(100).fill("h\0h\x01\x85R").join("");
  const texts = pickled("c_codecs\nencode\n\x940", text("x".repeat(100)), "\x940(", encoded, "t");
  assertThrows(
    () => deserializeValue(texts),
    SerializationError,
    "repeated references expand beyond the size limit",
  );
});

/** Pickles a dtype of bytes. */
const DTYPE = "cnumpy\ndtype\n\x8c\x02u1\x85R(K\x03\x8c\x01|tb";

Deno.test("deserializeValue makes no more arrays of numpy than a pickle has bytes for", () => {
  // PUT 0: the function, PUT 1: its arguments.
  const call = `cnumpy.core.numeric\n_frombuffer\n\x940(C\x64${"x".repeat(100)}${DTYPE}K\x64\x85t\x940`;
  const arrays = (count: number) => deserializeValue(pickled(call, "(", "h\0h\x01R".repeat(count), "t"));
  assertEquals(arrays(1), [new Uint8Array(100).fill(0x78)]);
  assertThrows(() => arrays(100), SerializationError, "repeated references expand beyond the size limit");
  const outOfBand = pickle(`cnumpy.core.numeric\n_frombuffer\n(\x97${DTYPE}K\xff\x85tR`);
  const buffer = new Uint8Array(0xff);
  assertEquals(deserializeValue(new Serialized({ serializer: "pickle" }, [outOfBand, buffer])), buffer);
});

Deno.test("deserializeValue takes only a number for the length of an array of numpy", () => {
  const array = (length: string) =>
    deserializeValue(pickled(`cnumpy.core.numeric\n_frombuffer\n(C\x01x${DTYPE}${length}\x85tR`));
  assertEquals(array("K\x01"), Uint8Array.of(0x78));
  // Coercing an array to a number stringifies it, expanding every shared sub-array.
  assertThrows(() => array("]K\x01a"), SerializationError);
});

Deno.test("decodePickle accepts only text for names", () => {
  const endless = pickle(ENDLESS, "h\0", "\x93"); // STACK_GLOBAL
  assertThrows(() => decodePickle(endless), SerializationError, "member is not a string");
});

Deno.test("decodeError limits the length of its text, whatever an error consists of", () => {
  const long = text("x".repeat(100_000));
  const args = Array(5000).fill("h\0").join("");
  const shared = decodeError(pickle(long, "\x940cbuiltins\nValueError\n(", args, "tR"));
  assert(shared.message.length < 12_000, `${shared.message.length} characters`);
  // An error of this package, whose name is an endless list.
  const name = pickle("cbuiltins\nValueError\n)R}X\x0a\0\0\0javascript}X\x04\0\0\0name", ENDLESS, "ssb");
  assertEquals(decodeError(name).message.length < 12_000, true);
  const large = new Serialized({ serializer: "pickle" }, [pickle(text("x".repeat(2 * MIB)))]);
  const compressed = splitPayload(large, "lz4", 64 * MIB);
  assert(compressed.nbytes < 20_000);
  for (const payload of [large, compressed]) {
    assert(
      /can't be read: .* limit is 1048576/.test(decodeError(payload).message),
      decodeError(payload).message,
    );
  }
});

Deno.test("decodeError limits the nested errors and fields of an error that repeats one many times", () => {
  const get = (index: number) => `h${String.fromCharCode(index)}`;
  /** An error whose attributes are those of the dict that was kept as `index`. */
  const error = (index: number, ...parts: (string | Uint8Array)[]) =>
    decodeError(pickle(...parts, "cbuiltins\nValueError\n)R}", text("javascript"), get(index), "sb"));
  const count = ({ errors = [] }: RemoteErrorInfo): number =>
    errors.reduce((sum, one) => sum + count(one), 1);

  const levels = [1, 2, 3, 4].flatMap((level) => [
    "}",
    text("errors"),
    `](${get(level - 1).repeat(20)}es\x940`,
  ]);
  assertEquals(count(error(4, "}\x940", ...levels)), 200); // and not 168,421

  const { body } = encodeClone({ a: "x".repeat(99_000) }, "fields");
  const size = new Uint8Array(Uint32Array.of(body.length).buffer);
  const fields = ["}", text("fields"), "]B", size, body, "as\x940"];
  const { errors = [] } = error(1, ...fields, "}", text("errors"), `](${get(0).repeat(20)}es\x940`);
  assertEquals(errors.filter((one) => "a" in (one.fields ?? {})).length, Math.floor(MIB / body.length));
});

Deno.test("FrameReader takes little memory for empty frames", () => {
  const wire = flat(encodeFrames(Array(50_000).fill(new Uint8Array(0))));
  const bytes = heapBytes(() => {
    const reader = new FrameReader();
    reader.push(wire);
    return reader.next();
  });
  assert(bytes < 10 * MIB, `${bytes} bytes`);
});

Deno.test("decodeClone does not take quadratic time for a long bigint", () => {
  for (const value of [2n ** 20_000n, 10n ** 998n, 10n ** 999n, 5n, 0n]) {
    for (const signed of [value, -value]) {
      assertEquals(decodeClone(encodeClone(signed, "x").body, []), signed);
    }
  }
  for (const text of ["9".repeat(1001), "0x", "--1", "-", "1e3", "", " 1"]) {
    assertThrows(
      () => decodeClone(cloneBody(slot("BigInt", text)), []),
      SerializationError,
      "bigint has invalid digits",
    );
  }
});

Deno.test("decodeError counts the buffers of fields, too, if an error names them many times", () => {
  const { body, buffers } = encodeClone({ a: new Uint8Array(99_000) }, "fields");
  assertEquals(buffers.length, 1);
  const frames = [body, ...buffers].flatMap((frame) => [
    "B",
    new Uint8Array(Uint32Array.of(frame.length).buffer),
    frame,
  ]);
  const inner = ["}", text("fields"), "](", ...frames, "es\x940"];
  const outer = ["}", text("errors"), `](${"h\x00".repeat(20)}es`];
  const { errors = [] } = decodeError(
    pickle(...inner, "cbuiltins\nValueError\n)R}", text("javascript"), ...outer, "sb"),
  );
  assertEquals([errors.length, errors.filter(({ fields }) => fields !== undefined).length], [20, 10]);
});

/** Opcodes of large integers that end in the same 64 bits, which is all that V8 hashes of them. */
function collidingIntegers(count: number): string {
  const integer = (i: number) =>
    `\x8a\x0b${"\0".repeat(8)}${String.fromCharCode(i & 255, i >> 8 & 255, i >> 16)}`;
  return Array.from({ length: count }, (_, i) => integer(i + 1)).join("");
}

Deno.test("decodePickle does not copy the same keywords again and again", () => {
  const keywords = Array.from({ length: 200 }, (_, i) => `K${String.fromCharCode(i)}N`).join("");
  const bytes = pickle("}\x94(", keywords, "u", "N)h\0\x92".repeat(200));
  assertThrows(() => decodePickle(bytes), SerializationError, "repeated references");
});

Deno.test("decodePickle rejects memo indexes too large for the pickle's size, which could collide", () => {
  assertEquals(decodePickle(pickle("K\x07r\x01\0\0\0")), 7);
  assertThrows(() => decodePickle(pickle("K\x07r\0\0\0\x10")), SerializationError, "memo");
});

Deno.test("decodePickle refuses names of classes that are too long to be compared again and again", () => {
  assertThrows(() => decodePickle(pickle(`c${"m".repeat(20_000)}\nf\n`)), SerializationError, "name");
});

Deno.test("decodeError hashes no numbers, and reads the error all the same", () => {
  // Each would be compared with all before it, for minutes.
  const error = pickled("cbuiltins\nValueError\n\x8c\x01x(", collidingIntegers(79_000), "\x91\x86R");
  assertEquals(decodeError(error).message, "('x', <object>)");
});

Deno.test("payloadForPython does not expand the repeated references of a clone", () => {
  let key: unknown = 1;
  for (let i = 0; i < 16; i++) key = [key, key];
  const names = Array.from({ length: 100 }, (_, i) => String(i).padEnd(64, "€"));
  const rows = Array.from({ length: 500 }, () => Object.fromEntries(names.map((name) => [name, 1])));
  for (const value of [new Set([key]), [undefined, rows]]) {
    const payload = serializeValue(value);
    const { header, nbytes } = payloadForPython(payload);
    assert(header["serializer"] === "pickle" && nbytes < 10 * payload.nbytes, `${nbytes} bytes`);
  }
  const holes = payloadForPython(serializeValue({ byId: Object.assign([], { 5_000_000: 1 }) }));
  assertThrows(
    () => deserializeValue(holes),
    SerializationError,
    '"value.byId" to Python: it has too many holes',
  );
});

Deno.test("pickleValue refuses a cycle where it closes, and keys that Python would hash for ever", () => {
  const loop: unknown[] = [];
  loop.push(loop);
  const refusal = (value: unknown) => assertThrows(() => pickleValue(value), SerializationError);
  assertEquals([refusal(loop).path, refusal(new Set([loop])).path], ["value[0]", "value[0][0]"]);
  let key: unknown = 1;
  for (let i = 0; i < 40; i++) key = [key, key];
  assert(refusal(new Set([key])).message.includes("too often"));
  const bytes = new Uint8Array(10_000);
  assert(pickleValue(Array.from({ length: 100 }, () => new Set([bytes]))).nbytes < 20_000);
});
