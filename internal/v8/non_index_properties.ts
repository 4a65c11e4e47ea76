/**
 * Finds non-index properties on arrays and typed arrays. The standard ways to list properties convert each
 * index to a string, which takes a second for four million elements. V8 can skip the indices, and Node's
 * `inspect` uses that.
 */

import process from "node:process";
import { inspect } from "node:util";

/** V8's property filter for enumerable properties. */
const ENUMERABLE = 2;
/** Maximum length of a typed array whose keys are listed with `Reflect.ownKeys`. */
const FEW = 16;

/**
 * Type of the internal function with which `inspect` lists non-index properties. Only Deno exposes that
 * function. Calling it is 5 to 20 times faster than calling `inspect`.
 */
type ListNames = (object: object, filter: number) => readonly PropertyKey[];

const listNames = "Deno" in globalThis ? bound("util")["getOwnNonIndexProperties"] as ListNames : undefined;

function bound(module: string): Readonly<Record<string, unknown>> {
  const { binding } = process as unknown as { binding?: (name: string) => Readonly<Record<string, unknown>> };
  try {
    return binding?.(module) ?? {};
  } catch {
    return {};
  }
}

/** Returns the key of an enumerable non-index property of a view; undefined if there is none. */
export function nameOn(view: ArrayBufferView): PropertyKey | undefined {
  if (listNames !== undefined) return listNames(view, ENUMERABLE)[0];
  const { length = 0 } = view as { readonly length?: number };
  if (length > FEW) return nameInspected(view);
  return Reflect.ownKeys(view).slice(length)
    .find((name) => Object.prototype.propertyIsEnumerable.call(view, name));
}

/** Whether an array is known to have no enumerable non-index property. Always false outside Deno. */
export function hasOnlyIndices(array: readonly unknown[]): boolean {
  return listNames?.(array, ENUMERABLE).length === 0;
}

/** {@linkcode nameOn} for long views on Node and Bun. A symbol key is returned as a string. */
function nameInspected(view: ArrayBufferView): string | undefined {
  const options = { maxArrayLength: 0, depth: 0, customInspect: false, breakLength: Infinity } as const;
  return / more items, (.*?): /s.exec(inspect(view, options))?.[1];
}
