/**
 * Sends encoded plain data to Python as a pickled call that decodes the bytes. Pickling such a call costs
 * only a copy, instead of re-encoding the value.
 */

import { decodeColumns } from "../columns/decode.ts";
import { READ_COLUMNS_PY } from "./embedded.generated.ts";
import { decodeMsgpack } from "../../msgpack/decode.ts";
import { PyGlobal, PyObject, PyTuple } from "../../pickle/decode.ts";
import { definedBy } from "../../pickle/function_from_source.ts";

/** Decodes MessagePack arrays as lists. Dask's own decoder would make them tuples. */
const UNPACKB = new PyGlobal("msgpack", "unpackb");
const UNPACK = new PyObject(
  new PyGlobal("functools", "partial"),
  [UNPACKB],
  new PyTuple([UNPACKB, new PyTuple([]), { use_list: true, strict_map_key: false }, null]),
);

const UNPACK_COLUMNS = definedBy("read_columns", READ_COLUMNS_PY);

/** Returns a Python call that decodes a MessagePack frame. */
export function packMsgpack(frame: Uint8Array): PyObject {
  return new PyObject(UNPACK, [frame]);
}

/** Returns a Python call that decodes a columnar body of plain data. */
export function packColumns(body: Uint8Array): PyObject {
  return new PyObject(UNPACK_COLUMNS, [body]);
}

/**
 * If a decoded pickle is a call from `packMsgpack` or `packColumns`, returns a function that decodes its
 * bytes in JavaScript; else undefined.
 */
export function unpackerOf(value: unknown): (() => unknown) | undefined {
  const packed = repacked(value);
  if (packed === undefined) return undefined;
  const bytes = packed.args[0] as Uint8Array;
  return packed.callable === UNPACK ? () => decodeMsgpack(bytes) : () => decodeColumns(bytes);
}

/** If a decoded pickle looks like such a call, returns a new one that has only its bytes; else undefined. */
export function repacked(value: unknown): PyObject | undefined {
  if (!(value instanceof PyObject && value.callable instanceof PyObject)) return undefined;
  const [[bytes], [unpack]] = [value.args, value.callable.args];
  if (!(bytes instanceof Uint8Array)) return undefined;
  if (unpack === READ_COLUMNS_PY) return packColumns(bytes);
  return unpack instanceof PyGlobal && unpack.path === UNPACKB.path ? packMsgpack(bytes) : undefined;
}
