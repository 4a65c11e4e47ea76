/**
 * A stream of messages, with many messages per write. Source: `distributed/batched.py`. Dask waits some
 * milliseconds between writes. Here a batch is sent at the end of the turn of the event loop, and messages
 * that arrive while it is written form the next batch.
 *
 * Each batch wakes the peer, which costs it as much as a dozen messages. So those that nobody waits for, such
 * as the release of a key, wait a little for others to go with.
 *
 * While a peer is slow, messages wait in encoded form, so that their bytes can be counted.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { addressHost } from "../core/address.ts";
import { hostGroup } from "../core/limits/admission.ts";
import type { Backlogs } from "./fairness/backlog.ts";
import type { Comm } from "../core/comm.ts";
import { CommClosed } from "../core/errors.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { messageOf } from "../../internal/errors.ts";
import { MsgpackError } from "../../protocol/framing/message.ts";
import { MessageTooLarge } from "../../protocol/framing/message_limits.ts";

const logger = getLogger("distributed.comm");

/** Maximum number of waiting messages, and of waiting bytes. A peer with more does not read. */
const QUEUED_MAX = 1 << 24;
const QUEUED_BYTES_MAX = 2 ** 30;
/**
 * Number of messages that wait unencoded while a batch is written; this many are encoded as the next batch.
 */
const BATCH_MESSAGES = 256;
/** Maximum milliseconds that patient messages wait for others. Most free what nobody wants any more. */
export const PATIENCE_MS = 25;
/** The same for messages that others follow soon. In Dask all messages wait: 2 to 10 ms, by the role. */
const SOON_MS = 5;
/** Maximum number of messages in one batch, so that a receiver can do something else in between. */
const MOST_TOGETHER = 2000;

/** Tells which messages can wait for others. */
export interface Patience<Message> {
  /** Ends the wait. */
  readonly clock: Pick<Clock, "timer">;
  /** Whether a message can wait. After one that can't, it is not asked for the rest of the batch. */
  readonly isPatient: (message: Message) => boolean;
}

/** Options of a {@linkcode BatchedSend}. */
export interface BatchedSendOptions<Message = unknown> {
  /**
   * Maximum number of messages that wait unencoded; with one more the comm is aborted. Only links within a
   * process keep many messages unencoded. Default: 2^24.
   */
  readonly maxQueued?: number | undefined;
  /**
   * Maximum bytes that wait behind the batch that is being sent; with more the comm is aborted. Default:
   * 2^30.
   */
  readonly maxQueuedBytes?: number | undefined;
  /**
   * Counts the waiting bytes of several streams, and drops this stream if they are too many. Replaces
   * `maxQueuedBytes`.
   */
  readonly backlogs?: Backlogs | undefined;
  /**
   * Returns what is sent in place of a message that the peer does not take: smaller ones, or nothing. The
   * other messages are sent. Default: the comm is aborted.
   */
  readonly replace?: ((message: Message, error: Error) => readonly Message[]) | undefined;
  /** Returns the parts of a message, if each is to be written by itself. Default: none has parts. */
  readonly partsOf?: ((message: Message) => readonly Message[] | undefined) | undefined;
  /** Which messages can wait for others. Default: none. */
  readonly patience?: Patience<Message> | undefined;
  /** The comm was aborted because a batch could not be sent. Called once. Must not throw. */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** The writing half of a stream of `Message`s. Only this class writes to the comm; it does not read. */
export class BatchedSend<Message = unknown> implements AsyncDisposable {
  /** The comm that messages are sent to. */
  readonly comm: Comm;
  readonly #maxQueued: number;
  readonly #maxQueuedBytes: number;
  readonly #backlogs: Backlogs | undefined;
  readonly #host: string;
  readonly #replace: ((message: Message, error: Error) => readonly Message[]) | undefined;
  readonly #partsOf: BatchedSendOptions<Message>["partsOf"];
  readonly #patience: Patience<Message> | undefined;
  readonly #onError: ((error: unknown) => void) | undefined;
  #queue: Message[] = [];
  #scheduled = false;
  /** Milliseconds that the queue can wait for others, as its least patient message can. */
  #wait = PATIENCE_MS;
  /** Stops the timer that ends the wait. It runs on when they are sent earlier, as more may follow. */
  #cancelTimer: (() => void) | undefined = undefined;
  /** Milliseconds for which it was set. */
  #timed = 0;
  /** Bytes of each batch that is being written, in order. */
  #writing: number[] = [];
  /** Sum of them without the first. */
  #behind = 0;
  /** Resolved when no message waits or is written. */
  #idle: PromiseWithResolvers<void> | undefined = undefined;
  #failure: unknown = undefined;
  #failed = false;
  #closing: Promise<void> | undefined = undefined;

  /** Takes over the writing half of `comm`. */
  constructor(comm: Comm, options: BatchedSendOptions<Message> = {}) {
    this.comm = comm;
    this.#maxQueued = options.maxQueued ?? QUEUED_MAX;
    this.#maxQueuedBytes = options.maxQueuedBytes ?? QUEUED_BYTES_MAX;
    this.#backlogs = options.backlogs;
    this.#host = hostGroup(addressHost(comm.peerAddress));
    this.#replace = options.replace;
    this.#partsOf = options.partsOf;
    this.#patience = options.patience;
    this.#onError = options.onError;
  }

  /** Whether the stream has ended, so that nothing can be sent. */
  get closed(): boolean {
    return this.#failed || this.#closing !== undefined || this.comm.closed;
  }

  /** Number of messages that wait unencoded. */
  get queuedMessages(): number {
    return this.#queue.length;
  }

  /** Whether the backlog is so large that optional data should be left out. */
  get isBehind(): boolean { // hot: per batch
    return this.#backlogs?.isMuch(this.#behind) ?? false;
  }

  /** Bytes that the transport has not accepted yet. */
  get queuedBytes(): number {
    return this.comm.queuedBytes ?? 0;
  }

  /**
   * Sends `message` with this turn's batch. The caller must not change it afterwards.
   *
   * @param mayWait Whether it can wait for others that follow soon, though it is of no patient kind.
   *
   * @throws {CommClosed} If the stream has ended, or the backlog is too large. Messages that were sent
   * shortly before can be lost, too.
   */
  send(message: Message, mayWait = false): void { // hot: per message
    if (this.closed) throw this.#closedError();
    if (this.#queue.length >= this.#maxQueued) {
      throw this.drop(`the peer does not read, and ${this.#queue.length} messages wait`);
    }
    this.#queue.push(message);
    if (this.#scheduled) return;
    if (this.#wait > 0) this.#wait = Math.min(this.#wait, this.#waitOf(message, mayWait));
    if (this.#writing.length > 0 && !this.#mayWriteOn) return;
    if (this.#wait > 0 && this.#queue.length < BATCH_MESSAGES) return this.#flushLater();
    this.#scheduled = true;
    queueMicrotask(this.#flush);
  }

  /** Sends at once what waits for other messages. */
  hurry(): void {
    if (this.#writing.length === 0) this.#flush();
    else this.#wait = 0;
  }

  #waitOf(message: Message, mayWait: boolean): number { // hot: per message
    if (this.#patience === undefined) return 0;
    if (this.#patience.isPatient(message)) return PATIENCE_MS;
    return mayWait ? SOON_MS : 0;
  }

  #flushLater(): void {
    if (this.#cancelTimer !== undefined) {
      if (this.#timed <= this.#wait) return;
      this.#cancelTimer();
    }
    this.#timed = this.#wait;
    this.#cancelTimer = this.#patience?.clock.timer(this.#wait, () => {
      this.#cancelTimer = undefined;
      this.hurry();
    });
  }

  /** Whether another batch can be encoded while one is being written. */
  get #mayWriteOn(): boolean {
    return this.#queue.length >= BATCH_MESSAGES && this.comm.queuedBytes !== undefined;
  }

  readonly #flush = (): void => {
    this.#scheduled = false;
    if (this.#queue.length > 0 && !this.#failed) this.#writeBatch();
  };

  #writeBatch(): void {
    const { comm } = this;
    const before = comm.queuedBytes ?? 0;
    const queue = this.#takeQueue();
    const written = this.#partsOf === undefined ? this.#write(queue) : this.#writeApart(queue);
    const bytes = (comm.queuedBytes ?? 0) - before;
    if (this.#writing.push(bytes) > 1) this.#behind += bytes;
    written.then(this.#onWritten, this.#fail);
    if (this.#failed) return;
    if (this.#backlogs !== undefined) {
      this.#backlogs.update(this.#host, this, this.queuedBytes, this.#behind);
    } else if (this.#behind > this.#maxQueuedBytes) {
      this.drop(`the peer does not read, and ${this.#behind} bytes wait`);
    }
  }

  /** Writes the parts of messages one by one, and the messages between them together. */
  #writeApart(messages: readonly Message[]): Promise<unknown> { // hot: per batch
    const writes: Promise<unknown>[] = [];
    let from = 0;
    for (let i = 0; i < messages.length; i++) {
      const parts = this.#partsOf?.(messages[i] as Message);
      if (parts === undefined) continue;
      if (from < i) writes.push(this.#write(messages.slice(from, i)));
      writes.push(this.#writeParts(parts, 1));
      from = i + 1;
    }
    if (from === 0) return this.#write(messages);
    if (from < messages.length) writes.push(this.#write(messages.slice(from)));
    return Promise.all(writes);
  }

  /** Writes messages together, or in parts if the peer does not take them at once. */
  #write(messages: readonly Message[]): Promise<unknown> { // hot: per batch
    if (messages.length > MOST_TOGETHER) return this.#writeParts(messages, MOST_TOGETHER);
    try {
      return this.comm.prepare(messages)();
    } catch (error) {
      if (!(error instanceof MessageTooLarge || error instanceof MsgpackError)) return Promise.reject(error);
      if (messages.length > 1) return this.#writeParts(messages, messages.length >> 1);
      if (this.#replace === undefined) return Promise.reject(error);
      const others = this.#replace(messages[0] as Message, error);
      return Promise.all(others.map((message) => this.#write([message])));
    }
  }

  #writeParts(messages: readonly Message[], size: number): Promise<unknown> {
    const parts: Promise<unknown>[] = [];
    for (let i = 0; i < messages.length; i += size) parts.push(this.#write(messages.slice(i, i + size)));
    return Promise.all(parts);
  }

  #takeQueue(): Message[] {
    const queue = this.#queue;
    this.#queue = [];
    this.#wait = PATIENCE_MS;
    return queue;
  }

  readonly #onWritten = (): void => {
    this.#writing.shift();
    this.#behind -= this.#writing[0] ?? 0;
    if (this.#failed) return;
    if (this.#writing.length === 0 && this.#queue.length > 0) {
      if (this.#wait > 0 && this.#closing === undefined) this.#flushLater();
      else return this.#writeBatch();
    }
    this.#backlogs?.update(this.#host, this, this.queuedBytes, this.#behind);
    if (this.#writing.length === 0) this.#idle?.resolve();
  };

  readonly #fail = (error: unknown): void => {
    if (this.#failed) return;
    this.#end(error);
    this.comm.abort();
    this.#onError?.(error);
  };

  #end(error: unknown): void {
    this.#failed = true;
    this.#failure = error;
    this.#queue = [];
    this.#cancelTimer?.();
    this.#backlogs?.update(this.#host, this, 0, 0);
    this.#idle?.resolve();
  }

  #closedError(): CommClosed {
    const { peerAddress } = this.comm;
    if (this.#failure instanceof CommClosed) return this.#failure;
    const reason = this.#failed ? `: ${messageOf(this.#failure)}` : "";
    return new CommClosed(peerAddress, `Stream to "${peerAddress}" is closed${reason}`, {
      cause: this.#failure,
    });
  }

  /** Ends the stream at once because its peer does not read, and logs that. */
  drop(reason: string): CommClosed {
    const { peerAddress } = this.comm;
    const error = new CommClosed(peerAddress, `Stream to "${peerAddress}" dropped: ${reason}`);
    logger.warning(error.message);
    this.#fail(error);
    return error;
  }

  /**
   * Writes waiting messages, then closes the comm. Idempotent. Does not reject: a failed write is reported to
   * `onError`.
   *
   * @param signal Aborts the comm instead of waiting longer; a peer that does not read could delay the end
   * for ever.
   */
  close(signal?: AbortSignal): Promise<void> {
    this.#closing ??= this.#close();
    return signal === undefined ? this.#closing : this.#closeBefore(signal, this.#closing);
  }

  async #closeBefore(signal: AbortSignal, closing: Promise<void>): Promise<void> {
    const onAbort = () => this.abort();
    if (signal.aborted) onAbort();
    signal.addEventListener("abort", onAbort, { once: true });
    try {
      await closing;
    } finally {
      signal.removeEventListener("abort", onAbort);
    }
  }

  async #close(): Promise<void> {
    this.#cancelTimer?.();
    if (this.#writing.length === 0) this.#flush();
    if (this.#writing.length > 0 && !this.#failed) {
      this.#idle = Promise.withResolvers();
      await this.#idle.promise;
    }
    await this.comm.close();
  }

  /** Ends the stream at once; waiting messages are lost. Idempotent. */
  abort(): void {
    if (!this.#failed) {
      const { peerAddress } = this.comm;
      this.#end(new CommClosed(peerAddress, `Stream to "${peerAddress}" was aborted by this side`));
    }
    this.comm.abort();
  }

  /** Same as {@linkcode close}. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}
