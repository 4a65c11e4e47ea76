/**
 * The interface between a task's client and the thread that runs the task. The worker proxies the client's
 * connections, so tasks never see the worker's TLS keys.
 */

import type { SocketAddress } from "../internal/node_socket_adapter.ts";
import type { TaskReport } from "../protocol/messages/streams/running_tasks.ts";

/** A connection that the worker proxies for a task. Has the same shape as `ByteStream`. */
export interface ProxiedStream {
  /** Local address of the worker's socket. */
  readonly localAddr: SocketAddress;
  /** Address of the peer. */
  readonly remoteAddr: SocketAddress;
  /** Total bytes of completed writes. Small writes complete before the worker has received them. */
  readonly sentBytes: number;
  /** Returns the next chunk, which is valid until the next call; `null` at the end of the stream. */
  read(): Promise<Uint8Array | null>;
  /** Sends bytes. */
  write(chunks: readonly Uint8Array[]): Promise<void>;
  /** Flushes pending writes, and closes the connection. */
  close(): Promise<void>;
  /** Closes the connection at once. */
  abort(): void;
}

/**
 * The role that the peer's certificate must have. With `"machine"`, the worker only probes whether the
 * address accepts connections, and no data is exchanged.
 */
export type ExpectedPeer = "scheduler" | "worker" | "machine";

/** Services that an executor thread provides to its tasks. */
export interface TaskServices {
  /** Present if the thread is a program's own, and runs the tasks of its `TestCluster`. */
  readonly isSimulated?: true;
  /** Address of the worker's scheduler. */
  readonly scheduler: string;
  /** The worker's settings for clients, by dotted name. Absent in a `TestCluster`. */
  readonly clientSettings?: Readonly<Record<string, unknown>>;
  /** The permissions that subtasks inherit; absent unless the tasks here are sandboxed. */
  readonly sandbox?: Readonly<Record<string, true | readonly string[]>> | undefined;
  /** Returns an object that stands for the calling task or actor call; undefined if there is none. */
  task(): { readonly key: string; readonly mayRerun: boolean } | undefined;
  /** Returns the program of the calling code. Absent in simulated clusters. */
  program?(): string;
  /** Opens a connection through the worker. `first` is sent without waiting for the worker's confirmation. */
  open(address: string, expect: ExpectedPeer, first?: readonly Uint8Array[]): Promise<ProxiedStream>;
  /** Creates the task's client directly. For simulated clusters, which have no byte streams. */
  client?(options: object, secedes: boolean): Promise<object>;
  /**
   * Frees the calling task's slot for other tasks. Does nothing if no task is calling.
   *
   * @throws {DistributedError} With code `"TOO_MANY_WAITING"`, if no other task could start in the thread
   * then.
   */
  secede(): void;
  /** Returns the calling task's channel to the scheduler; undefined if no task is calling. */
  channel(): TaskChannel | undefined;
  /**
   * Notes that the calling task has a client.
   *
   * @throws {DistributedError} With code `"NO_TASK"`, if the task has ended.
   */
  noteClient(): ClientTask;
}

/** The messages between one running task and the scheduler. They go through the stream of its worker. */
export interface TaskChannel {
  /** Sends a report. It is lost if the scheduler is away, or the task has ended. */
  send(report: TaskReport): void;
  /**
   * Calls `listener` with the number of all permits of `run` whenever that grows, until it is disposed of.
   */
  onPermits(run: string, listener: (granted: number) => void): Disposable;
}

/** The task that owns a client. */
export interface ClientTask {
  /** Like {@linkcode TaskServices.secede}, for this task. Does nothing if it has ended. */
  readonly secede: () => void;
  /**
   * Delays the task's outcome until `finish` has resolved. It is called in the task's context, once the
   * task's function has settled. If it rejects, a task that had succeeded fails with that error. Undefined if
   * the client lasts as long as an actor.
   */
  readonly beforeEnd: ((finish: () => Promise<void>) => void) | undefined;
  /** Resolves when the task must stop at once, after a cancellation or time-out. It may still be running. */
  readonly stopped: Promise<void>;
  /** Resolves when the task has ended or, if the task creates an actor, when that actor has ended. */
  readonly ended: Promise<void>;
  /**
   * Records that the task is about to receive its cancellation or time-out error. The checks for cancellation
   * that were inserted into its code then no longer throw, so that the task can clean up.
   */
  readonly spare: () => void;
}

/**
 * Key of the services on `globalThis`. It is a registered symbol, because a task's module may import a
 * different copy of this package than its worker runs.
 */
const PLACE = Symbol.for("@dask/distributed/taskPlace");

/** Registers this thread's services, so that clients created in its tasks can find them. */
export function registerTaskServices(place: TaskServices): void {
  Object.defineProperty(globalThis, PLACE, { value: place });
}

/** Returns this thread's services for tasks; undefined if it is not an executor thread. */
export function findTaskServices(): TaskServices | undefined {
  return Reflect.get(globalThis, PLACE) as TaskServices | undefined;
}

/** Whether the calling code is a program, and neither in an executor thread nor in a simulated task. */
export function isProgram(): boolean { // hot: per task
  const services = findTaskServices();
  return services === undefined || (services.isSimulated === true && services.task() === undefined);
}
