/**
 * Tells workers that the inputs of a shuffle are complete (`distributed/shuffle/_scheduler_plugin.py`).
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { Address, RawMessage } from "../../protocol/messages/types/common.ts";
import type { Broadcast } from "../driver/broadcast.ts";
import type { SchedulerState } from "../state/scheduler_state.ts";

/** How often workers are told that the inputs of a shuffle are complete, and no other one takes note. */
const INPUTS_TRIES = 5;
/** Milliseconds before workers whose request failed are asked again: no event tells when they can answer. */
const INPUTS_PAUSE = 200;

/** What {@linkcode endInputs} needs from the scheduler. */
export interface ShuffleHost {
  /** Asks workers. */
  readonly broadcast: Broadcast;
  /** The state machine, which is only read. */
  readonly state: SchedulerState;
  /** Time. */
  readonly clock: Clock;
}

/**
 * Tells the workers of a shuffle that all inputs were sent. Each answers when it has passed on what it has.
 *
 * @throws {Error} If one can't be reached, or fails.
 */
export async function endInputs(
  run: RawMessage,
  workers: readonly Address[],
  signal: AbortSignal,
  { broadcast, state, clock }: ShuffleHost,
): Promise<void> {
  let left = workers.map((address) => ({ worker: address, address }));
  for (let tries = INPUTS_TRIES; left.length > 0; tries--) {
    const answers = await broadcast.askAll({ op: "shuffle_inputs_done", ...run }, left, "return", signal);
    const failed = left.filter(({ worker }) => answers[worker] !== null);
    if (failed.length < left.length) tries = INPUTS_TRIES;
    const known = new Set(state.members("python").map(({ address }) => address));
    // The shuffle begins anew if one of them left.
    const [first] = left = failed.filter(({ worker }) => known.has(worker));
    if (first === undefined) return;
    if (tries === 1) {
      throw new Error(
        `Worker ${first.worker} could not end the inputs of a shuffle: ${answers[first.worker]}`,
      );
    }
    await clock.sleep(INPUTS_PAUSE, signal);
  }
}
