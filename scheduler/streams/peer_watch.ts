/**
 * Notices workers and clients that vanished without ending their links (`comm/rpc/liveness.ts`). Workers that
 * can be reached, and only say nothing, are up to `worker-ttl` (`state/silence.ts`).
 *
 * @module
 */

import type { Comm } from "../../comm/core/comm.ts";
import type { CommClosed } from "../../comm/core/errors.ts";
import { isPython } from "../../comm/core/handshake.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { type Address, type ClientId, MessageError } from "../../protocol/messages/types/common.ts";
import type {
  ClientPulse,
  HeartbeatWorkerReply,
  StreamStart,
} from "../../protocol/messages/requests/membership.ts";
import type { LivenessMonitor } from "../../comm/rpc/liveness.ts";
import type { ClientPeer, Peers, WorkerPeer } from "../driver/peers.ts";

const logger = getLogger("distributed.scheduler");

/** Milliseconds that a client's thread may take until its first sign of life, on a busy machine. */
const THREAD_START_MS = 15_000;

/** Workers that were given up and are remembered, so that they can be told if they come back. */
const LOST_MAX = 1000;

/** Seconds between the heartbeats of a worker that waits for its nanny to end it. */
const REPLACED_INTERVAL = 1;

/** Watches the peers of a scheduler. */
export class PeerWatch {
  readonly #liveness: LivenessMonitor;
  readonly #peers: Peers;
  /** Workers that were given up, the earliest first. */
  readonly #lost = new Set<Address>();
  /** Workers that were removed, and whose nannies are being asked to restart them. */
  readonly #replaced = new Set<Address>();
  /** Links that are watched for the clients on their channels. */
  readonly #carriers = new WeakSet<Comm>();

  constructor(liveness: LivenessMonitor, peers: Peers) {
    this.#liveness = liveness;
    this.#peers = peers;
  }

  /** Watches a worker that has registered. `isReachable`: whether it can be asked at its address. */
  addWorker(address: Address, peer: WorkerPeer, isReachable: boolean): void {
    this.#lost.delete(address);
    const { comm } = peer;
    const isOurs = !isPython(comm.peerInfo);
    this.#liveness.watch({
      comm,
      address: isReachable ? address : undefined,
      isRegular: () => isOurs,
      patience: () => Infinity,
      // Workers of Python say little on their stream.
      signs: () => (comm.receivedBytes ?? 0) + (isOurs ? 0 : peer.heartbeats),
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
   * Until `restarted` settles, a worker is not told that it is unknown. One of Python would end at that, and
   * its nanny with it, if the nanny does not have its request yet.
   */
  async leaveToNanny(address: Address, restarted: Promise<void>): Promise<void> {
    this.#replaced.add(address);
    await restarted.finally(() => this.#replaced.delete(address));
  }

  /**
   * Notes a heartbeat. Returns its answer, which tells a worker that was given up that it may come back.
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
    // It still has its stream, so it was removed on purpose, and by this scheduler.
    return reply.status === "missing" && peer !== undefined ? { ...reply, lost: false } : reply;
  }

  /** Watches a client that has registered. Returns what it has to be told. */
  addClient(client: ClientId, peer: ClientPeer): Pick<StreamStart, "pulse"> {
    const { comm } = peer;
    if (comm.carrier !== undefined) {
      this.#watchCarrier(comm.carrier);
      return {};
    }
    this.#liveness.watch({
      comm,
      isRegular: () => true,
      patience: () => this.#patienceWith(peer),
      signs: () => peer.pulses + (comm.receivedBytes ?? 0),
      onGone: (reason) => this.#giveUp(client, peer, reason),
    });
    return isPython(comm.peerInfo) ? {} : { pulse: peer.secret };
  }

  /** The clients on one link vanish together. They are those of tasks, and may be busy for any time. */
  #watchCarrier(comm: Comm): void {
    if (this.#carriers.has(comm)) return;
    this.#carriers.add(comm);
    this.#liveness.watch({
      comm,
      isRegular: () => true,
      patience: () => Infinity,
      onGone: (reason) => {
        logger.warning(`${reason.message}. The clients of its tasks are removed`);
        comm.abort(reason);
      },
    });
  }

  /** Takes a sign of life from a client's own thread for it. Throws {@linkcode MessageError}. */
  pulse({ client, secret, ends }: ClientPulse, comm: Comm): void {
    const peer = this.#peers.clients.get(client);
    if (peer?.secret !== secret) throw new MessageError(`Client "${client}" is not registered`);
    if (peer.pulses === 0 && !ends) {
      logger.debug(`Client ${client} gives signs of life while its program is busy`);
    }
    peer.pulse = comm;
    peer.pulses = ends ? 0 : peer.pulses + 1;
  }

  #giveUp(client: ClientId, { comm, pulse, mayReturn }: ClientPeer, reason: CommClosed): void {
    const end = mayReturn ? "is waited for" : "is removed, and what only it wants is released";
    logger.warning(`${reason.message}. Client ${client} ${end}`);
    comm.abort(reason);
    pulse?.abort(reason);
  }

  /** Only a client that has a thread for signs of life gives them while it is busy. */
  #patienceWith({ pulses }: ClientPeer): number {
    if (pulses === 0) return Infinity;
    return pulses === 1 ? THREAD_START_MS / this.#liveness.silenceTimeout : 1;
  }
}
