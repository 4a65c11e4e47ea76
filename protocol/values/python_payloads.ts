/**
 * Payloads that Python can read: of values, and of payloads that were made for this package (`values.ts`).
 *
 * @module
 */

import { messageOf } from "../../internal/errors.ts";
import { decodeColumns } from "./columns_decode.ts";
import { ColumnsMark } from "./columns_format.ts";
import { packColumns, packMsgpack } from "./packed_data.ts";
import { joinBytes, joinFrames } from "../framing/payload.ts";
import { encodePickle } from "../pickle/pickle_encode.ts";
import { encodePlain } from "../msgpack/plain_encode.ts";
import { valueForPython } from "./python_values.ts";
import { Serialized } from "../msgpack/serialized.ts";
import { deserializeValue } from "./values.ts";

/** Up to this size, to convert columns here is quicker than to compile their reader in Python. */
const CONVERTED_BYTES_MAX = 16 * 1024;

/**
 * Pickles a value. Descriptions of Python objects can be in it.
 *
 * @throws {SerializationError} If Python has no equivalent of a part; the error has its path.
 */
export function pickleValue(value: unknown): Serialized {
  return picklePayload(valueForPython(value, "value"));
}

/**
 * Returns a payload that Python can read: the same one, or one that was converted. Plain data arrives as if
 * it had no columns.
 *
 * @throws {SerializationError} If Python has no equivalent of a part; the error has its path.
 */
export function convertForPython(payload: Serialized): Serialized {
  const { serializer } = payload.header;
  if (serializer === "javascript") return convertJavascript(payload);
  if (serializer !== "msgpack") return payload;
  const frame = joinBytes(joinFrames(payload));
  return isContainer(frame[0] ?? 0) ? picklePayload(packMsgpack(frame)) : payload;
}

/** As {@linkcode convertForPython}, but it fails in Python, when the payload is read. */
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

/** @param described Has only what `pickle.ts` knows. */
function picklePayload(described: unknown): Serialized {
  const header = { "serializer": "pickle", "writeable": [], "num-sub-frames": 1 };
  return new Serialized(header, [encodePickle(described)]);
}

/** Whether a MessagePack value is an array or a map, by its first byte. */
function isContainer(byte: number): boolean {
  return (byte >= 0x80 && byte < 0xa0) || (byte >= 0xdc && byte < 0xe0);
}
