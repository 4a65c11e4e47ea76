/**
 * A network on which all comms to one peer are channels of one link, if the peer has channels
 * (`docs/decisions/0121-channels.md`).
 *
 * @module
 */

import type { Channels, Comm } from "../core/comm.ts";
import type { ConnectOptions } from "../core/connect.ts";
import { isPython } from "../core/handshake.ts";
import type { Network } from "../core/platform.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { CHANNEL_OPERATIONS } from "../../protocol/messages/requests/channels.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import { call } from "./call.ts";
import { RpcError } from "./errors.ts";

/**
 * Milliseconds for which a link gets new channels. Then the next one is dialled, so that a new certificate is
 * used, and a link that is idle or dead is let go.
 */
const SHARED_MS = 10_000;

/** Opens comms on links that are shared. All callers must have the same credentials and limits. */
export class SharedLinks {
  readonly #network: Pick<Network, "connect">;
  readonly #clock: Clock;
  /** By role and address: the link that gets new channels. */
  readonly #current = new Map<string, SharedLink>();
  /** All that have not ended. */
  readonly #links = new Set<SharedLink>();

  /** @param network Opens the links. */
  constructor(network: Pick<Network, "connect">, clock: Clock) {
    this.#network = network;
    this.#clock = clock;
  }

  /** As {@linkcode Network.connect}. */
  async connect(address: Address, options: ConnectOptions = {}): Promise<Comm> {
    options.signal?.throwIfAborted();
    const channel = options.isProbe === true ? undefined : await this.open(address, options);
    return channel ?? await this.#network.connect(address, options);
  }

  /** Returns a new channel; undefined if there is none to be had. */
  open(address: Address, options: ConnectOptions): Promise<Comm | undefined> {
    return this.#linkTo(address, options).open(options.signal);
  }

  /** Opens no more channels on the links that there are. Each is closed with its last one. */
  retire(): void {
    for (const link of this.#links) link.retire();
  }

  /** Ends all links and dials at once. */
  abort(): void {
    for (const link of this.#links) link.abort();
  }

  #linkTo(address: Address, options: ConnectOptions): SharedLink {
    const name = `${options.expect} ${address}`;
    const known = this.#current.get(name);
    if (known !== undefined) return known;
    const dial = (signal: AbortSignal) => this.#network.connect(address, { ...options, signal });
    const onOld = () => {
      if (this.#current.get(name) === link) this.#current.delete(name);
    };
    const link: SharedLink = new SharedLink(dial, this.#clock, onOld, () => this.#links.delete(link));
    this.#links.add(link);
    this.#current.set(name, link);
    return link;
  }
}

/** One link, from its dial on. That has no time limit: the thread may be busy with other tasks for long. */
class SharedLink {
  readonly #clock: Clock;
  readonly #onOld: () => void;
  readonly #onEnd: () => void;
  /** Resolves to undefined if the peer has no channels. */
  readonly #opening: Promise<Channels | undefined>;
  readonly #givenUp = new AbortController();
  #channels: Channels | undefined = undefined;
  /** Number of callers that wait for the dial. */
  #waiting = 0;
  #isRetired = false;
  #cancelTimer: () => void;

  /**
   * @param onOld Called, perhaps more than once, when it is to get no more callers.
   * @param onEnd The same, when it has ended.
   */
  constructor(
    dial: (signal: AbortSignal) => Promise<Comm>,
    clock: Clock,
    onOld: () => void,
    onEnd: () => void,
  ) {
    this.#clock = clock;
    this.#onOld = onOld;
    this.#onEnd = onEnd;
    this.#cancelTimer = clock.timer(SHARED_MS, () => this.#age());
    this.#opening = this.#open(dial);
    const end = () => this.#end();
    this.#opening.then((channels) => channels?.ended.then(end), end); // those who wait get the error
  }

  /** Returns a new channel; undefined if there is none to be had. */
  async open(signal: AbortSignal | undefined): Promise<Comm | undefined> {
    this.#waiting++;
    try {
      return (await orAborted(this.#opening, signal))?.open();
    } finally {
      this.#waiting--;
    }
  }

  /** Takes no more callers. If none waits, it gives up a dial, or closes the link with its last channel. */
  retire(): void {
    this.#onOld();
    if (this.#waiting > 0) return;
    if (this.#channels === undefined) return this.abort();
    this.#isRetired = true;
    this.#channels.retire();
  }

  /** Ends the link, or its dial. */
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
      if (isPython(comm.peerInfo) || comm.becomeCarrier === undefined) return undefined;
      const { error } = await call(comm, CHANNEL_OPERATIONS.open_channels, {}, signal);
      return this.#channels = error === undefined ? comm.becomeCarrier() : undefined;
    } catch (error) {
      if (error instanceof RpcError) return undefined; // `blocked-handlers` names it
      throw error;
    } finally {
      if (this.#channels === undefined) comm.abort();
    }
  }

  /** Called at intervals. Retires the link, or drops a retired one whose channels were all given up. */
  #age(): void {
    // A link can't be closed while its peer takes nothing.
    if (this.#isRetired && this.#channels?.isInUse() === false) return this.abort();
    this.#cancelTimer = this.#clock.timer(SHARED_MS, () => this.#age());
    this.retire();
  }
}
