/** Tells the globals that the program has added or replaced from those of the platform. */

import { isProgram } from "../../../runtime/task_client_interface.ts";
import { type GlobalUses, THREAD_GLOBALS } from "../common/executor_global_names.ts";
import { programFiles } from "../program/program_files.ts";
import { isInProgram } from "./shadowed_names.ts";
import { type AnyFunction, textOf } from "../bodies/source_body.ts";

/** The globals of a program's platform that threads lack, and that are enumerable like assigned ones. */
const OF_PROGRAMS =
  /^(?:alert|Bun|closed?|confirm|location|(?:local|session)Storage|name|on[a-z]+|prompt|window)$/;

/** The globals when this package was loaded. Reading their values would load the code of lazy ones. */
const original = new Map(Object.entries(Object.getOwnPropertyDescriptors(globalThis)));
let sharers = 0;

/** Says that tasks run with this program's own globals, until the result is disposed of. */
export function shareGlobals(): Disposable {
  sharers++;
  return { [Symbol.dispose]: () => void sharers-- };
}

/** In a task, added globals are the caches of its thread, and the worker has wrapped some of the others. */
function hasOwnGlobals(): boolean {
  return sharers === 0 && isProgram();
}

/** Whether the program has added a global. */
export function isAdded(name: string): boolean {
  if (THREAD_GLOBALS.has(name) || !Object.hasOwn(globalThis, name)) return false;
  if (name.startsWith("dask_stop_")) return false; // a test cluster leaves these, and each thread has its own
  const before = original.get(name);
  return (before === undefined ||
    (before.enumerable === true && "value" in before && !OF_PROGRAMS.test(name))) &&
    hasOwnGlobals();
}

const inProgram = new WeakMap<object, boolean>();

/** Whether the program has replaced a global that threads have too. */
export function isReplaced(name: string): boolean { // hot: per task
  if (!THREAD_GLOBALS.has(name) || !hasOwnGlobals()) return false;
  const value: unknown = Reflect.get(globalThis, name);
  const before = original.get(name);
  if (before !== undefined && "value" in before && !Object.is(before.value, value)) return true;
  if (typeof value !== "function") return false;
  // A module that was loaded before this package may have replaced it.
  const fn = value as AnyFunction;
  if (!inProgram.has(fn)) inProgram.set(fn, !textOf(fn).endsWith("[native code] }") && isInProgram(fn));
  return inProgram.get(value) === true;
}

/** Whether a function names a global that is not as the platform has it. */
export function usesChangedGlobal({ names, properties }: GlobalUses): boolean { // hot: per task
  const isChanged = (name: string) => isAdded(name) || isReplaced(name);
  return names.some(isChanged) || properties.some(([, key]) => isChanged(key));
}

/**
 * Whether a global that a function assigns to is a cache of tasks: the program's files give it a value only
 * in that function, or only if it has none.
 *
 * @param text The function's source.
 */
export function isCache(name: string, text: string): boolean {
  const key = name.replace(/[^\w]/g, "\\$&");
  const assignment = RegExp(
    String
      .raw`(?:globalThis|self|global)(?:\)?(?:\.${key}|\[["']${key}["']\])\s*=(?!=)|,\s*(?:\{[^}]*|["'])\b${key}\b(?!["']\)))`,
  );
  return !programFiles().some(({ source, code }) =>
    source.includes(name) && assignment.test(code.replaceAll(text, ""))
  );
}
