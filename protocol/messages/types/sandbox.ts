/** The rules of sandboxes: which permissions can hold, and which ones a sandboxed task's subtasks get. */

import { isRecord } from "./field_validators.ts";
import {
  excessOf,
  intersection,
  PERMISSION_NAMES,
  type Permissions,
  permissionsFrom,
  permissionsText,
} from "./permissions.ts";

/** The host that stands for all npm packages, from any registry, in the `import` permission. */
export const NPM_HOST = "registry.npmjs.org";

/** Whether tasks may import npm packages. */
export function mayUseNpm(permissions: Permissions): boolean {
  return excessOf({ import: [`${NPM_HOST}:443`] }, permissions) === undefined;
}

/** Says why tasks could escape these permissions, and what to write instead; undefined if they can't. */
export function holeIn(permissions: Permissions): string | undefined {
  const sandbox = `the sandbox "${permissionsText(permissions)}" can't hold`;
  for (const [name, code] of [["run", "a program that a task starts"], ["ffi", "native code"]] as const) {
    if (permissions[name] === undefined) continue;
    const limited = PERMISSION_NAMES.filter((other) => other !== name && permissions[other] !== true);
    if (limited.length === 0) continue;
    return `${sandbox}, because ${code} ignores its limits on ${limited.join(", ")}. Remove "${name}", ` +
      `or grant everything: "${PERMISSION_NAMES.join(",")}"`;
  }
  if (permissions.read === true || !mayUseNpm(permissions)) return undefined;
  return `${sandbox}, because Deno lets a task that may import from npm read every file. Give "import" a ` +
    `list of hosts without ${NPM_HOST}, such as "import=jsr.io", or grant "read" without a list`;
}

/** The value of a task's annotation `permissions`. */
export type RequestedPermissions = Permissions & {
  /** Set if these are the permissions of the task's parent. The task gets those that its worker allows. */
  readonly inherited?: true;
};

/** Parses and normalizes {@linkcode RequestedPermissions}. Undefined if they are invalid. */
export function requestedFrom(annotation: unknown): RequestedPermissions | undefined {
  if (!isRecord(annotation)) return undefined;
  const { inherited, ...rest } = annotation;
  const permissions = permissionsFrom(rest);
  if (inherited === undefined) return permissions;
  return inherited === true ? permissions && { ...permissions, inherited } : undefined;
}

/** Returns the annotation of a subtask that names no permissions. */
export function inheritedFrom(parent: Permissions): RequestedPermissions {
  return { ...parent, inherited: true };
}

/** The error for a sandboxed task that calls `Client.run` or registers a plugin. */
export const NO_RUN_IN_SANDBOX: string =
  "a sandboxed task can't use Client.run or plugins, which would run outside its sandbox. Use Client.submit";

/** The error for a sandboxed task that submits a Python function. */
export const NO_PYTHON_IN_SANDBOX: string =
  "A sandboxed task can't submit Python functions, which have all permissions of their worker: submit them " +
  "from your program";

/** Says why a subtask may not have these permissions; undefined if it may. */
export function wideningOf(requested: Permissions, parent: Permissions): string | undefined {
  const excess = excessOf(requested, parent);
  const had = permissionsText(parent);
  return excess &&
    `a subtask can't have the permission "${excess}", because its parent has only "${had}". Grant it to both`;
}

/** Returns the permissions that a task runs with, if its worker allows at most `allowed`. */
export function grantedTo(requested: RequestedPermissions, allowed: Permissions): Permissions {
  return requested.inherited === true ? intersection(requested, allowed) : requested;
}
