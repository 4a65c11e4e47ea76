/** Injects network faults into the messages and connections of a run, and reports traffic to observers. */

import type { ClientStreamMessage } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { ClientReport } from "../../../protocol/messages/streams/scheduler_to_client.ts";
import { isRecord } from "../../../protocol/messages/types/field_validators.ts";
import type { WorkerCommand } from "../../../protocol/messages/streams/scheduler_to_worker.ts";
import type { WorkerStreamMessage } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { Profile } from "./profile.ts";
import { briefly, isBatch } from "../../../testing/world/trace_format.ts";
import type { SimulatedProcess } from "../../../testing/world/simulated_process.ts";
import type { Parts } from "./setting.ts";
import type { VirtualComm } from "../../../testing/world/virtual_comm.ts";
import type { Faults } from "../../../testing/world/virtual_network.ts";
import { check, type World } from "../../../testing/world/world.ts";

/** Sees what passes the network. */
export interface Observer {
  /** A batch of a stream was sent. */
  sent(from: SimulatedProcess, to: SimulatedProcess, batch: readonly unknown[]): void;
  /** A batch of a stream arrived. */
  arrived(from: SimulatedProcess, to: SimulatedProcess, batch: readonly unknown[]): void;
  /** A request or an answer arrived. */
  asked(at: VirtualComm, message: unknown): void;
}

/**
 * `"lonely"`: only the scheduler can reach it. `"mute"`: it takes requests for results, and never answers.
 */
type Trouble = "none" | "lonely" | "mute";

/** The faults of one run. */
export class RandomFaults implements Faults {
  readonly world: World;
  readonly hasChannels: boolean;
  /** Workers that nobody can dial, with what becomes of an attempt. */
  readonly firewalls: Map<SimulatedProcess, "is refused" | "is not answered"> = new Map();
  /** Who watches. */
  observer: Observer | undefined;
  /** Whether no more faults are made. */
  isPeaceful = false;
  readonly #profile: Profile;
  readonly #parts: Parts;
  readonly #troubles: Map<SimulatedProcess, Trouble> = new Map();

  /** Faults as `profile` says, and those of `parts`. */
  constructor(world: World, profile: Profile, parts: Parts) {
    this.world = world;
    this.#profile = profile;
    this.#parts = parts;
    this.hasChannels = profile.relayed > 0;
  }

  delay(): number {
    return this.world.delay(this.#profile.latency);
  }

  isCut(): boolean {
    return false;
  }

  alter(from: VirtualComm, message: unknown): unknown {
    const { role, peerRole } = from;
    check(role.emulation === undefined || !isRecord(message) || message["op"] !== "relay", () => {
      return `${role.name} was given the address of a relayed worker, which Python can't dial`;
    });
    if (isBatch(message)) {
      const batch: unknown[] = message.flatMap((one) => this.#alterOne(role, peerRole, one));
      this.observer?.sent(role, peerRole, batch);
      return batch.length === 0 ? undefined : batch;
    }
    if (role.kind !== "worker" || !isRecord(message)) return message;
    if ("data" in message && this.#troubleOf(role) === "mute") return undefined;
    const isGather = peerRole.kind === "worker" && message["op"] === "get_data";
    if (!(isGather || "data" in message) || !this.#happens(this.#profile.gatherFailures)) return message;
    if (isGather && this.world.random.chance(0.3)) return { ...message, keys: "damaged" };
    if (isGather || this.world.random.chance(0.3)) this.world.schedule(0, () => from.cut());
    return message;
  }

  arrived(at: VirtualComm, message: unknown): void {
    const { role, peerRole } = at;
    if (!isBatch(message)) {
      if (isRecord(message) && "op" in message) {
        this.world.note(`${peerRole.name}>${role.name} asks ${briefly(message)}`);
      }
      this.observer?.asked(at, message);
      return;
    }
    this.world.note(`${peerRole.name}>${role.name} ${message.map(briefly).join("; ")}`);
    this.observer?.arrived(peerRole, role, message);
  }

  losesEnd(_comm: VirtualComm): boolean {
    return this.#happens(this.#profile.lostEnds);
  }

  dial(from: SimulatedProcess, to: SimulatedProcess): "works" | "is refused" | "is not answered" {
    const firewall = this.firewalls.get(to);
    if (firewall !== undefined) return firewall;
    if (to.kind !== "worker" || from.kind === "scheduler") return "works";
    // A worker behind a firewall that drops packets reaches no other worker either, so it needs the relay.
    if (this.firewalls.get(from) === "is not answered" && to.emulation === undefined) {
      return "is not answered";
    }
    if (this.#troubleOf(to) === "lonely") return "is refused";
    if (!this.#happens(this.#profile.gatherFailures * 0.5)) return "works";
    return this.world.random.chance(0.7) ? "is refused" : "is not answered";
  }

  /** What is wrong with a worker from its beginning to its end, and the scheduler can't see. */
  #troubleOf(worker: SimulatedProcess): Trouble {
    const known = this.#troubles.get(worker);
    if (known !== undefined) return known;
    const { random } = this.world;
    const trouble = !random.chance(this.#profile.unreachable)
      ? "none"
      : random.chance(0.6)
      ? "lonely"
      : "mute";
    this.#troubles.set(worker, trouble);
    if (trouble !== "none") this.world.note(`${worker.name} is ${trouble}`);
    return trouble;
  }

  /** Whether workers can fetch from some worker. If not, a task has to run where its inputs are. */
  canShare(workers: Iterable<SimulatedProcess>): boolean {
    for (const worker of workers) if (this.#troubleOf(worker) === "none") return true;
    return false;
  }

  isSlow(): boolean {
    return this.world.random.chance(this.#profile.slowConnections);
  }

  #happens(share: number): boolean {
    return !this.isPeaceful && this.world.random.chance(share);
  }

  #alterOne(from: SimulatedProcess, to: SimulatedProcess, message: unknown): readonly unknown[] {
    const { random } = this.world;
    if (to.kind === "worker") return this.#parts.toWorker(message as WorkerCommand, random);
    if (to.kind === "client") return this.#parts.toClient(message as ClientReport, random);
    if (from.kind === "worker") return this.#parts.fromWorker(message as WorkerStreamMessage, random);
    return this.#parts.fromClient(message as ClientStreamMessage, random);
  }
}
