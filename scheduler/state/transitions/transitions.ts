/**
 * Runs transitions (`distributed/scheduler.py`, `_transition`, `_transitions`).
 *
 * A transition changes one task, recommends transitions of other tasks, and puts messages into the outbox. A
 * pair of states that is not in the table goes through `released`.
 */

import { assert, AssertionError } from "../../../internal/assert.ts";
import { NO_STATE } from "../../../runtime/machine/recommendations.ts";
import { InvalidTransition, TRANSITION } from "../../../runtime/machine/story.ts";
import { TransitionTable } from "../../../runtime/machine/transition_table.ts";
import type { TaskFinished } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { Afterwards, SchedulerMachine } from "../model/scheduler_machine.ts";
import { mayOvertake } from "../placement/root_tasks.ts";
import { placeSuspects } from "../placement/suspects.ts";
import type { WorkerPool } from "../model/records/worker_pool.ts";
import { State, STATE_NAMES, stateName, type TaskState } from "../model/records/task_state.ts";
import {
  erredReleased,
  forget,
  memoryReleased,
  processingErred,
  processingReleased,
  releasedErred,
  releasedWaiting,
  unplacedReleased,
  waitingReleased,
} from "./start_release_fail.ts";
import {
  noWorkerProcessing,
  processingMemory,
  queuedProcessing,
  waitingNoWorker,
  waitingProcessing,
  waitingQueued,
} from "./assign_and_finish.ts";
import { releasedMemory, restoreCopies } from "./lost_results.ts";
import { validateTask } from "./validate.ts";
import { sendFollowers } from "../dispatch/chain_pipelining.ts";

/**
 * Makes one transition. `finished` is the worker's message about the result, only for the step to `memory`.
 */
export type Step = (m: SchedulerMachine, ts: TaskState, finished: TaskFinished | null) => void;

/**
 * The transition table. Dask's table has a few more entries, which can't occur here. One kind is the result
 * of a task that was not sent to a worker. The other is the failure of a task that is waiting for a worker:
 * if such a task loses a dependency, it first returns to the state `waiting`.
 */
export const TRANSITIONS: TransitionTable<State, Step> = new TransitionTable(STATE_NAMES.length, [
  [State.RELEASED, State.WAITING, releasedWaiting],
  [State.RELEASED, State.MEMORY, releasedMemory],
  [State.RELEASED, State.ERRED, releasedErred],
  [State.RELEASED, State.FORGOTTEN, forget],
  [State.WAITING, State.RELEASED, waitingReleased],
  [State.WAITING, State.PROCESSING, waitingProcessing],
  [State.WAITING, State.NO_WORKER, waitingNoWorker],
  [State.WAITING, State.QUEUED, waitingQueued],
  [State.QUEUED, State.RELEASED, unplacedReleased],
  [State.QUEUED, State.PROCESSING, queuedProcessing],
  [State.NO_WORKER, State.RELEASED, unplacedReleased],
  [State.NO_WORKER, State.PROCESSING, noWorkerProcessing],
  [State.PROCESSING, State.RELEASED, processingReleased],
  [State.PROCESSING, State.MEMORY, processingMemory],
  [State.PROCESSING, State.ERRED, processingErred],
  [State.MEMORY, State.RELEASED, memoryReleased],
  [State.MEMORY, State.FORGOTTEN, forget],
  [State.ERRED, State.RELEASED, erredReleased],
]);

/** Makes the transition of one task. Transitions that follow from it are only recommended. */
export function transition(
  m: SchedulerMachine,
  ts: TaskState,
  finish: State,
  finished: TaskFinished | null = null,
): void { // hot: per transition
  const start = ts.state;
  if (start === finish || start === State.FORGOTTEN) return;
  const step = TRANSITIONS.get(start, finish);
  if (step !== undefined) {
    const { depth } = m.recommendations;
    step(m, ts, finished);
    noteTransition(m, ts, start, finish, depth);
  } else if (start !== State.RELEASED) {
    assert(finish !== State.RELEASED, "There is no transition from this state to `released`");
    transition(m, ts, State.RELEASED);
    const instead = m.recommendations.take(ts);
    transition(m, ts, instead === NO_STATE ? finish : instead);
  } else {
    const reason = `there is no such transition (${m.stimulusId})`;
    const story = m.story.text(ts.key);
    throw new InvalidTransition(ts.key, stateName(start), stateName(finish), reason, story);
  }
}

/** Adds a transition to the story. `depth` is the number of recommendations before the transition. */
function noteTransition(
  m: SchedulerMachine,
  ts: TaskState,
  start: State,
  recommended: State,
  depth: number,
): void { // hot: per transition
  m.transitionCounter++;
  if (m.transitionCounterMax > 0 && m.transitionCounter >= m.transitionCounterMax) {
    throw new AssertionError(
      `The scheduler reached its limit of ${m.transitionCounterMax} task transitions ` +
        `(distributed.scheduler.transition-counter-max). ` +
        "Unless it has run many tasks, it is in an endless loop. " +
        `The last transition was of task "${ts.key}", whose story is:\n${m.story.text(ts.key)}`,
    );
  }
  const { story, stimulusId, now, recommendations } = m;
  story.add(ts.key, start, recommended, ts.state, stimulusId, now, TRANSITION, depth, recommendations.depth);
  m.features.holdBack.taskMoved(ts, start);
  m.features.jobs.taskMoved(ts);
  m.journal?.taskMoved(ts, start);
  if (m.validate) m.touched.add(ts);
  m.extensions.taskChanged(m, ts);
}

/** Makes transitions until none is recommended. */
export function runTransitions(m: SchedulerMachine): void {
  for (;;) {
    const ts = m.recommendations.pop();
    if (ts === undefined) {
      if (m.restoring.size > 0 && restoreCopies(m)) continue;
      if (m.features.holdBack.review()) continue;
      break;
    }
    const finish = m.recommendations.take(ts);
    if (finish !== NO_STATE) transition(m, ts, finish);
  }
  if (m.touched.size > 0) {
    for (const ts of m.touched) validateTask(m, ts);
    m.touched.clear();
  }
}

/** Ends a stimulus: runs its transitions, sends tasks to workers that have room, and calls `afterwards`. */
export function settle(m: SchedulerMachine, afterwards?: Afterwards): void { // hot: per task
  if (m.extensions.hasAppearedKeys) m.extensions.keysAppeared(m);
  runTransitions(m);
  fillSlots(m);
  assert(
    !m.extensions.hasAppearedKeys,
    "A task that an extension is waiting for was created during transitions, which must not create tasks",
  );
  if (afterwards !== undefined) {
    afterwards();
    // Run transitions again, because the callback may have released tasks, as when a client has left.
    runTransitions(m);
    fillSlots(m);
  }
  if (m.placed.length > 0) sendFollowers(m);
}

/** Sends queued tasks to workers while a worker has room, the most urgent first. */
export function fillSlots(m: SchedulerMachine): void {
  for (const pool of m.pools) {
    placeSuspects(m, pool, runTransitions);
    fillPool(m, pool);
    if (pool.owingTurns.length > 0) pool.owingTurns.length = 0;
  }
}

function fillPool(m: SchedulerMachine, pool: WorkerPool): void {
  const { notFull, queued, owingTurns } = pool;
  for (;;) {
    const ts = queued.peek();
    if (ts === undefined || (notFull.size + owingTurns.length === 0 && !mayOvertake(ts, pool))) return;
    assert(ts.state === State.QUEUED, "A task in the queue is not in the state `queued`");
    m.recommendations.add(ts, State.PROCESSING);
    runTransitions(m);
    if (ts.state === State.QUEUED) return;
  }
}

/** Fails a task that has not started, and that no worker can run. */
export function failUnstarted(m: SchedulerMachine, ts: TaskState, error: Error): void {
  const exception = m.encodeError(error);
  transition(m, ts, State.RELEASED);
  ts.failure = { culprit: ts.key, exception, traceback: null };
  m.recommendations.add(ts, State.ERRED); // replaces the recommendation `waiting`
}
