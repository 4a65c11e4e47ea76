/**
 * Keeps a record of each job: opens it with the program's first task, counts its tasks, and ends it when the
 * program has ended and none of them is pending (`docs/operations/jobs.md`).
 */

import type { JobState, StepRows } from "../../../../protocol/messages/monitoring/jobs.ts";
import type { KeyedReport, RowsCounted } from "../../../../protocol/messages/streams/running_tasks.ts";
import type { ClientId, Key } from "../../../../protocol/messages/types/field_validators.ts";
import { isTaskClient, type ProgramId, programOf } from "../../../../protocol/messages/types/programs.ts";
import type { ClientState } from "../../model/records/client_state.ts";
import type { Check, Feature } from "../../model/feature_hooks.ts";
import type { Counter, Job, JobOrigin, Tally } from "../../model/jobs/job.ts";
import type { JobHooks, ProgramEnd } from "../../model/job_hooks.ts";
import type { CounterFact, StoredFacts } from "../../model/journal_facts.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { ErrorPayload } from "../../model/records/task_details.ts";
import { State, type TaskState } from "../../model/records/task_state.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";
import { settle } from "../../transitions/transitions.ts";
import { jobFact, restoredCounters, restoredJob } from "./job_facts.ts";
import { JobRegistry } from "./job_registry.ts";
import { addFailure, addRun, removeFailure, rewriteErrors } from "./notable_tasks.ts";
import { addToJob, RowCounts } from "./row_counts.ts";
import { counterAfter, counterIn, firstCounter, jobsOf, validateCounts } from "./task_counts.ts";
import { mayHaveOpened } from "../../model/ownership.ts";

const DISCONNECTED = "its program disconnected without closing its client";
const SHUT_DOWN = "the cluster was shut down while its program was connected";
const RESTARTED = "its program did not survive a restart of the scheduler";

/** The jobs of a scheduler. */
export class Jobs implements JobHooks, Feature {
  readonly #m: SchedulerMachine;
  readonly #registry = new JobRegistry();
  readonly #rows = new RowCounts();
  /**
   * Jobs that may have ended. That is decided after the stimulus, during which tasks are briefly released.
   */
  readonly #due = new Set<Job>();
  /** The tallies that count a task as cached. It runs after all if the entry of a dependent is damaged. */
  readonly #cachedIn = new WeakMap<TaskState, Set<Tally>>();

  constructor(m: SchedulerMachine) {
    this.#m = m;
  }

  of(cs: ClientState): Job | undefined { // hot: per graph
    const parent = this.#openerOf(cs);
    return cs.isInternal ? undefined : (parent && jobsOf(parent)[0]) ?? this.ofProgram(programOf(cs.id));
  }

  #openerOf({ id, openedBy }: ClientState): TaskState | undefined {
    const parent = openedBy === null ? undefined : this.#m.tasks.get(openedBy);
    return parent !== undefined && mayHaveOpened(parent, id) ? parent : undefined;
  }

  #ofParent(key: Key): Job | undefined {
    const parent = this.#m.tasks.get(key);
    return parent && jobsOf(parent)[0];
  }

  ofTask(ts: TaskState): Job | undefined {
    return jobsOf(ts)[0] ?? (ts.submitter === null ? undefined : this.ofProgram(programOf(ts.submitter)));
  }

  ofProgram(program: ProgramId): Job | undefined {
    return this.#registry.ofProgram(program);
  }

  find(text: string): Job | undefined {
    return this.#registry.find(text);
  }

  values(): MapIterator<Job> {
    return this.#registry.values();
  }

  running(): MapIterator<Job> {
    return this.#registry.running.values();
  }

  open(origin: JobOrigin): Job {
    const job = this.#registry.create(origin, this.#m.now);
    this.#touch(job);
    return job;
  }

  attach(job: Job, cs: ClientState): void {
    this.#registry.attach(job, programOf(cs.id));
    this.#touch(job);
  }

  noteExitCode(cs: ClientState, exitCode: number): void {
    const job = this.#runBy(cs);
    if (job?.state !== "running" || job.isDetached) return;
    job.exitCode = exitCode;
    this.#touch(job);
  }

  noteLateExitCode(job: Job, exitCode: number): void {
    if (job.isDetached || !job.isClosed || job.exitCode !== null) return;
    job.exitCode = exitCode;
    if (job.state !== "running" && job.reason === "") job.state = finalState(job);
    this.#touch(job);
  }

  close(job: Job, end: ProgramEnd): void {
    if (job.state !== "running" || job.isClosed) return;
    job.isClosed = true;
    if ("lost" in end) job.reason = end.lost;
    else job.exitCode = end.exitCode;
    this.#touch(job);
    this.#due.add(job);
  }

  markCancelled(job: Job, reason: string): void {
    job.reason = reason;
    this.#end(job, "cancelled");
  }

  refusal(cs: ClientState): string | undefined { // hot: per graph
    const job = this.of(cs);
    if (job?.state !== "cancelled" || job.reason === "") return undefined;
    if (!isTaskClient(cs.id) && this.#runBy(cs) !== job) return undefined;
    // A task that still runs is needed by another job, and so are the tasks that it submits.
    return this.#openerOf(cs)?.state === State.PROCESSING ? undefined : `its job was ${job.reason}`;
  }

  reportCancellation(cs: ClientState): void {
    const reason = this.#runBy(cs) !== undefined && cs.reportsReads ? this.refusal(cs) : undefined;
    if (reason !== undefined) this.#m.outbox.sendToClient(cs, { op: "job-cancelled", reason });
  }

  /** Returns the job of which a client is the program. A later client with the same id is another program. */
  #runBy({ id }: ClientState): Job | undefined {
    const job = this.ofProgram(id as string as ProgramId);
    return job?.programs.get(id as string as ProgramId) === true ? job : undefined;
  }

  /** Returns the running job for a client's new tasks, which is opened if the client is a new program. */
  #submittingJob(cs: ClientState, parent: Key | null = null): Job | undefined { // hot: per graph
    if (parent !== null) return this.#ofParent(parent);
    let job = isTaskClient(cs.id) ? this.of(cs) : this.#runBy(cs);
    if (job === undefined && !isTaskClient(cs.id)) {
      this.attach(job = this.open({ name: cs.jobName, owner: cs.owner, worker: null }), cs);
    }
    return job?.state === "running" ? job : undefined;
  }

  submitted(
    cs: ClientState,
    created: readonly TaskState[],
    known: readonly TaskState[],
    parent?: Key | null,
  ): void {
    const job = created.length + known.length === 0 ? undefined : this.#submittingJob(cs, parent);
    if (job === undefined) return;
    this.#touch(job);
    let tally: Tally | undefined;
    for (const ts of created) { // hot: per task
      const name = ts.group.label;
      if (tally?.name !== name) tally = job.tallyOf(name);
      tally.cancelled.size++;
      ts.counters = tally.cancelled.alone;
    }
    for (const ts of known) if (!ts.isData) this.#share(job, ts);
  }

  /** Counts a task that was known before, unless the job does already. */
  #share(job: Job, ts: TaskState): void {
    const own = counterIn(job, ts);
    const isNewCall = own?.outcome === "done" && ts.state === State.RELEASED && !ts.hasResult;
    if (own !== undefined && !isNewCall) return;
    const first = firstCounter(job.tallyOf(ts.group.label), ts);
    first.size++;
    const others = ts.counters.filter((other) => other !== own && other.tally.job !== null);
    const counter = this.#move(first, ts);
    ts.counters = others.length === 0 ? counter.alone : [...others, counter];
    this.#m.journal?.taskChanged(ts);
  }

  refused(cs: ClientState, key: Key, name: string, exception: ErrorPayload, parent?: Key | null): void {
    const job = this.#submittingJob(cs, parent);
    if (job === undefined) return;
    const tally = job.tallyOf(name);
    tally.failed.size++;
    const failure = { worker: "", time: this.#m.now, exception };
    if (addFailure(job, tally, { key, mapIndex: -1 }, failure)) this.#storeFailures(job);
    this.#touch(job);
  }

  taskMoved(ts: TaskState): void { // hot: per transition
    const { counters } = ts;
    if (counters.length === 1) ts.counters = this.#move(counters[0] as Counter, ts).alone;
    else if (counters.length > 1) this.#moveAll(ts);
  }

  #moveAll(ts: TaskState): void {
    ts.counters = ts.counters.map((counter) => this.#move(counter, ts));
  }

  /** Moves a task from a counter to the one for its state, and returns that. */
  #move(from: Counter, ts: TaskState): Counter { // hot: per transition
    const { tally } = from;
    const { job } = tally;
    if (job === null) return from;
    const to = counterAfter(from, ts);
    if (to === from) return from;
    from.size--;
    to.size++;
    if (to === tally.pending) job.pending++;
    else if (from === tally.pending && --job.pending === 0 && job.isClosed) this.#due.add(job);
    if (to === tally.failed) this.#failed(job, tally, ts);
    else if (from === tally.failed) {
      tally.retried++;
      if (removeFailure(job, ts.key)) this.#storeFailures(job);
    }
    // The journal notes no change between the states `released` and `waiting` by itself.
    if (from === tally.failed || from === tally.skipped) this.#m.journal?.taskChanged(ts);
    this.#touch(job);
    return to;
  }

  #failed(job: Job, tally: Tally, ts: TaskState): void {
    const { now: time, workers } = this.#m;
    const { worker: address, exception = null } = ts.failure ?? {};
    const worker = address === undefined ? "" : workers.get(address)?.name ?? address;
    if (addFailure(job, tally, ts, { worker, time, exception })) this.#storeFailures(job);
  }

  cacheHit(ts: TaskState): void {
    for (const { tally, outcome } of ts.counters) {
      if (tally.job === null || outcome !== "pending") continue; // a lost result does not count again
      tally.cached++;
      this.#cachedIn.getOrInsertComputed(ts, () => new Set()).add(tally);
    }
  }

  // hot: per task
  taskRan(ts: TaskState, ws: WorkerState, seconds: number | undefined, hasFailed: boolean): void {
    for (const { tally } of ts.counters) {
      const { job } = tally;
      if (job === null) continue;
      if (hasFailed && ts.state !== State.ERRED) tally.retried++;
      if (tally.cached > 0 && this.#cachedIn.get(ts)?.delete(tally) === true) tally.cached--;
      this.#touch(job);
      if (seconds === undefined) continue;
      tally.runs++;
      tally.seconds += seconds;
      addRun(job, tally, ts, ws.name, seconds, hasFailed);
    }
  }

  /** Handles a running task's report of its rows. */
  rowsCounted(ws: WorkerState, report: KeyedReport<RowsCounted>): void {
    const ts = this.#m.tasks.get(report.key);
    if (ts?.processingOn !== ws) return;
    const changes = this.#rows.add(ts, report);
    for (const job of jobsOf(ts)) {
      addToJob(job, changes, report.seconds, this.#m.now);
      this.#touch(job);
    }
    this.#m.extensions.rowsCounted(ts, changes);
  }

  rowsOf(ts: TaskState): Iterable<StepRows> {
    return this.#rows.of(ts);
  }

  clientLeft(cs: ClientState): void {
    const job = this.#runBy(cs);
    if (job !== undefined) this.#programLeft(job, programOf(cs.id), cs.closedGracefully ? "" : DISCONNECTED);
  }

  /** Ends all programs that are connected, because the cluster is shut down. */
  shutDown(): void {
    for (const cs of this.#m.clients.values()) {
      const job = this.#runBy(cs);
      if (job !== undefined) this.#programLeft(job, programOf(cs.id), SHUT_DOWN);
    }
    this.tick(this.#m.latest);
  }

  /** @param lost Why the program counts as lost, unless it has reported its exit code; empty if it closed. */
  #programLeft(job: Job, program: ProgramId, lost: string): void {
    job.programs.set(program, false);
    this.#touch(job);
    const { exitCode } = job;
    if (job.state !== "running") this.#retire(job);
    else if (!job.isDetached) this.close(job, lost === "" || exitCode !== null ? { exitCode } : { lost });
  }

  deadline(): number { // hot: per batch
    return this.#due.size > 0 ? this.#m.latest : Infinity;
  }

  /** Ends the jobs whose programs have ended, and that have no pending task. */
  tick(now: number): void { // hot: per batch
    if (this.#due.size === 0) return;
    this.#m.begin(`job-ended-${now}`, now);
    for (const job of this.#due) { // also visits jobs added during the loop
      this.#due.delete(job);
      if (job.state !== "running" || job.pending > 0) continue;
      this.#end(job, finalState(job));
      settle(this.#m);
    }
  }

  #end(job: Job, state: JobState): void {
    job.state = state;
    job.ended = Math.max(this.#m.now, job.started);
    job.pending = 0;
    for (const tally of job.tallies.values()) {
      tally.cancelled.size += tally.pending.size;
      tally.pending.size = 0;
      tally.job = null;
    }
    this.#touch(job);
    this.#retire(job);
    this.#m.extensions.jobEnded(this.#m, job);
  }

  #retire(job: Job): void {
    const dropped = this.#registry.retire(job);
    if (dropped === undefined) return;
    this.#m.journal?.record("job", [dropped.id], null);
    if (dropped.failures.length > 0) this.#m.journal?.record("job-failures", [dropped.id], null);
    this.#m.extensions.jobDropped(this.#m, dropped);
  }

  /** Includes a job in the next commit. */
  #touch(job: Job): void { // hot: per transition
    if (!job.hasChanged) this.#store(job);
  }

  #store(job: Job): void {
    job.hasChanged = true;
    this.#m.journal?.recordLater("job", [job.id], () => {
      job.hasChanged = false;
      return jobFact(job);
    });
  }

  rewriteErrors(job: Job, rewrite: (error: string) => string): void {
    if (rewriteErrors(job, rewrite)) this.#storeFailures(job);
  }

  #storeFailures({ id, failures }: Job): void {
    this.#m.journal?.record("job-failures", [id], failures.length === 0 ? null : { failures });
  }

  /** Restores the jobs. Clients are restored already, and tasks are not yet. */
  restore(facts: StoredFacts): void {
    const failuresOf = new Map(facts.of("job-failures").map(({ id: [id], value }) => [id, value.failures]));
    const jobs = facts.of("job").map(({ id: [id], value }) => restoredJob(id, value));
    for (const job of jobs.sort((a, b) => a.number - b.number)) {
      job.failures = failuresOf.get(job.id) ?? [];
      this.#registry.add(job);
    }
    for (const job of jobs.sort((a, b) => (a.ended ?? 0) - (b.ended ?? 0))) {
      if (job.state !== "running") this.#retire(job);
      else if (job.isClosed) this.#due.add(job);
      for (const [program, isConnected] of job.programs) {
        const isBack = this.#m.clients.has(program as string as ClientId);
        if (isConnected && !isBack) this.#programLeft(job, program, RESTARTED);
      }
    }
  }

  /** Gives a restored task its counters, once it has its state. */
  restoreTask(ts: TaskState, facts: readonly CounterFact[]): void {
    ts.counters = restoredCounters(facts, this.#registry.running);
    this.taskMoved(ts);
  }

  validate(check: Check): void {
    validateCounts(this.#m.tasks.values(), this.running(), check);
    for (const job of this.values()) {
      const { id, state, isClosed, pending, programs } = job;
      const isOver = isClosed && pending === 0 && !this.#due.has(job);
      check(state !== "running" || !isOver, `job ${id} is running without a program or a pending task`);
      for (const [program, isConnected] of programs) {
        const isThere = this.#m.clients.has(program as string as ClientId);
        check(isThere || !isConnected, `job ${id} waits for the program ${program}, which has left`);
      }
    }
  }
}

function finalState(job: Job): JobState {
  if (job.reason !== "") return "lost";
  const { done, failed, skipped, cancelled } = job.summary().tasks;
  if (failed + skipped > 0 || (job.exitCode ?? 0) !== 0) return "failed";
  return done === 0 && cancelled > 0 ? "cancelled" : "finished";
}
