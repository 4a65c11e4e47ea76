/** Replays a scheduler's recorded stimuli in a new state machine, and validates its state. */

import { VERSION } from "../../internal/versions.ts";
import { encodeError } from "../../protocol/values/errors/remote_error.ts";
import { DIGEST_EVERY, digestOf } from "../../scheduler/driver/stimulus_recorder.ts";
import { decodeEntry } from "../../scheduler/driver/recording_format.ts";
import type { SchedulerState, SchedulerStateOptions } from "../../scheduler/state/scheduler_state.ts";
import { standardState } from "../../scheduler/driver/create_state_machine.ts";

/** Counts of a replay. */
export interface ReplayReport {
  /** Number of stimuli. */
  readonly stimuli: number;
  /** Number of recorded state digests that matched. */
  readonly digests: number;
  /** Number of transitions. */
  readonly transitions: number;
}

/** Reports where and why the replay of a recording failed. */
export class ReplayError extends Error {
  /** Class name. */
  override readonly name = "ReplayError";
  /** Number of the failing stimulus, from 1. For a batch of stimuli, the number of the last one. */
  readonly stimulus: number;
  /** Number of the line, from 1. */
  readonly line: number;
  /** Number of stimuli up to which all invariants are known to hold. */
  readonly soundUntil: number;

  /** Creates an error whose message names the stimulus and the line. */
  constructor(stimulus: number, line: number, soundUntil: number, cause: unknown) {
    const what = cause instanceof Error ? `${cause.name}: ${cause.message}` : String(cause);
    super(`Stimulus ${stimulus} (line ${line}): ${what}`, { cause });
    this.stimulus = stimulus;
    this.line = line;
    this.soundUntil = soundUntil;
  }
}

type Lines = AsyncIterable<string> | Iterable<string>;
type MakeState = (options: SchedulerStateOptions) => SchedulerState;

/**
 * Replays a recording. The state machine validates the affected tasks after each stimulus, and its whole
 * state after every hundredth, which takes time proportional to the number of tasks. If a check fails, the
 * recording is replayed again with a full validation after each of the last stimuli, to find the one at
 * fault.
 *
 * @param lines The recording. Iterated twice if a check fails.
 * @param makeState Creates the state machine. Default: the standard one of a scheduler.
 * @throws {ReplayError} If another version wrote the recording, a line cannot be parsed, an invariant is
 * violated, or the state differs from the recorded one.
 */
export async function replay(lines: Lines, makeState: MakeState = recordedState): Promise<ReplayReport> {
  try {
    return await pass(lines, makeState, Infinity);
  } catch (error) {
    if (error instanceof ReplayError) await pass(lines, makeState, error.soundUntil);
    throw error;
  }
}

function recordedState(options: SchedulerStateOptions): SchedulerState {
  return standardState({ ...options, encodeError });
}

/** @param closelyFrom From this stimulus number on, the whole state is validated after every stimulus. */
async function pass(lines: Lines, makeState: MakeState, closelyFrom: number): Promise<ReplayReport> {
  const run = new Run(makeState, closelyFrom);
  for await (const text of lines) run.at(() => run.take(text));
  return run.at(() => run.end());
}

/** One pass over a recording. */
class Run {
  readonly #makeState: MakeState;
  readonly #closelyFrom: number;
  #state: SchedulerState | undefined;
  #stimuli = 0;
  #digests = 0;
  #line = 0;
  #soundUntil = 0;

  constructor(makeState: MakeState, closelyFrom: number) {
    this.#makeState = makeState;
    this.#closelyFrom = closelyFrom;
  }

  /** Calls `act`, and wraps its errors in a `ReplayError` with the current position. */
  at<Result>(act: () => Result): Result {
    try {
      return act();
    } catch (cause) {
      throw new ReplayError(this.#stimuli, this.#line, this.#soundUntil, cause);
    }
  }

  take(text: string): void {
    this.#line++;
    if (text === "") return;
    const entry = decodeEntry(text);
    if ("journal" in entry) {
      // The stimuli are the workers' responses to decisions that another version might not make.
      if (entry.version !== VERSION) {
        throw new Error(`Version ${entry.version} wrote this recording: run replay in a checkout of it`);
      }
      this.#state = this.#makeState({ ...entry.options, validate: true });
      return;
    }
    if (this.#state === undefined) throw new SyntaxError("The header line of the recording is missing");
    if ("digest" in entry) {
      if (digestOf(this.#state.view.snapshot()) !== entry.digest) {
        throw new Error("The state differs from the recorded digest");
      }
      this.#digests++;
      return;
    }
    this.#stimuli += entry.stimuli.length;
    this.#state.handle(entry.stimuli, entry.now);
    if (this.#stimuli - this.#soundUntil < DIGEST_EVERY && this.#stimuli <= this.#closelyFrom) return;
    this.#state.validateState();
    this.#soundUntil = this.#stimuli;
  }

  end(): ReplayReport {
    if (this.#state === undefined) throw new SyntaxError("The recording is empty");
    this.#state.validateState();
    return {
      stimuli: this.#stimuli,
      digests: this.#digests,
      transitions: this.#state.view.tasks.transitionCount,
    };
  }
}
