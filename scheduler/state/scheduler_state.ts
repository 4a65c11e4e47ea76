/**
 * The scheduler as a pure state machine: stimuli in, effects out. It mirrors `SchedulerState` and the stimuli
 * of `distributed/scheduler.py`; it knows neither sockets nor clocks.
 */

import { assert } from "../../internal/assert.ts";
import type { StoryEntry } from "../../runtime/machine/story.ts";
import { type FeatureOptions, Features } from "./features/features.ts";
import type { Effects } from "./model/effects.ts";
import type { Extension } from "./model/extension.ts";
import { type MachineOptions, SchedulerMachine } from "./model/scheduler_machine.ts";
import type { SchedulerStimulus } from "./model/stimulus.ts";
import type { StateName } from "./model/records/task_state.ts";
import { applyStimulus } from "./stimuli.ts";
import { validateMachine } from "./transitions/validate.ts";
import { SchedulerView } from "./views/scheduler_view.ts";

/** Options of a {@linkcode SchedulerState}. */
export interface SchedulerStateOptions extends MachineOptions, FeatureOptions {}

/** Returns the internal state of a {@linkcode SchedulerState}, for tests and invariant checks. */
export let machineOf: (state: SchedulerState) => SchedulerMachine<Features>;

/**
 * The scheduler's state and decisions. {@linkcode SchedulerState.handle} is the only way to change them. If
 * it throws, that is a bug, and the machine is unusable afterwards.
 */
export class SchedulerState {
  static {
    machineOf = (state) => state.#machine;
  }
  /** Answers queries. Code that must not pass stimuli gets only this. */
  readonly view: SchedulerView;
  readonly #machine: SchedulerMachine<Features>;

  /** Creates a scheduler without workers and clients. It owns its extensions; schedulers can't share them. */
  constructor(options: SchedulerStateOptions, extensions: readonly Extension[]) {
    this.#machine = new SchedulerMachine<Features>(options, extensions, (m) => new Features(m, options));
    this.view = new SchedulerView(this.#machine);
  }

  /**
   * Handles stimuli in order, then the deadlines that are due at `now`. Returns the effects.
   *
   * @param now Seconds since the epoch.
   */
  handle(stimuli: readonly SchedulerStimulus[], now: number): Effects { // hot: per batch
    const m = this.#machine;
    const { features } = m;
    m.noteTime(now);
    for (let i = 0; i < stimuli.length; i++) applyStimulus(m, stimuli[i] as SchedulerStimulus, now);
    if (m.replicasChanged) m.extensions.copiesChanged(m);
    features.tick(now);
    assert(
      m.recommendations.pop() === undefined,
      "Recommended transitions are still pending at the end of a batch",
    );
    const commit = features.journal.takeCommit(now);
    const { toWorker, toClient } = features.journal.takeMessages();
    const { answers, events } = m.takeAnswers();
    const deadline = features.deadline();
    return {
      answers,
      toWorker,
      toClient,
      events,
      commit,
      nextDeadline: deadline === Infinity ? null : deadline,
    };
  }

  /** Returns the transitions since the last call; see `Story.takeNewEntries`. */
  takeNewEntries(): readonly StoryEntry<StateName>[] {
    return this.#machine.story.takeNewEntries();
  }

  /**
   * Checks all invariants.
   *
   * @throws {AssertionError} If one does not hold, with the story of the task.
   */
  validateState(): void {
    validateMachine(this.#machine);
  }
}
