/**
 * Flags of Deno for processes that this one starts: they may do what this one may.
 *
 * @module
 */

import { DistributedError } from "../../internal/errors.ts";

/** A kind of permission, as its flag names it. */
export type Permission = "read" | "write" | "net" | "env" | "sys" | "run" | "ffi";

const ALL: readonly Permission[] = ["read", "write", "net", "env", "sys", "run", "ffi"];

/** A part of a permission. */
export type KnownNeed =
  | { readonly name: "read" | "write"; readonly path: string }
  | { readonly name: "sys"; readonly kind: "systemMemoryInfo" | "networkInterfaces" };

/** What processes get. */
export interface FlagsOptions {
  /** Permissions without which the process can't work. */
  readonly needed: readonly Permission[];
  /**
   * Permissions that it does not get, although this process has them; unless it has all, or `given` says so.
   */
  readonly withheld?: readonly Permission[];
  /** What the process is known to need of permissions that are limited, as far as this process has it. */
  readonly known?: readonly KnownNeed[];
  /** Flags for limited permissions that it needs, unless it gets all. */
  readonly unlessAll?: readonly string[];
  /** Flags from the user, which count more, such as `--allow-read=/data` or `--v8-flags=…`. */
  readonly given?: readonly string[];
}

/**
 * Returns flags for a process of this package. This process can see which permissions it has as a whole, and
 * passes them on. Of one that is limited, as by `--allow-read=/data`, it can't see the limits, so the user
 * has to repeat them in `given`.
 *
 * @throws {DistributedError} With code `"PERMISSION"`, if a needed one is limited or missing, and not in
 * `given`.
 */
export async function ownFlags(
  { needed, withheld = [], known = [], unlessAll = [], given = [] }: FlagsOptions,
): Promise<string[]> {
  const own = await Promise.all(ALL.map((kind) => isWhole(kind)));
  const namesSome = given.some((flag) => [...ALL, "import" as const].some((kind) => names(flag, kind)));
  if (own.every(Boolean) && await isWhole("import") && !namesSome) return ["--allow-all", ...given];
  const named = [...given, ...unlessAll];
  const isNamed = (kind: Permission) => named.some((flag) => names(flag, kind));
  const flags = ALL.filter((kind, i) => own[i] === true && !withheld.includes(kind) && !isNamed(kind));
  const missing = needed.filter((kind) => !flags.includes(kind) && !isNamed(kind));
  if (missing.length > 0) {
    const list = missing.map((kind) => `--allow-${kind}`).join(" and ");
    throw new DistributedError(
      "PERMISSION",
      `A process of its own needs ${list}, which this process does not have as a whole: it can't pass on limits ` +
        `that it can't see. Repeat them in "denoFlags" (--deno-flags) of a nanny. A LocalCluster has no such ` +
        `option: start it without "processes"`,
    );
  }
  const limited = ALL.filter((kind) => !flags.includes(kind) && !withheld.includes(kind) && !isNamed(kind));
  const parts = await Promise.all(limited.map((kind) => partOf(kind, known)));
  return [...flags.map((kind) => `--allow-${kind}`), ...parts.flat(), ...named];
}

/** The flag for those parts of a permission that this process has. */
async function partOf(kind: Permission, known: readonly KnownNeed[]): Promise<string[]> {
  const found: string[] = [];
  for (const need of known) {
    if (need.name !== kind) continue;
    const { state } = await Deno.permissions.query(need);
    if (state === "granted") found.push("path" in need ? need.path.replaceAll(",", ",,") : need.kind);
  }
  return found.length === 0 ? [] : [`--allow-${kind}=${found.join(",")}`];
}

/** Whether this process may do something without any limits. Never asks for it. */
async function isWhole(name: Permission | "import"): Promise<boolean> {
  const { state, partial } = await Deno.permissions.query({ name });
  return state === "granted" && !partial;
}

const SHORT: Readonly<Record<string, Permission>> = { R: "read", W: "write", N: "net", E: "env", S: "sys" };

/** Whether a flag allows or denies a kind of permission, or is for all of them. */
function names(flag: string, kind: Permission | "import"): boolean {
  const [name = ""] = flag.split("=", 1);
  if (/^(?:-A|--allow-all|-P|--permission-set)$/.test(name)) return true;
  return name === `--allow-${kind}` || name === `--deny-${kind}` || SHORT[name.slice(1)] === kind;
}
