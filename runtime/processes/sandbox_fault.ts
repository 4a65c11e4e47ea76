/** Decides whether a sandbox can hold on this machine. */

import process from "node:process";
import { type Permissions, permissionsText } from "../../protocol/messages/types/permissions.ts";
import { holeIn } from "../../protocol/messages/types/sandbox.ts";

/** Says why tasks could escape these permissions here, and what to write instead; undefined if they can't. */
export function sandboxFault(permissions: Permissions): string | undefined {
  // Deno checks no path below its npm cache, and the flags that hide that cache need `/dev`.
  if (process.platform !== "win32" || permissions.read === true) return holeIn(permissions);
  return `the sandbox "${permissionsText(permissions)}" can't hold on Windows, where Deno may let a task ` +
    'read every file. Grant "read" without a list, or run the worker on Linux or macOS';
}
