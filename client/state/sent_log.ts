/**
 * Messages that were sent, and that the scheduler may not have handled. If the link breaks, they are sent
 * again on the next one.
 *
 * Some have numbers, of which the scheduler says how far it is (`docs/wire.md`). The others do no harm if
 * they come twice: they release something, or ask for a report.
 *
 * @module
 */

import { assert } from "../../internal/assert.ts";
import { Fifo } from "../../internal/collections/fifo.ts";
import type { ClientStreamMessage } from "../../protocol/messages/streams/client_scheduler.ts";

/** Sent messages, the oldest first. */
export class SentLog {
  #messages = new Fifo<ClientStreamMessage>();

  /** Number of messages. */
  get size(): number {
    return this.#messages.size;
  }

  /** Adds messages that are sent now. */
  add(messages: readonly ClientStreamMessage[]): void { // hot: per batch
    for (const message of messages) this.#messages.push(message);
  }

  /** The scheduler heard at least a part of message `number`, and so all that was sent before it. */
  heard(number: number): void { // hot: per batch
    let count = 0;
    for (let i = 0; i < this.#messages.size; i++) {
      const own = numberOf(this.#messages.at(i));
      if (own === undefined) continue;
      if (own >= number) break;
      count = i + 1;
    }
    this.#messages.drop(count);
  }

  /** The scheduler answered the oldest heartbeat, and so heard all that was sent before it. */
  answered(): void {
    for (let i = 0; i < this.#messages.size; i++) {
      if (isHeartbeat(this.#messages.at(i) as ClientStreamMessage)) return this.#messages.drop(i + 1);
    }
  }

  /** Returns what is to be sent again, if the last message that was handled as a whole is `handled`. */
  after(handled: number): readonly ClientStreamMessage[] {
    this.heard(handled + 1);
    const again = [...this.#messages].filter((message) => !isHeartbeat(message));
    this.clear();
    this.add(again);
    const isHandled = (message: ClientStreamMessage) => (numberOf(message) ?? Infinity) <= handled;
    assert(!again.some(isHandled), "A message is sent again that was handled");
    return again;
  }

  /** Forgets all. */
  clear(): void {
    this.#messages = new Fifo();
  }
}

function numberOf(message: ClientStreamMessage | undefined): number | undefined { // hot: per batch
  return message !== undefined && "number" in message ? message.number : undefined;
}

function isHeartbeat({ op }: ClientStreamMessage): boolean {
  return op === "heartbeat-client";
}
