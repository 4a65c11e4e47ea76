/**
 * The connection pool of a client with high latency to its scheduler. In a burst of concurrent calls, such as
 * queue puts, each call would normally open its own connection, or wait a round trip until one is free. This
 * pool multiplexes such calls as channels of one connection instead.
 */

import type { Comm } from "../../comm/core/comm.ts";
import type { ConnectOptions } from "../../comm/core/connect.ts";
import { isPython } from "../../comm/core/handshake.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { COORDINATION } from "../../protocol/messages/requests/coordination.ts";
import { mayUse } from "../../protocol/messages/types/operation_table.ts";
import type { Latency } from "../../comm/rpc/latency.ts";
import { ConnectionPool, type ConnectionPoolOptions } from "../../comm/rpc/pool.ts";
import { SharedConnections } from "../../comm/rpc/shared_connections.ts";

/**
 * The operations that may be multiplexed as channels of one connection: those of locks, queues and the like.
 * Operations that read-only clients may call are excluded, because the scheduler gives such clients no
 * channels.
 */
const BURSTING: ReadonlySet<string> = new Set(
  Object.entries(COORDINATION)
    .filter(([, { access }]) => !mayUse(access, { role: "client", access: "observe" }))
    .map(([op]) => op),
);

/** Internal signal that the scheduler offers no channels. Callers never see it. */
const NO_CHANNELS = new Error("The scheduler offers no channels");

/** Options of a client's pool. */
type Options = ConnectionPoolOptions & { readonly platform: Platform };

/** Returns the connection pool for a client that is registered on `comm`. */
export function clientPool(comm: Comm, options: Options): ConnectionPool {
  const { distance } = options;
  const mayCarry = !isPython(comm.peerInfo) && comm.startMultiplexing !== undefined &&
    comm.carrier === undefined;
  return mayCarry && distance?.isFar === true
    ? new HighLatencyPool(comm.peerAddress, distance, options)
    : new ConnectionPool(options);
}

/** Hands requests that would wait for a connection to a second pool, whose comms are multiplexed channels. */
class HighLatencyPool extends ConnectionPool {
  readonly #scheduler: Address;
  readonly #distance: Latency;
  readonly #shared: SharedConnections;
  readonly #channels: ConnectionPool;

  constructor(scheduler: Address, distance: Latency, options: Options) {
    super(options);
    this.#scheduler = scheduler;
    this.#distance = distance;
    const { network, clock } = options.platform;
    const shared = this.#shared = new SharedConnections(network, clock);
    const connect = async (address: string, given: ConnectOptions = {}) => {
      const comm =
        await (given.isProbe === true ? network.connect(address, given) : shared.open(scheduler, given));
      if (comm === undefined) throw NO_CHANNELS;
      return comm;
    };
    const platform = { ...options.platform, network: { ...network, connect } };
    this.#channels = new ConnectionPool({ ...options, platform, opensFreely: true });
  }

  override get openComms(): Comm[] {
    return [...super.openComms, ...this.#channels.openComms];
  }

  override call<Request, Reply>(
    ...args: Parameters<typeof ConnectionPool.prototype.call<Request, Reply>>
  ): Promise<Reply> {
    const [address, { op }] = args;
    const isBurst = address === this.#scheduler && this.#distance.isFar && BURSTING.has(op) &&
      this.wouldWait(address, op);
    if (!isBurst) return super.call(...args);
    return this.#channels.call(...args).catch((error) => {
      if (error !== NO_CHANNELS) throw error;
      return super.call(...args);
    });
  }

  override remove(...args: Parameters<ConnectionPool["remove"]>): void {
    super.remove(...args);
    this.#channels.remove(...args);
    if (args[0] === this.#scheduler) this.#shared.abort();
  }

  override dropIdle(address: Address): void {
    super.dropIdle(address);
    this.#channels.dropIdle(address);
    if (address === this.#scheduler) this.#shared.retire();
  }

  override retire(): void {
    super.retire();
    this.#channels.retire();
    this.#shared.retire();
  }

  override async close(): Promise<void> {
    const closing = Promise.all([super.close(), this.#channels.close()]);
    this.#shared.abort();
    await closing;
  }
}
