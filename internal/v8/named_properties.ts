/**
 * Finds arrays that have properties besides their elements. Usual ways to list properties make a text
 * of each index first, which takes a second for four million elements. V8 can leave the elements out, and
 * Node's `inspect` has it do so.
 *
 * @module
 */

import process from "node:process";
import { inspect } from "node:util";

/** V8's filter for properties that can be enumerated. */
const ENUMERABLE = 2;
/** Maximum length of a view whose keys are listed like any object's. Bun has no fast way for longer ones. */
const FEW = 16;

/** What `inspect` uses itself. Only Deno gives it to others; it is five to twenty times as fast. */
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

/** Returns a property of a view that is no element, and can be enumerated; undefined if it has none. */
export function nameOn(view: ArrayBufferView): PropertyKey | undefined {
  if (listNames !== undefined) return listNames(view, ENUMERABLE)[0];
  const { length = 0 } = view as { readonly length?: number };
  if (length > FEW) return "Bun" in globalThis ? undefined : nameInspected(view);
  return Reflect.ownKeys(view).slice(length)
    .find((name) => Object.prototype.propertyIsEnumerable.call(view, name));
}

/** Whether an array is known to have no property besides its elements, without a look at each of them. */
export function isSurelyNameless(array: readonly unknown[]): boolean {
  return listNames?.(array, ENUMERABLE).length === 0;
}

/** The same as {@linkcode nameOn} on Node, for a view of more than a few elements; a symbol comes as text. */
function nameInspected(view: ArrayBufferView): string | undefined {
  const options = { maxArrayLength: 0, depth: 0, customInspect: false, breakLength: Infinity } as const;
  return / more items, (.*?): /s.exec(inspect(view, options))?.[1];
}
