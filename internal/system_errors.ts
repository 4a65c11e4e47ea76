/** Categorizes the errors of system calls and of permission checks, on Deno, Node and Bun. */

import { codeOf } from "./errors.ts";

/**
 * The category of a failed system call.
 *
 * - `"denied"`: refused by the operating system.
 * - `"unpermitted"`: refused by the runtime's permissions.
 * - `"no file"`: the path is a directory, or can't lead to a file, as in `/dev/null/x`.
 * - `"transient"`: any other system error, such as an I/O error or too many open files. It may go away.
 */
export type SystemFault = "absent" | "denied" | "unpermitted" | "in use" | "no file" | "transient";

/** Categories by error code, and by the names of Deno's error classes. */
const FAULTS: ReadonlyMap<string, SystemFault> = new Map([
  ...category("absent", "ENOENT", "NotFound"),
  ...category("denied", "EACCES", "EPERM", "PermissionDenied"),
  ...category("unpermitted", "ERR_ACCESS_DENIED", "NotCapable"),
  ...category("in use", "EADDRINUSE", "AddrInUse"),
  ...category("no file", "ENOTDIR", "EISDIR", "ELOOP", "ENAMETOOLONG"),
]);

function category(fault: SystemFault, ...names: string[]): [string, SystemFault][] {
  return names.map((name) => [name, fault]);
}

/** Returns the category of a system or permission error; undefined for other errors. */
export function systemFaultOf(error: unknown): SystemFault | undefined {
  if (!(error instanceof Error)) return undefined;
  // Match the message too, as Deno sets no code for some errors, such as ESTALE and ENFILE.
  const isOfSystem = "syscall" in error || /\(os error \d+\)/.test(error.message);
  return FAULTS.get(codeOf(error)) ?? FAULTS.get(error.name) ?? (isOfSystem ? "transient" : undefined);
}

/** Whether the `cause` of an error is a system error that may be transient. */
export function hasTransientCause(error: unknown): boolean {
  return error instanceof Error && systemFaultOf(error.cause) === "transient";
}
