/**
 * Groups the changes of a scheduler's state into commits, and delays what must not happen before them.
 *
 * A restart returns to the last commit, although tasks are sent without waiting for one. That is safe because
 * of six rules:
 *
 * 1. A client keeps its messages until the scheduler confirms their commit, and resends them otherwise.
 * 2. A worker keeps a result for as long as the journal lists it.
 * 3. No worker receives a task while the journal lists an older task with the same key. So whatever a worker
 *    holds under a listed key is the listed result. The same holds for the result of a discarded run.
 * 4. No client learns of a value that a restart could lose or change unnoticed, before its commit. While
 *    commits fail, such a value is marked as `uncommitted` instead, and the client notices the restart.
 * 5. No worker receives a task that has a `rate` or a `concurrency`, before its assignment is committed.
 *    Otherwise a restarted scheduler would have to assume that every rate was just used up.
 * 6. No worker receives a task that may not rerun, before a commit that marks it as started has succeeded.
 */

import { assert } from "../../../../internal/assert.ts";
import { StringMap, StringSet } from "../../../../internal/collections/string_map.ts";
import type { Address, Key } from "../../../../protocol/messages/types/field_validators.ts";
import { inMemoryReport, markIfUncommitted, reportToWanters } from "../../dispatch/task_messages.ts";
import { freeResult } from "../../dispatch/worker_accounting.ts";
import type { ClientState } from "../../model/records/client_state.ts";
import type { Journal } from "../../model/journal.ts";
import type { FactChange, FactId, FactKind, FactValue } from "../../model/journal_facts.ts";
import type { TaskDetails } from "../../model/records/task_details.ts";
import { State, type TaskState } from "../../model/records/task_state.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";
import { CommandGate } from "./command_gate.ts";
import type { JournaledMachine } from "./journaled_machine.ts";
import { clientFact, schedulerFact, workerFact } from "./peer_facts.ts";
import { RepeatedRequests } from "./repeated_requests.ts";
import { TaskPages } from "./task_pages.ts";

/** Seconds from a change to the start of its commit, if nobody waits for it. */
const COMMIT_DELAY = 0.25;

/** Seconds between two attempts while commits fail. */
const RETRY_DELAY = 1;

/** One commit, and everything that waits for it. */
class Commit {
  readonly number: number;
  /** Returns the changed facts, other than those of tasks, by kind and id. */
  readonly facts = new StringMap<string, () => FactChange>();
  /** The changed clients. From the start of the commit on, each has its last handled message number. */
  readonly clients = new Map<ClientState, number>();
  /** Keys of the tasks that the commit deletes. */
  readonly deletedKeys = new StringSet<Key>();
  /** Results to free afterwards, by key. */
  readonly frees = new StringMap<Key, { readonly ts: TaskState; workers: WorkerState[] }>();
  /** Values to report afterwards, each with its bytes if they are small. */
  readonly values = new Map<TaskState, Uint8Array | undefined>();
  /** The `ask` ids of the stimuli to answer afterwards. */
  readonly asks: number[] = [];

  constructor(number: number) {
    this.number = number;
  }
}

/** The journal of a state machine. At most one commit is in progress at a time. */
export class Commits implements Journal {
  /** The requests that clients may repeat. */
  readonly requests: RepeatedRequests;
  /** The messages to workers that wait. */
  readonly gate: CommandGate = new CommandGate();
  /** Whether new tasks come from the journal itself. */
  isRestoring = false;
  readonly epoch: number;

  readonly #m: JournaledMachine;
  readonly #id: string;
  readonly #pages: TaskPages;
  #next = new Commit(1);
  #inProgress: Commit | null = null;
  /** Time at which the next commit is due; `Infinity` if nothing has changed. */
  #dueAt = Infinity;
  /** Why the last commit failed; undefined if it succeeded. */
  #failure: string | undefined = undefined;

  /** @param id The scheduler's id, which stays the same across restarts. */
  constructor(m: JournaledMachine, id: string) {
    this.#m = m;
    this.#id = id;
    this.epoch = m.now;
    this.#pages = new TaskPages(m);
    this.requests = new RepeatedRequests(m, this);
  }

  get refusal(): string | undefined {
    if (this.#failure === undefined) return undefined;
    return `the scheduler accepts no new work until it can write its journal again. ${this.#failure}`;
  }

  record<Kind extends FactKind>(kind: Kind, id: FactId<Kind>, value: FactValue<Kind> | null): void {
    this.recordLater(kind, id, () => value);
  }

  recordLater<Kind extends FactKind>(kind: Kind, id: FactId<Kind>, read: () => FactValue<Kind> | null): void {
    this.#next.facts.set(kind + JSON.stringify(id), () => ({ kind, id, value: read() }));
  }

  taskAdded(ts: TaskState, details: TaskDetails): void { // hot: per task
    this.#pages.add(ts, details, this.isRestoring);
    if (this.#next.deletedKeys.has(ts.key)) this.#holdCommandsUntil(this.#next);
    else if (this.#inProgress?.deletedKeys.has(ts.key) === true) this.#holdCommandsUntil(this.#inProgress);
    else return;
    this.#freeNow(ts.key);
  }

  taskMoved(ts: TaskState, start: State): void { // hot: per transition
    if (ts.state === State.FORGOTTEN) {
      if (this.#pages.remove(ts)) this.#next.deletedKeys.add(ts.key);
    } else if (ts.state >= State.PROCESSING || start >= State.PROCESSING) this.#pages.noteProgress(ts);
    // A released task is needed again. Its old result must be gone before the worker computes the new one.
    else if (start === State.RELEASED) this.#freeNow(ts.key);
  }

  taskChanged(ts: TaskState): void { // hot: per task
    this.#pages.noteProgress(ts);
  }

  inputsChanged(ts: TaskState): void {
    this.#pages.noteDefinition(ts);
  }

  clientChanged(cs: ClientState): void { // hot: per batch
    if (cs.session?.isJournaled === true) this.#next.clients.set(cs, 0);
  }

  workerChanged(ws: WorkerState): void {
    if (ws.info.mayRejoin !== true) return;
    this.record("worker", [ws.address], ws.hasLeft ? null : workerFact(ws));
    if (!ws.hasLeft) this.#commitSoon(); // a worker that the journal does not list can't rejoin
  }

  requestEnded(ask: number, outcome?: { readonly reply: unknown }): void {
    this.requests.ended(ask, outcome);
  }

  freesLater(ts: TaskState, ws: WorkerState): boolean { // hot: per task
    if (ws.info.mayRejoin !== true || !this.#pages.isListed(ts)) return false;
    const { frees } = this.#next;
    const known = frees.get(ts.key);
    if (known === undefined) frees.set(ts.key, { ts, workers: [ws] });
    else known.workers.push(ws);
    return true;
  }

  valueReplaced(key: Key, workers: readonly Address[]): void {
    for (const commit of [this.#inProgress, this.#next]) {
      const free = commit?.frees.get(key);
      if (free !== undefined) free.workers = free.workers.filter(({ address }) => !workers.includes(address));
    }
  }

  reportLater(ts: TaskState, result?: Uint8Array): void { // hot: per task
    this.#inProgress?.values.delete(ts);
    this.#next.values.set(ts, result);
    if (ts.whoWants.size > 0) this.#commitSoon();
  }

  isReportedLater(ts: TaskState): boolean {
    return this.#next.values.has(ts) || this.#inProgress?.values.has(ts) === true;
  }

  holdCommands(): void {
    if (this.#failure !== undefined) return;
    this.gate.closeUntil(this.#next.number, "ended");
    this.#commitSoon();
  }

  resultsReplaced(): void {
    this.#holdCommandsUntil(this.#next);
  }

  holdCommandsUntilStored(): void {
    this.#holdCommandsUntil(this.#next);
  }

  hurry(cs: ClientState): void {
    if (this.#next.clients.has(cs)) this.#commitSoon();
  }

  /** Answers the stimulus with the id `ask` once the present state is committed, or can't be. */
  answerAfterCommit(ask: number): void {
    const commit = this.#hasChanges ? this.#next : this.#inProgress;
    if (commit === null || this.#failure !== undefined) return this.#answer(ask);
    commit.asks.push(ask);
    if (commit === this.#next) this.#commitSoon();
  }

  /** Time at which the next commit starts, in seconds since the epoch; `Infinity` if none is planned. */
  get deadline(): number { // hot: per batch
    return this.#inProgress === null ? this.#dueAt : Infinity;
  }

  /** Starts the next commit if it is due, and returns its changes. Called at the end of each batch. */
  takeDue(now: number): FactChange[] | undefined { // hot: per batch
    if (this.#dueAt === Infinity && this.#hasChanges) this.#dueAt = now + COMMIT_DELAY;
    if (now < this.deadline) return undefined;
    const changes = this.takeChanges();
    this.#inProgress = this.#next;
    this.#next = new Commit(this.#next.number + 1);
    this.#dueAt = Infinity;
    return changes;
  }

  /** Returns all changes since the start of the last commit. */
  takeChanges(): FactChange[] {
    const { clients, facts } = this.#next;
    for (const cs of clients.keys()) {
      clients.set(cs, cs.lastComplete);
      // Look the name up, because another client may have taken it.
      const value = clientFact(this.#m.clients.get(cs.id));
      this.record("client", [cs.id], value);
      if (cs.hasLeft || value === null) this.requests.forget(cs.id);
    }
    const changes = Array.from(facts.values(), (read) => read());
    facts.clear();
    this.#pages.take(changes);
    changes.push({ kind: "scheduler", id: [], value: schedulerFact(this.#m, this.#id) });
    return changes;
  }

  /**
   * Handles the end of the commit in progress. After a failure, the scheduler's I/O layer adds its changes to
   * those of the next commit. Results are freed and reported anyway, so that running jobs can finish.
   */
  end(failure: string | undefined): void {
    const m = this.#m;
    const commit = this.#inProgress;
    assert(commit !== null, "A commit ended, but none was in progress");
    this.#inProgress = null;
    if ((failure === undefined) !== (this.#failure === undefined)) {
      m.emit({ event: "journal-status", failure });
    }
    this.#failure = failure;
    this.gate.noteEnd(commit.number, failure === undefined);
    if (failure !== undefined) this.#planRetry(commit);

    for (const { ts, workers } of commit.frees.values()) this.#free(ts, workers);
    for (const [ts, result] of commit.values) {
      if (ts.state !== State.MEMORY || ts.whoWants.size === 0) continue;
      for (const cs of ts.whoWants.list) markIfUncommitted(m, ts, cs);
      reportToWanters(m, ts, inMemoryReport(ts, result));
    }
    for (const [cs, number] of commit.clients) {
      if (cs.hasLeft) continue;
      if (failure === undefined) cs.lastDurable = number;
      m.outbox.sendToClient(cs, { op: "durable", number, ...failure !== undefined && { failure } });
    }
    for (const ask of commit.asks) this.#answer(ask);
  }

  /** Shifts the time of the next commit after the clock was set back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    this.#dueAt -= seconds;
  }

  get #hasChanges(): boolean { // hot: per batch
    return this.#pages.hasChanges || this.#next.facts.size > 0 || this.#next.clients.size > 0;
  }

  #commitSoon(): void {
    if (this.#failure === undefined) this.#dueAt = -Infinity;
  }

  #planRetry(failed: Commit): void {
    for (const key of failed.deletedKeys) this.#next.deletedKeys.add(key);
    for (const cs of failed.clients.keys()) this.#next.clients.set(cs, 0);
    this.#dueAt = Math.min(this.#dueAt, this.#m.now + RETRY_DELAY);
  }

  #holdCommandsUntil(commit: Commit): void {
    // Unlike a drop of data, these commands must wait through failed commits too (rules 3 and 6).
    this.gate.closeUntil(commit.number, "succeeded");
    if (commit === this.#next) this.#commitSoon();
  }

  #answer(ask: number): void {
    const { refusal } = this;
    this.#m.answer(ask, { op: "wait-for-commit", ...refusal !== undefined && { refusal } });
  }

  #freeNow(key: Key): void { // hot: per task
    this.#freeEarly(this.#next, key);
    if (this.#inProgress !== null) this.#freeEarly(this.#inProgress, key);
  }

  #freeEarly({ frees }: Commit, key: Key): void { // hot: per task
    const free = frees.size > 0 ? frees.get(key) : undefined;
    if (free === undefined) return;
    frees.delete(key);
    this.#free(free.ts, free.workers);
  }

  #free(ts: TaskState, workers: readonly WorkerState[]): void {
    for (const ws of workers) if (!ws.hasLeft) freeResult(this.#m, ts, ws);
  }
}
