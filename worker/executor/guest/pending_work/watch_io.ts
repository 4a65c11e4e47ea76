/** Wraps the file and network functions of Deno and Node, so that a `WorkTracker` sees their calls. */

import { subscribe } from "node:diagnostics_channel";
import fs from "node:fs";
import type { ClientRequest } from "node:http";
import type { Socket } from "node:net";
import process from "node:process";
import type { WorkKind } from "../../../../protocol/messages/types/pending_work.ts";
import { type ConnectionState, Conversation } from "./conversation.ts";
import type { WorkTracker } from "./work_tracker.ts";

/** Matches the names of the file functions that change nothing. */
const READS = /^(?:read|[fl]?stat|real[Pp]ath|access|exists|opendir|glob|seek)/;
/** Matches the HTTP methods that change nothing. */
const SAFE_METHODS = /^(?:GET|HEAD|OPTIONS)$/i;

const { apply, get, getOwnPropertyDescriptor, getPrototypeOf, defineProperty } = Reflect;

type Call = (...args: unknown[]) => unknown;

/** Replaces a method, if it exists. `around` gets a function that makes the original call. */
function wrap<This extends object>(
  owner: This,
  key: PropertyKey,
  around: (call: () => unknown, self: This, args: unknown[]) => unknown,
): void {
  const original: unknown = get(owner, key);
  if (typeof original !== "function") return;
  // A proxy keeps the function's name and its properties, such as `fs.realpath.native`.
  const handler: ProxyHandler<Call> = {
    apply: (target, self, args) => around(() => apply(target, self, args), self, args),
  };
  Reflect.set(owner, key, new Proxy(original as Call, handler));
}

/** Returns the names of the asynchronous methods that have a synchronous twin: those for files. */
export function fileMethods(owner: object): string[] {
  const names = Object.getOwnPropertyNames(owner);
  return names.filter((name) => names.includes(`${name}Sync`));
}

function kindOf(fileMethod: string): WorkKind {
  return READS.test(fileMethod) ? "read" : "write";
}

function kindOfRequest(method: unknown = "GET"): WorkKind {
  return typeof method === "string" && SAFE_METHODS.test(method) ? "read" : "write";
}

/** Size of the chunks of a connection's `readable`, in bytes; as in Deno's own. */
const CHUNK_BYTES = 64 * 1024;

/** What the wrappers have seen of one of Deno's connections. */
interface ConnUse {
  reads: number;
  isClosed: boolean;
  readable?: ReadableStream<Uint8Array>;
}

/** A stream that writes to a file or a connection. */
interface Sink {
  readonly name: string;
  readonly conn: Deno.Conn | undefined;
}

/** The wrappers of one thread. */
class IoWatcher {
  readonly #tracker: WorkTracker;
  /** The objects whose methods are wrapped on first use. */
  readonly #wrapped = new WeakSet<object>();
  /** By stream, and by its writers. */
  readonly #sinks = new WeakMap<object, Sink>();
  readonly #conversations = new WeakMap<object, Conversation>();
  readonly #conns = new WeakMap<object, ConnUse>();

  constructor(tracker: WorkTracker) {
    this.#tracker = tracker;
  }

  watchDeno(): void {
    for (const key of fileMethods(Deno)) this.#watch(Deno, key, `Deno.${key}`, kindOf(key));
    const { prototype: file } = Deno.FsFile;
    for (const key of fileMethods(file)) this.#watch(file, key, `FsFile.${key}`, kindOf(key));
    this.#watchWritable(file, "a file");
    this.#watch(Deno.Command.prototype, "output", "a child process", "read");
    for (const key of ["connect", "connectTls", "startTls"]) {
      this.#watch(Deno, key, `Deno.${key}`, "write", (conn) => this.#watchConnections(conn));
    }
  }

  watchWeb(): void {
    wrap(globalThis, "fetch", (call, _, args) => {
      const [input, init] = args as (Pick<RequestInit, "method"> | undefined)[];
      return this.#track("fetch", kindOfRequest(init?.method ?? input?.method), call);
    });
    for (const key of ["arrayBuffer", "blob", "bytes", "formData", "json", "text"]) {
      this.#watch(Response.prototype, key, `Response.${key}`, "read");
    }
    this.#watchStreams();
    wrap(WebSocket.prototype, "send", (call, socket) => {
      this.#noteWrite(socket, "WebSocket.send", () => {
        let messages = 0;
        socket.addEventListener("message", () => messages++);
        return {
          received: () => messages,
          isSending: () => socket.readyState !== socket.CLOSED && socket.bufferedAmount > 0,
          isClosed: () => socket.readyState !== socket.OPEN,
        };
      });
      return call();
    });
  }

  watchNodeFiles(): void {
    for (const key of fileMethods(fs)) {
      wrap(fs, key, (call, _, args) => {
        const callback = args.at(-1);
        if (typeof callback !== "function") return call();
        const end = this.#tracker.begin(`fs.${key}`, kindOf(key));
        args[args.length - 1] = function (this: unknown, ...results: unknown[]) {
          end(results[0]);
          return apply(callback, this, results);
        };
        return callOrEnd(call, end);
      });
    }
    // Such a stream opens its file only in a later tick.
    wrap(fs, "createWriteStream", (call) => {
      const stream = call() as fs.WriteStream;
      this.#tracker.add("fs.createWriteStream", () => stream.pending && !stream.destroyed ? "write" : "done");
      return stream;
    });
    const watchHandle = (handle: object) =>
      this.#once(getPrototypeOf(handle) as object, (prototype) => {
        for (const key of [...fileMethods(fs), "sync", "datasync"]) {
          this.#watch(prototype, key, `FileHandle.${key}`, kindOf(key));
        }
      });
    for (const key of fileMethods(fs)) {
      this.#watch(fs.promises, key, `fs.${key}`, kindOf(key), key === "open" ? watchHandle : undefined);
    }
  }

  /** Diagnostics channels announce the first use, because loading `node:net` and `node:http` is slow. */
  watchNodeNetwork(): void {
    const dialled = new WeakSet<Socket>();
    subscribe("net.client.socket", (message) => {
      dialled.add((message as { readonly socket: Socket }).socket);
      this.#once(process.getBuiltinModule("node:net").Socket.prototype, (prototype) => {
        for (const key of ["write", "end"]) {
          wrap(prototype, key, (call, socket: Socket) => {
            // A pipe, or the server's end of a connection, gets no answers. TLS may wrap a dialled socket.
            const isClient = () => dialled.has(socket) || ("encrypted" in socket && !get(socket, "server"));
            this.#noteWrite(socket, "a write to a socket", () => ({
              received: () => socket.bytesRead,
              isSending: () => !socket.destroyed && socket.writableLength > 0,
              isClosed: () => !socket.writable || !isClient(),
            }));
            return call();
          });
        }
      });
    });
    const answered = new WeakSet<ClientRequest>();
    const requestOf = (message: unknown) => (message as { readonly request: ClientRequest }).request;
    subscribe("http.client.response.finish", (message) => answered.add(requestOf(message)));
    subscribe("http.client.request.created", (message) => {
      const request = requestOf(message);
      this.#tracker.add(
        "an HTTP request",
        () => request.destroyed || answered.has(request) ? "done" : kindOfRequest(request.method),
      );
    });
  }

  /** Tracks the promises that a method returns. `onValue` sees each result before the caller does. */
  #watch(owner: object, key: string, name: string, kind: WorkKind, onValue?: (value: object) => void): void {
    wrap(owner, key, (call) => this.#track(name, kind, call, onValue));
  }

  #track(name: string, kind: WorkKind, call: () => unknown, onValue?: (value: object) => void): unknown {
    const end = this.#tracker.begin(name, kind);
    const promise = callOrEnd(call, end);
    if (!(promise instanceof Promise)) return (end(), promise);
    // The caller gets a derived promise, so that a rejection which it does not handle is still reported.
    return promise.then((value) => (end(), onValue?.(value), value), (error) => {
      end(error);
      throw error;
    });
  }

  #once<Owner extends object>(owner: Owner, wrapMethods: (owner: Owner) => void): void {
    if (this.#wrapped.has(owner)) return;
    this.#wrapped.add(owner);
    wrapMethods(owner);
  }

  #noteWrite(connection: object, name: string, stateOf: () => ConnectionState): void {
    this.#conversations.getOrInsertComputed(
      connection,
      () => new Conversation(this.#tracker, name, stateOf()),
    )
      .noteWrite();
  }

  #useOf(conn: object): ConnUse {
    return this.#conns.getOrInsertComputed(conn, () => ({ reads: 0, isClosed: false }));
  }

  #noteConnWrite(conn: object): void {
    const use = this.#useOf(conn);
    this.#noteWrite(conn, "a write to a connection", () => ({
      received: () => use.reads,
      isSending: () => false, // the promise of the write is tracked
      isClosed: () => use.isClosed,
    }));
  }

  /** Wraps the base class of Deno's connections, which only an instance reveals. */
  #watchConnections(conn: object): void {
    let base = conn;
    while (!Object.hasOwn(base, "write")) base = getPrototypeOf(base) as object;
    this.#once(base, (prototype) => {
      wrap(
        prototype,
        "read",
        (call, self) => (call() as Promise<unknown>).finally(() => this.#useOf(self).reads++),
      );
      wrap(prototype, "write", (call, self) => {
        this.#noteConnWrite(self);
        return this.#track("a write to a connection", "write", call);
      });
      for (const key of ["close", "closeWrite", Symbol.dispose]) {
        wrap(prototype, key, (call, self) => (this.#useOf(self).isClosed = true, call()));
      }
      const useOf = (conn: object) => this.#useOf(conn);
      defineProperty(prototype, "readable", {
        get(this: Deno.Conn): ReadableStream<Uint8Array> {
          return useOf(this).readable ??= readableOf(this);
        },
      });
      this.#watchWritable(prototype, "a connection");
    });
  }

  /** Tracks the writes through the `writable` streams of a class, which bypass its method `write`. */
  #watchWritable(prototype: object, target: "a file" | "a connection"): void {
    const original = getOwnPropertyDescriptor(prototype, "writable");
    const sinks = this.#sinks;
    defineProperty(prototype, "writable", {
      ...original,
      get(this: Deno.Conn): object {
        const stream: object = original?.get?.call(this);
        sinks.set(stream, { name: `a write to ${target}`, conn: target === "a file" ? undefined : this });
        return stream;
      },
    });
  }

  #watchStreams(): void {
    wrap(ReadableStream.prototype, "pipeTo", (call, _, [sink]) => this.#trackIfSink(sink, "pipeTo", call));
    wrap(WritableStream.prototype, "close", (call, sink) => this.#trackIfSink(sink, "close", call));
    wrap(WritableStream.prototype, "getWriter", (call, stream) => {
      const [writer, sink] = [call() as object, this.#sinks.get(stream)];
      if (sink !== undefined) this.#sinks.set(writer, sink);
      return writer;
    });
    for (const key of ["write", "close"]) {
      wrap(
        WritableStreamDefaultWriter.prototype,
        key,
        (call, writer) => this.#trackIfSink(writer, key, call),
      );
    }
  }

  #trackIfSink(stream: unknown, method: string, call: () => unknown): unknown {
    const sink = this.#sinks.get(stream as object);
    if (sink === undefined) return call();
    if (sink.conn !== undefined && method === "write") this.#noteConnWrite(sink.conn);
    if (sink.conn !== undefined && method === "close") this.#useOf(sink.conn).isClosed = true;
    return this.#track(sink.name, "write", call);
  }
}

/** Like Deno's `readable`, which closes its connection at the end, but bypasses the method `read`. */
function readableOf(conn: Deno.Conn): ReadableStream<Uint8Array> {
  const close = () => conn[Symbol.dispose]();
  return new ReadableStream({
    type: "bytes",
    autoAllocateChunkSize: CHUNK_BYTES,
    cancel: close,
    async pull(controller) {
      const request = controller.byobRequest as ReadableStreamBYOBRequest;
      const { buffer, byteOffset, byteLength } = request.view as ArrayBufferView;
      const count = await conn.read(new Uint8Array(buffer, byteOffset, byteLength)).catch((error) => {
        close();
        throw error;
      });
      if (count === null) {
        close();
        controller.close();
      }
      request.respond(count ?? 0);
    },
  });
}

function callOrEnd(call: () => unknown, end: () => void): unknown {
  try {
    return call();
  } catch (error) {
    end();
    throw error;
  }
}

/** Makes `tracker` see the file and network operations of this thread. Call it once, before any task runs. */
export function watchIo(tracker: WorkTracker): void {
  const watcher = new IoWatcher(tracker);
  watcher.watchDeno();
  watcher.watchWeb();
  watcher.watchNodeFiles();
  watcher.watchNodeNetwork();
}
