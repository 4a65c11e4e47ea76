/**
 * The caller's side of the relay: dials relayed workers through the scheduler. All such comms of a pool are
 * channels of one connection, so the scheduler's sockets grow with its peers, and not with pairs of them.
 */

import type { Clock } from "../../internal/async/clock.ts";
import { timeoutMs } from "../../internal/async/deadline.ts";
import { onAbort } from "../../internal/async/abort.ts";
import { refusalIn, RELAY_OPERATIONS } from "../../protocol/messages/requests/relay.ts";
import { isRelayed } from "../../protocol/messages/types/address.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { Comm } from "../core/comm.ts";
import { CONNECT_TIMEOUT, type ConnectOptions } from "../core/connect.ts";
import { CommAuthError } from "../core/errors.ts";
import { parseHandshake } from "../core/handshake.ts";
import type { Network } from "../core/injected_dependencies.ts";
import { type Attempt, withRetries } from "../core/retry.ts";
import { RelayFallback } from "./relay_fallback.ts";
import { call } from "./send_recv.ts";
import { SharedConnections } from "./shared_connections.ts";

/** A comm that leads to a relayed worker, and what the relay has said about that worker. */
interface Reached {
  readonly comm: Comm;
  readonly isJoined?: boolean;
}

/**
 * Connects to a relayed address, with the retries, timeout and errors of a direct dial.
 *
 * @param reach Returns a comm that leads to the worker, whose next message is its handshake or its refusal.
 */
export function dialRelayed(
  address: Address,
  reach: Attempt<Reached>,
  options: ConnectOptions,
): Promise<Comm> {
  const attempt: Attempt<Comm> = async (signal, onConnected) => {
    const { comm, isJoined } = await reach(signal, onConnected);
    onConnected();
    const stop = onAbort(signal, () => comm.abort());
    try {
      signal.throwIfAborted();
      const answer = await comm.read();
      const refusal = refusalIn(answer);
      if (refusal !== undefined) throw refused(address, refusal);
      if (comm.redirect === undefined) throw new TypeError("An in-process comm can't be relayed");
      return comm.redirect({ address, info: parseHandshake(answer), isCaller: false, isJoined });
    } catch (error) {
      comm.abort();
      throw error;
    } finally {
      stop();
    }
  };
  return withRetries(address, attempt, {
    ...options,
    timeoutMs: timeoutMs(options.timeout ?? CONNECT_TIMEOUT),
  });
}

function refused(address: Address, why: string): CommAuthError {
  return new CommAuthError(address, `Cannot connect to "${address}": ${why}`);
}

/** Adds the relayed addresses of one scheduler to a network. All callers must have the same credentials. */
export class RelayedDials {
  /** Like the given network, but also reaches relayed addresses. */
  readonly network: Network;
  readonly #scheduler: Address;
  readonly #shared: SharedConnections;
  readonly #fallback: RelayFallback | undefined;
  /** The certificate with which the shared connection was dialled. */
  #certificate: unknown = undefined;
  #isRetired = false;

  /** @param fallsBack Whether to use the relay also for workers whose open port can't be reached. */
  constructor(scheduler: Address, direct: Network, clock: Clock, fallsBack = false) {
    this.#scheduler = scheduler;
    this.#shared = new SharedConnections(direct, clock, { keepsUsed: true });
    const relayed = (worker: Address, options: ConnectOptions) =>
      dialRelayed(worker, (signal) => this.#reach(worker, { ...options, signal }), options);
    const fallback = this.#fallback = fallsBack
      ? new RelayFallback((worker, options) => direct.connect(worker, options), relayed, clock)
      : undefined;
    this.network = {
      connect: (address, options = {}) => {
        if (isRelayed(address)) return relayed(address as Address, options);
        if (fallback === undefined || address === scheduler) return direct.connect(address, options);
        return fallback.connect(address as Address, options);
      },
      listen: (address, options) => direct.listen(address, options),
      // The scheduler watches the worker's machine, and ends all relayed comms when that is gone.
      probePort: (address, ...rest) =>
        direct.probePort(isRelayed(address) || fallback?.usesRelay(address) ? scheduler : address, ...rest),
      probeMachine: (address, signal) => direct.probeMachine(address, signal),
    };
  }

  async #reach(address: Address, options: ConnectOptions): Promise<Reached> {
    // The worker judges the certificate of the shared connection, so a renewal needs a new connection.
    const certificate = options.context?.certificate;
    if (certificate !== this.#certificate) this.#shared.retire();
    this.#certificate = certificate;
    const dial = { ...options, expect: "scheduler", tries: 1, onFailure: undefined } as const;
    const comm = await this.#shared.connect(this.#scheduler, dial);
    if (this.#isRetired) this.#shared.retire();
    const received = comm.carrier?.receivedBytes;
    try {
      const { error, unavailable, joined } = await call(
        comm,
        RELAY_OPERATIONS.relay,
        { address },
        options.signal,
      );
      if (error !== undefined) throw refused(address, error);
      if (unavailable !== undefined) throw new Error(unavailable);
      return { comm, isJoined: joined === true };
    } catch (error) {
      comm.abort();
      // The scheduler answers at once, so a connection that has stayed silent may be dead.
      if (comm.carrier?.receivedBytes === received) this.#shared.retire();
      throw error;
    }
  }

  /** Forgets how a worker that is gone was reached. */
  forget(address: Address): void {
    this.#fallback?.forget(address);
  }

  /** Closes the connection to the scheduler, now and in future, as soon as its last channel has closed. */
  retire(): void {
    this.#isRetired = true;
    this.#shared.retire();
  }

  /** Drops all connections and dials. */
  abort(): void {
    this.#shared.abort();
  }
}
