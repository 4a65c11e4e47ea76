/**
 * Creates payloads that Python can read, from values or from payloads in this package's formats
 * (`serialize.ts`).
 */

import { messageOf } from "../../internal/errors.ts";
import { decodeColumns } from "./columns/decode.ts";
import { ColumnsMark } from "./columns/format.ts";
import { packColumns, packMsgpack } from "./python/msgpack_in_pickle.ts";
import { joinBytes, joinFrames } from "../framing/payload_shards.ts";
import { encodePickle } from "../pickle/encode.ts";
import { encodePlain } from "../msgpack/plain_encode.ts";
import { valueForPython } from "./python/convert.ts";
import { SerializationError, Serialized } from "../msgpack/serialized.ts";
import { deserializeValue } from "./serialize.ts";
import { PARTS_SERIALIZER } from "./parts.ts";

/** Up to this size, converting a columnar body here is faster than compiling its decoder in Python. */
const CONVERTED_BYTES_MAX = 16 * 1024;

/**
 * Pickles a value, which may contain descriptions of Python objects (`PyObject`).
 *
 * @throws {SerializationError} If Python has no equivalent of a part; the error has its path.
 */
export function pickleValue(value: unknown): Serialized {
  return picklePayload(valueForPython(value, "value"));
}

/**
 * Returns a payload that Python can read, converting it if necessary. Plain data arrives as the same value
 * whether or not it was in the columnar format.
 *
 * @throws {SerializationError} If Python has no equivalent of a part; the error has its path.
 */
export function convertForPython(payload: Serialized): Serialized {
  const { serializer } = payload.header;
  if (serializer === "javascript") return convertJavascript(payload);
  if (serializer === PARTS_SERIALIZER) {
    throw new SerializationError("Python can't read the rows of a Bag or Table");
  }
  if (serializer !== "msgpack") return payload;
  const frame = joinBytes(joinFrames(payload));
  return isContainer(frame[0] ?? 0) ? picklePayload(packMsgpack(frame)) : payload;
}

/** Like {@linkcode convertForPython}, but instead of throwing, returns a payload that raises in Python. */
export function payloadForPython(payload: Serialized): Serialized {
  try {
    return convertForPython(payload);
  } catch (error) {
    const frame = new TextEncoder().encode(messageOf(error));
    return new Serialized({ "serializer": "error", "num-sub-frames": 1 }, [frame]);
  }
}

function convertJavascript(payload: Serialized): Serialized {
  const [body] = joinFrames(payload);
  if (body?.[0] !== ColumnsMark.Plain) return pickleValue(deserializeValue(payload));
  if (body.length > CONVERTED_BYTES_MAX) return picklePayload(packColumns(body));
  const value = decodeColumns(body);
  const frame = encodePlain(value);
  return frame === undefined ? pickleValue(value) : picklePayload(packMsgpack(frame));
}

/** @param described A value of only the types that `encodePickle` accepts. */
function picklePayload(described: unknown): Serialized {
  const header = { "serializer": "pickle", "writeable": [], "num-sub-frames": 1 };
  return new Serialized(header, [encodePickle(described)]);
}

/** Whether a MessagePack value is an array or a map, by its first byte. */
function isContainer(byte: number): boolean {
  return (byte >= 0x80 && byte < 0xa0) || (byte >= 0xdc && byte < 0xe0);
}

/**
 * Chooses among results that were converted for Python. A single one that Python can't deserialize would fail
 * the whole request, so such results are left out. If all of the `asked` results are unreadable, they are
 * sent anyway, so that the peer gets the error.
 */
export function readableForPython<Result extends readonly [key: string, value: Serialized]>(
  results: readonly Result[],
  asked: number,
): readonly Result[] {
  const readable = results.filter(([, { header }]) => header["serializer"] !== "error");
  return results.length - readable.length === asked ? results : readable;
}
