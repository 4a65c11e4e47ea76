/** Parses, compares and formats the permissions of tasks, which mirror Deno's `--allow-*` flags. */

import type { Validator } from "../../../internal/options/validators.ts";
import { isRecord } from "./field_validators.ts";

/** Name of one of Deno's permissions. */
export type PermissionName = "env" | "ffi" | "import" | "net" | "read" | "run" | "sys" | "write";

/** Names of Deno's permissions. */
export const PERMISSION_NAMES: readonly PermissionName[] = [
  ...["env", "ffi", "import", "net", "read", "run", "sys", "write"] as const,
];

/** What tasks may do: `true` allows everything, a list allows those values, and the rest is denied. */
export type Permissions = { readonly [Name in PermissionName]?: true | readonly string[] };

/**
 * Permissions as users specify them: `"none"`, a string such as `"read=/data,net=example.com"`, or a record
 * such as `{ read: ["/data"], net: true }`.
 */
export type TaskPermissions = string | { readonly [Name in PermissionName]?: boolean | readonly string[] };

/** Maximum length of the permissions as JSON. */
const VALUES_MAX = 10_000;

/** Validates {@linkcode TaskPermissions}. */
export const PERMISSIONS: Validator = {
  wanted:
    `"none", a string such as "read=/data,net=example.com", or an object such as { read: ["/data"] }, with ` +
    `Deno's permissions ${PERMISSION_NAMES.join(", ")}`,
  accepts: (value) => permissionsFrom(value) !== undefined,
  fault: faultOf,
};

/** Normalizes {@linkcode TaskPermissions}, so that equal ones have equal JSON. Undefined if invalid. */
export function permissionsFrom(given: unknown): Permissions | undefined {
  const record = typeof given === "string" ? recordFrom(given) : given;
  if (!isRecord(record)) return undefined;
  if (!Object.keys(record).every((name) => (PERMISSION_NAMES as readonly string[]).includes(name))) {
    return undefined;
  }
  const permissions: { [Name in PermissionName]?: true | readonly string[] } = {};
  for (const name of PERMISSION_NAMES) {
    const value = Object.hasOwn(record, name) ? record[name] : undefined;
    if (value === undefined || value === false) continue;
    if (value === true) permissions[name] = true;
    else if (!Array.isArray(value) || !value.every(isValue)) return undefined;
    else if (value.length > 0) permissions[name] = [...new Set(value as readonly string[])].sort();
  }
  return JSON.stringify(permissions).length <= VALUES_MAX ? permissions : undefined;
}

/** Parses the string form. A word after a comma is another value, unless it names a permission. */
function recordFrom(text: string): Readonly<Record<string, unknown>> | undefined {
  const record: Record<string, true | string[]> = {};
  if (text === "none") return record;
  let values: string[] | undefined;
  for (const part of text.split(",")) {
    const [, name = "", value] = /^([a-z]+)(?:=(.*))?$/s.exec(part) ?? [];
    if (!(PERMISSION_NAMES as readonly string[]).includes(name)) {
      if (values === undefined) return undefined;
      values.push(part);
    } else if (value === undefined) {
      record[name] = true;
      values = undefined;
    } else {
      const known = record[name];
      values = Array.isArray(known) ? known : [];
      values.push(value);
      if (known !== true) record[name] = values;
    }
  }
  return record;
}

/** Whether a value is a string that Deno would accept as a single value of a flag. */
function isValue(value: unknown): boolean {
  return typeof value === "string" && faultOfValue(value) === undefined;
}

function faultOfValue(value: string): string | undefined {
  if (value === "") return "it is empty";
  if (!value.isWellFormed() || /\p{Cc}/u.test(value)) return "it has a character that can't be printed";
  if (value.includes(",")) {
    return "Deno would split it at the comma. List each value, or name a folder above it";
  }
  if (value.split(/[/\\]/).includes("..")) {
    return '".." could lead out of a folder. Write the path without it';
  }
  return undefined;
}

/** Names the first value that is refused, and why; undefined if there is none. */
function faultOf(given: unknown): string | undefined {
  const record = typeof given === "string" ? recordFrom(given) : given;
  for (const [name, values] of Object.entries(isRecord(record) ? record : {})) {
    for (const value of Array.isArray(values) ? values : []) {
      const fault = typeof value === "string" ? faultOfValue(value) : undefined;
      if (fault !== undefined) return `${JSON.stringify(value)} for ${name}: ${fault}`;
    }
  }
  return undefined;
}

/** Returns what `inner` allows and `outer` does not, such as `"net=example.com"`; undefined if nothing. */
export function excessOf(inner: Permissions, outer: Permissions): string | undefined {
  for (const name of PERMISSION_NAMES) {
    const [wanted, given] = [inner[name], outer[name]];
    if (wanted === undefined || given === true) continue;
    if (wanted === true) return name;
    const covers = COVERS[name] ?? isSame;
    const excess = wanted.find((value) => !given?.some((outerValue) => covers(outerValue, value)));
    if (excess !== undefined) return `${name}=${excess}`;
  }
  return undefined;
}

/** Returns what both sets of permissions allow. */
export function intersection(some: Permissions, others: Permissions): Permissions {
  const common = (name: PermissionName, inner: Permissions, outer: Permissions): readonly string[] => {
    const values = inner[name];
    if (values === undefined || values === true) return [];
    return values.filter((value) => excessOf({ [name]: [value] }, outer) === undefined);
  };
  const both: { [Name in PermissionName]?: true | readonly string[] } = {};
  for (const name of PERMISSION_NAMES) {
    const values = new Set([...common(name, some, others), ...common(name, others, some)]);
    if (some[name] === true && others[name] === true) both[name] = true;
    else if (values.size > 0) both[name] = [...values].sort();
  }
  return both;
}

const isSame = (outer: string, inner: string): boolean => outer === inner;

const isBelow = (folder: string, path: string): boolean =>
  path === folder || path.startsWith(folder.endsWith("/") ? folder : `${folder}/`);

const isHost = (host: string, place: string): boolean =>
  place === host || (place.startsWith(`${host}:`) && /^:\d+$/.test(place.slice(host.length)));

/** As in Deno, a final `*` stands for any rest of a name. */
const isVariable = (pattern: string, name: string): boolean =>
  pattern.endsWith("*") ? name.replace(/\*$/, "").startsWith(pattern.slice(0, -1)) : name === pattern;

/**
 * For each permission, a function that returns whether the value `outer` allows everything that `inner`
 * allows. For permissions that are not listed, the two values must be equal.
 */
const COVERS: { readonly [Name in PermissionName]?: (outer: string, inner: string) => boolean } = {
  env: isVariable,
  ffi: isBelow,
  import: isHost,
  net: isHost,
  read: isBelow,
  write: isBelow,
};

/**
 * Whether two sets of permissions are equivalent. Comparing their string forms would not be enough: in
 * `"read=/data,write"`, "write" could be a folder or a permission.
 */
export function areSame(some: Permissions, others: Permissions): boolean {
  return excessOf(some, others) === undefined && excessOf(others, some) === undefined;
}

/** Formats permissions in the string form of {@linkcode TaskPermissions}. */
export function permissionsText(permissions: Permissions): string {
  const parts = PERMISSION_NAMES.flatMap((name) => {
    const value = permissions[name];
    if (value === undefined) return [];
    return value === true ? [name] : [`${name}=${value.join(",")}`];
  });
  return parts.join(",") || "none";
}
