/** Injects planned faults into a test cluster, and undoes them after their duration. */

import type { Way } from "./network_conditions.ts";
import type { TestClusterEngine } from "./test_cluster_engine.ts";
import { type Fault, FAULT_WORDS } from "./faults.ts";

/** Factor by which a `"slow"` fault raises latency and lowers bandwidth. */
const SLOWNESS = 1000;

/** Injects the faults of one cluster. */
export class FaultInjector {
  /** Faults that have happened. */
  readonly happened: Fault[] = [];
  readonly #engine: TestClusterEngine;
  readonly #faults: Iterator<Fault>;
  readonly #way: Way;
  readonly #start: number;

  /** Schedules the first fault. Fault times count from now. */
  constructor(engine: TestClusterEngine, faults: Iterator<Fault>, way: Way) {
    this.#engine = engine;
    this.#faults = faults;
    this.#way = way;
    this.#start = engine.world.now;
    this.#plan();
  }

  #plan(): void {
    const { value: fault, done = false } = this.#faults.next();
    if (done) return;
    const { world } = this.#engine;
    world.schedule(Math.max(this.#start + fault.at / 1000 - world.now, 0), () => {
      if (this.#engine.workers.has(fault.worker)) this.#happen(fault);
      this.#plan();
    });
  }

  #happen(fault: Fault): void {
    const { kind, worker, duration } = fault;
    const undo = this.#do(fault);
    this.happened.push(fault);
    this.#engine.note(`worker "${worker}" ${FAULT_WORDS[kind]} for ${duration} ms`);
    if (duration < Infinity) this.#engine.world.schedule(duration / 1000, undo);
  }

  /** Applies a fault. Returns a function that undoes it. */
  #do({ kind, worker }: Fault): () => void {
    const engine = this.#engine;
    const others = engine.names.filter((name) => name !== worker);
    switch (kind) {
      case "kill":
      case "vanish": {
        const spec = engine.killWorker(worker, kind === "vanish");
        return () => {
          if (!engine.names.includes(worker)) void engine.startWorker(spec);
        };
      }
      case "freeze":
        engine.setHalted(worker, true);
        return () => {
          if (engine.names.includes(worker)) engine.setHalted(worker, false);
        };
      case "partition":
        for (const other of others) engine.conditions.cut(worker, other);
        return () => {
          for (const other of others) engine.conditions.uncut(worker, other);
          engine.sendAgain();
        };
      case "slow": {
        const way = { latency: this.#way.latency * SLOWNESS, bandwidth: this.#way.bandwidth / SLOWNESS };
        for (const other of others) engine.conditions.setWay(worker, other, way);
        return () => {
          for (const other of others) engine.conditions.setWay(worker, other, undefined);
        };
      }
    }
  }
}
