/**
 * Plain data for Python, as the call that reads its bytes. To pickle that call costs only a copy.
 *
 * @module
 */

import { decodeColumns } from "./columns_decode.ts";
import { READ_COLUMNS_PY } from "./embedded.generated.ts";
import { decodeMsgpack } from "../msgpack/msgpack_decode.ts";
import { PyGlobal, PyObject, PyTuple } from "../pickle/pickle.ts";
import { definedBy } from "../pickle/python_source.ts";

/** Reads MessagePack with lists. Left to itself, Dask makes tuples of all arrays. */
const UNPACKB = new PyGlobal("msgpack", "unpackb");
const UNPACK = new PyObject(
  new PyGlobal("functools", "partial"),
  [UNPACKB],
  new PyTuple([UNPACKB, new PyTuple([]), { use_list: true, strict_map_key: false }, null]),
);

const UNPACK_COLUMNS = definedBy("read_columns", READ_COLUMNS_PY);

/** Describes the call that reads MessagePack. */
export function packMsgpack(frame: Uint8Array): PyObject {
  return new PyObject(UNPACK, [frame]);
}

/** Describes the call that reads the columns of plain data. */
export function packColumns(body: Uint8Array): PyObject {
  return new PyObject(UNPACK_COLUMNS, [body]);
}

/** Returns what makes such a call here, for a pickle that came back; undefined if it is something else. */
export function unpackerOf(value: unknown): (() => unknown) | undefined {
  if (!(value instanceof PyObject && value.callable instanceof PyObject)) return undefined;
  const [[bytes], [unpack]] = [value.args, value.callable.args];
  if (!(bytes instanceof Uint8Array)) return undefined;
  if (unpack === READ_COLUMNS_PY) return () => decodeColumns(bytes);
  return unpack instanceof PyGlobal && unpack.path === UNPACKB.path ? () => decodeMsgpack(bytes) : undefined;
}
