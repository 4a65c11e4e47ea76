/**
 * Sends a stream's messages in batches. Source: `distributed/batched.py`. Dask waits a few milliseconds
 * between writes. Here a batch is sent at the end of the event-loop turn, and messages that are queued during
 * the write form the next batch.
 *
 * Each batch wakes the peer, which costs it as much as handling a dozen messages. Messages that are not
 * urgent, such as the release of a key, therefore linger briefly so that they can share a batch.
 *
 * While a peer is slow, messages are queued in encoded form, so that their bytes can be counted.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { addressHost } from "../core/address.ts";
import { hostGroup } from "../core/limits/admission.ts";
import type { SendQueueLimits } from "./fairness/send_queue_limits.ts";
import type { Comm } from "../core/comm.ts";
import { CommClosed } from "../core/errors.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { messageOf } from "../../internal/errors.ts";
import { MsgpackError } from "../../protocol/framing/message.ts";
import { MessageTooLarge } from "../../protocol/framing/message_limits.ts";

const logger = getLogger("distributed.comm");

/** Default limits on queued messages and queued bytes. A peer that exceeds them has stopped reading. */
const QUEUED_MAX = 1 << 24;
const QUEUED_BYTES_MAX = 2 ** 30;
/**
 * Number of queued messages at which they are encoded as a batch, even while another batch is being written.
 */
const BATCH_MESSAGES = 256;
/** Maximum delay in milliseconds of a non-urgent message, such as the release of a key. */
export const LINGER_MS = 25;
/** Maximum delay in ms of a message that is sent with `mayWait`. In Dask, all messages wait 2 to 10 ms. */
const SHORT_LINGER_MS = 5;
/** Maximum number of messages in one batch, so that the receiver can do other work between batches. */
const BATCH_MESSAGES_MAX = 2000;

/** Decides which messages may linger in order to share a batch with later ones. */
export interface LingerPolicy<Message> {
  /** Provides the linger timer. */
  readonly clock: Pick<Clock, "timer">;
  /**
   * Whether a message may be delayed. Once a batch contains an urgent message, this function is not called
   * for the batch's later messages.
   */
  readonly mayLinger: (message: Message) => boolean;
}

/** Options of a {@linkcode BatchedSend}. */
export interface BatchedSendOptions<Message = unknown> {
  /**
   * Maximum number of queued unencoded messages; one more aborts the comm. Only in-process comms keep many
   * messages unencoded. Default: 2^24.
   */
  readonly maxQueued?: number | undefined;
  /** Maximum bytes queued behind the batch that is being sent; more abort the comm. Default: 2^30. */
  readonly maxQueuedBytes?: number | undefined;
  /**
   * Tracks the queued bytes of several streams, and drops this stream if a limit is exceeded. Replaces
   * `maxQueuedBytes`.
   */
  readonly backlogs?: SendQueueLimits | undefined;
  /**
   * Returns replacements for a message that is too large or cannot be encoded: smaller messages, or none. The
   * rest of the batch is still sent. Default: the comm is aborted.
   */
  readonly replace?: ((message: Message, error: Error) => readonly Message[]) | undefined;
  /**
   * Splits a message into parts that are written separately; undefined keeps it whole. Default: no splitting.
   */
  readonly partsOf?: ((message: Message) => readonly Message[] | undefined) | undefined;
  /** Decides which messages may be delayed briefly to share a batch with later ones. Default: none. */
  readonly linger?: LingerPolicy<Message> | undefined;
  /** Called once if a batch could not be sent and the comm was aborted. Must not throw. */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** The writing half of a stream of `Message`s. Only this class writes to the comm; it does not read. */
export class BatchedSend<Message = unknown> implements AsyncDisposable {
  /** The comm that messages are sent to. */
  readonly comm: Comm;
  readonly #maxQueued: number;
  readonly #maxQueuedBytes: number;
  readonly #backlogs: SendQueueLimits | undefined;
  readonly #host: string;
  readonly #replace: ((message: Message, error: Error) => readonly Message[]) | undefined;
  readonly #partsOf: BatchedSendOptions<Message>["partsOf"];
  readonly #linger: LingerPolicy<Message> | undefined;
  readonly #onError: ((error: unknown) => void) | undefined;
  #queue: Message[] = [];
  #scheduled = false;
  /**
   * Milliseconds for which the next batch may be delayed: the shortest delay that any queued message allows.
   */
  #wait = LINGER_MS;
  /**
   * Cancels the timer that sends delayed messages. If they are sent early, the timer keeps running, because
   * more messages may follow.
   */
  #cancelTimer: (() => void) | undefined = undefined;
  /** Duration of the running linger timer, in milliseconds. */
  #timed = 0;
  /** Bytes of each batch that is being written, in order. */
  #writing: number[] = [];
  /** Total bytes of the batches in `#writing`, except the first. */
  #behind = 0;
  /** Resolves when no message is queued or being written. */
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
    this.#linger = options.linger;
    this.#onError = options.onError;
  }

  /** Whether the stream is closed or has failed. */
  get closed(): boolean {
    return this.#failed || this.#closing !== undefined || this.comm.closed;
  }

  /** Number of queued messages that are not encoded yet. */
  get queuedMessages(): number {
    return this.#queue.length;
  }

  /** Whether so many bytes are queued that the sender should leave optional data out of its messages. */
  get isBehind(): boolean { // hot: per batch
    return this.#backlogs?.isLarge(this.#behind) ?? false;
  }

  /** Bytes that the transport has not accepted yet. */
  get queuedBytes(): number {
    return this.comm.queuedBytes ?? 0;
  }

  /**
   * Queues `message` for the batch of this event-loop turn. The caller must not modify it afterwards.
   *
   * @param mayWait Whether the message may linger up to 5 ms because more will follow, even if its operation
   * is normally urgent.
   * @throws {CommClosed} If the stream is closed, or the backlog is too large. Messages that were sent
   * shortly before may be lost too.
   */
  send(message: Message, mayWait = false): void { // hot: per message
    if (this.closed) throw this.#closedError();
    if (this.#queue.length >= this.#maxQueued) {
      throw this.drop(`the peer is not reading fast enough, and ${this.#queue.length} messages are queued`);
    }
    this.#queue.push(message);
    if (this.#scheduled) return;
    if (this.#wait > 0) this.#wait = Math.min(this.#wait, this.#waitOf(message, mayWait));
    if (this.#writing.length > 0 && !this.#mayWriteOn) return;
    if (this.#wait > 0 && this.#queue.length < BATCH_MESSAGES) return this.#flushLater();
    this.#scheduled = true;
    queueMicrotask(this.#flush);
  }

  /** Sends the queued messages now, without waiting for more messages to fill the batch. */
  hurry(): void {
    if (this.#writing.length === 0) this.#flush();
    else this.#wait = 0;
  }

  #waitOf(message: Message, mayWait: boolean): number { // hot: per message
    if (this.#linger === undefined) return 0;
    if (this.#linger.mayLinger(message)) return LINGER_MS;
    return mayWait ? SHORT_LINGER_MS : 0;
  }

  #flushLater(): void {
    if (this.#cancelTimer !== undefined) {
      if (this.#timed <= this.#wait) return;
      this.#cancelTimer();
    }
    this.#timed = this.#wait;
    this.#cancelTimer = this.#linger?.clock.timer(this.#wait, () => {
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
      this.drop(`the peer is not reading fast enough, and ${this.#behind} bytes are queued`);
    }
  }

  /** Writes the parts of each split message separately, and the messages in between as batches. */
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

  /** Writes messages as one batch, or as several if they exceed the peer's limits. */
  #write(messages: readonly Message[]): Promise<unknown> { // hot: per batch
    if (messages.length > BATCH_MESSAGES_MAX) return this.#writeParts(messages, BATCH_MESSAGES_MAX);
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
    this.#wait = LINGER_MS;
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

  /** Aborts the stream because its peer is not reading, and logs a warning. */
  drop(reason: string): CommClosed {
    const { peerAddress } = this.comm;
    const error = new CommClosed(peerAddress, `Stream to "${peerAddress}" dropped: ${reason}`);
    logger.warning(error.message);
    this.#fail(error);
    return error;
  }

  /**
   * Flushes queued messages, then closes the comm. Idempotent. Never rejects: a failed write is reported to
   * `onError`.
   *
   * @param signal Aborts the comm instead of waiting longer, because a peer that does not read could block
   * the flush forever.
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

  /** Aborts the stream; queued messages are lost. Idempotent. */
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
