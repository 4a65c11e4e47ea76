/**
 * A worker's connection to its scheduler: registration, then a two-way message stream, then a graceful close.
 */

import type { Comm } from "../../comm/core/comm.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { assert } from "../../internal/assert.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { DistributedError } from "../../internal/errors.ts";
import { type Address, MessageError } from "../../protocol/messages/types/field_validators.ts";
import type { RegisterWorker, RegisterWorkerReply } from "../../protocol/messages/requests/membership.ts";
import type { FieldsOf } from "../../protocol/messages/types/operation_table.ts";
import type { NativeSpec, OpaqueSpec } from "../../protocol/messages/types/run_spec.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { workerCommandParts } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import {
  WORKER_STREAM,
  type WorkerStreamMessage,
} from "../../protocol/messages/streams/worker_to_scheduler.ts";
import { BatchedSend } from "../../comm/rpc/batched.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import { lingerPolicyFor } from "../../comm/rpc/batch_delay_policy.ts";
import { splitting } from "../../comm/rpc/split_messages.ts";
import { handleStream, type OnMessages, type StreamEnd } from "../../comm/rpc/handle_stream.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import type { Executor } from "../executor/executor.ts";
import { DaskSchedulerAdapter } from "../python/dask_scheduler_adapter.ts";

const logger = getLogger("distributed.worker");

/** Maximum milliseconds between `keep-alive` messages, as in Dask's `Worker`. */
const KEEP_ALIVE_MS = 60_000;

/** The scheduler can't dial the worker, and offers to relay it. The message says why the dial failed. */
export class RelayOffered extends Error {
  /** @param address The address that can't be dialled. */
  constructor(readonly address: Address, reason: string) {
    super(reason);
  }
}

/** The batched message stream between a worker and its scheduler. */
export class SchedulerStream {
  readonly #comm: Comm;
  readonly #stream: BatchedSend<WorkerStreamMessage>;
  readonly #clock: Clock;
  readonly #keepAliveMs: number;
  /** Set if the scheduler is Dask's Python scheduler. */
  readonly #dask: DaskSchedulerAdapter | undefined;
  #stopKeepAlive: (() => void) | undefined;

  /** Takes ownership of a new comm. `beatMs` is the maximum interval between `keep-alive` messages. */
  constructor(comm: Comm, clock: Clock, beatMs: number) {
    this.#comm = comm;
    this.#dask = DaskSchedulerAdapter.ifNeeded(comm);
    this.#stream = new BatchedSend(comm, {
      replace: splitting(WORKER_STREAM, logLost),
      // Never delay messages to Dask's Python scheduler. If a `release-worker-data` message arrived after the
      // same key had been scattered again, that scheduler would consider the new value lost.
      linger: this.#dask ? { clock, mayLinger: () => false } : lingerPolicyFor(WORKER_STREAM, clock),
    });
    this.#clock = clock;
    this.#keepAliveMs = Math.min(KEEP_ALIVE_MS, beatMs);
  }

  /**
   * Registers the worker. This must be the first message on the stream. `pool` is for any other requests to
   * the scheduler.
   *
   * @throws {RelayOffered} If the worker must register with a relayed address instead.
   * @throws {DistributedError} If the scheduler refuses it.
   */
  async register(
    registration: FieldsOf<RegisterWorker>,
    pool: Pick<ConnectionPool, "call">,
    signal: AbortSignal | undefined,
  ): Promise<RegisterWorkerReply> {
    const comm = this.#comm;
    const given = () => this.#dask?.prepareRegistration(registration, pool, signal) ?? registration;
    const reply = await askToRegister(comm, given, signal);
    if (reply.status !== "OK") {
      const why = reply.message ?? "no reason was given";
      throw reply.relay === true ? new RelayOffered(registration.address, why) : refused(comm, why);
    }
    this.#stopKeepAlive = this.#clock.every(this.#keepAliveMs, () => this.send({ op: "keep-alive" }));
    return reply;
  }

  /**
   * Returns a decoder for tasks that arrive through Dask's Python scheduler; undefined for other schedulers.
   */
  taskDecoder(executor: Executor): ((spec: OpaqueSpec) => NativeSpec) | undefined {
    return this.#dask?.taskDecoder(executor);
  }

  /** Address of the scheduler, as it was given. */
  get address(): Address {
    return this.#comm.peerAddress;
  }

  /** The underlying comm. */
  get comm(): Comm {
    return this.#comm;
  }

  /**
   * Queues a message for the batch of this event-loop turn. If the stream is closed, the message is dropped;
   * {@linkcode SchedulerStream.read} reports the close.
   *
   * @param mayWait Whether the message may be delayed, to be batched with others that will follow soon.
   */
  send(message: WorkerStreamMessage, mayWait = false): void { // hot: per task
    assert(this.#stopKeepAlive !== undefined, "Message sent to the scheduler before registration");
    if (this.#stream.closed) return;
    const outgoing = this.#dask
      ? this.#dask.toScheduler(message) as WorkerStreamMessage | undefined
      : message;
    if (outgoing !== undefined) this.#stream.send(outgoing, mayWait);
  }

  /** Sends delayed messages immediately. */
  hurry(): void {
    if (!this.#stream.closed) this.#stream.hurry();
  }

  /**
   * Reads messages until the stream ends, and returns the reason for the end.
   *
   * @throws Any error from `onMessages`, after aborting the comm.
   */
  async read(onMessages: OnMessages): Promise<StreamEnd> {
    const dask = this.#dask;
    const receive: OnMessages = dask ? (batch) => onMessages(dask.fromScheduler(batch)) : onMessages;
    return await handleStream(this.#comm, receive, workerCommandParts);
  }

  /** Flushes all queued messages, then closes the stream. */
  async end(signal: AbortSignal): Promise<void> {
    this.send({ op: "close-stream" });
    await orAborted(this.#stream.close(), signal);
  }

  /** Closes the connection without flushing. Idempotent. */
  abort(): void {
    this.#stopKeepAlive?.();
    this.#stream.abort();
  }
}

function logLost({ op }: WorkerStreamMessage, error: Error): void {
  logger.error(`Cannot send "${op}": ${error.message}`);
}

async function askToRegister(
  comm: Comm,
  registration: () => FieldsOf<RegisterWorker> | Promise<FieldsOf<RegisterWorker>>,
  signal: AbortSignal | undefined,
): Promise<RegisterWorkerReply> {
  try {
    return await call(comm, SCHEDULER_OPERATIONS["register-worker"], await registration(), signal);
  } catch (cause) {
    if (!(cause instanceof MessageError || cause instanceof RpcError)) throw cause;
    const why = `it is not a scheduler, or does not accept this kind of worker (${cause.message})`;
    throw refused(comm, why, { cause });
  }
}

function refused({ peerAddress }: Comm, why: string, options?: ErrorOptions): DistributedError {
  return new DistributedError("REGISTER", `Cannot register with "${peerAddress}": ${why}`, options);
}
