/**
 * Keeps code of joined workers from Python's peers, which unpickle what they receive. A payload from
 * such a worker is marked (`isUntrusted`), and Python gets it only if it is known to be plain data.
 */

import { messageOf } from "../../internal/errors.ts";
import { joinBytes, joinFrames } from "../framing/payload_shards.ts";
import { isUntrusted, type Payload, SerializationError, Serialized } from "../msgpack/serialized.ts";
import { decodePickleWithNames } from "../pickle/decode.ts";
import { encodePickle } from "../pickle/encode.ts";
import { viewName } from "./clone/encode.ts";
import { PayloadKind, payloadOfKind } from "./payload_kinds.ts";
import { PLAIN_CONSTRUCTORS } from "./python/convert.ts";
import { repacked } from "./python/msgpack_in_pickle.ts";
import { ndarrayHeader, typedArrayOf } from "./python/numpy.ts";
import { convertForPython } from "./python_payloads.ts";

/**
 * Returns a trusted payload as it is. For an untrusted one, returns the same plain data in a form that Python
 * reads, or else a payload that raises a `TypeError` there.
 */
export function vettedForPython<Given extends Payload>(payload: Given): Given | Serialized {
  if (!isUntrusted(payload)) return payload;
  try {
    if (payload instanceof Serialized) return plainData(payload);
    throw notPlain("it is a pickled object");
  } catch (error) {
    return withFrame("error", new TextEncoder().encode(messageOf(error)));
  }
}

/** Writes each header anew, because Python also unpickles fields of headers. */
function plainData(payload: Serialized): Serialized {
  const { serializer, type, "sub-header": subHeader } = payload.header;
  if ("is-collection" in payload.header) return plainCollection(payload);
  if (serializer === "javascript") return convertForPython(payload);
  const frames = joinFrames(payload);
  const bytes = joinBytes(frames);
  if (serializer === "msgpack") return convertForPython(payloadOfKind(PayloadKind.plain, bytes));
  if (serializer === "error") return withFrame("error", bytes);
  if (serializer === "pickle" && frames.length === 1) return withFrame("pickle", plainPickle(bytes));
  if (serializer === "dask" && type === "bytes") return payloadOfKind(PayloadKind.bytes, bytes);
  if (serializer === "dask" && type === "numpy.ndarray") {
    const header = arrayHeader(subHeader, bytes);
    if (header !== undefined) return new Serialized(header, [bytes]);
  }
  throw notPlain("it is a Python object, or in a format that Python can't read");
}

/** Checks each item of a list, tuple, set or dict whose items have headers of their own. */
function plainCollection(payload: Serialized): Serialized {
  const { "type-serialized": type, "sub-headers": given, "frame-lengths": counts } = payload.header;
  if (typeof type !== "string" || !Array.isArray(given) || !Array.isArray(counts)) {
    throw notPlain("its header is damaged");
  }
  const frames = joinFrames(payload);
  let at = 0;
  const items = given.map(({ key, compression: _, ...header }: Serialized["header"], i) => {
    if (typeof key === "object" && key !== null) {
      throw notPlain("a key of its dict is not a string or number");
    }
    const item = plainData(new Serialized(header, frames.slice(at, at += Number(counts[i]))));
    return new Serialized({ ...item.header, key }, item.frames);
  });
  return new Serialized({
    "is-collection": true,
    "type-serialized": type,
    "sub-headers": items.map(({ header }) => header),
    "frame-lengths": items.map(({ frames }) => frames.length),
  }, items.flatMap(({ frames }) => frames));
}

function arrayHeader(subHeader: unknown, bytes: Uint8Array): Serialized["header"] | undefined {
  try {
    return ndarrayHeader(viewName(typedArrayOf("numpy.ndarray", subHeader, bytes)), bytes.byteLength);
  } catch (error) {
    throw notPlain(messageOf(error));
  }
}

/** Accepts a pickle that names only the constructors of plain data, or that this package has packed. */
function plainPickle(pickle: Uint8Array): Uint8Array {
  const { value, names } = decodePickleWithNames(pickle);
  const other = names.find(({ module, name }) =>
    !PLAIN_CONSTRUCTORS.some((known) => known.module === module && known.name === name)
  );
  if (other === undefined) return pickle;
  const packed = repacked(value);
  if (packed === undefined) throw notPlain(`its pickle uses "${other.path}"`);
  return encodePickle(packed);
}

function withFrame(serializer: "pickle" | "error", frame: Uint8Array): Serialized {
  return new Serialized({ serializer, "writeable": [], "num-sub-frames": 1 }, [frame]);
}

function notPlain(why: string): SerializationError {
  return new SerializationError(
    "Cannot pass a value from a worker that joined by token to Python, which gets only plain data from such " +
      `workers: ${why}. Keep Python's objects on other workers`,
  );
}
