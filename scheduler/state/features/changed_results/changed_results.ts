/**
 * Gives each Future one value. A task that is not pure keeps the checksum of its result. If the result is
 * lost and comes out different, the task fails, unless the first result has left no trace: no worker holds
 * anything that was computed from it, and no program has read either. The results of a pure task
 * differ only in what they lack, such as the failed rows of a Bag, so it keeps the checksum of that.
 *
 * The results of a Bag's or a Table's tasks (`STEPS`) are no trace: they are freed, and computed again from
 * the new result. That is what lets all consumers of a shuffle see the same run of each producer.
 *
 * Clients report their reads only when they release a key. So those that still hold one of the results are
 * asked, and the task stays `processing` until they have answered.
 */

import { StringSet } from "../../../../internal/collections/string_map.ts";
import type { ReadsChecked } from "../../../../protocol/messages/streams/client_to_scheduler.ts";
import type { TaskFinished } from "../../../../protocol/messages/streams/worker_to_scheduler.ts";
import { stepsOf } from "../../../../protocol/messages/types/collection_tasks.ts";
import type { Key } from "../../../../protocol/messages/types/field_validators.ts";
import { functionName } from "../../../../protocol/messages/functions/function_name.ts";
import { finishRun } from "../../handlers/worker_stimuli.ts";
import type { ClientState } from "../../model/records/client_state.ts";
import { ResultChanged } from "../../model/errors.ts";
import type { ChangedResultHooks } from "../../model/feature_hooks.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import { Exposure, State, type TaskState, withDependents } from "../../model/records/task_state.ts";
import { discardResult, isRepeatable, noteSeen } from "../../transitions/lost_results.ts";
import { runTransitions, transition } from "../../transitions/transitions.ts";

/** A run whose result differs from the lost one. */
interface ChangedRun {
  /** The task. */
  readonly ts: TaskState;
  /** The worker's report. */
  readonly finished: TaskFinished;
  /** The keys of which each client has yet to say whether it has read them. */
  readonly unanswered: Map<ClientState, Set<Key>>;
}

/** The runs that returned a changed result, and wait for the answers of clients. */
export class ChangedResults implements ChangedResultHooks {
  readonly #m: SchedulerMachine;
  readonly #byRunId = new Map<number, ChangedRun>();

  constructor(m: SchedulerMachine) {
    this.#m = m;
  }

  intercepts(ts: TaskState, finished: TaskFinished): boolean {
    const { checksum, omissions = null } = finished;
    const hasChanged = checksum !== undefined && (
      ts.isPure
        ? ts.exposure !== Exposure.NONE && omissions !== ts.checksum
        : ts.checksum !== null && checksum !== ts.checksum
    );
    if (hasChanged) this.#review({ ts, finished, unanswered: new Map() });
    return hasChanged;
  }

  #review(run: ChangedRun): void {
    // A result that is only kept for debugging must not count as a trace.
    for (const ts of withDependents([run.ts])) this.#m.extensions.resultOutdated(this.#m, ts);
    const results = unusedResults(run.ts);
    if (results === undefined) return fail(this.#m, run.ts);
    // Before the clients are asked, so that none can get an old result after its answer.
    for (const ts of results) if (isRepeatable(ts)) freeOutdated(this.#m, ts);
    for (const { key, whoWants } of results) {
      for (const cs of whoWants) {
        if (cs.isInternal) continue;
        run.unanswered.set(cs, (run.unanswered.get(cs) ?? new StringSet<Key>()).add(key));
      }
    }
    this.#byRunId.set(run.finished.run_id, run);
    for (const cs of run.unanswered.keys()) ask(this.#m, cs, run);
    this.#decide(run);
  }

  /** Repeats the open questions to a client that has reconnected. */
  askAgain(cs: ClientState): void {
    for (const run of this.#byRunId.values()) ask(this.#m, cs, run);
  }

  /** Handles a client's answer. */
  readsChecked(cs: ClientState, answer: ReadsChecked): void {
    const run = this.#byRunId.get(answer.run_id);
    const unanswered = run?.unanswered.get(cs);
    if (run === undefined || unanswered === undefined) return;
    for (const key of answer.keys) {
      const ts = unanswered.delete(key) ? this.#m.tasks.get(key) : undefined;
      if (ts !== undefined && answer.read) noteSeen(this.#m, ts);
    }
    if (unanswered.size === 0) run.unanswered.delete(cs);
    this.#decide(run);
  }

  clientLeft(cs: ClientState): void {
    for (const run of this.#byRunId.values()) {
      if (!run.unanswered.delete(cs)) continue;
      this.#decide(run);
      runTransitions(this.#m);
    }
  }

  /** Fails the task or accepts its new result, unless answers are missing that could matter. */
  #decide({ ts, finished, unanswered }: ChangedRun): void {
    const m = this.#m;
    const ws = ts.runId === finished.run_id ? ts.processingOn : null;
    if (ws !== null && unanswered.size > 0 && ts.exposure !== Exposure.SEEN) return;
    this.#byRunId.delete(finished.run_id);
    if (ws === null) return; // the task was released meanwhile, or has lost its worker
    const results = unusedResults(ts);
    if (results === undefined) return fail(m, ts);
    for (const result of results) discardResult(m, result);
    if (isRepeatable(ts)) freeStrayCopies(m, results, ts);
    finishRun(m, ts, ws, finished);
  }

  allowChange(ts: TaskState): void {
    if (!ts.hasChanged) return;
    ts.hasChanged = false;
    const failed = new Set([ts]);
    for (const one of failed) { // also visits tasks added during the loop
      one.checksum = null;
      if (one.isPure) one.exposure = Exposure.NONE; // or its next result would have to be complete
      this.#m.journal?.taskChanged(one);
      for (const dts of one.dependents) if (dts.state === State.ERRED) failed.add(dts);
    }
  }
}

function ask(m: SchedulerMachine, cs: ClientState, { finished: { run_id }, unanswered }: ChangedRun): void {
  const keys = unanswered.get(cs);
  if (keys !== undefined) m.outbox.sendToClient(cs, { op: "check-reads", run_id, keys: [...keys] });
}

/**
 * Returns the task, and the finished tasks that depend on it, directly or not. Returns undefined if one of
 * their results may have been read, or still exists and can't be replaced.
 */
function unusedResults(ts: TaskState): ReadonlySet<TaskState> | undefined {
  const found = new Set([ts]);
  for (const one of found) { // also visits tasks added during the loop
    const { exposure, whoHas, whoWants, dependents } = one;
    if (exposure === Exposure.SEEN || (whoHas.size > 0 && !isRepeatable(one))) return undefined;
    if (whoWants.list.some((cs) => !cs.reportsReads)) return undefined;
    for (const dts of dependents) if (dts.exposure !== Exposure.NONE) found.add(dts);
  }
  return found;
}

/** Frees a result that was computed from a changed one, and so stops the tasks that are reading it. */
function freeOutdated(m: SchedulerMachine, ts: TaskState): void {
  if (ts.hasOnlyCopy && ts.needed) m.recommendations.add(ts, State.WAITING);
  ts.smallResult = null;
  if (ts.state === State.MEMORY) transition(m, ts, State.RELEASED);
}

/**
 * Makes sure that no worker takes an old result for the new one. A worker may have fetched it without having
 * reported that yet, or hold it under a key that the journal still lists.
 */
function freeStrayCopies(m: SchedulerMachine, results: ReadonlySet<TaskState>, changed: TaskState): void {
  m.journal?.resultsReplaced();
  for (const ws of m.workers.values()) {
    if (ws.pool.runtime !== "deno") continue;
    for (const ts of results) {
      if (ts !== changed || ws !== changed.processingOn) m.outbox.freeKey(ws, ts.key, m.stimulusId, true);
    }
  }
}

function fail(m: SchedulerMachine, ts: TaskState): void {
  const { key, processingOn: ws, group: { function: hash } } = ts;
  const fn = functionName(hash === null ? undefined : m.extensions.functionBody(hash));
  const error = new ResultChanged(key, fn, stepsOf(ts.annotations));
  if (ws !== null) m.outbox.freeKey(ws, key, m.stimulusId);
  ts.hasChanged = true;
  ts.failure = { culprit: key, exception: m.encodeError(error), traceback: null };
  transition(m, ts, State.ERRED);
}
