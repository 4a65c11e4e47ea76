/** Adapts `node:net` sockets to Deno's pull-based connection interface, for Node and Bun. */

import { connect, type Socket } from "node:net";

/** The address of one end of a connection. */
export interface SocketAddress {
  /** IP address. A host name is also accepted for connecting. */
  readonly hostname: string;
  /** Port. */
  readonly port: number;
}

/** A TCP connection. */
export interface TcpConn {
  /** Local address. */
  readonly localAddr: SocketAddress;
  /** Remote address. */
  readonly remoteAddr: SocketAddress;
  /** Reads into `buffer`. Returns the number of bytes read, or null at the end of the stream. */
  read(buffer: Uint8Array): Promise<number | null>;
  /** Writes some of `bytes`. Returns the number of bytes written. */
  write(bytes: Uint8Array): Promise<number>;
  /** Half-closes the connection after all pending writes. */
  closeWrite(): Promise<void>;
  /** Sets `TCP_NODELAY`, so that small messages are sent at once. */
  setNoDelay(on: boolean): void;
  /** Enables or disables TCP keep-alive probes. */
  setKeepAlive(on: boolean): void;
  /** Drops the connection. */
  close(): void;
}

/**
 * Opens a TCP connection.
 *
 * @throws {Error} The error from `node:net`, or the signal's reason.
 */
export async function connectNode(to: SocketAddress, signal?: AbortSignal): Promise<TcpConn> {
  signal?.throwIfAborted();
  const socket = connect({ host: to.hostname, port: to.port, noDelay: true });
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const abort = () => reject(signal?.reason);
  socket.once("connect", resolve);
  socket.once("error", (error) => reject(firstOf(error)));
  signal?.addEventListener("abort", abort, { once: true });
  try {
    await promise;
    return new NodeConn(socket);
  } catch (error) {
    socket.destroy();
    throw error;
  } finally {
    signal?.removeEventListener("abort", abort);
  }
}

/**
 * Unwraps the first error of an `AggregateError`. Node throws one, without a message, for a host name with
 * several addresses.
 */
function firstOf(error: Error): unknown {
  return error instanceof AggregateError ? error.errors[0] ?? error : error;
}

/** A `node:net` connection. The socket is read only on demand, which gives back-pressure. */
class NodeConn implements TcpConn {
  readonly localAddr: SocketAddress;
  readonly remoteAddr: SocketAddress;
  readonly #socket: Socket;
  /** Bytes that did not fit into the reader's buffer. */
  #rest: Uint8Array = new Uint8Array();
  #isOver = false;
  #error: Error | undefined;
  /** Wakes the reader. */
  #wake: () => void = () => {};

  constructor(socket: Socket) {
    this.#socket = socket;
    this.localAddr = { hostname: socket.localAddress ?? "", port: socket.localPort ?? 0 };
    this.remoteAddr = { hostname: socket.remoteAddress ?? "", port: socket.remotePort ?? 0 };
    socket.on("readable", () => this.#wake());
    socket.on("end", () => this.#end());
    socket.on("error", (error) => this.#end(error));
    socket.on("close", () => this.#end(new Error("The connection is closed")));
  }

  #end(error?: Error): void {
    if (!this.#isOver) this.#error = error;
    this.#isOver = true;
    this.#wake();
  }

  async read(buffer: Uint8Array): Promise<number | null> {
    while (this.#rest.length === 0) {
      const chunk: unknown = this.#socket.read();
      if (chunk instanceof Uint8Array) {
        this.#rest = chunk;
        continue;
      }
      if (this.#error !== undefined) throw this.#error;
      if (this.#isOver) return null;
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
    const part = this.#rest.subarray(0, buffer.length);
    buffer.set(part);
    this.#rest = this.#rest.subarray(part.length);
    return part.length;
  }

  async write(bytes: Uint8Array): Promise<number> {
    await new Promise<void>((resolve, reject) => {
      this.#socket.write(bytes, (error) => error === undefined || error === null ? resolve() : reject(error));
    });
    return bytes.length;
  }

  async closeWrite(): Promise<void> {
    await new Promise<void>((resolve) => this.#socket.end(resolve));
  }

  setNoDelay(on: boolean): void {
    this.#socket.setNoDelay(on);
  }

  setKeepAlive(on: boolean): void {
    this.#socket.setKeepAlive(on);
  }

  close(): void {
    this.#socket.destroy();
  }
}
