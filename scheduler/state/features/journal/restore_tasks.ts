/**
 * Creates the tasks that a journal lists, with their results, errors and assignments. The ordinary
 * transitions derive everything else, such as which tasks wait, and which are no longer needed.
 */

import { assert } from "../../../../internal/assert.ts";
import type { Address, ClientId } from "../../../../protocol/messages/types/field_validators.ts";
import type { RunSpec } from "../../../../protocol/messages/types/run_spec.ts";
import { addReplica, addToProcessing } from "../../dispatch/worker_accounting.ts";
import { wantTask } from "../../handlers/graph.ts";
import { ActorLost } from "../../model/errors.ts";
import type { ProgressFact, StoredFacts, TaskHistoryFact, TasksFact } from "../../model/journal_facts.ts";
import type { TaskFailure } from "../../model/records/task_details.ts";
import { State, type TaskState, tickOf } from "../../model/records/task_state.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";
import type { JournaledMachine } from "./journaled_machine.ts";
import { restoredFailure, restoredOptions } from "./option_facts.ts";
import { restoreFlags } from "./result_facts.ts";

/** The tasks of a page, in the order of its facts. */
interface RestoredPage {
  readonly tasks: readonly TaskState[];
  readonly definitions: TasksFact;
  readonly progress: ProgressFact;
}

/** Creates all tasks. Those without a result, an error or an assignment are left in the state `released`. */
export function restoreTasks(m: JournaledMachine, facts: StoredFacts): void {
  const progressOf = new Map(facts.of("progress").map(({ id: [page], value }) => [page, value]));
  const pages = facts.of("tasks").toSorted((a, b) => a.id[0] - b.id[0]).map(({ id: [page], value }) => {
    const progress = progressOf.get(page);
    assert(progress?.runIds.length === value.keys.length, () => `Page ${page} of the tasks is incomplete`);
    return { tasks: createTasks(m, value), definitions: value, progress };
  });
  const byNumber = new Map<number, TaskState>();
  for (const { tasks } of pages) for (const ts of tasks) byNumber.set(ts.sequence, ts);
  for (const page of pages) restoreOutcomes(m, page, byNumber);
  for (const { tasks, progress } of pages) tasks.forEach((ts, i) => restoreFlags(m, ts, progress, i));
  for (const page of pages) restoreAssignments(m, page);
  for (const { tasks, progress: { countedIn, counters = [] } } of pages) {
    countedIn?.forEach((index, i) => m.features.jobs.restoreTask(at(tasks, i), at(counters, index)));
  }
}

function createTasks(m: JournaledMachine, page: TasksFact): TaskState[] {
  const options = page.optionSets.map(restoredOptions);
  const tasks = page.keys.map((key, i) => {
    const [hash, work] = [at(page.functionHashes, at(page.functions, i)), at(page.arguments, i)];
    const spec = (hash === null ? work : [hash, work, at(page.references, i)]) as RunSpec | null;
    const label = page.labels?.[at(page.functions, i)] ?? undefined;
    const group = hash === null ? m.groups.ofName(key) : m.groups.ofFunction(hash, key, label);
    m.sequence = at(page.numbers, i);
    const ts = m.addTask(key, spec, group, at(page.priorities, i), at(options, at(page.options, i)));
    ts.mapIndex = page.mapIndexes?.[i] ?? -1;
    return ts;
  });
  m.spans.join(tasks, [], m.now);
  return tasks;
}

function restoreOutcomes(
  m: JournaledMachine,
  { tasks, definitions, progress }: RestoredPage,
  byNumber: ReadonlyMap<number, TaskState>,
): void {
  for (const [i, ts] of tasks.entries()) {
    for (const number of at(definitions.inputs, i)) {
      const input = byNumber.get(number);
      assert(input !== undefined, () => `An input of task "${ts.key}" is missing`);
      ts.addDependency(input);
    }
    for (const id of at(progress.peers, at(progress.wantedBy, i))) {
      const cs = m.clients.get(id as ClientId);
      if (cs !== undefined) wantTask(m, cs, ts);
    }
    ts.runId = at(progress.runIds, i);
    ts.type = progress.types[at(progress.typeOf, i)] ?? null;
    const [history, nbytes] = [at(progress.histories, i), at(progress.sizes, i)];
    if (nbytes >= 0) ts.setNbytes(nbytes);
    if (history !== null) restoreHistory(m, ts, history);
    const holders = progress.peers[at(progress.heldBy, i)];
    if (holders !== undefined) restoreResult(m, ts, holders as readonly Address[]);
  }
}

function restoreHistory(m: JournaledMachine, ts: TaskState, history: TaskHistoryFact): void {
  ts.retries = history.retries;
  ts.failures = history.failures;
  ts.suspicious = history.deaths;
  ts.lost = history.lost;
  ts.isActor = history.isActor;
  ts.producesData = history.producesData;
  if (history.retryAt !== null) m.features.retries.delay(ts, history.retryAt);
  if (history.failure !== null) fail(m, ts, restoredFailure(history.failure));
}

/** Restores a result on those of its holders that can rejoin. */
function restoreResult(m: JournaledMachine, ts: TaskState, addresses: readonly Address[]): void {
  const [first = null] = addresses;
  const holders = addresses.flatMap((address) => m.workers.get(address) ?? []);
  // An actor lives on its first holder. The others have only a handle to it.
  if (ts.isActor && holders[0]?.address !== first) {
    fail(m, ts, { culprit: ts.key, exception: m.encodeError(new ActorLost(ts.key)), traceback: null });
  } else if (holders.length > 0) {
    ts.setState(State.MEMORY);
    for (const ws of holders) addReplica(m, ts, ws);
  } else if (ts.isData) ts.lost = { key: ts.key, worker: first };
}

function fail(m: JournaledMachine, ts: TaskState, failure: TaskFailure): void {
  ts.failure = failure;
  ts.setState(State.ERRED);
  m.failures.add(m, ts);
}

function restoreAssignments(m: JournaledMachine, { tasks, progress }: RestoredPage): void {
  for (const [i, ts] of tasks.entries()) {
    const address = progress.peers[at(progress.assignedTo, i)]?.[0];
    if (address === undefined) continue;
    if (ts.limit !== null) {
      m.features.limiters.restorePermit(ts, ts.limit, progress.started?.includes(ts.sequence) ?? false);
    }
    const ws = m.workers.get(address as Address);
    if (ws !== undefined && ts.dependencies.list.every(({ state }) => state === State.MEMORY)) {
      assign(m, ts, ws);
    } else {
      // The run is given up, but it may have just started.
      m.features.limiters.noteStart(ts, m.now);
      m.features.limiters.remove(ts);
    }
  }
}

function assign(m: JournaledMachine, ts: TaskState, ws: WorkerState): void {
  ts.setState(State.PROCESSING);
  ts.readyAt = tickOf(m.now);
  for (const input of ts.dependencies.list) input.addWaiter(ts);
  addToProcessing(m, ts, ws);
}

/** Returns an entry of a column. */
function at<Value>(column: readonly Value[], index: number): Value {
  const value = column[index];
  assert(value !== undefined, "A page of the tasks lacks an entry");
  return value;
}
