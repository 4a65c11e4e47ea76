/**
 * Runs functions that were sent with the values of their outer variables (`docs/wire.md`, "Function bodies").
 * Each task gets its own copy of the values, as it does of its arguments.
 *
 * @module
 */

import { decodeClone } from "../../../../protocol/values/clone/decode.ts";
import { allChecks, type Imported } from "./import_function.ts";
import { FunctionLoadError } from "./load_error.ts";

/** A function among the values of a closure. */
export interface Part extends Imported {
  /** Whether `fn` creates the function: it declares the outer variables, and returns a {@linkcode Scope}. */
  readonly isScope?: boolean;
}

/** A new instance of a function with outer variables, and the setter of these variables. */
type Scope = readonly [set: (variables: unknown) => void, fn: object];

/** A function, or the kind of an input that the task gets with its arguments. */
type Link = Part | "future" | "actor";

/**
 * Loads the functions of a closure, and returns the function that tasks call.
 *
 * @param loadPart Loads a function from its body.
 * @throws {FunctionLoadError} If the body is damaged, or one of the functions can't be loaded.
 */
export async function loadClosure(
  { links: given, values }: Readonly<Record<string, unknown>>,
  loadPart: (body: Uint8Array) => Promise<Part>,
): Promise<Imported> {
  const isLink = (link: unknown) => link instanceof Uint8Array || link === "future" || link === "actor";
  const [body, ...buffers] = Array.isArray(values) ? values : [];
  if (!Array.isArray(given) || !given.every(isLink) || ![body, ...buffers].every(isBytes)) {
    throw new FunctionLoadError(`Cannot load a closure: its fields "links" and "values" are damaged`);
  }
  const links: Link[] = [];
  for (const link of given) links.push(isBytes(link) ? await loadPart(link) : link);
  const hasInputs = links.some((link) => typeof link === "string");
  return {
    fn: (...args) => instantiate(links, hasInputs ? args.pop() as unknown[] : [], body, buffers)(...args),
    check: allChecks(links.filter((link) => typeof link !== "string")),
  };
}

function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array;
}

/** Decodes the values, and returns the closure's function with its variables set. */
function instantiate(
  links: readonly Link[],
  inputs: readonly unknown[],
  body: Uint8Array,
  buffers: readonly Uint8Array[],
): Imported["fn"] {
  const setters = new Map<object, Scope[0]>();
  let next = 0;
  const objects = links.map((link): object => {
    if (link === "future") return finishedFuture(inputs[next++]);
    if (link === "actor") return inputs[next++] as object;
    if (link.isScope !== true) return link.fn;
    const [set, fn] = link.fn() as Scope;
    setters.set(fn, set);
    return fn;
  });
  const captured = new Map<object, unknown>();
  const fn = decodeClone(body, buffers.map((buffer) => buffer.slice()), {
    links: {
      at: (index) => objects[index] ?? missingLink(index),
      capture: (fn, variables) => captured.set(fn, variables),
    },
  });
  for (const [fn, set] of setters) set(captured.get(fn));
  return fn as Imported["fn"];
}

function missingLink(index: number): never {
  throw new FunctionLoadError(`Cannot load a closure: it has no link ${index}`);
}

/**
 * Returns what a closure sees in place of a Future. The variable keeps its type, so the function reads the
 * result as it would in the client program. Any other use throws, where it could give a wrong value.
 */
function finishedFuture(value: unknown): object {
  const result = () => Promise.resolve(value);
  const refuse = (): never => {
    throw new TypeError("A Future in a closure supports only result(): write `await future.result()`");
  };
  return new Proxy(new (class Future {})(), {
    get: (_, name) => name === "result" ? result : name === "then" ? undefined : refuse(),
    has: refuse,
    ownKeys: refuse,
  });
}
