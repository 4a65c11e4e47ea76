/** Redacts the secrets in a record when it is logged or converted to JSON. */

/**
 * Returns a frozen copy of `record` whose inspection and JSON show only what `redacted` returns.
 *
 * The inspection hooks are enumerable, so that a spread copy is redacted too. `toJSON` is not enumerable,
 * because an object with a function field can't be sent to a thread.
 */
export function hidden<T extends object>(
  record: T,
  name: string,
  redacted: () => Readonly<Record<string, unknown>>,
): T {
  const copy = { ...record };
  const inspect = (): string => `${name} ${JSON.stringify(redacted())}`;
  for (const hook of ["Deno.customInspect", "Deno.privateCustomInspect", "nodejs.util.inspect.custom"]) {
    Object.defineProperty(copy, Symbol.for(hook), { value: inspect, enumerable: true });
  }
  Object.defineProperty(copy, "toJSON", { value: redacted, enumerable: false });
  return Object.freeze(copy);
}
