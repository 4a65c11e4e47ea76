/**
 * What handlers, transitions and extensions tell a scheduler's journal. `scheduler/state/features/journal/`
 * implements it. Without a journal, `SchedulerMachine.journal` is null.
 */

import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { ClientState } from "./records/client_state.ts";
import type { FactId, FactKind, FactValue } from "./journal_facts.ts";
import type { TaskDetails } from "./records/task_details.ts";
import type { State, TaskState } from "./records/task_state.ts";
import type { WorkerState } from "./records/worker_state.ts";

/** Collects the changes for the next commit. Each commit stores the state between two stimuli. */
export interface Journal {
  /** Why new work is refused, while commits fail; otherwise undefined. */
  readonly refusal: string | undefined;
  /** A number that changes with each restart of the scheduler. */
  readonly epoch: number;

  /** Stores a fact with the next commit, or deletes it if `value` is null. The value must not change. */
  record<Kind extends FactKind>(kind: Kind, id: FactId<Kind>, value: FactValue<Kind> | null): void;
  /** Like `record`, for a value that is costly or changes often: `read` is called at the next commit. */
  recordLater<Kind extends FactKind>(kind: Kind, id: FactId<Kind>, read: () => FactValue<Kind> | null): void;

  /** A task was created with these options. */
  taskAdded(ts: TaskState, details: TaskDetails): void;
  /** A task has left the state `start`. */
  taskMoved(ts: TaskState, start: State): void;
  /** A task's clients, holders, worker or history have changed. */
  taskChanged(ts: TaskState): void;
  /** A task's dependencies have changed. */
  inputsChanged(ts: TaskState): void;
  /** A client has registered, sent a message or left. */
  clientChanged(cs: ClientState): void;
  /** A worker has registered or left. */
  workerChanged(ws: WorkerState): void;
  /** The request with the id `ask` has ended: with this reply, or without one if it failed. */
  requestEnded(ask: number, outcome?: { readonly reply: unknown }): void;

  /**
   * Takes over freeing a result that the journal lists, and returns whether it did. The worker must keep such
   * a result until the next commit, or a restart would find neither it nor what was computed from it.
   */
  freesLater(ts: TaskState, ws: WorkerState): boolean;
  /** These workers have received a scattered value, which replaces a result that they were yet to free. */
  valueReplaced(key: Key, workers: readonly Address[]): void;
  /**
   * Delays the reports about a value that is now in memory until that is committed.
   *
   * @param result The value, if it is small enough for the reports.
   */
  reportLater(ts: TaskState, result?: Uint8Array): void;
  /** Whether {@linkcode Journal.reportLater} delays the reports about a value. */
  isReportedLater(ts: TaskState): boolean;
  /**
   * Holds back all messages to workers until the present state is committed, or that has failed. Call it
   * before dropping data, or sending a task that has a limit.
   */
  holdCommands(): void;
  /** Like `holdCommands`, but also waits through failed commits. Call it before a task's only start. */
  holdCommandsUntilStored(): void;
  /**
   * Holds back all messages to workers until the present state is committed. Call it when results that the
   * journal may list will be computed again with other values, which a restart would take for the old ones.
   */
  resultsReplaced(): void;
  /** Starts the next commit without the usual delay, because a client may be waiting for it. */
  hurry(cs: ClientState): void;
}
