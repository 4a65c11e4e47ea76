/**
 * Dask's distributed runtime native to Deno: clients, schedulers and workers that run task graphs over
 * mutually authenticated connections.
 *
 * ```ts
 * import { Client } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect(); // or Client.connect("tls://10.0.0.5:8786", { security })
 * const squares = client.map((x: number) => x * x, [1, 2, 3]);
 * const total = client.submit((xs: number[]) => xs.reduce((a, b) => a + b), squares);
 * console.log(await total.result()); // 14
 * ```
 *
 * @module
 */

// Tasks load collections, the client and any entry point that a function uses by URL, which `deno cache` and
// `deno install` don't see. These imports make them fetch all that, and cost nothing at run time.
import type {} from "./bag.ts";
import type {} from "./client.ts";
import type {} from "./scheduler.ts";
import type {} from "./security/mod.ts";
import type {} from "./security_create.ts";
import type {} from "./table.ts";
import type {} from "./task.ts";
import type {} from "./testing.ts";

export { type Actor, type ActorMaker } from "./client/actors.ts";
export { ActorLostError } from "./protocol/messages/requests/actor_handles.ts";
export { Client, type Submitter } from "./client/client.ts";
export type { ClientOptions, OwnClusterOptions } from "./client/options/client_options.ts";
export { type MemoryManagerOrder, type RetireWorkersOptions } from "./client/cluster_admin.ts";
export {
  type ClusterPlugin,
  environ,
  killWorker,
  type KillWorkerOptions,
  nannyPlugin,
  type RegisterPluginOptions,
  workerPlugin,
} from "./client/plugins.ts";
export type { RebalanceOptions, ReplicateOptions } from "./client/replication.ts";
export {
  type ClusterVersions,
  type DumpOptions,
  type HardwareSpeeds,
  type LogLine,
  type LogsOptions,
  type SchedulerInfo,
  type StoryEntry,
  type TaskRun,
  type TaskStep,
  type TaskStreamOptions,
  type VersionsOptions,
  type WorkerLogsOptions,
  type WorkersOptions,
} from "./client/cluster_queries.ts";
export type {
  DurationRange,
  Durations,
  PerformanceMetrics,
  SpanMetrics,
  SpentSum,
} from "./client/performance_metrics.ts";
export {
  type MemoryRow,
  type MemorySample,
  type MemorySampleOptions,
  MemorySampler,
  type MemoryTableOptions,
} from "./client/diagnostics/memory_sampler.ts";
export { performanceReport } from "./client/diagnostics/performance_report.ts";
export { getTaskStream, type TaskStream } from "./client/diagnostics/task_stream.ts";
export type { WatchOptions } from "./client/diagnostics/client_option.ts";
export {
  type AsCompleted,
  asCompleted,
  type DoneAndNotDone,
  wait,
  type WaitForManyOptions,
} from "./client/futures/wait_and_as_completed.ts";
export { progress, progressOf, type ProgressOptions } from "./client/futures/progress.ts";
export type { ProgressReport, StepProgress, TaskCounts } from "./client/futures/progress_report.ts";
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
export { FunctionSourceError } from "./client/functions/function_source.ts";
export { type WaitOptions } from "./runtime/options/wait_options.ts";
export type { CloseOptions } from "./client/session/closer.ts";
export { type CancelOptions, fireAndForget, Future } from "./client/futures/future.ts";
export { type ErrorClass, registerErrorClass } from "./client/futures/error_class_registry.ts";
export { closure } from "./client/submit/closure.ts";
export { registerClass, type RegisterClassOptions } from "./client/functions/registered_classes.ts";
export { readOnly } from "./client/functions/read_only_inputs.ts";
export {
  type RemoteModule,
  remoteModule,
  type RemoteModuleOptions,
} from "./client/functions/remote_module.ts";
export type { GatherOptions } from "./client/fetch/gather.ts";
export type { ScatterOptions } from "./client/fetch/scatter.ts";
export type { Dataset, PublishOptions } from "./client/shared/dataset.ts";
export type { SharedEvent } from "./client/shared/event.ts";
export type { Metadata } from "./client/shared/metadata.ts";
export { MultiLock, type MultiLockOptions } from "./client/shared/multi_lock.ts";
export type { Lease } from "./client/shared/lease.ts";
export { Semaphore } from "./client/shared/semaphore.ts";
export type { Subscription, TaskLine, Topic, TopicEntry } from "./client/shared/topic.ts";
export type { PlainValue } from "./client/shared/plain_data.ts";
export { Queue, Variable } from "./client/shared/variable_and_queue.ts";
export { RunError } from "./client/run_on_workers.ts";
export { workerClient, type WorkerClientOptions } from "./client/worker_client.ts";
export type { FutureStatus } from "./client/state/key_state.ts";
export {
  type Computed,
  type Delayed,
  delayed,
  type DelayedFunction,
  type GraphOptions,
} from "./client/graph/delayed.ts";
export type { MapStreamOptions, ResultStream } from "./client/streams/result_stream.ts";
export type { RetryPolicy } from "./client/options/retry_policy.ts";
export { span, type TaskSpan } from "./client/options/span.ts";
export type { TaskOptions } from "./client/options/task_options.ts";
export type { CacheOptions } from "./client/submit/cache_admin.ts";
export type { CacheEntry } from "./runtime/cache/cache_folder.ts";
export type { LimitOptions } from "./client/options/limit_options.ts";
export type { PermissionName, TaskPermissions } from "./protocol/messages/types/permissions.ts";
export type { Gathered, WholeValue } from "./client/submit/types.ts";
export type { PythonFunction } from "./client/submitter.ts";
export type { ConnectionLimits } from "./comm/core/limits/limits.ts";
export type { PeerCertificate, TlsInfo } from "./security/tls_session_info.ts";
export type { ClientAccess, Grant, JoinedPeer } from "./protocol/messages/types/access_grant.ts";
export { AddressError, CommAuthError, CommClosed, CommTimeoutError } from "./comm/core/errors.ts";
export { MessageError } from "./protocol/messages/types/field_validators.ts";
export { MessageTooLarge } from "./protocol/framing/message_limits.ts";
export { RpcError } from "./comm/rpc/errors.ts";
export { DistributedError, TimeoutError } from "./internal/errors.ts";
export { Config, type ConfigOption } from "./runtime/config/config.ts";
export { ConfigError } from "./runtime/config/errors.ts";
export type { LogLevel } from "./runtime/config/logging.ts";
export { loadConfig, type LoadOptions } from "./runtime/config/load.ts";
export type { Cluster } from "./deploy/cluster.ts";
export { LocalCluster } from "./deploy/local_cluster.ts";
export { SlurmCluster } from "./deploy/slurm_cluster.ts";
export { SpecCluster, type SpecClusterOptions } from "./deploy/spec_cluster.ts";
export { SSHCluster, type SSHClusterOptions } from "./deploy/ssh_cluster.ts";
export type { Adaptive, AdaptOptions } from "./launcher/adaptive.ts";
export type { LocalClusterOptions } from "./launcher/options.ts";
export type { RemoteSchedulerOptions, RemoteWorkerOptions } from "./launcher/remote_messages.ts";
export type { SlurmClusterOptions } from "./launcher/slurm/options.ts";
export type {
  ClusterRole,
  ClusterWorker,
  SchedulerStart,
  StartScheduler,
  StartWorker,
  WorkerStart,
} from "./launcher/spec.ts";
export type { SSHConnectOptions } from "./launcher/ssh.ts";
export type { Address, ClientId, Key, WorkerStatus } from "./protocol/messages/types/field_validators.ts";
export type {
  CertificateFacts,
  ConnectionInfo,
  RefusalCounts,
  SchedulerIdentity,
  SecurityFacts,
  TaskExplanation,
  TaskReason,
  Versions,
  WaitingFacts,
  WorkerIdentity,
  WorkerMetrics,
} from "./protocol/messages/monitoring/cluster_info.ts";
export type { MemoryMeasure } from "./protocol/messages/requests/diagnostics.ts";
export type { Profile } from "./client/profile.ts";
export { Nanny, type NannyOptions } from "./worker/nanny/nanny.ts";
export type {
  NannyPlugin,
  PluginNanny,
  PluginScheduler,
  PluginWorker,
  SchedulerPlugin,
  TransitionDetails,
  WorkerPlugin,
} from "./runtime/plugins/plugins.ts";
export type { RemoteErrorInfo } from "./protocol/values/errors/remote_error.ts";
export { SerializationError } from "./protocol/msgpack/serialized.ts";
export {
  type DownscaleOptions,
  type RetireOptions,
  Scheduler,
  type SchedulerOptions,
} from "./scheduler/scheduler.ts";
export { SecurityError } from "./security/material/errors.ts";
export type { Authorization, CertificateRule } from "./security/authorization.ts";
export { type ExtraConnArgs, Security } from "./security/security.ts";
export type { TlsRole } from "./security/roles.ts";
export type { TemporaryOptions } from "./security/material/temporary_certificates.ts";
export { type CurrentTask, currentTask, Reschedule } from "./task.ts";
export type { ExecutorChoice } from "./worker/driver/executor_selection.ts";
export type { JoinOptions } from "./worker/driver/join_options.ts";
export type { HttpOptions } from "./comm/http/options.ts";
export { Worker, type WorkerOptions } from "./worker/worker.ts";
