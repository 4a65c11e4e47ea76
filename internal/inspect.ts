/** Customizes how objects are printed by `console.log` and `Deno.inspect`. */

/** The custom-inspect symbols of Deno, and of Node and Bun. */
const METHODS = [Symbol.for("Deno.customInspect"), Symbol.for("nodejs.util.inspect.custom")];

/**
 * Prints instances of a class as `Name { field: value }`, with only the given fields. The method is installed
 * from outside the class to keep it out of the API documentation.
 */
export function showAs<T extends object>(
  prototype: T,
  fields: (object: T) => Readonly<Record<string, unknown>>,
): void {
  function show(this: T): string {
    const shown = Object.entries(fields(this)).map(([name, value]) => `${name}: ${String(value)}`);
    return `${this.constructor.name} { ${shown.join(", ")} }`;
  }
  for (const method of METHODS) Object.defineProperty(prototype, method, { value: show, configurable: true });
}
