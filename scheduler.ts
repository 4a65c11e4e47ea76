/**
 * Entry point of the scheduler: a command when run, a library when imported.
 *
 * ```sh
 * deno run --allow-net --allow-read jsr:@dask/distributed/scheduler \
 *   --tls-ca-file ca.pem --tls-cert scheduler.pem --tls-key scheduler.key
 * ```
 *
 * @module
 */

import { runRole } from "./cli/program/run_as_process.ts";
import { startScheduler } from "./cli/scheduler.ts";

export {
  type DownscaleOptions,
  type RetireOptions,
  Scheduler,
  type SchedulerOptions,
} from "./scheduler/scheduler.ts";
export type { HttpOptions } from "./comm/http/options.ts";
export type { PluginScheduler, SchedulerPlugin, TransitionDetails } from "./runtime/plugins/plugins.ts";
export { Security } from "./security/security.ts";

if (import.meta.main) await runRole("scheduler", startScheduler);
