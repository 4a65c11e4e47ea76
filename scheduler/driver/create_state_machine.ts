/** Builds the scheduler's state machine with the standard set of extensions. */

import { Replication } from "../extensions/replication/replication.ts";
import type { RebalanceLimits } from "../extensions/replication/rebalance.ts";
import { Datasets } from "../extensions/coordination/datasets.ts";
import { Events } from "../extensions/coordination/events.ts";
import { Metadata } from "../extensions/coordination/metadata.ts";
import { MultiLocks } from "../extensions/coordination/multi_locks.ts";
import { Queues } from "../extensions/coordination/queues.ts";
import { Semaphores } from "../extensions/coordination/semaphores.ts";
import { Topics } from "../extensions/coordination/topics.ts";
import { FireAndForget } from "../extensions/coordination/fire_and_forget.ts";
import { Variables } from "../extensions/coordination/variables.ts";
import { Dashboard } from "../extensions/dashboard/dashboard.ts";
import { Debugging } from "../extensions/debugging/debugging.ts";
import { MemorySampler } from "../extensions/diagnostics/memory_sampler.ts";
import { MetadataCollector } from "../extensions/diagnostics/metadata_collector.ts";
import { PerformanceMetrics } from "../extensions/diagnostics/performance_metrics.ts";
import { Progress } from "../extensions/diagnostics/progress.ts";
import { TaskStream } from "../extensions/diagnostics/task_stream.ts";
import { FunctionBodies } from "../extensions/functions/function_bodies.ts";
import { SourcePositions } from "../extensions/functions/source_positions.ts";
import { JobOutputs } from "../extensions/jobs/job_outputs.ts";
import { DetachedJobs } from "../extensions/jobs/detached_jobs.ts";
import { JobRequests } from "../extensions/jobs/job_requests.ts";
import { PendingWorkReports } from "../extensions/programs/pending_work.ts";
import { ProgramNotices } from "../extensions/programs/program_notices.ts";
import { NoWorkersTimeout } from "../extensions/no_workers/no_workers_timeout.ts";
import { Shuffles } from "../extensions/shuffles/shuffles.ts";
import { Introspection } from "../extensions/introspection/introspection.ts";
import { MemoryManager, type MemoryManagerOptions } from "../extensions/memory_manager/memory_manager.ts";
import type { Extension } from "../state/model/extension.ts";
import { SchedulerState, type SchedulerStateOptions } from "../state/scheduler_state.ts";

/** Dask's default thresholds for `rebalance`. */
const REBALANCE: RebalanceLimits = { senderMin: 0.3, recipientMax: 0.6, gap: 0.1, measure: "optimistic" };
const MEMORY_MANAGER: MemoryManagerOptions = { start: true, interval: 2, reducesReplicas: true, emptied: [] };

/**
 * Maximum number of tasks in a linear chain that are sent to a worker before their inputs are ready. If each
 * task takes 1 ms or more, this many are enough to hide the network round trips to the scheduler.
 */
const PIPELINE_DEPTH = 16;

const TASK_STREAM_LENGTH = 100_000;

/** Options of the machine and of its extensions. */
export interface StandardOptions extends SchedulerStateOptions {
  /** Seconds after which a task fails that no worker can run (`no-workers-timeout`). Default: never. */
  readonly noWorkersTimeout?: number;
  /** Memory thresholds for `rebalance` (`distributed.worker.memory.rebalance`). */
  readonly rebalance?: RebalanceLimits;
  /** Maximum number of records in the task stream, which starts on first use (`task-stream-length`). */
  readonly taskStreamLength?: number;
  /** Seconds until events of a client or worker that left are forgotten (`events-cleanup-delay`). */
  readonly eventsCleanupDelay?: number;
  /** Maximum number of tasks in the dashboard's graph; above it, groups are shown (`graph-max-items`). */
  readonly graphItems?: number;
  /** Options of the active memory manager (`distributed.scheduler.active-memory-manager`). */
  readonly memoryManager?: MemoryManagerOptions;
}

/** Creates a state machine with the standard extensions. */
export function standardState(options: StandardOptions): SchedulerState {
  return new SchedulerState(...standardArguments(options));
}

/**
 * Returns the arguments with which {@linkcode standardState} constructs its state machine, for subclasses.
 * `functions` is the extension that stores function bodies; by default a new one.
 */
export function standardArguments(
  options: StandardOptions,
  functions?: FunctionBodies,
): [options: SchedulerStateOptions, extensions: Extension[]] {
  return [{ pipelineDepth: PIPELINE_DEPTH, ...options }, standardExtensions(options, functions)];
}

/** Creates the standard extensions. */
export function standardExtensions(options: StandardOptions, functions = new FunctionBodies()): Extension[] {
  const pendingWork = new PendingWorkReports();
  return [
    functions,
    new SourcePositions(),
    new ProgramNotices(),
    pendingWork,
    new JobRequests(),
    new JobOutputs(),
    new DetachedJobs(),
    new Semaphores(),
    new MultiLocks(),
    new Events(),
    new Variables(),
    new Queues(),
    new Datasets(),
    new Metadata(),
    new Topics(options.eventsCleanupDelay),
    new FireAndForget(),
    new Replication(options.rebalance ?? REBALANCE),
    new MemoryManager(options.memoryManager ?? MEMORY_MANAGER),
    new Introspection(pendingWork),
    new Debugging(),
    new Dashboard(options.graphItems),
    new TaskStream(options.taskStreamLength ?? TASK_STREAM_LENGTH),
    new MetadataCollector(),
    new MemorySampler(),
    new Progress(),
    new PerformanceMetrics(),
    new Shuffles(),
    new NoWorkersTimeout(options.noWorkersTimeout ?? Infinity),
  ];
}
