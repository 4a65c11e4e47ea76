/** Builds pickles that define a function from Python source when they are loaded (see `decode.ts`). */

import { PyGlobal, PyObject } from "./decode.ts";

/** Python's `eval`. */
export const EVAL: PyGlobal = new PyGlobal("builtins", "eval");

/** Returns a pickle description that executes `source` and evaluates to its function `name`. */
export function definedBy(name: string, source: string): PyObject {
  const find = new PyObject(EVAL, [`lambda source, names: (exec(source, names), names["${name}"])[1]`]);
  return new PyObject(find, [source, new Map()]);
}

/** Returns Python statements that define constants, to put in front of an embedded program. */
export function pythonConstants(constants: Readonly<Record<string, number | string>>): string {
  return Object.entries(constants).map(([name, value]) => `${name} = ${JSON.stringify(value)}\n`).join("");
}
