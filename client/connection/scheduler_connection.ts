/**
 * A client's connection to its scheduler: the message stream in both directions, heartbeats, and the graceful
 * close.
 */

import type { Comm } from "../../comm/core/comm.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import { isPython, sharesEventLoop } from "../../comm/core/handshake.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import {
  CLIENT_STREAM,
  type ClientStreamMessage,
} from "../../protocol/messages/streams/client_to_scheduler.ts";
import { clientReportParts } from "../../protocol/messages/streams/scheduler_to_client.ts";
import type { Address, ClientId, RawMessage } from "../../protocol/messages/types/field_validators.ts";
import { splitMap } from "../../protocol/messages/streams/split_message.ts";
import type { MessageLimits } from "../../protocol/framing/message_limits.ts";
import { BatchedSend } from "../../comm/rpc/batched.ts";
import { sendClosingMessage } from "../../comm/rpc/graceful_close.ts";
import { SCHEDULER_TIMEOUT_FACTOR } from "../../comm/rpc/liveness.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { lingerPolicyFor } from "../../comm/rpc/batch_delay_policy.ts";
import { splitting } from "../../comm/rpc/split_messages.ts";
import { handleStream, type OnMessages } from "../../comm/rpc/handle_stream.ts";
import type { TlsContext } from "../../security/live/tls_context.ts";
import { BackgroundHeartbeats } from "../heartbeat/background_heartbeats.ts";
import type { DaskMessages } from "../python/dask_messages.ts";

/** Callbacks of a scheduler connection. */
export interface ConnectionEvents {
  /** Called if a message can't be sent. */
  readonly onUnsendable: (message: ClientStreamMessage, error: Error) => void;
  /** Called if the scheduler stops responding, although the connection is still open. */
  readonly onGone: (reason: Error) => void;
}

/** The connection of a registered client to its scheduler. */
export class SchedulerConnection {
  /** The comm on which the client is registered. */
  readonly comm: Comm;
  /** Whether the scheduler is Dask's Python scheduler. */
  readonly isPython: boolean;
  readonly #pool: ConnectionPool;
  readonly #clock: Clock;
  readonly #stream: BatchedSend<ClientStreamMessage>;
  readonly #dask: DaskMessages;
  #reading: Promise<unknown> = Promise.resolve();
  #heartbeats: BackgroundHeartbeats | undefined;

  /** @param dask Translates messages for Dask's scheduler; shared by all connections of a client. */
  constructor(
    comm: Comm,
    pool: ConnectionPool,
    clock: Clock,
    dask: DaskMessages,
    { onUnsendable, onGone }: ConnectionEvents,
  ) {
    this.comm = comm;
    this.#dask = dask;
    dask.begin();
    this.isPython = isPython(comm.peerInfo);
    this.#pool = pool;
    this.#clock = clock;
    this.#stream = new BatchedSend(comm, {
      replace: splitting(CLIENT_STREAM, onUnsendable),
      partsOf: this.isPython ? undefined : splitMap,
      linger: lingerPolicyFor(CLIENT_STREAM, clock),
    });
    pool.liveness.watch({
      comm,
      address: this.address,
      // Don't expect regular messages from Dask's scheduler, because not all of its versions answer
      // heartbeats.
      isRegular: () => !this.isPython,
      timeoutFactor: () => this.isPython ? Infinity : SCHEDULER_TIMEOUT_FACTOR,
      onGone,
    });
  }

  /** The scheduler's address, as it was passed in. */
  get address(): Address {
    return this.comm.peerAddress;
  }

  /** Size limits for messages to the scheduler. */
  get limits(): MessageLimits {
    return this.comm.peerLimits;
  }

  /** Starts heartbeats from a background thread. `secret` proves that they are this client's. */
  startHeartbeats(client: ClientId, secret: string, context: TlsContext | undefined): void {
    // Background heartbeats are useless if the scheduler shares this event loop, because it blocks with the
    // client.
    if (sharesEventLoop(this.comm.peerInfo)) return;
    const intervalMs = this.#pool.liveness.beatMs(this.comm);
    if (intervalMs === Infinity) return;
    const task = { scheduler: this.address, ip: this.comm.peerIp, client, secret, intervalMs };
    this.#heartbeats = new BackgroundHeartbeats(task, context, this.#pool, this.#clock);
  }

  /**
   * Adds messages to this turn's batch. If the connection has closed they are dropped; `read` reports the
   * close.
   */
  send(messages: readonly ClientStreamMessage[]): void { // hot: per batch
    try {
      for (const message of messages) {
        if (!this.isPython) this.#stream.send(message);
        else {
          for (const translated of this.#dask.translate(message)) {
            this.#stream.send(translated as unknown as ClientStreamMessage);
          }
        }
      }
    } catch (error) {
      if (!(error instanceof CommClosed)) throw error;
    }
  }

  /** Sends the current batch immediately. */
  hurry(): void {
    this.#stream.hurry();
  }

  /**
   * Reads messages until the connection closes. Returns the cause; undefined if the scheduler closed it
   * gracefully.
   *
   * @param first Messages that were already read.
   */
  read(onMessages: OnMessages, first: readonly RawMessage[]): Promise<unknown> {
    let isOver = false;
    const reading = handleStream(
      this.comm,
      (messages) => {
        isOver = messages.at(-1)?.["op"] === "stream-closed";
        return onMessages(messages);
      },
      clientReportParts,
      first.length === 0 ? undefined : Promise.resolve(first),
    );
    return this.#reading = reading.then(
      ({ error }) => isOver ? undefined : error,
      (error: unknown) => error,
    );
  }

  /**
   * Closes gracefully, and waits until the scheduler has read everything.
   *
   * @param code The exit code that the program has set.
   */
  async leave(code = 0): Promise<void> {
    if (this.comm.closed) return;
    await sendClosingMessage(this.address, this.#clock, async (signal) => {
      if (code !== 0 && !this.isPython) this.#stream.send({ op: "exit-code", code });
      this.#stream.send({ op: "close-client" });
      this.#stream.send({ op: "close-stream" });
      this.#stream.hurry();
      // Wait for the scheduler to close the connection. If this side closed first, a late report could cause
      // a TCP reset, and the scheduler would never read `close-client`.
      await orAborted(this.#reading, signal);
    });
  }

  /** Stops the background heartbeats. Idempotent. */
  stopHeartbeats(): void {
    this.#heartbeats?.stop();
  }

  /** Closes the connection immediately. Idempotent. */
  abort(): void {
    this.stopHeartbeats();
    this.#stream.abort();
  }
}
