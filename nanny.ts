/**
 * The nanny, which runs workers in processes of their own and replaces those that die: a program when it is
 * run, a library when it is imported. `worker.ts` does the same where `--allow-run` is granted.
 *
 * ```sh
 * deno run --allow-net --allow-read --allow-run jsr:@dask/distributed/nanny tls://10.0.0.5:8786 \
 *   --tls-ca-file ca.pem --tls-cert worker.pem --tls-key worker.key
 * ```
 *
 * @module
 */

import { runRole } from "./cli/run.ts";
import { startNannies } from "./cli/worker.ts";
import type {} from "./client/worker_client.ts"; // for `deno install`: see `internal/modules/package_files.ts`

export { Nanny, type NannyOptions } from "./worker/nanny/nanny.ts";
export type { NannyPlugin, PluginNanny } from "./runtime/plugins/plugins.ts";
export { Security } from "./security/security.ts";

if (import.meta.main) await runRole("nanny", startNannies);
