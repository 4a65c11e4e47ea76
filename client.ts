/**
 * The client. Run as a program, it queries a cluster from the command line; imported, it exports
 * `Client`.
 *
 * ```sh
 * deno run --allow-net --allow-read jsr:@dask/distributed/client status tls://127.0.0.1:8786 \
 *   --tls-ca-file ca.pem --tls-cert client.pem --tls-key client.key
 * ```
 *
 * @module
 */

import { runClient } from "./cli/client.ts";
import { runProgram } from "./cli/program/run_as_process.ts";

export { Client } from "./client/client.ts";
export type { ClientOptions, OwnClusterOptions } from "./client/options/client_options.ts";
export { Security } from "./security/security.ts";

if (import.meta.main) await runProgram("client", runClient);
