/**
 * Entry point of the worker. Run it as a command, or import it as a library.
 *
 * ```sh
 * deno run --allow-net --allow-read jsr:@dask/distributed/worker tls://10.0.0.5:8786 \
 *   --tls-ca-file ca.pem --tls-cert worker.pem --tls-key worker.key
 * ```
 *
 * @module
 */

import { runRole } from "./cli/program/run_as_process.ts";
import { startWorkers } from "./cli/worker.ts";
import type {} from "./mod.ts"; // for `deno cache`, which then fetches all that tasks may load

export type { PluginWorker, TransitionDetails, WorkerPlugin } from "./runtime/plugins/plugins.ts";
export { Security } from "./security/security.ts";
export type { PermissionName, TaskPermissions } from "./protocol/messages/types/permissions.ts";
export type { JoinOptions } from "./worker/driver/join_options.ts";
export type { HttpOptions } from "./comm/http/options.ts";
export type { ExecutorChoice } from "./worker/driver/executor_selection.ts";
export { Worker, type WorkerOptions } from "./worker/worker.ts";

if (import.meta.main) await runRole("worker", startWorkers);
