import { assert, assertEquals } from "@std/assert";
import { type StoryEntry, TRANSITION } from "../../runtime/machine/story.ts";
import type { TransitionTable } from "../../runtime/machine/transition_table.ts";
import type { Extension } from "../../scheduler/state/model/extension.ts";
import type { SchedulerState, SchedulerStateOptions } from "../../scheduler/state/scheduler_state.ts";
import { STATE_NAMES } from "../../scheduler/state/model/records/task_state.ts";
import { TRANSITIONS } from "../../scheduler/state/transitions/transitions.ts";
import { gateSample } from "../../tools/common/commit_sample.ts";
import { Parts } from "../support/simulation/setting.ts";
import { USUAL } from "../support/simulation/seeds.ts";
import { runSimulation } from "../support/simulation/simulation.ts";
import { STATE_NAMES as WORKER_STATE_NAMES } from "../../worker/state/task_state.ts";
import { TRANSITIONS as WORKER_TRANSITIONS } from "../../worker/state/transitions.ts";
import type { WorkerState, WorkerStateOptions } from "../../worker/state/worker_state.ts";

const SEEDS = USUAL.tested;

/**
 * A worker's step into or out of these states need not be a row. No step asks for them: a task is in one
 * while work that can't be stopped goes on.
 */
const INTERRUPTED = /cancelled|resumed/;

/** Keeps the machines of a run. */
class KeptMachines extends Parts {
  scheduler: SchedulerState | undefined;
  readonly workers: WorkerState[] = [];

  override makeScheduler(
    options: SchedulerStateOptions,
    extensions: readonly Extension[],
  ): SchedulerState {
    return this.scheduler = super.makeScheduler(options, extensions);
  }

  override makeWorker(options: WorkerStateOptions): WorkerState {
    const worker = super.makeWorker(options);
    this.workers.push(worker);
    return worker;
  }
}

/** Steps of one kind of machine, each as `"waiting → processing"`. */
class Steps {
  /** To the state that was asked for. */
  readonly asked = new Set<string>();
  /** To the state that the task ended in, if it moved. */
  readonly made = new Set<string>();

  add(story: readonly StoryEntry<string>[]): void {
    for (const { event, start, recommended, finish } of story) {
      if (event !== TRANSITION) continue;
      this.asked.add(`${start} → ${recommended}`);
      if (finish !== start) this.made.add(`${start} → ${finish}`);
    }
  }
}

/**
 * Returns the steps that the schedulers and the workers of some runs took. Seeds outside the gate's sample
 * run only until there are enough transitions, and the schedulers have asked for all `rows`.
 */
async function stepsOfSimulations(rows: ReadonlySet<string>): Promise<{ scheduler: Steps; workers: Steps }> {
  const [scheduler, workers] = [new Steps(), new Steps()];
  const seeds = Array.from({ length: SEEDS }, (_, i) => i + 1);
  const sample = gateSample(seeds, 5);
  let [runs, transitions] = [0, 0];
  for (const seed of new Set([...sample, ...seeds])) {
    if (runs >= sample.length && transitions > 100 * runs && scheduler.asked.isSupersetOf(rows)) break;
    runs++;
    const parts = new KeptMachines();
    transitions += (await runSimulation({ seed, parts })).transitions;
    scheduler.add(parts.scheduler?.view.tasks.story() ?? []);
    for (const worker of parts.workers) workers.add(worker.story());
  }
  assert(transitions > 100 * runs, `Only ${transitions} transitions: the runs do little`);
  return { scheduler, workers };
}

/** `"waiting → processing"` for each row of a table. `names`: those of its states, by number. */
function rowsOf(table: Pick<TransitionTable<number, unknown>, "has">, names: readonly string[]): Set<string> {
  const all = new Set<string>();
  for (const [start, from] of names.entries()) {
    for (const [finish, to] of names.entries()) if (table.has(start, finish)) all.add(`${from} → ${to}`);
  }
  return all;
}

Deno.test(`Simulation finds nothing wrong in seeds 1 to ${SEEDS}; every transition is in the table, and every table row occurs`, async () => {
  const rows = rowsOf(TRANSITIONS, STATE_NAMES);
  const { scheduler, workers } = await stepsOfSimulations(rows);
  assertEquals([...scheduler.made.difference(rows)], [], "the scheduler made steps that are no rows");
  assertEquals([...scheduler.asked].sort(), [...rows].sort());

  // That workers take every row is checked in `worker/state/worker_state_property_test.ts`.
  assert(workers.made.size > 0, "workers made no steps");
  const others = workers.made.difference(rowsOf(WORKER_TRANSITIONS, WORKER_STATE_NAMES));
  assertEquals(
    [...others].filter((step) => !INTERRUPTED.test(step)),
    [],
    "workers made steps that are no rows",
  );
});
