/**
 * Retains sent messages until the scheduler has acknowledged them, to send them again after a reconnect.
 *
 * Messages with sequence numbers are acknowledged by number (`docs/internals/wire.md`). The others are
 * idempotent: they release something, or request a report.
 */

import { assert } from "../../internal/assert.ts";
import { Fifo } from "../../internal/collections/fifo.ts";
import type { ClientStreamMessage } from "../../protocol/messages/streams/client_to_scheduler.ts";

/** Sent messages, the oldest first. */
export class ResendBuffer {
  #messages = new Fifo<ClientStreamMessage>();

  /** Number of messages. */
  get size(): number {
    return this.#messages.size;
  }

  /** Adds messages that are sent now. */
  add(messages: readonly ClientStreamMessage[]): void { // hot: per batch
    for (const message of messages) this.#messages.push(message);
  }

  /**
   * Drops the messages that were sent before the one with sequence number `number`. That message itself is
   * kept, because the scheduler may have received only a part of it.
   */
  acknowledge(number: number): void { // hot: per batch
    let count = 0;
    for (let i = 0; i < this.#messages.size; i++) {
      const own = numberOf(this.#messages.at(i));
      if (own === undefined) continue;
      if (own >= number) break;
      count = i + 1;
    }
    this.#messages.drop(count);
  }

  /** Drops the messages up to the oldest heartbeat, which the scheduler has answered. */
  answered(): void {
    for (let i = 0; i < this.#messages.size; i++) {
      if (isHeartbeat(this.#messages.at(i) as ClientStreamMessage)) return this.#messages.drop(i + 1);
    }
  }

  /** Returns the messages to send again, given the last message that the scheduler handled completely. */
  after(handled: number): readonly ClientStreamMessage[] {
    this.acknowledge(handled + 1);
    const again = [...this.#messages].filter((message) => !isHeartbeat(message));
    this.clear();
    this.add(again);
    const isHandled = (message: ClientStreamMessage) => (numberOf(message) ?? Infinity) <= handled;
    assert(!again.some(isHandled), "An acknowledged message would be sent again");
    return again;
  }

  /**
   * Like {@linkcode ResendBuffer.after}, but keeps all messages: a scheduler with a journal loses the handled
   * ones if it restarts before their commit.
   */
  peekAfter(handled: number): readonly ClientStreamMessage[] {
    const messages = [...this.#messages];
    return messages.slice(
      messages.findLastIndex((message) => (numberOf(message) ?? Infinity) <= handled) + 1,
    );
  }

  /** Drops all messages. */
  clear(): void {
    this.#messages = new Fifo();
  }
}

function numberOf(message: ClientStreamMessage | undefined): number | undefined { // hot: per batch
  return message !== undefined && "number" in message ? message.number : undefined;
}

/** Whether a message is a heartbeat, which is never sent again. */
export function isHeartbeat({ op }: ClientStreamMessage): boolean {
  return op === "heartbeat-client";
}
