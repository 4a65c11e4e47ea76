/**
 * Detects workers and clients that vanished without closing their connections (`comm/rpc/liveness.ts`).
 * Workers that are reachable but send no heartbeats are left to `worker-ttl` in the state machine.
 */

import type { Comm } from "../../comm/core/comm.ts";
import type { CommClosed } from "../../comm/core/errors.ts";
import { isPython } from "../../comm/core/handshake.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { type Address, type ClientId, MessageError } from "../../protocol/messages/types/field_validators.ts";
import type {
  ClientPulse,
  HeartbeatWorkerReply,
  StreamStart,
} from "../../protocol/messages/requests/membership.ts";
import type { LivenessMonitor } from "../../comm/rpc/liveness.ts";
import type { ClientPeer, PeerRegistry, WorkerPeer } from "../driver/peer_registry.ts";

const logger = getLogger("distributed.scheduler");

/** Milliseconds that a client's heartbeat thread may take to start, on a busy machine. */
const THREAD_START_MS = 15_000;

/** Maximum number of lost workers that are remembered, so that they can be told to rejoin if they return. */
const LOST_MAX = 1000;

/** Heartbeat interval in seconds for a removed worker that its nanny is about to restart. */
const REPLACED_INTERVAL = 1;

/** Watches the peers of a scheduler. */
export class PeerLiveness {
  readonly #liveness: LivenessMonitor;
  readonly #peers: PeerRegistry;
  /** Workers that were declared lost, oldest first. */
  readonly #lost = new Set<Address>();
  /** Workers that were removed, and whose nannies are being asked to restart them. */
  readonly #replaced = new Set<Address>();
  /** Multiplexed connections that are already being watched. Each carries the streams of several clients. */
  readonly #carriers = new WeakSet<Comm>();

  constructor(liveness: LivenessMonitor, peers: PeerRegistry) {
    this.#liveness = liveness;
    this.#peers = peers;
  }

  /** Watches a worker that has registered. `isReachable`: whether the scheduler can probe its address. */
  addWorker(address: Address, peer: WorkerPeer, isReachable: boolean): void {
    this.#lost.delete(address);
    const { comm } = peer;
    const isDeno = !isPython(comm.peerInfo);
    this.#liveness.watch({
      comm,
      address: isReachable ? address : undefined,
      isRegular: () => isDeno,
      timeoutFactor: () => Infinity,
      // Python workers send little on their stream, so count their heartbeats, too.
      signs: () => (comm.receivedBytes ?? 0) + (isDeno ? 0 : peer.heartbeats),
      onGone: (reason) => {
        logger.warning(`${reason.message}. Removing worker ${address}; its tasks will run elsewhere`);
        this.#lost.add(address);
        const [first] = this.#lost;
        if (this.#lost.size > LOST_MAX && first !== undefined) this.#lost.delete(first);
        comm.abort(reason);
      },
    });
  }

  /**
   * Until `restarted` settles, answers a removed worker's heartbeats with "OK" instead of "missing". A Python
   * worker exits when it receives "missing". If its nanny has not received the restart request by then, the
   * nanny exits too.
   */
  async leaveToNanny<T>(address: Address, restarted: Promise<T>): Promise<T> {
    this.#replaced.add(address);
    return await restarted.finally(() => this.#replaced.delete(address));
  }

  /**
   * Records a worker's heartbeat, and returns the reply. For a worker that was declared lost, the reply says
   * that it may rejoin.
   *
   * @param time Seconds since the epoch.
   */
  heartbeat(address: Address, reply: HeartbeatWorkerReply, time: number): HeartbeatWorkerReply {
    const peer = this.#peers.workers.get(address);
    if (peer !== undefined) peer.heartbeats++;
    if (reply.status === "missing" && this.#replaced.has(address)) {
      return { status: "OK", time, "heartbeat-interval": REPLACED_INTERVAL };
    }
    if (this.#lost.has(address)) return { ...reply, lost: true };
    // If the worker is unknown but its stream is still open, the scheduler removed it on purpose. Reply with
    // `lost: false`, so that it does not rejoin.
    return reply.status === "missing" && peer !== undefined ? { ...reply, lost: false } : reply;
  }

  /** Watches a client that has registered. Returns the fields to add to its `stream-start` message. */
  addClient(client: ClientId, peer: ClientPeer): Pick<StreamStart, "pulse"> {
    const { comm } = peer;
    if (comm.carrier !== undefined) {
      this.#watchCarrier(comm.carrier);
      return {};
    }
    this.#liveness.watch({
      comm,
      isRegular: () => true,
      timeoutFactor: () => this.#allowedSilence(peer),
      signs: () => peer.threadHeartbeats + (comm.receivedBytes ?? 0),
      onGone: (reason) => this.#dropClient(client, peer, reason),
    });
    return isPython(comm.peerInfo) ? {} : { pulse: peer.secret };
  }

  /**
   * Watches a multiplexed connection instead of the individual clients on it. Those clients run inside tasks,
   * and a task may block its thread for any length of time.
   */
  #watchCarrier(comm: Comm): void {
    if (this.#carriers.has(comm)) return;
    this.#carriers.add(comm);
    this.#liveness.watch({
      comm,
      isRegular: () => true,
      timeoutFactor: () => Infinity,
      onGone: (reason) => {
        logger.warning(`${reason.message}. The clients of its tasks are removed`);
        comm.abort(reason);
      },
    });
  }

  /**
   * Records a heartbeat from a client's heartbeat thread. Throws {@linkcode MessageError} for a wrong secret.
   */
  pulse({ client, secret, ends }: ClientPulse, comm: Comm): void {
    const peer = this.#peers.clients.get(client);
    if (peer?.secret !== secret) throw new MessageError(`Client "${client}" is not registered`);
    if (peer.threadHeartbeats === 0 && !ends) {
      logger.debug(`Client ${client} sends heartbeats from a separate thread`);
    }
    peer.heartbeatComm = comm;
    peer.threadHeartbeats = ends ? 0 : peer.threadHeartbeats + 1;
  }

  #dropClient(client: ClientId, { comm, heartbeatComm, mayReconnect }: ClientPeer, reason: CommClosed): void {
    const end = mayReconnect ? "may still reconnect" : "is removed, and its keys are released";
    logger.warning(`${reason.message}. Client ${client} ${end}`);
    comm.abort(reason);
    heartbeatComm?.abort(reason);
  }

  /**
   * Returns how long a client may be silent, as a multiple of the silence timeout. There is no limit for a
   * client without a heartbeat thread, because such a client sends nothing while it is busy.
   */
  #allowedSilence({ threadHeartbeats }: ClientPeer): number {
    if (threadHeartbeats === 0) return Infinity;
    return threadHeartbeats === 1 ? THREAD_START_MS / this.#liveness.silenceTimeout : 1;
  }
}
