/**
 * The relay: holds the tunnels of workers and nannies that can't be dialled, and connects callers to them.
 * It asks any other worker for a tunnel once a caller needs one. It forwards bytes without decoding them, and
 * never dials on a caller's behalf.
 */

import type { Channels, Comm } from "../../comm/core/comm.ts";
import type { CommOptions } from "../../comm/core/connection_options.ts";
import { isPython } from "../../comm/core/handshake.ts";
import type { Network, Platform } from "../../comm/core/injected_dependencies.ts";
import { RateLimitedLog } from "../../comm/core/rate_limited_log.ts";
import { relayedHandshake } from "../../comm/core/stream_comm.ts";
import { isProven } from "../../comm/relay/relayed_address.ts";
import type { SendQueueLimits } from "../../comm/rpc/fairness/send_queue_limits.ts";
import { beatMs } from "../../comm/rpc/liveness.ts";
import { dialRelayed } from "../../comm/rpc/relayed_dials.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import { collectGarbage } from "../../internal/v8/garbage_collection.ts";
import {
  type OpenTunnel,
  RELAY_OPERATIONS,
  type RelayedCaller,
  type RelayReply,
  type RelayRequest,
} from "../../protocol/messages/requests/relay.ts";
import { isRelayed } from "../../protocol/messages/types/address.ts";
import { type Address, MessageError } from "../../protocol/messages/types/field_validators.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { PeerRegistry, WorkerPeer } from "../driver/peer_registry.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";
import { RelayQueues } from "./relay_queues.ts";

/** Maximum milliseconds between heartbeats on a tunnel. They also keep a NAT from forgetting it. */
const HEARTBEAT_MAX_MS = 20_000;

/**
 * Forwarded bytes between two garbage collections. Deno leaves a copy of all that an accepted TLS socket
 * reads, and without them a large transfer adds over 100 MiB. Much more frequent ones halve the rate.
 */
const COLLECT_BYTES = 40 * 2 ** 20;

/** Minimum milliseconds between two requests for a worker's tunnel, however many callers wait for it. */
const ASK_AGAIN_MS = 1000;

const NO_TUNNEL = "its tunnel to the scheduler is closed at the moment";

/** What the relay needs from its scheduler. */
export interface RelayHost {
  /** The registered workers. */
  readonly workers: Pick<SchedulerView["workers"], "has" | "ownerOf">;
  /** The streams of the connected workers. */
  readonly peers: Pick<PeerRegistry, "workers" | "sendToWorker" | "hurry">;
  /** Options for the scheduler's connections. */
  readonly commOptions: CommOptions;
  /** The bytes that wait for slow peers. */
  readonly backlogs: SendQueueLimits;
  /** Clock and network. */
  readonly platform: Platform;
  /** Operations that the scheduler refuses. Either of the relay's turns it off. */
  readonly blockedHandlers: readonly string[] | undefined;
  /** Throws unless the peer of `comm` may act for the worker at `address`, whose identity is `owner`. */
  checkSpeaksFor(comm: Comm, address: Address, owner: string | null): void;
}

/** An open tunnel. */
interface OpenedTunnel {
  readonly comm: Comm;
  readonly channels: Channels;
}

/** The relay of one scheduler. */
export class Relay {
  /** The scheduler's network, which also reaches relayed workers and nannies. */
  readonly network: Network;
  readonly #host: RelayHost;
  readonly #isOn: boolean;
  readonly #log: RateLimitedLog;
  readonly #tunnels = new StringMap<Address, OpenedTunnel>();
  /** The workers with an open port that were asked for a tunnel: with which secret, and when last. */
  readonly #requests = new WeakMap<WorkerPeer, { readonly secret: string; readonly at: number }>();
  #uncollectedBytes = 0;

  constructor(host: RelayHost) {
    const { network } = host.platform;
    this.#host = host;
    this.#log = RateLimitedLog.warnings(getLogger("distributed.scheduler"), host.platform.clock);
    this.#isOn = !Object.keys(RELAY_OPERATIONS).some((op) => host.blockedHandlers?.includes(op));
    this.network = {
      ...network,
      connect: (address, options = {}) => {
        if (!isRelayed(address)) return network.connect(address, options);
        return dialRelayed(
          address as Address,
          async () => ({ comm: await this.#openOwn(address as Address) }),
          options,
        );
      },
      // A relayed worker has no port. Its stream shows whether its machine is still there.
      probePort: (address, ...rest) =>
        isRelayed(address) ? Promise.resolve() : network.probePort(address, ...rest),
    };
  }

  /** Whether the worker that registers on `comm` could be relayed. */
  isOpenTo(comm: Comm): boolean {
    return this.#isOn && !isPython(comm.peerInfo) && comm.startMultiplexing !== undefined;
  }

  /**
   * Returns why a worker may not register on `comm` with a relayed address; undefined if it may. Its tunnel
   * may be missing, because that can break at any time.
   */
  refusal(address: Address, comm: Comm): string | undefined {
    if (!this.isOpenTo(comm)) return `"${address}" is a relayed address, but this worker can't be relayed`;
    const tunnel = this.#tunnels.get(address)?.comm ?? comm;
    if (tunnel.tls?.peer.identity === comm.tls?.peer.identity) return undefined;
    return `the tunnel of "${address}" was opened with another certificate`;
  }

  /** Returns the address from which the tunnel of `address` comes; `address` itself if it has none. */
  originOf(address: Address): Address {
    return this.#tunnels.get(address)?.comm.peerAddress ?? address;
  }

  /** Closes the tunnel of a worker that has left, with all relayed comms. */
  remove(address: Address): void {
    this.#tunnels.get(address)?.channels.abort();
  }

  /** Serves a tunnel until it ends. It replaces an earlier one of its address, which must have broken. */
  async serveTunnel(request: OpenTunnel, comm: Comm): Promise<void> {
    const { address } = request;
    const { workers, commOptions, platform: { clock } } = this.#host;
    if (!this.#isOn) throw new MessageError('the relay is turned off ("blocked-handlers")');
    if (comm.startMultiplexing === undefined || comm.carrier !== undefined) {
      throw new MessageError("a tunnel needs a network connection of its own");
    }
    if (!this.#isOwner(request)) {
      const error = `the secret does not belong to "${address}"`;
      if (isRelayed(address)) throw new MessageError(error);
      return await comm.write({ error } satisfies RelayReply); // not logged: usual after a restart
    }
    if (workers.has(address)) this.#host.checkSpeaksFor(comm, address, workers.ownerOf(address));
    await comm.write({} satisfies RelayReply);
    await comm.read(); // the confirmation
    if (!this.#isOwner(request)) return; // the worker has left meanwhile
    const tunnel = { comm, channels: comm.startMultiplexing() };
    this.remove(address);
    this.#tunnels.set(address, tunnel);
    const silence = [commOptions.silenceTimeout, comm.peerInfo.javascript?.silence];
    const intervalMs = Math.min(HEARTBEAT_MAX_MS, ...silence.map(beatMs));
    const stop = clock.every(intervalMs, () => void tunnel.channels.open()?.close());
    await tunnel.channels.ended;
    stop();
    if (this.#tunnels.get(address) === tunnel) this.#tunnels.delete(address);
  }

  #isOwner(request: OpenTunnel): boolean {
    if (isRelayed(request.address)) return isProven(request);
    const peer = this.#host.peers.workers.get(request.address);
    return peer !== undefined && this.#requests.get(peer)?.secret === request.secret;
  }

  /** Connects `comm` to a registered worker, and forwards between them until either side closes. */
  async serveCaller({ address }: RelayRequest, comm: Comm): Promise<void> {
    if (comm.splice === undefined) throw new MessageError("an in-process comm can't be relayed");
    const error = isRelayed(address) ? undefined : this.#whyOnlyDirect(address, comm);
    if (error !== undefined) return await comm.write({ error } satisfies RelayReply);
    const isRegistered = this.#host.workers.has(address);
    const channel = isRegistered ? this.#tunnels.get(address)?.channels.open() : undefined;
    if (channel === undefined) {
      if (!isRelayed(address)) this.#askForTunnel(address);
      const unavailable = isRegistered ? NO_TUNNEL : "the scheduler has no worker with this address";
      return await comm.write({ unavailable } satisfies RelayReply);
    }
    try {
      const caller = { address: comm.peerAddress, handshake: comm.peerInfo, chain: this.#chainOf(comm) };
      // A broken tunnel is not a refusal: `splice` notices it, and the caller dials again.
      channel.write(caller satisfies RelayedCaller).catch(() => {});
      await comm.write({ ...channel.tls?.peer.joined && { joined: true } } satisfies RelayReply);
      using queues = new RelayQueues(comm, channel, this.#host.backlogs, this.#log);
      await comm.splice(channel, {
        windowBytes: queues.windowBytes,
        onForwarded: this.#onForwarded,
        onQueued: (to, bytes) => queues.update(to, bytes),
      });
    } finally {
      channel.abort();
    }
  }

  /** Returns why `caller` may not use the relay for a worker with an open port; undefined if it may. */
  #whyOnlyDirect(address: Address, caller: Comm): string | undefined {
    // Its sandbox may allow the scheduler's address, but not the worker's.
    if (caller.peerInfo.javascript?.sandbox !== undefined) return "a sandboxed task must dial it directly";
    const comm = this.#host.peers.workers.get(address)?.comm;
    if (comm === undefined) return undefined;
    // Without TLS on its tunnel, the worker would not check the caller's certificate.
    const losesTls = address.startsWith("tls://") && comm.tls === undefined;
    return this.isOpenTo(comm) && !losesTls ? undefined : "this worker can't be relayed";
  }

  /** Asks a connected worker to open a tunnel. The caller retries meanwhile. */
  #askForTunnel(address: Address): void {
    const { peers, platform: { clock, ids } } = this.#host;
    const peer = peers.workers.get(address);
    if (peer === undefined) return;
    const { secret = ids.uuid(), at = -Infinity } = this.#requests.get(peer) ?? {};
    if (clock.now() - at < ASK_AGAIN_MS) return;
    this.#requests.set(peer, { secret, at: clock.now() });
    peers.sendToWorker(address, [{ op: "open-tunnel", secret }]);
    peers.hurry(address);
  }

  readonly #onForwarded = (bytes: number): void => { // hot: per batch
    this.#uncollectedBytes += bytes;
    if (this.#uncollectedBytes < COLLECT_BYTES) return;
    this.#uncollectedBytes = 0;
    collectGarbage(Infinity);
  };

  /** Returns a caller's certificates. A worker that uses TLS refuses a caller without any. */
  #chainOf({ tls }: Comm): readonly Uint8Array[] {
    return (tls && this.#host.commOptions.context?.connections.chainOf(tls.peer)) ?? [];
  }

  /** Opens a channel on which the scheduler itself is the caller. */
  async #openOwn(address: Address): Promise<Comm> {
    const channel = this.#tunnels.get(address)?.channels.open();
    if (channel === undefined) throw new Error(NO_TUNNEL);
    const handshake = relayedHandshake(this.#host.commOptions, false);
    await channel.write({ address: channel.localAddress, handshake, chain: null } satisfies RelayedCaller);
    return channel;
  }
}
