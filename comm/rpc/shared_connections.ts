/** Multiplexes all comms to a peer as channels over one shared connection, if the peer supports channels. */

import type { Channels, Comm } from "../core/comm.ts";
import type { ConnectOptions } from "../core/connect.ts";
import { isPython } from "../core/handshake.ts";
import type { Network } from "../core/injected_dependencies.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { CHANNEL_OPERATIONS } from "../../protocol/messages/requests/open_channels.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { call } from "./send_recv.ts";
import { RpcError } from "./errors.ts";

/**
 * Milliseconds for which a shared connection gets new channels. After that a new connection is dialled, so
 * that renewed certificates take effect, and idle or dead connections are released.
 */
const SHARED_MS = 10_000;

/** Options of {@linkcode SharedConnections}. */
export interface SharingOptions {
  /**
   * Whether a connection gets new channels for as long as any is open, so that long-lived channels don't each
   * keep a connection. The owner must then call `retire` for a dead connection or a new certificate.
   * Default: false.
   */
  readonly keepsUsed?: boolean;
}

/** Opens comms as channels of shared connections. All callers must have the same credentials and limits. */
export class SharedConnections {
  readonly #network: Pick<Network, "connect">;
  readonly #clock: Clock;
  readonly #options: SharingOptions;
  /** The connection that gets new channels, by the peer's role and address. */
  readonly #current = new Map<string, SharedConnection>();
  /** All shared connections that are open or being dialled. */
  readonly #connections = new Set<SharedConnection>();

  /** @param network Opens the underlying connections. */
  constructor(network: Pick<Network, "connect">, clock: Clock, options: SharingOptions = {}) {
    this.#options = options;
    this.#network = network;
    this.#clock = clock;
  }

  /** Like {@linkcode Network.connect}, but returns a channel where possible. */
  async connect(address: Address, options: ConnectOptions = {}): Promise<Comm> {
    options.signal?.throwIfAborted();
    const channel = options.isProbe === true ? undefined : await this.open(address, options);
    return channel ?? await this.#network.connect(address, options);
  }

  /**
   * Opens a channel; returns undefined if the peer does not support channels, or the connection is closing.
   */
  open(address: Address, options: ConnectOptions): Promise<Comm | undefined> {
    return this.#connectionTo(address, options).open(options.signal);
  }

  /** Stops opening channels on the current connections. Each closes when its last channel does. */
  retire(): void {
    for (const connection of this.#connections) connection.retire();
  }

  /** Aborts all connections and dials. */
  abort(): void {
    for (const connection of this.#connections) connection.abort();
  }

  #connectionTo(address: Address, options: ConnectOptions): SharedConnection {
    const name = `${options.expect} ${address}`;
    const known = this.#current.get(name);
    if (known !== undefined) return known;
    const dial = (signal: AbortSignal) => this.#network.connect(address, { ...options, signal });
    const onOld = () => {
      if (this.#current.get(name) === connection) this.#current.delete(name);
    };
    const connection: SharedConnection = new SharedConnection(
      dial,
      this.#clock,
      this.#options,
      onOld,
      () => this.#connections.delete(connection),
    );
    this.#connections.add(connection);
    this.#current.set(name, connection);
    return connection;
  }
}

/**
 * One shared connection, from the start of its dial until it closes. This class sets no timeout on the dial,
 * because running tasks may block this thread for a long time.
 */
class SharedConnection {
  readonly #clock: Clock;
  readonly #keepsUsed: boolean;
  readonly #onOld: () => void;
  readonly #onEnd: () => void;
  /**
   * The result of the dial: the connection's channels, or undefined if the peer does not support channels.
   */
  readonly #opening: Promise<Channels | undefined>;
  readonly #givenUp = new AbortController();
  #channels: Channels | undefined = undefined;
  /** Number of callers that wait for the dial. */
  #waiting = 0;
  /** Whether new callers get another connection. */
  #isOld = false;
  #isRetired = false;
  #cancelTimer: () => void;

  /**
   * @param onOld Called, possibly more than once, when the connection should get no new channels.
   * @param onEnd Called, possibly more than once, when the connection has closed.
   */
  constructor(
    dial: (signal: AbortSignal) => Promise<Comm>,
    clock: Clock,
    { keepsUsed = false }: SharingOptions,
    onOld: () => void,
    onEnd: () => void,
  ) {
    this.#clock = clock;
    this.#keepsUsed = keepsUsed;
    this.#onOld = onOld;
    this.#onEnd = onEnd;
    this.#cancelTimer = clock.timer(SHARED_MS, () => this.#age());
    this.#opening = this.#open(dial);
    const end = () => this.#end();
    this.#opening.then((channels) => channels?.ended.then(end), end); // callers of `open` get the error
  }

  /**
   * Opens a channel; returns undefined if the peer does not support channels, or the connection is closing.
   */
  async open(signal: AbortSignal | undefined): Promise<Comm | undefined> {
    this.#waiting++;
    try {
      return (await orAborted(this.#opening, signal))?.open();
    } finally {
      this.#waiting--;
    }
  }

  /**
   * Stops offering this connection to new callers. If a caller is still waiting for the dial, nothing else
   * happens. Otherwise a pending dial is cancelled, and an open connection closes after its last channel.
   */
  retire(): void {
    this.#isOld = true;
    this.#onOld();
    if (this.#waiting > 0) return;
    if (this.#channels === undefined) return this.abort();
    this.#isRetired = true;
    this.#channels.retire();
  }

  /** Aborts the connection, or its dial. */
  abort(): void {
    this.#givenUp.abort();
    this.#channels?.abort();
    this.#end();
  }

  #end(): void {
    this.#onOld();
    this.#onEnd();
    this.#cancelTimer();
  }

  async #open(dial: (signal: AbortSignal) => Promise<Comm>): Promise<Channels | undefined> {
    const { signal } = this.#givenUp;
    const comm = await dial(signal);
    try {
      const isCarrier = !isPython(comm.peerInfo) && comm.carrier === undefined;
      if (!isCarrier || comm.startMultiplexing === undefined) return undefined;
      const { error } = await call(comm, CHANNEL_OPERATIONS.open_channels, {}, signal);
      return this.#channels = error === undefined ? comm.startMultiplexing() : undefined;
    } catch (error) {
      if (error instanceof RpcError) return undefined; // the peer lists the operation in `blocked-handlers`
      throw error;
    } finally {
      if (this.#channels === undefined) comm.abort();
    }
  }

  /**
   * Runs every `SHARED_MS`. Stops opening new channels on this connection (`retire`), or aborts the
   * connection if it is already retired and has no channels left.
   */
  #age(): void {
    // Abort the connection, because its graceful close never completes if the peer has stopped reading.
    if (this.#isRetired && this.#channels?.isInUse() === false) return this.abort();
    this.#cancelTimer = this.#clock.timer(SHARED_MS, () => this.#age());
    if (this.#isOld || !this.#keepsUsed || this.#channels?.isInUse() !== true) this.retire();
  }
}
