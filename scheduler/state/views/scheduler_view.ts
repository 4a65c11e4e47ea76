/**
 * What the scheduler's shell may read of its state machine. Queries must not change the state, because they
 * are not part of a recording, and so are not replayed.
 */

import type { ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { Features } from "../features/features.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";
import { dump } from "./dump.ts";
import { type MonitoringCounts, monitoringCounts } from "./monitoring_counts.ts";
import { type SchedulerSnapshot, snapshot } from "./snapshot.ts";
import { TaskQueries } from "./task_queries.ts";
import { WorkerQueries } from "./worker_queries.ts";
import type { ProgramId } from "../../../protocol/messages/types/programs.ts";

/** Read-only access to a state machine. */
export class SchedulerView {
  readonly workers: WorkerQueries;
  readonly tasks: TaskQueries;
  readonly clients: ClientQueries;
  readonly #m: SchedulerMachine<Features>;

  constructor(m: SchedulerMachine<Features>) {
    this.#m = m;
    this.workers = new WorkerQueries(m);
    this.tasks = new TaskQueries(m);
    this.clients = new ClientQueries(m);
  }

  /** Whether the scheduler has a journal. */
  get hasJournal(): boolean {
    return this.#m.journal !== null;
  }

  /** Whether the journal's last commit succeeded; undefined without a journal. */
  get isJournalWritable(): boolean | undefined {
    const { journal } = this.#m;
    return journal === null ? undefined : journal.refusal === undefined;
  }

  /** Why new work is refused, while the journal can't be written. */
  get journalRefusal(): string | undefined {
    return this.#m.journal?.refusal;
  }

  /** Returns the ticket by which workers know a program. */
  ticketOf(program: ProgramId): ProgramId {
    return this.#m.ticketOf(program);
  }

  /** Returns the counts of workers and tasks for monitoring. */
  monitoringCounts(): MonitoringCounts {
    return monitoringCounts(this.#m);
  }

  /** Returns a copy of the whole state as plain data. Its order depends only on the stimuli. */
  snapshot(): SchedulerSnapshot {
    return snapshot(this.#m);
  }

  /** Returns the whole state in Dask's dump format, without the fields named in `exclude`. */
  dump(exclude: readonly string[] = []): Readonly<Record<string, unknown>> {
    return dump(this.#m, new Set(exclude));
  }
}

/** Read-only access to the clients of a state machine. */
export class ClientQueries {
  readonly #m: SchedulerMachine;

  constructor(m: SchedulerMachine) {
    this.#m = m;
  }

  /** Number of registered clients, without the internal ones. */
  get count(): number {
    return this.#m.clientCount;
  }

  /** Whether a client with this name is registered. */
  has(client: ClientId): boolean {
    return this.#m.clients.has(client);
  }

  /** Whether a client wants the result or value of a key. */
  isWanted(key: Key, client: ClientId): boolean {
    const cs = this.#m.clients.get(client);
    return cs !== undefined && this.#m.tasks.get(key)?.whoWants.has(cs) === true;
  }

  /** Returns the first `most` keys that a client wants; none if it is unknown. */
  wantedBy(client: ClientId, most: number): Key[] {
    return [...(this.#m.clients.get(client)?.wantsWhat ?? []).values().take(most)].map(({ key }) => key);
  }

  /** Whether others want a key of a client's graphs that have no tasks yet. */
  hasSharedPromises(client: ClientId): boolean {
    const cs = this.#m.clients.get(client);
    return cs !== undefined && this.#m.promised.areShared(cs);
  }
}
