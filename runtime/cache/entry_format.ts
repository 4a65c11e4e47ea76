/**
 * The file format of a cache entry. This is stored data: the files in `tests/cache/testdata/` must stay
 * readable for as long as their versions are the current ones.
 *
 * An entry is written under a temporary name, and then renamed to `NAME-HASH.FORMAT.ENCODING.dask`. `NAME` is
 * the function's. `HASH` is 128 bits of a SHA-256 of the function, the arguments and the hashes of the
 * inputs.
 *
 * | Bytes | Content |
 * |---|---|
 * | 8 | `DASKCACH` |
 * | 4 | Length of the metadata, little-endian |
 * | that length | MessagePack map: `file` (its name), `header` (the value's) and `lengths` (of its frames) |
 * | sum of `lengths` | The value's frames |
 * | 32 | SHA-256 of all bytes before |
 */

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { isRecord, isSize } from "../../protocol/messages/types/field_validators.ts";
import { decodeMsgpack, encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";

/** Version of the file's layout. */
const FORMAT = 1;
/**
 * Version of the encoding of values (`protocol/values/`). Raise it if a release reads existing bytes as
 * another value, whether they are arguments or results.
 */
const ENCODING = 1;

const MAGIC = Buffer.from("DASKCACH");
const PREFIX_BYTES = MAGIC.length + 4;
const CHECKSUM_BYTES = 32;
/** Maximum number of characters of a function's name in a file name. */
const NAME_MAX = 100;

/** Matches the file name of an entry of any version. The group is the entry's key. */
export const ENTRY_FILE = /^([\w-]*-[0-9a-f]{32})\.\d+\.\d+\.dask$/;

/** Returns the name of a function as it appears in the names of files. */
export function safeName(name: string): string {
  return name.replace(/[^\w-]/g, "_").slice(0, NAME_MAX);
}

/** Returns the file name for a key. It has the versions, so releases with other ones never open the file. */
export function entryFile(key: string): string {
  const dash = key.lastIndexOf("-");
  return `${safeName(key.slice(0, dash))}${key.slice(dash)}.${FORMAT}.${ENCODING}.dask`;
}

/** Returns the contents of the entry for a key, in pieces. The payload's frames are not copied. */
export function encodeEntry(key: string, { header, frames }: Serialized): Uint8Array[] {
  const lengths = frames.map(({ length }) => length);
  const metadata = encodeMsgpack({ file: entryFile(key), header, lengths });
  const prefix = Buffer.concat([MAGIC], PREFIX_BYTES);
  prefix.writeUInt32LE(metadata.length, MAGIC.length);
  const pieces = [Buffer.concat([prefix, metadata]), ...frames];
  return [...pieces, checksumOf(pieces)];
}

/** A file is not an intact entry for its key. The message says why. */
export class DamagedEntryError extends Error {}

/**
 * Returns the payload in the entry for a key. Each frame has its own memory.
 *
 * @throws {DamagedEntryError} If the file is truncated or changed, or was written under another name.
 */
export function decodeEntry(key: string, bytes: Uint8Array): Serialized {
  const end = bytes.length - CHECKSUM_BYTES;
  if (end < PREFIX_BYTES || !MAGIC.equals(bytes.subarray(0, MAGIC.length))) {
    throw new DamagedEntryError("it does not begin like an entry");
  }
  if (!checksumOf([bytes.subarray(0, end)]).equals(bytes.subarray(end))) {
    throw new DamagedEntryError("its checksum is wrong");
  }
  let at = PREFIX_BYTES + new DataView(bytes.buffer, bytes.byteOffset).getUint32(MAGIC.length, true);
  const metadata = decodeMsgpack(bytes.slice(PREFIX_BYTES, at));
  const { file, header, lengths } = isRecord(metadata) ? metadata : {} as Record<string, unknown>;
  if (file !== entryFile(key) || !isRecord(header) || !Array.isArray(lengths) || !lengths.every(isSize)) {
    throw new DamagedEntryError("it was written under another name");
  }
  return new Serialized(header, lengths.map((length) => bytes.slice(at, at += length)));
}

function checksumOf(pieces: readonly Uint8Array[]): Buffer {
  const hash = createHash("sha256");
  for (const piece of pieces) hash.update(piece);
  return hash.digest();
}
