/** Safely reads and describes thrown values, which may be non-errors, or objects whose getters throw. */

/** Maximum number of classes inspected in the prototype chain of a thrown object. */
export const CLASSES_MAX = 5;
/** Maximum number of elements shown of a typed array. Formatting millions would take seconds. */
const NUMBERS_SHOWN = 100;

/** Describes a thrown value that is not an error, such as `{"code":5}` or `Response {"status":404}`. */
export function readable(value: object): string {
  const className = read(read(value, "constructor"), "name");
  const prefix = typeof className !== "string" || ["", "Object", "Array"].includes(className)
    ? ""
    : `${className} `;
  const json = jsonOf(value);
  if (json !== "{}") return prefix + json;
  const text = textOf(value);
  if (!text.startsWith("[object ")) return text;
  const values = jsonOf(getterValues(value));
  return prefix === "" ? text : values === "{}" ? `a thrown ${className}` : prefix + values;
}

/** Like `JSON.stringify`, but also shows bigints, Maps, Sets and cycles. Returns `{}` on failure. */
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

/** Returns the primitive values of an object's inherited getters, such as the `status` of a `Response`. */
function getterValues(value: object): Record<string, unknown> {
  const values: Record<string, unknown> = {};
  let prototype: object | null = Object.getPrototypeOf(value);
  for (let depth = 0; prototype !== null && prototype !== Object.prototype && depth < CLASSES_MAX; depth++) {
    for (const [name, { get }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      const result = get === undefined ? undefined : read(value, name);
      if (["string", "number", "boolean"].includes(typeof result) && result !== "") values[name] ??= result;
    }
    prototype = Object.getPrototypeOf(prototype);
  }
  return values;
}

/** Reads a field of a thrown value, which can be any object, even one whose getters throw. */
export function read(error: unknown, field: string): unknown {
  try {
    return (error as Record<string, unknown>)[field];
  } catch {
    return undefined;
  }
}

/** Like `String(value)`, but never throws. */
export function textOf(value: unknown): string {
  try {
    return String(value);
  } catch {
    return `a thrown ${typeof value}`;
  }
}
