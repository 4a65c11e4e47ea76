/**
 * The invariants that hold between stimuli. Mirrors `validate_task` and `validate_state` of
 * distributed/worker_state_machine.py.
 */

import { assert, AssertionError } from "../../internal/assert.ts";
import type { WorkerMachine } from "./worker_machine.ts";
import { State, stateName, type TaskState } from "./task_state.ts";

/**
 * Checks that all tasks and collections of `m` are consistent.
 *
 * @throws {AssertionError} If they are not. The message includes the story of the offending task, if any.
 */
export function validateMachine(m: WorkerMachine): void {
  assert(m.recommendations.pop() === undefined, "Recommended transitions were left unprocessed");
  assert(m.releasedNeeded.length === 0, "Tasks in releasedNeeded were left unprocessed");
  const counts = m.counts.map(() => 0);
  let nbytes = 0;
  for (const [key, ts] of m.tasks) {
    assert(ts.key === key, () => `Task "${ts.key}" is stored under the key "${key}"`);
    counts[ts.state] = (counts[ts.state] ?? 0) + 1;
    if (ts.state === State.MEMORY) nbytes += ts.nbytes;
    validateTask(m, ts);
  }
  for (let state = 0; state < counts.length; state++) {
    assert(m.counts[state] === counts[state], () => {
      return `${m.counts[state]} tasks are counted as "${stateName(state as State)}", but there are ${
        counts[state]
      }`;
    });
  }
  assert(m.nbytes === nbytes, () => `All results have ${nbytes} bytes, but the counter says ${m.nbytes}`);
  validateCollections(m);
  validatePeers(m);
  validateResources(m);
}

/**
 * Checks one task, its edges, and its membership in collections.
 *
 * @throws {AssertionError} If they are inconsistent. The message includes the task's story.
 */
function validateTask(m: WorkerMachine, ts: TaskState): void {
  try {
    validateEdges(m, ts);
    validateByState(m, ts);
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new AssertionError(
      `Task "${ts.key}", ${ts.describe()}: ${reason}. Story:\n${m.story.text(ts.key)}`,
    );
  }
}

function validateEdges(m: WorkerMachine, ts: TaskState): void {
  assert(ts.recommended === State.NONE && ts.payload === null, "The task has an unprocessed recommendation");
  for (const worker of ts.whoHas) {
    assert(worker !== m.address, "The task's whoHas lists this worker");
    assert(
      m.hasWhat.get(worker)?.has(ts),
      () => `"${worker}" is in the task's whoHas, but its hasWhat lacks the task`,
    );
  }
  for (const dependency of ts.dependencies) {
    assert(m.tasks.get(dependency.key) === dependency, () => `Dependency "${dependency.key}" is not known`);
    assert(
      dependency.dependents.has(ts),
      () => `Dependency "${dependency.key}" does not list the task as a dependent`,
    );
  }
  for (const dependent of ts.dependents) {
    assert(m.tasks.get(dependent.key) === dependent, () => `Dependent "${dependent.key}" is not known`);
    assert(
      dependent.dependencies.includes(ts),
      () => `Dependent "${dependent.key}" does not list the task as a dependency`,
    );
    assert(
      ts.state === State.MEMORY || !dependent.isReady(),
      () => `Dependent "${dependent.key}" is ready, but this input is not in memory`,
    );
  }
  for (const dependency of ts.waitingForData) {
    assert(
      dependency.dependents.has(ts),
      () => `The task waits for "${dependency.key}", which is not a dependency`,
    );
    assert(dependency.waiters.has(ts), () => `"${dependency.key}" does not list the task as a waiter`);
    assert(
      dependency.state !== State.MEMORY,
      () => `The task waits for "${dependency.key}", which is already in memory`,
    );
  }
  for (const waiter of ts.waiters) {
    assert(ts.dependents.has(waiter), () => `"${waiter.key}" waits for the task, but is not a dependent`);
  }
}

function validateByState(m: WorkerMachine, ts: TaskState): void {
  assert(ts.ranges === null || ts.isProcessing(), "The task has ended, but still has its ranges");
  assert(
    !m.ranges.has(ts) || ts.dependents.size > 0 || ts.state === State.CANCELLED,
    "The range is kept, although no task takes it",
  );
  assert(
    !ts.done || ts.state === State.MEMORY || ts.state === State.ERROR,
    "The task is marked as done, but is in neither memory nor error",
  );
  assert(
    (ts.state === State.READY) === m.ready.has(ts),
    "The task's state and the heap of ready tasks disagree",
  );
  assert(
    (ts.state === State.CONSTRAINED) === m.constrained.has(ts),
    "The task's state and the constrained queue disagree",
  );
  assert((ts.state === State.MISSING) === m.missing.has(ts), "The task's state and the missing set disagree");
  assert(
    isInProgress(ts, State.EXECUTING) === m.executing.has(ts),
    "The task's state and the executing set disagree",
  );
  assert(
    isInProgress(ts, State.LONG_RUNNING) === m.longRunning.has(ts),
    "The task's state and the long-running set disagree",
  );
  const isRun = m.executing.has(ts) || m.longRunning.has(ts);
  assert(
    isRun === (ts.executingRunId !== null),
    "The task's executingRunId and the sets of running tasks disagree",
  );
  assert(
    isInProgress(ts, State.FLIGHT) === m.inFlightTasks.has(ts),
    "The task's state and the in-flight set disagree",
  );
  switch (ts.state) {
    case State.WAITING:
      return validateWaiting(ts);
    case State.READY:
    case State.CONSTRAINED:
      assert(
        (ts.state === State.CONSTRAINED) === (ts.resources !== null),
        "The task's resources and state disagree",
      );
      assert(!ts.holdsResources, "The task holds resources before it has started");
      return validateRunnable(ts);
    case State.EXECUTING:
    case State.LONG_RUNNING:
      return validateRunnable(ts);
    case State.FETCH:
      return validateFetch(m, ts);
    case State.FLIGHT:
      return validateFlight(m, ts);
    case State.MISSING:
      return assert(ts.whoHas.size === 0, "The task is missing, but has known holders");
    case State.MEMORY:
      return validateMemory(ts);
    case State.CANCELLED:
      assert(ts.next === State.NONE, "The task is cancelled, but has a next state");
      return validateInProgress(m, ts);
    case State.RESUMED:
      assert(
        ts.next === (ts.previous === State.FLIGHT ? State.WAITING : State.FETCH),
        "The task's next state does not match its previous one",
      );
      return validateInProgress(m, ts);
    case State.RELEASED:
      assert(ts.dependents.size > 0, "The task has no dependents, but is not forgotten");
      return assert(ts.waitingForData.size === 0, "The task still waits for inputs");
    case State.ERROR:
      return assert(ts.waitingForData.size === 0, "The task still waits for inputs");
    default:
      assert(false, "A task cannot stay in a transient state");
  }
}

/** Whether `state` is in progress for `ts`, also if `ts` is cancelled or resumed. */
function isInProgress(ts: TaskState, state: State): boolean {
  if (ts.state === State.CANCELLED || ts.state === State.RESUMED) return ts.previous === state;
  assert(
    ts.previous === State.NONE && ts.next === State.NONE,
    "The task is not cancelled, but has a previous or next state",
  );
  return ts.state === state;
}

function validateWaiting(ts: TaskState): void {
  assert(ts.run !== null, "The task has no run spec");
  assert(ts.waitingForData.size > 0, "The task is waiting, but has all its inputs");
  for (const dependency of ts.dependencies) {
    const here = dependency.state === State.MEMORY;
    assert(
      here !== ts.waitingForData.has(dependency),
      () => `The task's waitingForData disagrees with the state of "${dependency.key}"`,
    );
  }
}

function validateRunnable(ts: TaskState): void {
  assert(ts.run !== null, "The task has no run spec");
  assert(ts.waitingForData.size === 0, "The task still waits for inputs");
}

function validateFetch(m: WorkerMachine, ts: TaskState): void {
  assert(ts.whoHas.size > 0, "The task is to be fetched, but has no known holders");
  for (const worker of ts.whoHas) {
    assert(m.dataNeeded.get(worker)?.has(ts), () => `The task is not in dataNeeded of "${worker}"`);
  }
}

function validateFlight(m: WorkerMachine, ts: TaskState): void {
  assert(ts.comingFrom !== null, "The task has no source peer");
  assert(
    m.inFlightWorkers.get(ts.comingFrom)?.tasks.includes(ts),
    "The task is in flight, but its transfer does not list it",
  );
}

function validateMemory(ts: TaskState): void {
  assert(ts.nbytes >= 0, "The task's result has no size");
  assert(ts.waitingForData.size === 0, "The task still waits for inputs");
  assert(ts.run === null, "The task is in memory, but still has its run spec");
}

function validateInProgress(m: WorkerMachine, ts: TaskState): void {
  if (ts.previous === State.FLIGHT) validateFlight(m, ts);
  else assert(ts.run !== null, "The task has no run spec");
}

function validateCollections(m: WorkerMachine): void {
  const { missing, executing, longRunning, inFlightTasks } = m;
  for (
    const tasks of [m.ready.values(), m.constrained.values(), missing, executing, longRunning, inFlightTasks]
  ) {
    for (const ts of tasks) {
      assert(m.tasks.get(ts.key) === ts, () => `Task "${ts.key}" is forgotten and still in a collection`);
    }
  }
  const next = m.running ? m.nextReady() : undefined;
  assert(next === undefined || !m.hasSlotFor(next), "A ready task was not started although a slot is free");
}

function validatePeers(m: WorkerMachine): void {
  for (const [worker, held] of m.hasWhat) {
    assert(
      worker !== m.address && held.size > 0,
      () => `"${worker}" is in hasWhat, but is this worker or holds nothing`,
    );
    for (const ts of held) {
      assert(m.tasks.get(ts.key) === ts, () => `"${worker}" holds "${ts.key}", which is forgotten`);
      assert(
        ts.whoHas.has(worker),
        () => `hasWhat says that "${worker}" holds "${ts.key}", but whoHas does not`,
      );
    }
  }
  for (const [worker, needed] of m.dataNeeded) {
    for (const ts of needed.tasks()) {
      assert(
        ts.state === State.FETCH && ts.whoHas.has(worker),
        () => `"${ts.key}" should not be in dataNeeded of "${worker}"`,
      );
    }
  }
  let nbytes = 0;
  let tasks = 0;
  for (const [worker, transfer] of m.inFlightWorkers) {
    assert(!m.busyWorkers.has(worker), () => `A request is in flight to busy peer "${worker}"`);
    nbytes += transfer.nbytes;
    tasks += transfer.tasks.length;
  }
  assert(m.transferIncomingBytes === nbytes, () => {
    return `Transfers have ${nbytes} bytes, but the counter says ${m.transferIncomingBytes}`;
  });
  assert(
    m.inFlightTasks.size === tasks,
    () => `Transfers list ${tasks} tasks, but the in-flight set has ${m.inFlightTasks.size}`,
  );
}

function validateResources(m: WorkerMachine): void {
  for (const [name, total] of m.resources.total) {
    let taken = 0;
    for (const ts of [...m.executing, ...m.longRunning]) {
      if (ts.holdsResources) taken += ts.resources?.[name] ?? 0;
    }
    const available = m.resources.available.get(name) ?? 0;
    assert(Math.abs(total - taken - available) <= 1e-6 * total, () => {
      return `${available} of resource "${name}" is free, but ${taken} of ${total} is taken`;
    });
  }
}
