/** The channels of one end of a simulated connection. `virtual_comm.ts` carries their messages. */

import type { Channels, Comm } from "../../comm/core/comm.ts";

/** Opens, admits and counts channels, as the real multiplexer does. */
export class VirtualChannels implements Channels {
  readonly #carrier: Comm;
  readonly #create: () => Comm;
  readonly #open = new Set<Comm>();
  readonly #ended = Promise.withResolvers<Error | undefined>();
  /** Channels that the peer opened before this end started multiplexing; undefined once it has. */
  #early: Comm[] | undefined = [];
  #accept: ((channel: Comm) => void) | undefined;
  #isRetired = false;

  /** @param create Opens a channel to the peer. */
  constructor(carrier: Comm, create: () => Comm) {
    this.#carrier = carrier;
    this.#create = create;
  }

  get ended(): Promise<Error | undefined> {
    return this.#ended.promise;
  }

  /** Starts multiplexing. `accept` receives the channels that the peer opens. */
  start(accept: ((channel: Comm) => void) | undefined): void {
    const early = this.#early ?? [];
    [this.#accept, this.#early] = [accept, undefined];
    for (const channel of early) this.#handOver(channel);
  }

  open(): Comm | undefined {
    if (this.#carrier.closed || this.#isRetired) return undefined;
    const channel = this.#create();
    this.#open.add(channel);
    return channel;
  }

  /** Takes a channel that the peer has opened. */
  admit(channel: Comm): void {
    this.#open.add(channel);
    if (this.#early === undefined) this.#handOver(channel);
    else this.#early.push(channel);
  }

  #handOver(channel: Comm): void {
    if (this.#accept === undefined) this.abort(); // only one side may open channels
    else this.#accept(channel);
  }

  /** Forgets a channel that either side has closed. */
  forget(channel: Comm): void {
    if (this.#open.delete(channel)) this.#closeIfDone();
  }

  isInUse(): boolean {
    return this.#open.size > 0;
  }

  retire(): void {
    this.#isRetired = true;
    this.#closeIfDone();
  }

  #closeIfDone(): void {
    if (this.#isRetired && !this.isInUse()) void this.#carrier.close();
  }

  abort(): void {
    this.#carrier.abort();
  }

  /** Notes that the carrier has closed, gracefully if `error` is undefined. Returns the open channels. */
  end(error: Error | undefined): Comm[] {
    this.#ended.resolve(error);
    return [...this.#open];
  }
}
