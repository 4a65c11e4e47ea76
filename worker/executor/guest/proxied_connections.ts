/** The tasks' side of the connections that the worker proxies for clients in this thread. */

import type { SocketAddress } from "../../../internal/node_socket_adapter.ts";
import type { ExpectedPeer, ProxiedStream } from "../../../runtime/task_client_interface.ts";
import { freeChunk } from "../../../internal/free_chunk.ts";
import { type ProxyMessage, Receipts } from "../connection_proxy.ts";

type Post = (message: ProxyMessage) => void;

/** The proxied connections of one thread. */
export class ProxiedConnections {
  readonly #post: Post;
  readonly #connections = new Map<number, TaskConnection>();
  readonly #counter: { messages: number };
  #count = 0;

  /**
   * @param post Sends a message to the worker, and may transfer its bytes.
   * @param counter Counts the messages in both directions.
   */
  constructor(post: Post, counter: { messages: number } = { messages: 0 }) {
    this.#counter = counter;
    this.#post = (message) => {
      counter.messages++;
      post(message);
    };
  }

  async open(address: string, expect: ExpectedPeer, first?: readonly Uint8Array[]): Promise<ProxiedStream> {
    const connection = new TaskConnection(
      ++this.#count,
      this.#post,
      () => void this.#connections.delete(connection.id),
    );
    this.#connections.set(connection.id, connection);
    this.#post({ kind: "open", id: connection.id, address, expect });
    await Promise.all([connection.opened, first && connection.write(first)]);
    return connection;
  }

  /** Handles a message from the worker. */
  handle(message: ProxyMessage): void {
    this.#counter.messages++;
    this.#connections.get(message.id)?.handle(message);
  }
}

const NO_ADDRESS: SocketAddress = { hostname: "", port: 0 };

class TaskConnection implements ProxiedStream {
  readonly id: number;
  localAddr = NO_ADDRESS;
  remoteAddr = NO_ADDRESS;
  sentBytes = 0;
  readonly #post: Post;
  readonly #forget: () => void;
  readonly #opened = Promise.withResolvers<void>();
  /**
   * Chunks received and not read yet. There are never many, because the worker waits for acknowledgements
   * before it sends more.
   */
  readonly #chunks: ArrayBuffer[] = [];
  readonly #acksToSend = new Receipts();
  readonly #acksToReceive = new Receipts();
  /** The chunk that was read last. It is valid until the next read. */
  #lastRead: ArrayBuffer | undefined = undefined;
  #reader: PromiseWithResolvers<Uint8Array | null> | undefined = undefined;
  /** Writes that wait for their acknowledgement, in order. */
  readonly #writes: { readonly size: number; readonly done: PromiseWithResolvers<void> }[] = [];
  #isPeerDone = false;
  #ended: Error | undefined = undefined;

  constructor(id: number, post: Post, forget: () => void) {
    this.id = id;
    this.#post = post;
    this.#forget = forget;
  }

  /** Resolves when the connection is open; rejects if it can't be opened. */
  get opened(): Promise<void> {
    return this.#opened.promise;
  }

  handle(message: ProxyMessage): void {
    switch (message.kind) {
      case "opened":
        this.localAddr = message.local;
        this.remoteAddr = message.remote;
        return this.#opened.resolve();
      case "bytes":
        return this.#receive(message.bytes);
      case "taken": {
        const write = this.#writes.shift();
        this.sentBytes += write?.size ?? 0;
        return write?.done.resolve();
      }
      case "end":
        if (message.error !== null) return this.#fail(new Error(message.error));
        this.#isPeerDone = true;
        this.#reader?.resolve(null);
        this.#reader = undefined;
        return;
      case "open":
        return; // only the worker receives this kind
    }
  }

  #receive(bytes: ArrayBuffer): void {
    const reader = this.#reader;
    if (reader === undefined) {
      this.#chunks.push(bytes);
      return;
    }
    this.#reader = undefined;
    reader.resolve(this.#handOut(bytes));
  }

  #handOut(chunk: ArrayBuffer): Uint8Array {
    if (this.#acksToSend.count(chunk.byteLength)) this.#post({ kind: "taken", id: this.id });
    return new Uint8Array(this.#lastRead = chunk);
  }

  read(): Promise<Uint8Array | null> {
    if (this.#lastRead !== undefined) freeChunk(this.#lastRead);
    this.#lastRead = undefined;
    const chunk = this.#chunks.shift(); // buffered chunks stay readable after a failure
    if (chunk !== undefined) return Promise.resolve(this.#handOut(chunk));
    if (this.#ended !== undefined) return Promise.reject(this.#ended);
    if (this.#isPeerDone) return Promise.resolve(null);
    this.#reader = Promise.withResolvers();
    return this.#reader.promise;
  }

  write(chunks: readonly Uint8Array[]): Promise<void> {
    if (this.#ended !== undefined) return Promise.reject(this.#ended);
    const size = chunks.reduce((sum, { byteLength }) => sum + byteLength, 0);
    const bytes = new Uint8Array(size);
    let at = 0;
    for (const chunk of chunks) {
      bytes.set(chunk, at);
      at += chunk.byteLength;
    }
    const done = Promise.withResolvers<void>();
    if (this.#acksToReceive.count(size)) this.#writes.push({ size, done });
    else {
      this.sentBytes += size;
      done.resolve();
    }
    this.#post({ kind: "bytes", id: this.id, bytes: bytes.buffer });
    return done.promise;
  }

  async close(): Promise<void> {
    if (this.#ended !== undefined) return;
    await Promise.allSettled(this.#writes.map(({ done }) => done.promise));
    this.#end(null);
  }

  abort(): void {
    this.#end("aborted by the task");
  }

  /** Closes the connection from this side. */
  #end(error: string | null): void {
    this.#chunks.length = 0;
    if (this.#ended !== undefined) return;
    this.#post({ kind: "end", id: this.id, error });
    this.#fail(new Error("The connection was closed locally"));
  }

  #fail(error: Error): void {
    this.#ended ??= error;
    this.#forget();
    this.#opened.promise.catch(() => {}); // `open` gets the error if it is still waiting
    this.#opened.reject(error);
    this.#reader?.reject(error);
    this.#reader = undefined;
    for (const { done } of this.#writes.splice(0)) {
      done.promise.catch(() => {}); // the writer may no longer be waiting
      done.reject(error);
    }
  }
}
