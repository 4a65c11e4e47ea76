/** The transport for `tcp://`: dials and accepts unencrypted TCP connections as byte streams. */

import { type ByteStream, LISTEN_BACKLOG, type SocketAddress } from "./byte_stream.ts";
import { systemClock } from "../../internal/async/clock.ts";
import type { TcpConn } from "../../internal/node_socket_adapter.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { exponentialBackoff, retry, type RetryOptions } from "../../internal/async/retry.ts";
import { clearTimeout, setTimeout } from "../../internal/async/real_time.ts";

/**
 * The read buffer starts small, so that a thousand idle connections cost little, and grows with the traffic.
 */
const READ_BYTES_MIN = 16 * 1024;
const READ_BYTES_MAX = 256 * 1024;

/**
 * Milliseconds that the peer has to close its side after we closed ours. Closing a socket with unread bytes
 * would reset the connection, and the peer could lose the last data that we sent.
 */
const LINGER_MS = 1000;

/** Options for connecting. */
export interface TcpDialOptions {
  /** Name or address of the peer. */
  readonly hostname: string;
  /** TCP port of the peer. */
  readonly port: number;
  /** Cancels the dial; the promise rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** Options for listening. */
export interface TcpListenOptions {
  /** Address to bind. */
  readonly hostname: string;
  /** Port; 0 picks a free port. */
  readonly port: number;
  /** Called with each accepted connection. Must not throw. */
  readonly onConnection: (stream: ByteStream) => void;
  /** Called when accepting fails; the listener then retries. Must not throw. */
  readonly onAcceptError: (error: unknown) => void;
}

/** A bound listener. */
export interface TcpListener {
  /** The bound address, with the actual port. */
  readonly addr: SocketAddress;
  /** Stops accepting. Accepted streams stay open. Idempotent. */
  close(): Promise<void>;
}

/**
 * Opens a TCP connection.
 *
 * @throws {Error} The runtime's connection error, or the signal's reason.
 */
export async function dialTcp(options: TcpDialOptions): Promise<ByteStream> {
  const { hostname, port, signal } = options;
  signal?.throwIfAborted();
  try {
    // Check the signal again afterwards, because Deno stops watching it once the connection is established.
    const conn = await runtime.connect({ hostname, port }, signal);
    if (signal?.aborted === true) conn.close();
    signal?.throwIfAborted();
    return new TcpStream(conn);
  } catch (error) {
    signal?.throwIfAborted();
    throw error;
  }
}

/** Listens for TCP connections. Works only on Deno, and throws the errors of `Deno.listen`. */
export function listenTcp(options: TcpListenOptions): TcpListener {
  const { hostname, port, onConnection, onAcceptError } = options;
  const listener = Deno.listen({
    hostname: hostname === "" ? "0.0.0.0" : hostname,
    port,
    tcpBacklog: LISTEN_BACKLOG,
  });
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
  const options: RetryOptions = {
    clock: systemClock,
    signal,
    delayMs: exponentialBackoff(...backoffMs),
    shouldRetry(error) {
      if (!signal.aborted) onError(error);
      return !signal.aborted;
    },
  };
  const loop = async (): Promise<void> => {
    try {
      while (!signal.aborted) await retry(() => accept().then(onAccepted), options);
    } catch (error) {
      if (!signal.aborted) throw error;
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
  /** Whether the last read drained the socket. */
  #wasEmptied = false;
  /** Resolves when everything written so far has been handed to the operating system. */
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
      // The system's keep-alive interval is usually hours and Deno can't set it, so roles rely on heartbeats.
      conn.setKeepAlive(true);
    } catch {
      // The peer has already disconnected; the first read or write reports that.
    }
  }

  async read(room?: Uint8Array): Promise<Uint8Array | null> {
    // The last read drained the socket, so this one will probably find no data. Wait one microtask first, so
    // that pending replies are written before the read.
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

  /**
   * The error that ended the connection, if any. Undefined during a graceful close, which still flushes
   * writes.
   */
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
      // Already closed.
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
      // The peer closed first, which is not an error here.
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
    // This also interrupts a graceful close that is waiting for the peer.
    this.#ended ??= new Error("Connection was aborted by this side");
    this.#drop();
  }
}
