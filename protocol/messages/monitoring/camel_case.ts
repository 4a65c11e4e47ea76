/**
 * Converts scheduler and worker info from Dask's snake_case on the wire to the camelCase of the public API.
 */

/**
 * Converts a name to camelCase: `"valid_to"` becomes `"validTo"`.
 *
 * @internal
 */
export type CamelName<Name extends string> = Name extends `${infer Head}_${infer Tail}`
  ? `${Head}${Capitalize<CamelName<Tail>>}`
  : Name;

/**
 * `T` with all field names in camelCase. The keys of maps are unchanged.
 *
 * @internal
 */
export type CamelCased<T> = T extends string | number | boolean | null | undefined ? T
  : T extends readonly (infer Item)[] ? readonly CamelCased<Item>[]
  : string extends keyof T ? { readonly [Key in keyof T]: CamelCased<T[Key]> }
  : { readonly [Name in keyof T as Name extends string ? CamelName<Name> : Name]: CamelCased<T[Name]> };

/**
 * Fields whose values are maps with data as keys, such as addresses, resource names or states. The keys of
 * these maps are not converted to camelCase.
 */
const MAPS = new Set([
  "workers",
  "resources",
  "services",
  "task_counts",
  "held_threads",
  "digests_total_since_heartbeat",
  "types",
  "crl_days_left",
]);

/** Returns a copy with fields in camelCase. */
export function camelCased<T>(value: T): CamelCased<T> {
  return convert(value, false) as CamelCased<T>;
}

function convert(value: unknown, isMap: boolean): unknown {
  if (Array.isArray(value)) return value.map((item) => convert(item, false));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [
      isMap ? name : camelName(name),
      convert(field, !isMap && MAPS.has(name)),
    ]),
  );
}

function camelName(name: string): string {
  return name.replace(/_([a-z0-9])/g, (_, letter: string) => letter.toUpperCase());
}
