/**
 * Where waiting tasks are after a while, if no task ends. The cases are those of Dask's tests of its work
 * stealing (`distributed/tests/test_steal.py`, `test_balance*`). Each worker has one thread, and each task
 * takes a second. A number in a list of tasks is the seconds that it takes to fetch its input.
 */

import { assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import { ALICE, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

const BANDWIDTH = 1e6;
const INTERVAL = 0.001;
const START = 2000;

/** Inputs of tasks, each with the seconds that it takes to fetch. */
type Inputs = Readonly<Record<string, number>>;

class Balance {
  readonly #fixture = new SchedulerFixture({
    workerSaturation: Infinity,
    bandwidth: BANDWIDTH,
    stealingInterval: INTERVAL,
    defaultTaskDurations: { t: 1 },
  });
  readonly #workers: readonly Address[];

  constructor(nworkers: number) {
    this.#workers = Array.from({ length: nworkers }, (_, i) => `tls://10.0.0.${i + 1}:1` as Address);
    for (const worker of this.#workers) this.#fixture.addWorker(worker);
  }

  hold(worker: number, inputs: Inputs): void {
    for (const [name, seconds] of Object.entries(inputs)) {
      this.#fixture.now = START;
      const at = this.#workers[worker] as Address;
      const isKnown = this.#fixture.stateOf(name) === "memory";
      const data = { who_has: { [name]: [at] }, nbytes: { [name]: seconds * BANDWIDTH }, client: ALICE };
      if (isKnown) this.#fixture.copy(at, name);
      else this.#fixture.client(ALICE, { op: "update-data", ...data });
    }
  }

  submit(worker: number, key: string, inputs: readonly string[]): void {
    this.#fixture.now = START; // nothing is moved before all is there
    const annotations = { workers: [this.#workers[worker] as string], allow_other_workers: true };
    this.#fixture.client(ALICE, updateGraph([[key, inputs]], annotations));
  }

  /** Workers give back what they are asked for, except what came first: that has begun. */
  settle(): string[][] {
    this.#fixture.now = START;
    const { state } = this.#fixture;
    const place = (worker: Address) => state.view.workers.processing().get(worker) ?? [];
    const begun = new Map(this.#workers.map((worker) => [worker, place(worker)[0]]));
    for (const _ of this.#workers) {
      state.tick(this.#fixture.now += 2 * INTERVAL);
      for (const [worker, messages] of state.takeOutbox().toWorker) {
        for (const message of messages) {
          if (message.op === "recall-tasks") this.#giveBack(worker, message.keys, begun.get(worker));
        }
      }
      for (const worker of this.#workers) begun.set(worker, begun.get(worker) ?? place(worker)[0]);
    }
    return this.#workers.map((worker) => [...place(worker)]);
  }

  #giveBack(worker: Address, keys: readonly Key[], begun: Key | undefined): void {
    for (const key of keys) {
      if (key === begun) continue;
      const run_id = this.#fixture.state.tasks.get(key)?.runId ?? -1;
      this.#fixture.state.handleWorkerMessage(
        worker,
        { op: "reschedule", key, run_id, stimulus_id: "recalled" },
        this.#fixture.now,
      );
    }
  }
}

/** Seconds that the inputs of tasks take, by worker, before and after. */
type Case = readonly [name: string, before: readonly number[][], after: readonly number[][]];

const CASES: readonly Case[] = [
  ["don't move unnecessarily", [[1], []], [[1], []]],
  ["balance", [[0, 0], []], [[0], [0]]],
  ["balance even if results in even", [[0.1, 0.1], []], [[0.1], [0.1]]],
  ["don't over balance", [[0, 0, 0], []], [[0, 0], [0]]],
  ["move from larger", [[0, 0], [0, 0, 0], []], [[0, 0], [0, 0], [0]]],
  ["move to smaller", [[0, 0, 0], [0], []], [[0, 0], [0], [0]]],
  ["choose easier first", [[0, 1], []], [[1], [0]]],
  ["spread evenly", [[0, 0, 0, 0], [], []], [[0, 0], [0], [0]]],
  ["move easier", [[1, 0, 2, 0], [], []], [[2, 1], [0], [0]]],
  ["be willing to move costly items", [[1, 1, 1], []], [[1, 1], [1]]],
  ["but don't move too many", [[1, 1, 1, 1], []], [[1, 1, 1], [1]]],
  ["no one clearly saturated", [[0, 0], [0, 0], [0, 0], []], [[0, 0], [0, 0], [0], [0]]],
  [
    "balance multiple saturated workers",
    [[4, 2, 2, 2, 2, 1, 1], [4, 2, 1, 1], [], [], []],
    [[4, 2, 2, 2], [4, 2, 1, 1], [2], [1], [1]],
  ],
];

for (const [name, before, after] of CASES) {
  Deno.test(`Waiting tasks are balanced: ${name}`, () => {
    const balance = new Balance(before.length);
    const seconds = new Map<string, number>();
    for (const [worker, tasks] of before.entries()) {
      for (const [i, cost] of tasks.toSorted((a, b) => b - a).entries()) {
        const key = `t-${worker}-${i}`;
        seconds.set(key, cost);
        if (cost > 0) balance.hold(worker, { [`input-${key}`]: cost });
        balance.submit(worker, key, cost > 0 ? [`input-${key}`] : []);
      }
    }
    const found = balance.settle().map((keys) => keys.map((key) => seconds.get(key)).sort().reverse());
    assertEquals(found.map(String).sort(), after.map(String).sort());
  });
}

/** Workers with inputs that several tasks need. */
interface Shared {
  readonly name: string;
  /** Seconds that it takes to fetch each. */
  readonly inputs: Inputs;
  /** Names of the inputs that each worker holds. */
  readonly held: readonly (readonly string[])[];
  /** The tasks of each worker, by the names of their inputs. */
  readonly tasks: readonly (readonly string[])[];
  /** How many each has in the end. */
  readonly after: readonly number[];
}

const SHARED: readonly Shared[] = [
  many("too few tasks for a large input", 10, 10, [10, 0]),
  many("enough tasks for a large input", 10, 12, [11, 1]),
  many("too few for a still larger one", 20, 12, [12, 0]),
  many("many tasks for a large input", 10, 20, [15, 5]),
  many("an input that takes as long as a task", 1, 2, [2, 0]),
  {
    name: "to a worker that holds a copy",
    inputs: { a: 2 },
    held: [["a"], ["a"], []],
    tasks: [["a", "a"], [], []],
    after: [1, 1, 0],
  },
  { // Dask moves two, which a comment there calls too few
    name: "half of them to a copy",
    inputs: { a: 6 },
    held: [["a"], ["a"], []],
    tasks: [Array<string>(8).fill("a"), [], []],
    after: [4, 4, 0],
  },
  {
    name: "to where the larger input is",
    inputs: { a: 2, b: 1 },
    held: [["a", "b"], ["a"], ["b"]],
    tasks: [["ab", "ab", "ab"], [], []],
    after: [2, 1, 0],
  },
  { // Dask moves one
    name: "rather to a copy than to a worker without work",
    inputs: { a: 5, b: 1 },
    held: [["a"], ["a", "b"], []],
    tasks: [Array<string>(6).fill("a"), ["b"], []],
    after: [3, 4, 0],
  },
];

function many(name: string, seconds: number, ntasks: number, after: readonly number[]): Shared {
  return {
    name,
    inputs: { a: seconds },
    held: [["a"], []],
    tasks: [Array<string>(ntasks).fill("a"), []],
    after,
  };
}

for (const { name, inputs, held, tasks, after } of SHARED) {
  Deno.test(`Waiting tasks are balanced with their inputs: ${name}`, () => {
    const balance = new Balance(held.length);
    for (const [worker, names] of held.entries()) {
      for (const one of names) balance.hold(worker, { [one]: inputs[one] ?? 0 });
    }
    for (const [worker, own] of tasks.entries()) {
      for (const [i, names] of own.entries()) balance.submit(worker, `t-${worker}-${i}`, [...names]);
    }
    assertEquals(balance.settle().map((keys) => keys.length), after);
  });
}
