/** Builds tasks for Python workers, in the format of Dask's clients (`dask/_task_spec.py`). */

import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { OpaqueSpec } from "../../protocol/messages/types/run_spec.ts";
import { PERSISTENT, PyGlobal, PyObject, PyTuple } from "../../protocol/pickle/decode.ts";
import { encodePickle } from "../../protocol/pickle/encode.ts";
import { EVAL } from "../../protocol/pickle/function_from_source.ts";
import { pythonKey, valueForPython } from "../../protocol/values/python/convert.ts";
import { Pickled } from "../../protocol/msgpack/serialized.ts";
import type { PythonFunctionBody } from "../functions/python_function.ts";
import { RUN_CALL_PY } from "./embedded.generated.ts";

const ALIAS = new PyGlobal("dask._task_spec", "Alias");
const PARSE_INPUT = new PyGlobal("dask._task_spec", "parse_input");
/** The class of Dask's tasks. */
export const TASK: PyGlobal = new PyGlobal("dask._task_spec", "Task");

/**
 * The Python expression that runs a task. It is passed to `eval`, which is available in every Python process.
 *
 * Schedulers and workers unpickle a task while they read its message, so an error at that point would affect
 * the whole message. Anything that can fail, such as an import, is therefore in an inner pickle that this
 * expression loads. An error there fails only this task.
 */
const EXPRESSION = `(exec(${JSON.stringify(RUN_CALL_PY)}, globals()), run(call, results))[1]`;

/** Returns the placeholder in {@linkcode pickleCall} for the task's input with this index. */
export function resultAt(index: number): PyObject {
  return new PyObject(PERSISTENT, [index]);
}

/**
 * Pickles a call.
 *
 * @param args The arguments, with {@linkcode resultAt} in place of Futures.
 * @throws {SerializationError} If an argument has no Python equivalent; the error has its path.
 */
export function pickleCall({ callable }: PythonFunctionBody, args: readonly unknown[]): Uint8Array {
  return encodePickle(
    new PyTuple([callable, new PyTuple(args.map((arg, i) => valueForPython(arg, `args[${i}]`)))]),
  );
}

/** Returns Dask's `Alias`, which refers to the result of another task. */
export function aliasOf(key: string): PyObject {
  return new PyObject(ALIAS, [pythonKey(key)]);
}

/** Returns a Dask task that runs the pickled `call` with the results of other tasks. */
export function pythonTask(key: Key, call: Uint8Array, results: readonly Key[]): OpaqueSpec {
  const inputs = results.map(aliasOf);
  // Build the expression's variables. Dask replaces each alias in `inputs` by the result of that task.
  const names = new PyObject(PARSE_INPUT, [{ call, results: inputs }]);
  const pickle = encodePickle(new PyObject(TASK, [pythonKey(key), EVAL, EXPRESSION, names]));
  return new Pickled({ "pickled-obj": pickle, "compression": [] }, []);
}

/** Returns the pickle of a task. */
export function pickleOf(spec: OpaqueSpec): Uint8Array {
  return spec.header["pickled-obj"] as Uint8Array;
}
