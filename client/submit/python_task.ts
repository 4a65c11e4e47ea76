/**
 * Tasks for Python workers, as Dask's clients write them (`dask/_task_spec.py`).
 *
 * @module
 */

import type { Key } from "../../protocol/messages/types/common.ts";
import type { OpaqueSpec } from "../../protocol/messages/types/run_spec.ts";
import { PERSISTENT, PyGlobal, PyObject, PyTuple } from "../../protocol/pickle/pickle.ts";
import { encodePickle } from "../../protocol/pickle/pickle_encode.ts";
import { EVAL } from "../../protocol/pickle/python_source.ts";
import { pythonKey, valueForPython } from "../../protocol/values/python_values.ts";
import { Pickled } from "../../protocol/msgpack/serialized.ts";
import type { PythonFunctionBody } from "../functions/python_function.ts";
import { RUN_CALL_PY } from "./embedded.generated.ts";

const ALIAS = new PyGlobal("dask._task_spec", "Alias");
const PARSE_INPUT = new PyGlobal("dask._task_spec", "parse_input");
/** The class of Dask's tasks. */
export const TASK: PyGlobal = new PyGlobal("dask._task_spec", "Task");

/**
 * What a task does, as an expression: `eval` is a function that every Python has. Schedulers and workers read
 * tasks while they read messages. So whatever can fail, such as an import, is in the inner pickle: it fails
 * the task alone.
 */
const EXPRESSION = `(exec(${JSON.stringify(RUN_CALL_PY)}, globals()), run(call, results))[1]`;

/** Returns what stands for a result in {@linkcode pickleCall}, by its index among the results of a task. */
export function resultAt(index: number): PyObject {
  return new PyObject(PERSISTENT, [index]);
}

/**
 * Pickles a call.
 *
 * @param args The arguments, with {@linkcode resultAt} in place of Futures.
 * @throws {SerializationError} If Python has no equivalent of a part; the error has its path.
 */
export function pickleCall({ callable }: PythonFunctionBody, args: readonly unknown[]): Uint8Array {
  return encodePickle(
    new PyTuple([callable, new PyTuple(args.map((arg, i) => valueForPython(arg, `args[${i}]`)))]),
  );
}

/** Returns what stands for the result of another task in the arguments of one. */
export function aliasOf(key: string): PyObject {
  return new PyObject(ALIAS, [pythonKey(key)]);
}

/** Returns the task that makes a call with the results of other tasks. */
export function pythonTask(key: Key, call: Uint8Array, results: readonly Key[]): OpaqueSpec {
  const inputs = results.map(aliasOf);
  const names = new PyObject(PARSE_INPUT, [{ call, results: inputs }]); // Dask puts the results there
  const pickle = encodePickle(new PyObject(TASK, [pythonKey(key), EVAL, EXPRESSION, names]));
  return new Pickled({ "pickled-obj": pickle, "compression": [] }, []);
}

/** Returns the pickle of a task. */
export function pickleOf(spec: OpaqueSpec): Uint8Array {
  return spec.header["pickled-obj"] as Uint8Array;
}
