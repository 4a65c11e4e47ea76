/**
 * What a thread that runs tasks offers to a client in it: links by way of the worker, which keeps the keys.
 *
 * @module
 */

import type { SocketPlace } from "./node_conn.ts";

/** A link that the worker opened, and that carries bytes; the same as a `ByteStream`. */
export interface ByteLink {
  /** The worker's end. */
  readonly localAddr: SocketPlace;
  /** The other end. */
  readonly remoteAddr: SocketPlace;
  /** Bytes of the writes that have ended. Small ones end before the worker has them. */
  readonly sentBytes: number;
  /** Next bytes, valid until the next call; `null` at the end. */
  read(): Promise<Uint8Array | null>;
  /** Sends bytes. */
  write(chunks: readonly Uint8Array[]): Promise<void>;
  /** Sends what was written, and ends the link. */
  close(): Promise<void>;
  /** Ends the link at once. */
  abort(): void;
}

/**
 * What the peer of a link must be by its certificate. `"machine"`: the worker only finds out whether the
 * address takes connections, and the link carries nothing.
 */
export type ExpectedPeer = "scheduler" | "worker" | "machine";

/** What a thread offers to the task that runs. */
export interface TaskPlace {
  /** Address of the worker's scheduler. */
  readonly scheduler: string;
  /** Returns an object that stands for the calling task; undefined if there is none. */
  task(): { readonly key: string } | undefined;
  /** Has the worker open a link, and send `first` on it at once. */
  open(address: string, expect: ExpectedPeer, first?: readonly Uint8Array[]): Promise<ByteLink>;
  /** Makes the task's client, where links of bytes are not the way: in a simulated cluster. */
  client?(options: object, secedes: boolean): Promise<object>;
  /**
   * Notes that the calling task has a client.
   *
   * @throws {DistributedError} With code `"NO_TASK"`, if the task has ended.
   */
  noteClient(): ClientTask;
}

/** A task, as its client sees it. */
export interface ClientTask {
  /** Gives its slot to other tasks, as it waits for them. Does nothing if it has ended. */
  readonly secede: () => void;
  /** Resolves if it is to end at once, as it was cancelled or its time is over. It may still be at work. */
  readonly stopped: Promise<void>;
  /** Resolves when it has ended; if it makes an actor, when that has ended. */
  readonly ended: Promise<void>;
  /** Says that it gets an error for being stopped. From then on no check stops it, so it can clean up. */
  readonly spare: () => void;
}

/**
 * A task's module can import another copy of this package than its worker runs, so they meet at a global
 * symbol.
 */
const PLACE = Symbol.for("@dask/distributed/taskPlace");

/** Lets clients in this thread find the place. */
export function announcePlace(place: TaskPlace): void {
  Object.defineProperty(globalThis, PLACE, { value: place });
}

/** Returns what this thread offers; undefined if it runs no tasks. */
export function findPlace(): TaskPlace | undefined {
  return Reflect.get(globalThis, PLACE) as TaskPlace | undefined;
}
