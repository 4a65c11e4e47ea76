/**
 * The client. Run as a program, it queries a cluster from the command line; imported, it is the client
 * library.
 *
 * ```sh
 * deno run --allow-net --allow-read jsr:@dask/distributed/client status tls://127.0.0.1:8786 \
 *   --tls-ca-file ca.pem --tls-cert client.pem --tls-key client.key
 * ```
 *
 * @module
 */

import { runClient } from "./cli/client.ts";
import { runProgram } from "./cli/run_as_process.ts";

export { Client } from "./client/client.ts";
export type { ClientOptions, OwnClusterOptions } from "./client/session/client_options.ts";
export { Security } from "./security/security.ts";

export { ActorLostError } from "./protocol/messages/requests/actor_handles.ts";
export { FunctionSourceError } from "./client/functions/function_source.ts";
export {
  FunctionLoadError,
  KilledWorker,
  NoWorkerError,
  ProcessEndedError,
  TaskPermissionError,
  TaskTimeoutError,
  ThreadEndedError,
} from "./client/futures/cluster_errors.ts";
export { CancelledError, type RemoteTask, SchedulerClosed, TaskError } from "./client/futures/errors.ts";
export { RunError } from "./client/run_on_workers.ts";
export { AddressError, CommAuthError, CommClosed, CommTimeoutError } from "./comm/core/errors.ts";
export { ConfigError } from "./runtime/config/errors.ts";
export { DistributedError, TimeoutError } from "./internal/errors.ts";
export { MessageError } from "./protocol/messages/types/field_validators.ts";
export { MessageTooLarge } from "./protocol/framing/message_limits.ts";
export { SerializationError } from "./protocol/msgpack/serialized.ts";
export { RpcError } from "./comm/rpc/errors.ts";
export { SecurityError } from "./security/material/errors.ts";

if (import.meta.main) await runProgram("client", runClient);
