/** Puts results of other tasks into the arguments of a task. */

import type { InlinedInputs, PositionRun } from "../../protocol/messages/types/run_spec.ts";
import { deserializeFrame } from "../../protocol/values/serialize.ts";

/**
 * Caches the keys of each `Map` argument, because paths address a map's entries by index. The cache can't be
 * stale, since no task has had a chance to change these maps yet.
 */
const keysByMap = new WeakMap<object, readonly unknown[]>();

/**
 * Puts the inputs that were inlined in a task into `args`.
 *
 * @throws {RangeError} If the numbers of values and paths differ, or a path does not exist in the arguments.
 */
export function placeCarried(args: unknown[], [frame, places]: InlinedInputs): void {
  const values = deserializeFrame(frame);
  if (!Array.isArray(values) || values.length !== places.reduce((sum, [count]) => sum + count, 0)) {
    throw new RangeError(
      "Cannot put inlined inputs into the arguments: the numbers of values and paths differ",
    );
  }
  fillPlaces(args, places, (index) => values[index]);
}

/**
 * Puts a value at each path of a task's inlined inputs.
 *
 * @param valueAt Returns the value for the path with the given index.
 * @throws {RangeError} If a path does not exist in the arguments.
 */
export function fillPlaces(
  args: unknown[],
  places: readonly PositionRun[],
  valueAt: (index: number) => unknown,
): void {
  let next = 0;
  for (const [count, ...path] of places) {
    const last = path.length - 1;
    for (let i = 0; i < count; i++) { // hot: per input
      if (i > 0) path[last] = path[last] as number + 1;
      placeAt(args, path, valueAt(next++));
    }
  }
}

/**
 * Puts the results of other tasks into `args`.
 *
 * A client numbers the distinct Futures of a call, and leaves those numbers as placeholders. Placeholders
 * with the same input and number get the same object, and others get separate copies, as in a local call.
 * Python uses null as the placeholder, so all uses of an input get the same object.
 *
 * @param references For each placeholder: its input, then its path.
 * @param decode Returns a fresh value of an input. `isRepeat` is true if that input was decoded before.
 * @throws {RangeError} If a path does not exist in the arguments.
 */
export function placeInputs<Input>(
  args: unknown[],
  references: readonly (readonly [input: Input, ...path: readonly (string | number)[]])[],
  decode: (input: Input, isRepeat: boolean) => unknown,
): void {
  const valuesByInput = new Map<Input, Map<unknown, unknown>>();
  for (const [input, ...path] of references) { // hot: per input
    const future = valueAt(args, path);
    let values = valuesByInput.get(input);
    if (values === undefined) valuesByInput.set(input, values = new Map());
    if (!values.has(future)) values.set(future, decode(input, values.size > 0));
    placeAt(args, path, values.get(future));
  }
}

/**
 * Returns the value at `path` in `args`.
 *
 * @throws {RangeError} If the path does not exist in the arguments.
 */
export function valueAt(args: readonly unknown[], path: readonly (string | number)[]): unknown {
  return path.reduce<unknown>((container, name) => step(container, name, path), args);
}

/**
 * Puts `value` at `path` in `args`. A path is an argument index, followed by array indices, property names or
 * `Map` entry indices.
 *
 * @throws {RangeError} If the path does not exist in the arguments.
 */
export function placeAt(args: unknown[], path: readonly (string | number)[], value: unknown): void {
  let container: unknown = args;
  const last = path.length - 1;
  for (let i = 0; i < last; i++) container = step(container, path[i] as string | number, path);
  const name = path[last];
  if (name === undefined) throw noPlace(path);
  if (Array.isArray(container)) {
    if (typeof name !== "number" || !Object.hasOwn(container, name)) throw noPlace(path);
    container[name] = value;
  } else if (container instanceof Map) {
    container.set(entryKey(container, name, path), value);
  } else if (typeof container === "object" && container !== null && Object.hasOwn(container, name)) {
    // Not an assignment, which would set the prototype for an own property named "__proto__".
    Object.defineProperty(container, name, { value, writable: true, enumerable: true, configurable: true });
  } else {
    throw noPlace(path);
  }
}

function step(container: unknown, name: string | number, path: readonly (string | number)[]): unknown {
  if (container instanceof Map) return container.get(entryKey(container, name, path));
  if (typeof container === "object" && container !== null && Object.hasOwn(container, name)) {
    return (container as Record<string | number, unknown>)[name];
  }
  throw noPlace(path);
}

function entryKey(
  map: ReadonlyMap<unknown, unknown>,
  index: string | number,
  path: readonly (string | number)[],
): unknown {
  let keys = keysByMap.get(map);
  if (keys === undefined) keysByMap.set(map, keys = [...map.keys()]);
  if (typeof index !== "number" || !Object.hasOwn(keys, index)) throw noPlace(path);
  return keys[index];
}

function noPlace(path: readonly (string | number)[]): RangeError {
  const text = path.map((name) => typeof name === "number" ? `[${name}]` : `.${name}`).join("");
  return new RangeError(`Cannot put the result of a task into the arguments: there is no args${text}`);
}
