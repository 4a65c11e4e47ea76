/**
 * Converts scheduler and worker info from Dask's snake_case on the wire to the camelCase of the public API.
 *
 * @module
 */

/** Converts a name to camelCase: `"valid_to"` becomes `"validTo"`. */
export type CamelName<Name extends string> = Name extends `${infer Head}_${infer Tail}`
  ? `${Head}${Capitalize<CamelName<Tail>>}`
  : Name;

/** `T` with all field names in camelCase. The keys of maps are unchanged. */
export type CamelCased<T> = T extends string | number | boolean | null | undefined ? T
  : T extends readonly (infer Item)[] ? readonly CamelCased<Item>[]
  : string extends keyof T ? { readonly [Key in keyof T]: CamelCased<T[Key]> }
  : { readonly [Name in keyof T as Name extends string ? CamelName<Name> : Name]: CamelCased<T[Name]> };

/** The fields that version 0.1.0 had in snake_case. */
export interface DeprecatedFields {
  /** @deprecated Use `nWorkers`. */
  readonly n_workers: unknown;
  /** @deprecated Use `totalThreads`. */
  readonly total_threads: unknown;
  /** @deprecated Use `totalMemory`. */
  readonly total_memory: unknown;
  /** @deprecated Use `lastSeen`. */
  readonly last_seen: unknown;
  /** @deprecated Use `localDirectory`. */
  readonly local_directory: unknown;
  /** @deprecated Use `memoryLimit`. */
  readonly memory_limit: unknown;
  /** @deprecated Use `certificateDaysLeft`. */
  readonly certificate_days_left?: unknown;
  /** @deprecated Use `digestsTotalSinceHeartbeat`. */
  readonly digests_total_since_heartbeat: unknown;
  /** @deprecated Use `managedBytes`. */
  readonly managed_bytes: unknown;
  /** @deprecated Use `spilledBytes`. */
  readonly spilled_bytes: unknown;
  /** @deprecated Use `taskCounts`. */
  readonly task_counts: unknown;
  /** @deprecated Use `crlDaysLeft`. */
  readonly crl_days_left: unknown;
  /** @deprecated Use `daysLeft`. */
  readonly days_left: unknown;
  /** @deprecated Use `validTo`. */
  readonly valid_to: unknown;
  /** @deprecated Use `keptOut`. */
  readonly kept_out: unknown;
}

/**
 * {@linkcode CamelCased}, with the {@linkcode DeprecatedFields} as aliases. The aliases are not enumerable,
 * so JSON, `console.log` and copies have each field once, in camelCase.
 */
export type WithDeprecatedFields<T> = T extends string | number | boolean | null | undefined ? T
  : T extends readonly (infer Item)[] ? readonly WithDeprecatedFields<Item>[]
  : string extends keyof T ? { readonly [Key in keyof T]: WithDeprecatedFields<T[Key]> }
  :
    & {
      readonly [Name in keyof T as Name extends string ? CamelName<Name> : Name]: WithDeprecatedFields<
        T[Name]
      >;
    }
    & { readonly [Name in keyof DeprecatedFields as Name extends keyof T ? Name : never]: T[Name & keyof T] };

const DEPRECATED_FIELDS: readonly (keyof DeprecatedFields)[] = [
  "n_workers",
  "total_threads",
  "total_memory",
  "last_seen",
  "local_directory",
  "memory_limit",
  "certificate_days_left",
  "digests_total_since_heartbeat",
  "managed_bytes",
  "spilled_bytes",
  "task_counts",
  "crl_days_left",
  "days_left",
  "valid_to",
  "kept_out",
];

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

/** Returns a copy with fields in camelCase, and with the deprecated aliases. */
export function camelCased<T>(value: T): WithDeprecatedFields<T> {
  return convert(value, false) as WithDeprecatedFields<T>;
}

function convert(value: unknown, isMap: boolean): unknown {
  if (Array.isArray(value)) return value.map((item) => convert(item, false));
  if (typeof value !== "object" || value === null) return value;
  const copy = Object.fromEntries(
    Object.entries(value).map(([name, field]) => [
      isMap ? name : camelName(name),
      convert(field, !isMap && MAPS.has(name)),
    ]),
  );
  if (isMap) return copy;
  for (const name of DEPRECATED_FIELDS) {
    if (name in value) Object.defineProperty(copy, name, { value: copy[camelName(name)] });
  }
  return copy;
}

function camelName(name: string): string {
  return name.replace(/_([a-z0-9])/g, (_, letter: string) => letter.toUpperCase());
}
