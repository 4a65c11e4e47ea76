/**
 * Follows the writes and answers on one connection. A database client sends its next statement only after the
 * answer to the last one, so a write is pending until then. Nothing shows whether a peer ever answers.
 */

import { PENDING_WORK_MS } from "../../../../protocol/messages/types/pending_work.ts";
import type { WorkTracker } from "./work_tracker.ts";

const now = performance.now.bind(performance);

/** What a conversation can see of its connection. */
export interface ConnectionState {
  /** A count that grows whenever something is received. */
  received(): number;
  /** Whether written bytes have yet to be sent. */
  isSending(): boolean;
  /** Whether nothing more can be written. */
  isClosed(): boolean;
}

/** The pending work of one connection. */
export class Conversation {
  readonly #tracker: WorkTracker;
  readonly #name: string;
  readonly #state: ConnectionState;
  #writes = 0;
  /** What had been received when the last write was found to be done; undefined while it may be pending. */
  #settled: number | undefined = undefined;

  constructor(tracker: WorkTracker, name: string, state: ConnectionState) {
    this.#tracker = tracker;
    this.#name = name;
    this.#state = state;
  }

  /** Tracks a write until it is answered, the connection is closed, or `PENDING_WORK_MS` have passed. */
  noteWrite(): void {
    const state = this.#state;
    const [before, until] = [state.received(), now() + PENDING_WORK_MS];
    // The peer has spoken first on an idle connection, as with a ping. Such replies may never end.
    const isReply = this.#settled !== undefined && before !== this.#settled && this.#tracker.isIdleAfterTask;
    if (isReply) return void (this.#settled = before);
    const isTracked = this.#tracker.add(this.#name, () => {
      if (number !== this.#writes) return "done"; // a later write stands for this one
      if (state.isSending()) return "write";
      if (!state.isClosed() && state.received() === before && now() < until) return "answer";
      this.#settled = state.received();
      return "done";
    });
    const number = isTracked ? ++this.#writes : -1;
    if (isTracked) this.#settled = undefined;
  }
}
