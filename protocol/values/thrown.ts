/**
 * Reads and describes what tasks throw: anything, also what is no error, and objects whose getters throw.
 *
 * @module
 */

/** Classes of a thrown object that are looked at, its own and those above. */
export const CLASSES_MAX = 5;
/** Numbers of a typed array that are shown. To write out a column of millions takes seconds. */
const NUMBERS_SHOWN = 100;

/** Describes a thrown value that is no error, such as `{"code":5}` or `Response {"status":404}`. */
export function readable(value: object): string {
  const className = read(read(value, "constructor"), "name");
  const prefix = typeof className !== "string" || ["", "Object", "Array"].includes(className)
    ? ""
    : `${className} `;
  const json = jsonOf(value);
  if (json !== "{}") return prefix + json;
  const text = textOf(value);
  if (!text.startsWith("[object ")) return text;
  const facts = jsonOf(factsOf(value));
  return prefix === "" ? text : facts === "{}" ? `a thrown ${className}` : prefix + facts;
}

/** Returns JSON that also has what JSON lacks; `{}` if there is nothing to tell. */
function jsonOf(value: object): string {
  const seen = new Set<unknown>();
  try {
    return JSON.stringify(value, (_, item: unknown) => {
      if (typeof item === "bigint") return `${item}n`;
      if (typeof item !== "object" || item === null) return item;
      if (seen.has(item)) return "…";
      seen.add(item);
      if (ArrayBuffer.isView(item) && (item as Uint8Array).length > NUMBERS_SHOWN) {
        return [...(item as Uint8Array).subarray(0, NUMBERS_SHOWN), "…"];
      }
      return item instanceof Map || item instanceof Set ? [...item] : item;
    }) ?? "{}";
  } catch {
    return "{}";
  }
}

/** Returns what the getters of an object's class tell, such as the status of a `Response`. */
function factsOf(value: object): Record<string, unknown> {
  const facts: Record<string, unknown> = {};
  let prototype: object | null = Object.getPrototypeOf(value);
  for (let depth = 0; prototype !== null && prototype !== Object.prototype && depth < CLASSES_MAX; depth++) {
    for (const [name, { get }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      const fact = get === undefined ? undefined : read(value, name);
      if (["string", "number", "boolean"].includes(typeof fact) && fact !== "") facts[name] ??= fact;
    }
    prototype = Object.getPrototypeOf(prototype);
  }
  return facts;
}

/** Reads a field of a thrown value, which can be any object, even one whose getters throw. */
export function read(error: unknown, field: string): unknown {
  try {
    return (error as Record<string, unknown>)[field];
  } catch {
    return undefined;
  }
}

/** Returns the text of any value, also if it can't be converted. */
export function textOf(value: unknown): string {
  try {
    return String(value);
  } catch {
    return `a thrown ${typeof value}`;
  }
}
