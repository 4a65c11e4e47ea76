/** Computes Deno's permission flags for child processes, which inherit this process's permissions. */

import { DistributedError } from "../../internal/errors.ts";

/** A kind of permission, as its flag names it. */
export type Permission = "read" | "write" | "net" | "env" | "sys" | "run" | "ffi";

const ALL: readonly Permission[] = ["read", "write", "net", "env", "sys", "run", "ffi"];

/** A permission limited to one path or one kind of system information. */
export type KnownNeed =
  | { readonly name: "read" | "write"; readonly path: string }
  | { readonly name: "sys"; readonly kind: "systemMemoryInfo" | "networkInterfaces" };

/** Options of {@linkcode childFlags}. */
export interface FlagsOptions {
  /** Permissions without which the process can't work. */
  readonly needed: readonly Permission[];
  /**
   * Permissions not passed on to the child, unless this process has all permissions or `given` names them.
   */
  readonly withheld?: readonly Permission[];
  /** Specific paths and system information that the child needs. Each is passed on if this process has it. */
  readonly known?: readonly KnownNeed[];
  /** Flags for limited permissions that the child needs; omitted if it gets `--allow-all`. */
  readonly unlessAll?: readonly string[];
  /** Flags from the user, which take precedence, such as `--allow-read=/data` or `--v8-flags=…`. */
  readonly given?: readonly string[];
}

/**
 * Returns the Deno flags for a child process. Unrestricted permissions of this process are passed on. The
 * scope of a restricted one, such as `--allow-read=/data`, can't be queried, so the user has to repeat it in
 * `given`.
 *
 * @throws {DistributedError} With code `"PERMISSION"`, if a needed permission is restricted or missing, and
 * not in `given`.
 */
export async function childFlags(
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
      `A child process needs ${list}, which this process lacks or has only in part. A partial permission ` +
        `can't be passed on: for a nanny, repeat the permission flag in "denoFlags" (--deno-flags). ` +
        `A LocalCluster has no "denoFlags" option, so start the cluster without "processes"`,
    );
  }
  const limited = ALL.filter((kind) => !flags.includes(kind) && !withheld.includes(kind) && !isNamed(kind));
  const parts = await Promise.all(limited.map((kind) => partOf(kind, known)));
  return [...flags.map((kind) => `--allow-${kind}`), ...parts.flat(), ...named];
}

/**
 * Returns an `--allow-…` flag limited to the entries of `known` that have this `kind`. Leaves out entries for
 * which this process has no permission itself.
 */
async function partOf(kind: Permission, known: readonly KnownNeed[]): Promise<string[]> {
  const found: string[] = [];
  for (const need of known) {
    if (need.name !== kind) continue;
    const { state } = await Deno.permissions.query(need);
    if (state === "granted") found.push("path" in need ? need.path.replaceAll(",", ",,") : need.kind);
  }
  return found.length === 0 ? [] : [`--allow-${kind}=${found.join(",")}`];
}

/** Whether this process has a permission without restrictions. Never prompts. */
async function isWhole(name: Permission | "import"): Promise<boolean> {
  const { state, partial } = await Deno.permissions.query({ name });
  return state === "granted" && !partial;
}

const SHORT: Readonly<Record<string, Permission>> = { R: "read", W: "write", N: "net", E: "env", S: "sys" };

/** Whether a flag allows or denies this kind of permission. Flags such as `--allow-all` match every kind. */
function names(flag: string, kind: Permission | "import"): boolean {
  const [name = ""] = flag.split("=", 1);
  if (/^(?:-A|--allow-all|-P|--permission-set)$/.test(name)) return true;
  return name === `--allow-${kind}` || name === `--deny-${kind}` || SHORT[name.slice(1)] === kind;
}
