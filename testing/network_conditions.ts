/** Network conditions of a test cluster: messages are never lost, but routes can be slow or partitioned. */

import { isRecord } from "../protocol/messages/types/field_validators.ts";
import { briefly, isBatch } from "./world/trace_format.ts";
import type { SimulatedProcess } from "./world/simulated_process.ts";
import type { VirtualComm } from "./world/virtual_comm.ts";
import type { Faults } from "./world/virtual_network.ts";
import type { World } from "./world/world.ts";

/** Latency and bandwidth of the route between two machines. */
export interface Way {
  /** Mean seconds that a message takes. */
  readonly latency: number;
  /** Bytes per second. */
  readonly bandwidth: number;
}

/** The current state of the network: which routes are slow or cut. */
export class NetworkConditions implements Faults {
  readonly world: World;
  readonly #normal: Way;
  readonly #slow: Map<string, Way> = new Map();
  readonly #cut: Set<string> = new Set();

  /** Creates a healthy network. */
  constructor(world: World, normal: Way) {
    this.world = world;
    this.#normal = normal;
  }

  /** Sets the speed of the route between two simulated processes; undefined restores the default. */
  setWay(one: string, other: string, way: Way | undefined): void {
    if (way === undefined) this.#slow.delete(pair(one, other));
    else this.#slow.set(pair(one, other), way);
  }

  /** Blocks all traffic between two simulated processes. */
  cut(one: string, other: string): void {
    this.#cut.add(pair(one, other));
  }

  /** Unblocks the traffic between two simulated processes. */
  uncut(one: string, other: string): void {
    this.#cut.delete(pair(one, other));
  }

  /** Restores all routes to their initial state. */
  heal(): void {
    this.#cut.clear();
    this.#slow.clear();
  }

  delay(from: SimulatedProcess, to: SimulatedProcess | undefined, bytes: number): number {
    const way = to === undefined ? this.#normal : this.#slow.get(pair(from.name, to.name)) ?? this.#normal;
    return this.world.delay(way.latency) + bytes / way.bandwidth;
  }

  isCut(from: SimulatedProcess, to: SimulatedProcess): boolean {
    return this.#cut.size > 0 && this.#cut.has(pair(from.name, to.name));
  }

  dial(from: SimulatedProcess, to: SimulatedProcess): "works" | "is not answered" {
    return this.isCut(from, to) ? "is not answered" : "works";
  }

  isSlow(): boolean {
    return false;
  }

  alter(_from: VirtualComm, message: unknown): unknown {
    return message;
  }

  arrived({ role, peerRole }: VirtualComm, message: unknown): void {
    const way = `${peerRole.name} > ${role.name}`;
    if (isBatch(message)) this.world.note(`${way}: ${message.map(briefly).join("; ")}`);
    else if (isRecord(message) && "op" in message) this.world.note(`${way}: asks ${briefly(message)}`);
  }

  losesEnd(): boolean {
    return false;
  }
}

function pair(one: string, other: string): string {
  return one < other ? `${one}\n${other}` : `${other}\n${one}`;
}
