/** Tells workers that the inputs of a shuffle are complete (`distributed/shuffle/_scheduler_plugin.py`). */

import type { Clock } from "../../internal/async/clock.ts";
import type { Address, RawMessage } from "../../protocol/messages/types/field_validators.ts";
import type { Broadcast } from "../driver/broadcast.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";

/**
 * Number of attempts to notify the workers before giving up. The count restarts when any worker acknowledges.
 */
const INPUTS_TRIES = 5;
/**
 * Milliseconds between two attempts. Polling is needed because no event signals that a worker has recovered.
 */
const INPUTS_PAUSE = 200;

/** What {@linkcode endInputs} needs from the scheduler. */
export interface ShuffleHost {
  /** Sends requests to workers. */
  readonly broadcast: Broadcast;
  /** The state machine, for reading only. */
  readonly state: SchedulerView;
  /** Source of time and timers. */
  readonly clock: Clock;
}

/**
 * Tells the workers of a shuffle that all inputs were sent. Each replies after flushing its outgoing data.
 *
 * @throws {Error} If a worker can't be reached, or fails.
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
    const known = new Set(state.workers.members("python").map(({ address }) => address));
    // Ignore workers that left: the shuffle restarts in that case.
    const [first] = left = failed.filter(({ worker }) => known.has(worker));
    if (first === undefined) return;
    if (tries === 1) {
      throw new Error(
        `Worker ${first.worker} failed to acknowledge that a shuffle's inputs are complete: ${
          answers[first.worker]
        }`,
      );
    }
    await clock.sleep(INPUTS_PAUSE, signal);
  }
}
