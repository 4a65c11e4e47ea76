/**
 * Limits the bytes queued for slow peers, per stream and per host. The per-host limit bounds the memory that
 * a peer which does not read can tie up, however many streams it opens.
 */

import type { FullConnectionLimits } from "../../core/limits/limits.ts";

/**
 * Minimum backlog in bytes that is tracked. Smaller backlogs are normal, and occur briefly on every stream.
 */
const COUNTED_BYTES = 64 * 1024;

/** A stream that can be dropped. */
export interface BackloggedStream {
  /**
   * Aborts the stream because its peer is not reading, and sets its backlog to 0
   * ({@linkcode SendQueueLimits.update}).
   */
  drop(reason: string): unknown;
}

/** Bytes queued for one host, in total and by stream. */
interface Host {
  sum: number;
  readonly streams: Map<BackloggedStream, number>;
}

/** The backlogs of all streams. */
export class SendQueueLimits {
  readonly #limits: Pick<FullConnectionLimits, "queuedBytes" | "queuedBytesPerHost">;
  readonly #hosts = new Map<string, Host>();

  constructor(limits: Pick<FullConnectionLimits, "queuedBytes" | "queuedBytesPerHost">) {
    this.#limits = limits;
  }

  /** Maximum number of bytes that may be queued for one host. */
  get bytesPerHost(): number {
    return this.#limits.queuedBytesPerHost;
  }

  /**
   * Whether a stream is so far behind that the sender should leave optional data out of its messages. `bytes`
   * is the number of bytes queued behind the batch that is being sent.
   */
  isLarge(bytes: number): boolean {
    return bytes > this.#limits.queuedBytes / 4;
  }

  /**
   * Records that a stream to `host` has `bytes` queued, of which `behind` are not part of the batch being
   * sent. If the stream exceeds its own limit, it is dropped. While the host exceeds its limit, the host's
   * stream with the largest backlog is dropped.
   */
  update(host: string, stream: BackloggedStream, bytes: number, behind: number): void {
    const entry = this.#count(host, stream, bytes);
    if (entry === undefined) return;
    const { queuedBytes, queuedBytesPerHost } = this.#limits;
    if (behind > queuedBytes) {
      stream.drop(`the peer is not reading fast enough, and ${behind} bytes are queued`);
    }
    while (entry.sum > queuedBytesPerHost) {
      const { sum } = entry;
      const largest = largestOf(entry.streams);
      this.#count(host, largest, 0);
      largest.drop(`peers on ${host} are not reading fast enough, and ${sum} bytes are queued for them`);
    }
  }

  /** Updates the entry of a host. Returns it if the host has a backlog. */
  #count(host: string, stream: BackloggedStream, bytes: number): Host | undefined {
    const counted = bytes >= COUNTED_BYTES ? bytes : 0;
    let entry = this.#hosts.get(host);
    if (entry === undefined) {
      if (counted === 0) return undefined;
      this.#hosts.set(host, entry = { sum: 0, streams: new Map() });
    }
    entry.sum += counted - (entry.streams.get(stream) ?? 0);
    if (counted > 0) entry.streams.set(stream, counted);
    else entry.streams.delete(stream);
    if (entry.streams.size > 0) return entry;
    this.#hosts.delete(host);
    return undefined;
  }
}

function largestOf(streams: ReadonlyMap<BackloggedStream, number>): BackloggedStream {
  let largest: BackloggedStream | undefined;
  let most = -1;
  for (const [stream, bytes] of streams) {
    if (bytes > most) [largest, most] = [stream, bytes];
  }
  return largest as BackloggedStream;
}
