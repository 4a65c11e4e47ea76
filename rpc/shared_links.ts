/**
 * A network on which all comms to one peer are channels of one link, if the peer has channels
 * (`docs/decisions/0121-channels.md`).
 *
 * @module
 */

import type { Channels, Comm } from "../comm/comm.ts";
import type { ConnectOptions } from "../comm/connect.ts";
import { isPython } from "../comm/handshake.ts";
import type { Network } from "../comm/platform.ts";
import type { Clock } from "../internal/clock.ts";
import { Deadline, orAborted } from "../internal/deadline.ts";
import { CommTimeoutError } from "../comm/errors.ts";
import { CHANNEL_OPERATIONS } from "../messages/channels.ts";
import type { Address } from "../messages/common.ts";
import { call } from "./call.ts";

/**
 * Milliseconds for which a link gets new channels. Then the next one is dialled, so that a new certificate is
 * used, and a link that is idle or dead is let go.
 */
export const SHARED_MS = 10_000;

/** Milliseconds in which a peer has to take a link, and agree to channels. */
const OPEN_MS = 30_000;

/** Opens comms on links that are shared. All callers must have the same credentials and limits. */
export class SharedLinks {
  readonly #network: Pick<Network, "connect">;
  readonly #clock: Clock;
  /** By role and address: the link that gets new channels; undefined if the peer has none. */
  readonly #current = new Map<string, Promise<Channels | undefined>>();

  /** @param network Opens the links. */
  constructor(network: Pick<Network, "connect">, clock: Clock) {
    this.#network = network;
    this.#clock = clock;
  }

  /** As {@linkcode Network.connect}. */
  async connect(address: Address, options: ConnectOptions = {}): Promise<Comm> {
    if (options.isProbe === true) return await this.#network.connect(address, options);
    options.signal?.throwIfAborted();
    const name = `${options.expect} ${address}`;
    const current = this.#current.get(name) ?? this.#begin(name, address, options);
    const channel = (await orAborted(current, options.signal))?.open();
    return channel ?? await this.#network.connect(address, options);
  }

  #begin(name: string, address: Address, options: ConnectOptions): Promise<Channels | undefined> {
    const opening = this.#open(address, options);
    const forget = () => {
      if (this.#current.get(name) === opening) this.#current.delete(name);
    };
    this.#current.set(name, opening);
    opening.then((channels) => {
      // A link can't be closed while its peer takes nothing.
      const dropIfUnused = () => {
        if (channels?.isInUse() === true) cancel = this.#clock.timer(SHARED_MS, dropIfUnused);
        else channels?.abort();
      };
      let cancel = this.#clock.timer(SHARED_MS, () => {
        forget();
        channels?.retire();
        cancel = this.#clock.timer(SHARED_MS, dropIfUnused);
      });
      void channels?.ended.then(forget).then(() => cancel());
    }, forget); // those who wait get the error
    return opening;
  }

  /** It goes on if its first caller gives up: others may wait for it. */
  async #open(address: Address, options: ConnectOptions): Promise<Channels | undefined> {
    const late = (ms: number) => new CommTimeoutError(address, `"${address}" did not answer within ${ms} ms`);
    using deadline = new Deadline({ timeout: OPEN_MS }, late, this.#clock);
    const { signal } = deadline;
    const comm = await this.#network.connect(address, { ...options, signal });
    let channels: Channels | undefined;
    try {
      if (isPython(comm.peerInfo) || comm.becomeCarrier === undefined) return undefined;
      const { error } = await call(comm, CHANNEL_OPERATIONS.open_channels, {}, signal);
      return channels = error === undefined ? comm.becomeCarrier() : undefined;
    } finally {
      if (channels === undefined) comm.abort();
    }
  }
}
