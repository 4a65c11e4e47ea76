/**
 * Snapshots of the state as plain data, for queries, replays and dumps. Their order depends only on the
 * stimuli.
 */

import type { Address, ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import type { Span } from "../model/spans.ts";
import type { StateName, TaskState } from "../model/records/task_state.ts";
import { describeWorker, type WorkerDescription, type WorkerState } from "../model/records/worker_state.ts";

/** A task. */
export interface TaskSnapshot {
  /** Key. */
  readonly key: Key;
  /** State. */
  readonly state: StateName;
  /** Priority of the task; a smaller value runs first. */
  readonly priority: readonly number[];
  /** Keys of its dependencies. */
  readonly dependencies: readonly Key[];
  /** Clients that want the result. */
  readonly whoWants: readonly ClientId[];
  /** Workers that hold its result. */
  readonly whoHas: readonly Address[];
  /** The worker to which the task is assigned. */
  readonly processingOn: Address | null;
  /** Id of the latest assignment to a worker. */
  readonly runId: number;
  /** Bytes of its result, -1 if not known. */
  readonly nbytes: number;
  /** Number of retries left. */
  readonly retries: number;
  /** Number of workers that died while running the task. */
  readonly suspicious: number;
  /** The task's annotations: options, and user-defined entries. */
  readonly annotations: Readonly<Record<string, unknown>>;
}

/** A worker. */
export interface WorkerSnapshot extends WorkerDescription {
  /** Keys of the tasks assigned to the worker. */
  readonly processing: readonly Key[];
  /** Keys of the results that the worker holds. */
  readonly hasWhat: readonly Key[];
  /** Bytes of the results that the worker holds. */
  readonly nbytes: number;
}

/** A client. */
export interface ClientSnapshot {
  /** Name. */
  readonly client: ClientId;
  /** Keys that the client wants. */
  readonly wants: readonly Key[];
}

/** A span: tasks that user code has grouped under a common name. */
export type SpanSnapshot = Omit<Span, "id" | "addResult">;

/** The whole state of a scheduler. */
export interface SchedulerSnapshot {
  /** Tasks in the order in which they were made. */
  readonly tasks: readonly TaskSnapshot[];
  /** Workers in the order in which they registered. */
  readonly workers: readonly WorkerSnapshot[];
  /** Clients in the order in which they registered. */
  readonly clients: readonly ClientSnapshot[];
  /** Spans, the oldest first. */
  readonly spans: readonly SpanSnapshot[];
  /** Number of transitions so far. */
  readonly transitions: number;
}

/** Returns a snapshot of the whole state. */
export function snapshot(m: SchedulerMachine): SchedulerSnapshot {
  return {
    tasks: Array.from(m.tasks.values(), taskSnapshot),
    workers: Array.from(m.workers.values(), workerSnapshot),
    clients: Array.from(m.clients.values(), (cs) => ({ client: cs.id, wants: keysOf(cs.wantsWhat) })),
    spans: Array.from(m.spans.values(), (span) => ({ ...span, durations: { ...span.durations } })),
    transitions: m.transitionCounter,
  };
}

function taskSnapshot(ts: TaskState): TaskSnapshot {
  return {
    key: ts.key,
    state: ts.stateName,
    priority: [...ts.priority],
    dependencies: keysOf(ts.dependencies),
    whoWants: Array.from(ts.whoWants, ({ id }) => id),
    whoHas: Array.from(ts.whoHas, ({ address }) => address),
    processingOn: ts.processingOn?.address ?? null,
    runId: ts.runId,
    nbytes: ts.nbytes,
    retries: ts.retries,
    suspicious: ts.suspicious,
    annotations: ts.annotations,
  };
}

function workerSnapshot(ws: WorkerState): WorkerSnapshot {
  return {
    ...describeWorker(ws),
    processing: keysOf(ws.processing),
    hasWhat: keysOf(ws.hasWhat),
    nbytes: ws.nbytes,
  };
}

function keysOf(tasks: Iterable<TaskState>): Key[] {
  return Array.from(tasks, ({ key }) => key);
}
