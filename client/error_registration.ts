/**
 * Registers this package's exported error classes, so that errors keep their class when they pass through
 * tasks. Import this module for its side effect. The code that decodes errors can't import most of these
 * classes itself, because it is in a lower layer. Classes that a client may not import register themselves in
 * their own modules.
 */

import { AddressError, CommAuthError, CommClosed, CommTimeoutError } from "../comm/core/errors.ts";
import { ConfigError } from "../runtime/config/errors.ts";
import { DistributedError, keepErrorClasses, TimeoutError } from "../internal/errors.ts";
import { ActorLostError } from "../protocol/messages/requests/actor_handles.ts";
import { MessageError } from "../protocol/messages/types/field_validators.ts";
import { MessageTooLarge } from "../protocol/framing/message_limits.ts";
import { SerializationError } from "../protocol/msgpack/serialized.ts";
import { RpcError } from "../comm/rpc/errors.ts";
import { SecurityError } from "../security/material/errors.ts";
import { TlsRefusedError } from "../security/tls_errors.ts";
import { FunctionSourceError } from "./functions/function_source.ts";
import * as cluster from "./futures/cluster_errors.ts";
import { CancelledError, SchedulerClosed, TaskError } from "./futures/errors.ts";
import { RunError } from "./run_on_workers.ts";

keepErrorClasses(
  [ActorLostError, "ACTOR_LOST"],
  [AddressError, "BAD_ADDRESS"],
  [CancelledError, "CANCELLED"],
  [CommAuthError, "COMM_AUTH"],
  [CommClosed, "COMM_CLOSED"],
  [CommTimeoutError, "TIMEOUT"],
  [ConfigError, "CONFIG"],
  [DistributedError],
  [FunctionSourceError, "FUNCTION_SOURCE"],
  [MessageError, "BAD_MESSAGE"],
  [MessageTooLarge, "MESSAGE_TOO_LARGE"],
  [RpcError, "RPC_ERROR"],
  [RunError, "RUN_FAILED"],
  [SchedulerClosed, "SCHEDULER_CLOSED"],
  [SecurityError, "SECURITY"],
  [SerializationError, "SERIALIZATION"],
  [TaskError, "TASK_ERROR"],
  [TimeoutError, "TIMEOUT"],
  [TlsRefusedError, "TLS_REFUSED"],
  [cluster.FunctionLoadError, "FUNCTION_LOAD"],
  [cluster.KilledWorker, "KILLED_WORKER"],
  [cluster.NoWorkerError, "NO_WORKER"],
  [cluster.ProcessEndedError, "PROCESS_ENDED"],
  [cluster.TaskPermissionError, "TASK_PERMISSION"],
  [cluster.TaskTimeoutError, "TASK_TIMEOUT"],
  [cluster.ThreadEndedError, "THREAD_ENDED"],
);
