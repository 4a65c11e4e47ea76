/**
 * Delays messages to workers, in their order: until a commit, or until an absent worker has rejoined. To the
 * rest of the scheduler, that looks like a slow network.
 */

import { Fifo } from "../../../../internal/collections/fifo.ts";
import type { SchedulerCommand } from "../../../../protocol/messages/streams/scheduler_to_worker.ts";
import type { Effects } from "../../model/effects.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";

/** A point in the sequence of commits. */
interface Progress {
  /** Number of a commit that has ended, with or without success. */
  ended: number;
  /** Number of a commit that has succeeded. */
  succeeded: number;
}

interface Held {
  readonly ws: WorkerState;
  readonly commands: readonly SchedulerCommand[];
  readonly until: Readonly<Progress>;
}

/** The messages that wait. */
export class CommandGate {
  readonly #held = new Fifo<Held>();
  /** What new messages wait for. */
  readonly #awaited: Progress = { ended: 0, succeeded: 0 };
  readonly #reached: Progress = { ended: 0, succeeded: 0 };

  /** Makes all messages from now on wait until the commit with this number, or a later one, has `outcome`. */
  closeUntil(commit: number, outcome: keyof Progress): void {
    this.#awaited[outcome] = Math.max(this.#awaited[outcome], commit);
  }

  /** Records that the commit with this number has ended. */
  noteEnd(commit: number, hasSucceeded: boolean): void {
    this.#reached.ended = commit;
    if (hasSucceeded) this.#reached.succeeded = commit;
  }

  /** Queues the messages that were kept for a worker while it was absent. */
  add(ws: WorkerState, commands: readonly SchedulerCommand[]): void {
    this.#held.push({ ws, commands, until: { ...this.#awaited } });
  }

  /** Keeps messages if they must wait. Returns whether it did. */
  readonly keeps = (ws: WorkerState, commands: readonly SchedulerCommand[]): boolean => { // hot: per batch
    if (ws.backlog !== null) {
      for (const command of commands) ws.backlog.push(command);
      return true;
    }
    const mustWait = this.#held.size > 0 || !this.#hasReached(this.#awaited);
    if (mustWait) this.add(ws, commands);
    return mustWait;
  };

  /** Removes and returns the messages that need not wait any longer. */
  take(m: SchedulerMachine): Effects["toWorker"] { // hot: per batch
    const released: Effects["toWorker"][number][] = [];
    while (this.#held.size > 0 && this.#hasReached((this.#held.at(0) as Held).until)) {
      const { ws, commands } = this.#held.shift() as Held;
      // A removed worker still gets its last messages, unless another worker has taken its address.
      if ((m.workers.get(ws.address) ?? ws) === ws) released.push([ws.address, commands]);
    }
    return released;
  }

  #hasReached({ ended, succeeded }: Readonly<Progress>): boolean { // hot: per batch
    return ended <= this.#reached.ended && succeeded <= this.#reached.succeeded;
  }
}
