/**
 * Turns tasks into facts. Tasks with consecutive numbers share a page, because one row per task would cost
 * more than running a short task. A page has two facts: the definitions, and the progress, which is smaller
 * and changes more often.
 */

import { assert } from "../../../../internal/assert.ts";
import { isNative } from "../../../../protocol/messages/types/run_spec.ts";
import type {
  CounterFact,
  FactChange,
  ProgressFact,
  TaskHistoryFact,
  TaskOptionsFact,
  TasksFact,
} from "../../model/journal_facts.ts";
import type { TaskDetails } from "../../model/records/task_details.ts";
import type { TaskGroup } from "../../model/records/task_group.ts";
import { State, type TaskState } from "../../model/records/task_state.ts";
import { counterFacts } from "../jobs/job_facts.ts";
import type { JournaledMachine } from "./journaled_machine.ts";
import { failureFact, optionsFact } from "./option_facts.ts";
import { flagsOf } from "./result_facts.ts";

/** Number of task numbers per page. It is part of the file format. */
export const PAGE_TASKS = 64;

/** Bytes of arguments after which a page takes no more tasks. The loss of a task rewrites its page. */
const PAGE_BYTES = 64 * 1024;

/** A task on its page. */
interface Entry {
  readonly ts: TaskState;
  /** The options with which the task was submitted. */
  readonly details: TaskDetails;
  /** Whether the latest facts of the page list a result of the task. */
  isListed: boolean;
}

class Page {
  readonly number: number;
  /** By task number, modulo the size of a page. */
  readonly entries: (Entry | undefined)[] = [];
  argumentBytes = 0;
  /** Whether the page has been part of a commit. */
  isWritten = false;
  hasNewDefinitions = false;
  hasNewProgress = false;

  constructor(number: number) {
    this.number = number;
  }
}

/** The pages of all tasks, and which of them have changed. */
export class TaskPages {
  readonly #m: JournaledMachine;
  readonly #pages = new Map<number, Page>();
  #changed: Page[] = [];

  constructor(m: JournaledMachine) {
    this.#m = m;
  }

  /** Whether the next commit has something to write. */
  get hasChanges(): boolean { // hot: per batch
    return this.#changed.length > 0;
  }

  /** Adds a task that was just created. `isStored`: whether it is being restored from the journal. */
  add(ts: TaskState, details: TaskDetails, isStored: boolean): void { // hot: per task
    const number = Math.floor(ts.sequence / PAGE_TASKS);
    let page = this.#pages.get(number);
    if (page === undefined) this.#pages.set(number, page = new Page(number));
    page.entries[ts.sequence % PAGE_TASKS] = { ts, details, isListed: false };
    page.isWritten ||= isStored;
    page.hasNewDefinitions ||= !isStored;
    this.#touch(page);
    if ((page.argumentBytes += ts.argumentBytes) > PAGE_BYTES) this.#beginPage();
  }

  /** Removes a forgotten task. Returns whether it has been part of a commit. */
  remove(ts: TaskState): boolean { // hot: per task
    const page = this.#pageOf(ts);
    page.entries[ts.sequence % PAGE_TASKS] = undefined;
    page.hasNewDefinitions = true;
    this.#touch(page);
    return page.isWritten;
  }

  /** Notes that a task's progress has changed. */
  noteProgress(ts: TaskState): void { // hot: per task
    this.#touch(this.#pageOf(ts));
  }

  /** Notes that a task's definition has changed. */
  noteDefinition(ts: TaskState): void {
    this.#pageOf(ts).hasNewDefinitions = true;
    this.noteProgress(ts);
  }

  /** Whether the latest commit lists a result of the task. */
  isListed(ts: TaskState): boolean { // hot: per task
    return this.#pageOf(ts).entries[ts.sequence % PAGE_TASKS]?.isListed === true;
  }

  /** Appends the facts of the changed pages to `changes`. */
  take(changes: FactChange[]): void {
    for (const page of this.#changed) {
      const entries = page.entries.filter((entry) => entry !== undefined);
      const id = [page.number] as const;
      if (entries.length > 0) {
        if (page.hasNewDefinitions) changes.push({ kind: "tasks", id, value: definitionsOf(entries) });
        changes.push({ kind: "progress", id, value: progressOf(this.#m, entries) });
      } else {
        this.#pages.delete(page.number);
        if (page.isWritten) {
          changes.push({ kind: "tasks", id, value: null }, { kind: "progress", id, value: null });
        }
      }
      for (const entry of entries) entry.isListed = entry.ts.state === State.MEMORY;
      page.isWritten = true;
      page.hasNewDefinitions = page.hasNewProgress = false;
    }
    this.#changed = [];
    this.#beginPage();
  }

  /** Skips the remaining task numbers of the current page. */
  #beginPage(): void {
    this.#m.sequence = Math.ceil(this.#m.sequence / PAGE_TASKS) * PAGE_TASKS;
  }

  #pageOf(ts: TaskState): Page { // hot: per task
    const page = this.#pages.get(Math.floor(ts.sequence / PAGE_TASKS));
    assert(page !== undefined, "A task has no page in the journal");
    return page;
  }

  #touch(page: Page): void { // hot: per task
    if (!page.hasNewProgress) this.#changed.push(page);
    page.hasNewProgress = true;
  }
}

/** Numbers the distinct values that the tasks of a page share, by the identity of their sources. */
class Distinct<Value> {
  readonly values: Value[] = [];
  readonly #indexes = new Map<object, number>();

  /** Returns the index of the value for `source`, which `make` creates the first time. */
  indexOf<Source extends object>(source: Source, make: (source: Source) => Value): number { // hot: per task
    let index = this.#indexes.get(source);
    if (index === undefined) this.#indexes.set(source, index = this.values.push(make(source)) - 1);
    return index;
  }
}

function definitionsOf(entries: readonly Entry[]): TasksFact {
  const options = new Distinct<TaskOptionsFact>();
  const groups = new Distinct<TaskGroup>();
  return {
    numbers: entries.map(({ ts }) => ts.sequence),
    keys: entries.map(({ ts }) => ts.key),
    functions: entries.map(({ ts }) => groups.indexOf(ts.group, (same) => same)),
    arguments: entries.map(({ ts: { runSpec } }) =>
      runSpec !== null && isNative(runSpec) ? runSpec[1] : runSpec
    ),
    references: entries.map(({ ts }) => ts.references),
    inputs: entries.map(({ ts }) => ts.dependencies.list.map(({ sequence }) => sequence)),
    priorities: entries.map(({ ts }) => ts.priority),
    ...entries.some(({ ts }) => ts.mapIndex >= 0) && { mapIndexes: entries.map(({ ts }) => ts.mapIndex) },
    options: entries.map(({ details }) => options.indexOf(details, optionsFact)),
    optionSets: options.values,
    functionHashes: groups.values.map((group) => group.function),
    labels: groups.values.map(({ givenLabel }) => givenLabel ?? null),
  };
}

function progressOf(m: JournaledMachine, entries: readonly Entry[]): ProgressFact {
  const peers = new Distinct<readonly string[]>();
  const types = new Distinct<Uint8Array>();
  const counters = new Distinct<readonly CounterFact[]>();
  const tasks = entries.map(({ ts }) => ts);
  const started = tasks.filter((ts) => m.features.limiters.of(ts)?.hasStarted(ts)).map(({ sequence }) =>
    sequence
  );
  return {
    wantedBy: tasks.map(({ whoWants }) => peers.indexOf(whoWants, clientIds)),
    heldBy: tasks.map((ts) => ts.state === State.MEMORY ? holdersIndex(peers, ts) : -1),
    assignedTo: tasks.map(({ processingOn: ws }) => ws === null ? -1 : peers.indexOf(ws.alone, addresses)),
    runIds: tasks.map(({ runId }) => runId),
    sizes: tasks.map(({ nbytes }) => nbytes),
    typeOf: tasks.map(({ type }) => type === null ? -1 : types.indexOf(type, (same) => same)),
    checksums: tasks.map(({ checksum }) => checksum),
    ...tasks.some(({ parts }) => parts !== null) && { parts: tasks.map(({ parts }) => parts) },
    flags: tasks.map(flagsOf),
    histories: entries.map((entry) => historyOf(m, entry)),
    peers: peers.values,
    types: types.values,
    ...started.length > 0 && { started },
    countedIn: tasks.map((ts) => counters.indexOf(ts.counters, counterFacts)),
    counters: counters.values,
  };
}

/** Returns the clients whose sessions survive a restart. Variables and the like restore their own wants. */
function clientIds({ list }: TaskState["whoWants"]): string[] {
  return list.filter(({ session }) => session?.isJournaled === true).map(({ id }) => id);
}

function addresses({ list }: Pick<TaskState["whoHas"], "list">): string[] {
  return list.map(({ address }) => address);
}

/** Lists the holders of a result, except a worker that has not confirmed it, and may have an older value. */
function holdersIndex(peers: Distinct<readonly string[]>, { key, whoHas }: TaskState): number {
  if (whoHas.list.every(({ handedOver }) => handedOver.size === 0)) return peers.indexOf(whoHas, addresses);
  return peers.indexOf({ list: whoHas.list.filter(({ handedOver }) => !handedOver.has(key)) }, addresses);
}

function historyOf(m: JournaledMachine, { ts, details }: Entry): TaskHistoryFact | null { // hot: per task
  const { retries, failures, suspicious: deaths, isActor, producesData } = ts;
  const lost = ts.lost === null ? null : { key: ts.lost.key, worker: ts.lost.worker };
  // A restart derives the errors of dependents, but it would cancel one that has lost an input.
  const error = ts.failure?.culprit === ts.key || lost !== null ? ts.failure : null;
  const failure = error === null ? null : failureFact(error);
  const isUsual = failures === 0 && deaths === 0 && failure === null && lost === null && !producesData &&
    isActor === details.isActor;
  if (isUsual) return null;
  return {
    retries,
    failures,
    deaths,
    retryAt: m.features.retries.endOf(ts),
    failure,
    lost,
    isActor,
    producesData,
  };
}
