/**
 * Entry point of a task process with restricted read permissions. It runs `entry.ts` in a thread, because in
 * the main thread Deno checks no permissions for an ES module loaded by `require`, nor for that module's
 * imports.
 */

import { once } from "node:events";
import { startSandboxThread } from "./sandbox_thread.ts";
import { revokeStartPermissions, type StartPermissions } from "./start_permissions.ts";

const thread = startSandboxThread("worker/executor/processes/entry.ts");
const [[port], { becomeRelay }] = await Promise.all([once(thread, "message"), import("./control_thread.ts")]);
// Revoke the start-up permissions in this main thread too, before the first task arrives. Deno checks some
// imports of a thread against the permissions of its parent.
revokeStartPermissions(JSON.parse(Deno.args[0] ?? "") as StartPermissions);
becomeRelay(port);
