/**
 * Keeps connections from using up a process's file descriptors. Deno needs a few of its own, for example to
 * load a module or to print a stack trace, and panics if it gets none.
 *
 * Reading the limit or the number of open descriptors needs `--allow-all`. So the check opens `/dev/null`
 * repeatedly, which takes about 0.1 ms. Without the permission to read that file, there is no reserve.
 */

import { codeOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";

/** Number of descriptors that must be free before a role opens a connection. */
export const DIAL_RESERVE = 8;

/**
 * Number of descriptors that must stay free when a role accepts a connection. It is larger, so that a role
 * that refuses new peers can still dial the ones that it has.
 */
export const ACCEPT_RESERVE = 2 * DIAL_RESERVE;

/** Cause and cure, for log lines and errors. */
export const OUT_OF_DESCRIPTORS =
  "this process has almost reached its limit of open files. Raise the limit (ulimit -n, or LimitNOFILE of systemd)";

const NULL_DEVICE = "/dev/null";

/** Whether this process can open `count` more files. Returns true if that can't be determined. */
export function hasFreeDescriptors(count: number): boolean {
  if (runtime.openSync === undefined || !runtime.may({ name: "read", path: NULL_DEVICE })) return true;
  using files = new DisposableStack();
  try {
    for (let i = 0; i < count; i++) files.use(runtime.openSync(NULL_DEVICE));
    return true;
  } catch (error) {
    return codeOf(error) !== "EMFILE" && codeOf(error) !== "ENFILE";
  }
}
