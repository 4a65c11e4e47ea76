/**
 * Plain TCP.
 *
 * @module
 */

import type { ByteStream, SocketAddress } from "./byte_stream.ts";
import { systemClock } from "../../internal/async/clock.ts";
import type { TcpConn } from "../../internal/node_conn.ts";
import { runtime } from "../../internal/runtime.ts";

/** Reads start small, so that a thousand idle links cost little, and grow with what arrives. */
const READ_BYTES_MIN = 16 * 1024;
const READ_BYTES_MAX = 256 * 1024;

/**
 * How long a peer has to end its side after we ended ours. Closing the socket while it still holds unread
 * bytes would reset the link, and the peer could lose what we sent last.
 */
const LINGER_MS = 1000;

/** Options for connecting. */
export interface TcpDialOptions {
  /** Name or address of the peer. */
  readonly hostname: string;
  /** Its port. */
  readonly port: number;
  /** Gives up; the promise rejects with its reason. */
  readonly signal?: AbortSignal | undefined;
}

/** Options for listening. */
export interface TcpListenOptions {
  /** Address to bind. */
  readonly hostname: string;
  /** Port; 0 for any. */
  readonly port: number;
  /** Called with each accepted connection. Must not throw. */
  readonly onConnection: (stream: ByteStream) => void;
  /** Called when accepting failed; it is tried again. Must not throw. */
  readonly onAcceptError: (error: unknown) => void;
}

/** A bound listener. */
export interface TcpListener {
  /** Address that it is bound to, with the real port. */
  readonly addr: SocketAddress;
  /** Stops accepting. Accepted streams stay open. Idempotent. */
  close(): Promise<void>;
}

/**
 * Connects.
 *
 * @throws {Error} What the runtime throws, or the signal's reason.
 */
export async function dialTcp(options: TcpDialOptions): Promise<ByteStream> {
  const { hostname, port, signal } = options;
  signal?.throwIfAborted();
  try {
    // Deno watches the signal only until the connection is up.
    const conn = await runtime.connect({ hostname, port }, signal);
    if (signal?.aborted === true) conn.close();
    signal?.throwIfAborted();
    return new TcpStream(conn);
  } catch (error) {
    signal?.throwIfAborted();
    throw error;
  }
}

/** Listens, which roles do that need Deno. Throws what `Deno.listen` throws. */
export function listenTcp(options: TcpListenOptions): TcpListener {
  const { hostname, port, onConnection, onAcceptError } = options;
  const listener = Deno.listen({ hostname: hostname === "" ? "0.0.0.0" : hostname, port });
  const accepting = acceptAll(
    () => listener.accept(),
    (conn) => onConnection(new TcpStream(conn)),
    onAcceptError,
  );
  let closing: Promise<void> | undefined;
  const close = async () => {
    accepting.abort();
    listener.close();
    await accepting.finished;
  };
  return { addr: listener.addr, close: () => closing ??= close() };
}

/**
 * Accepts connections until aborted. After a failure, such as too many open files, it waits and tries again,
 * so that the role stays reachable. Exported for tests.
 */
export function acceptAll<T>(
  accept: () => Promise<T>,
  onAccepted: (accepted: T) => void,
  onError: (error: unknown) => void,
  backoffMs: readonly [first: number, most: number] = [5, 1000],
): { readonly finished: Promise<void>; abort(): void } {
  const controller = new AbortController();
  const { signal } = controller;
  const loop = async (): Promise<void> => {
    let wait = backoffMs[0];
    while (!signal.aborted) {
      try {
        const accepted = await accept();
        wait = backoffMs[0];
        onAccepted(accepted);
      } catch (error) {
        if (signal.aborted) return;
        onError(error);
        await systemClock.sleep(wait, signal).catch(() => {}); // aborted: the loop ends
        wait = Math.min(wait * 2, backoffMs[1]);
      }
    }
  };
  return { finished: loop(), abort: () => controller.abort() };
}

class TcpStream implements ByteStream {
  readonly localAddr: SocketAddress;
  readonly remoteAddr: SocketAddress;
  sentBytes = 0;
  readonly #conn: TcpConn;
  #buffer = new Uint8Array(READ_BYTES_MIN);
  #reading: Promise<number | null> | undefined = undefined;
  /** Whether the last read took all that the socket had. */
  #wasEmptied = false;
  /** Ends when everything written so far is handed to the system. */
  #tail: Promise<void> = Promise.resolve();
  #pendingWrites = 0;
  #ended: Error | undefined = undefined;
  #closing: Promise<void> | undefined = undefined;

  constructor(conn: TcpConn) {
    this.#conn = conn;
    this.localAddr = { hostname: conn.localAddr.hostname, port: conn.localAddr.port };
    this.remoteAddr = { hostname: conn.remoteAddr.hostname, port: conn.remoteAddr.port };
    try {
      conn.setNoDelay(true);
      // Deno leaves the intervals to the system, mostly hours: roles notice silent peers by their heartbeats.
      conn.setKeepAlive(true);
    } catch {
      // The peer is gone already; the first read or write tells.
    }
  }

  async read(room?: Uint8Array): Promise<Uint8Array | null> {
    // This read will most likely find nothing. So answers that wait in a microtask are written first.
    if (this.#wasEmptied && room === undefined) await Promise.resolve();
    if (this.#ended !== undefined) throw this.#ended;
    const buffer = room?.subarray(0, READ_BYTES_MAX) ?? this.#buffer;
    let count: number | null;
    try {
      this.#reading = this.#conn.read(buffer);
      count = await this.#reading;
    } catch (error) {
      throw this.#ended ?? this.#fail(error);
    } finally {
      this.#reading = undefined;
    }
    if (count === null) return null;
    this.#wasEmptied = count < buffer.length;
    if (buffer === this.#buffer && count === buffer.length && count < READ_BYTES_MAX) {
      this.#buffer = new Uint8Array(count * 4);
    }
    return buffer.subarray(0, count);
  }

  write(chunks: readonly Uint8Array[]): Promise<void> { // hot: per batch
    if (this.#ended !== undefined) return Promise.reject(this.#ended);
    return this.#tail = this.#writeAll(chunks, this.#tail);
  }

  async #writeAll(chunks: readonly Uint8Array[], before: Promise<void>): Promise<void> {
    try {
      if (this.#pendingWrites++ > 0) await before;
      for (let i = 0; i < chunks.length; i++) {
        let rest = chunks[i] as Uint8Array;
        while (rest.length > 0) {
          const count = await this.#conn.write(rest);
          this.sentBytes += count;
          if (count === rest.length) break;
          rest = rest.subarray(count);
        }
      }
    } catch (error) {
      throw this.#dropped ?? this.#fail(error);
    } finally {
      this.#pendingWrites--;
    }
  }

  /** Why this side ended the connection, if it did. Writes continue while it is being closed. */
  get #dropped(): Error | undefined {
    return this.#closing === undefined ? this.#ended : undefined;
  }

  #fail(cause: unknown): Error {
    this.#ended ??= cause instanceof Error ? cause : new Error("Connection failed", { cause });
    this.#drop();
    return this.#ended;
  }

  #drop(): void {
    try {
      this.#conn.close();
    } catch {
      // Closed before.
    }
  }

  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }

  async #close(): Promise<void> {
    if (this.#ended !== undefined) return;
    this.#ended = new Error("Connection was closed by this side");
    try {
      await this.#tail;
      await this.#conn.closeWrite();
      await this.#linger();
    } catch {
      // The peer closed first; there is no one to tell.
    }
    this.#drop();
  }

  async #linger(): Promise<void> {
    const timer = setTimeout(() => this.#drop(), LINGER_MS);
    try {
      await this.#reading;
      const waste = new Uint8Array(READ_BYTES_MIN);
      while (await this.#conn.read(waste) !== null);
    } finally {
      clearTimeout(timer);
    }
  }

  abort(): void {
    // Also cuts short a close that lingers.
    this.#ended ??= new Error("Connection was aborted by this side");
    this.#drop();
  }
}
