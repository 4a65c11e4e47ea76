/** The networks of clients whose connections a worker opens: those in tasks, and those of detached jobs. */

import { formatAddress, normalizeAddress, parseAddress } from "../../comm/core/address.ts";
import type { Comm } from "../../comm/core/comm.ts";
import type { ConnectOptions } from "../../comm/core/connect.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import { encodedHandshake, openStreamComm } from "../../comm/core/stream_comm.ts";
import { SharedConnections } from "../../comm/rpc/shared_connections.ts";
import { backgroundClock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { messageOf } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { TaskServices } from "../../runtime/task_client_interface.ts";

/** A network whose connections are opened by the worker on the client's behalf. */
export class WorkerNetwork {
  readonly #place: Pick<TaskServices, "open">;

  constructor(place: Pick<TaskServices, "open">) {
    this.#place = place;
  }

  async connect(address: string, options: ConnectOptions = {}): Promise<Comm> {
    const peerAddress = normalizeAddress(address);
    const { signal, silenceTimeout, limits, expect = "worker" } = options;
    const terms = { peerAddress, compression: null, silenceTimeout, limits, isAccepted: false, signal };
    try {
      // Prepare the handshake now: the peer waits only seconds for it, and this thread may be busy by then.
      const handshake = encodedHandshake({ ...terms, localAddress: peerAddress });
      const stream = await this.#place.open(peerAddress, expect, handshake);
      const { hostname, port } = stream.localAddr;
      const localAddress = formatAddress(parseAddress(address).scheme, hostname, port);
      return await openStreamComm(stream, { ...terms, localAddress, isHandshakeSent: true });
    } catch (cause) {
      signal?.throwIfAborted();
      const text = `Cannot connect to "${peerAddress}" through the worker: ${messageOf(cause)}`;
      throw new CommClosed(peerAddress, text, { cause });
    }
  }

  listen(): Promise<never> {
    return Promise.reject(new TypeError("A client on a worker can't listen for connections"));
  }

  async probePort(address: Address, signal: AbortSignal): Promise<void> {
    await orAborted(this.#place.open(address, "machine").then((connection) => connection.abort()), signal);
  }

  probeMachine(): Promise<never> {
    return Promise.reject(new TypeError("A client on a worker can't look up the local machine"));
  }
}

/** A {@linkcode WorkerNetwork} whose comms to one peer are channels of one connection, for many clients. */
export class SharedWorkerNetwork extends WorkerNetwork {
  readonly #shared = new SharedConnections(
    { connect: (to, options) => super.connect(to, options) },
    backgroundClock,
  );

  override connect(address: string, options?: ConnectOptions): Promise<Comm> {
    return this.#shared.connect(normalizeAddress(address), options);
  }
}
