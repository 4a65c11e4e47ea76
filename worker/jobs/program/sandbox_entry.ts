/**
 * Entry point of a job's process with restricted read permissions. It runs `entry.ts` in a thread, for the
 * reasons in `worker/executor/processes/sandbox_entry.ts`.
 */

import { once } from "node:events";
import { revokeStartPermissions, type StartPermissions } from "../../executor/processes/start_permissions.ts";
import { startSandboxThread } from "../../executor/processes/sandbox_thread.ts";

const thread = startSandboxThread("worker/jobs/program/entry.ts");
thread.on("error", () => {}); // Deno has printed it, and the exit code is 1
await once(thread, "message");
revokeStartPermissions(JSON.parse(Deno.args[0] ?? "") as StartPermissions);
thread.postMessage("revoked");
