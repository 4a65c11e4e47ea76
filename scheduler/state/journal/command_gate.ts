/**
 * Delays messages to workers, in their order: until a commit, or until an absent worker has rejoined. To the
 * rest of the scheduler, that looks like a slow network.
 *
 * @module
 */

import { Fifo } from "../../../internal/collections/fifo.ts";
import type { SchedulerCommand } from "../../../protocol/messages/streams/scheduler_to_worker.ts";
import type { Effects } from "../model/effects.ts";
import type { SchedulerMachine } from "../model/state_machine_data.ts";
import type { WorkerState } from "../model/worker_state.ts";

interface Held {
  readonly ws: WorkerState;
  readonly commands: readonly SchedulerCommand[];
  /** Number of the commit that must succeed first. */
  readonly commit: number;
}

/** The messages that wait. */
export class CommandGate {
  readonly #held = new Fifo<Held>();
  /** Number of the commit that new messages wait for. */
  #awaited = 0;
  /** Number of the last commit that succeeded. */
  #committed = 0;

  /** Makes all messages from now on wait for the commit with this number. */
  closeUntil(commit: number): void {
    this.#awaited = Math.max(this.#awaited, commit);
  }

  /** Records that the commit with this number has succeeded. */
  noteCommit(commit: number): void {
    this.#committed = commit;
  }

  /** Queues the messages that were kept for a worker while it was absent. */
  add(ws: WorkerState, commands: readonly SchedulerCommand[]): void {
    this.#held.push({ ws, commands, commit: this.#awaited });
  }

  /** Keeps messages if they must wait. Returns whether it did. */
  readonly keeps = (ws: WorkerState, commands: readonly SchedulerCommand[]): boolean => { // hot: per batch
    if (ws.backlog !== null) { for (const command of commands) ws.backlog.push(command); }
    else if (this.#awaited > this.#committed || this.#held.size > 0) this.add(ws, commands);
    else return false;
    return true;
  };

  /** Removes and returns the messages that need not wait any longer. */
  take(m: SchedulerMachine): Effects["toWorker"] { // hot: per batch
    const released: Effects["toWorker"][number][] = [];
    while ((this.#held.at(0)?.commit ?? Infinity) <= this.#committed) {
      const { ws, commands } = this.#held.shift() as Held;
      // A removed worker still gets its last messages, unless another worker has taken its address.
      if ((m.workers.get(ws.address) ?? ws) === ws) released.push([ws.address, commands]);
    }
    return released;
  }
}
