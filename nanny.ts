/**
 * Entry point of the nanny, which runs workers in child processes and restarts those that die. Run it as a
 * command, or import it as a library. `worker.ts` also starts a nanny if `--allow-run` is granted.
 *
 * ```sh
 * deno run --allow-net --allow-read --allow-run jsr:@dask/distributed/nanny tls://10.0.0.5:8786 \
 *   --tls-ca-file ca.pem --tls-cert worker.pem --tls-key worker.key
 * ```
 *
 * @module
 */

import { runRole } from "./cli/run_as_process.ts";
import { startNannies } from "./cli/worker.ts";
import type {} from "./dask.ts"; // for `deno cache`, which then fetches all that tasks may load

export { Nanny, type NannyOptions } from "./worker/nanny/nanny.ts";
export type { NannyPlugin, PluginNanny } from "./runtime/plugins/plugins.ts";
export { Security } from "./security/security.ts";

if (import.meta.main) await runRole("nanny", startNannies);
