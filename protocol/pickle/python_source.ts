/**
 * Functions that a pickle brings as Python source (`pickle.ts`).
 *
 * @module
 */

import { PyGlobal, PyObject } from "./pickle.ts";

/** Python's `eval`. */
export const EVAL: PyGlobal = new PyGlobal("builtins", "eval");

/** Describes the function that Python source defines under this name. */
export function definedBy(name: string, source: string): PyObject {
  const find = new PyObject(EVAL, [`lambda source, names: (exec(source, names), names["${name}"])[1]`]);
  return new PyObject(find, [source, new Map()]);
}

/** Returns Python statements that define constants, to put in front of an embedded program. */
export function pythonConstants(constants: Readonly<Record<string, number | string>>): string {
  return Object.entries(constants).map(([name, value]) => `${name} = ${JSON.stringify(value)}\n`).join("");
}
