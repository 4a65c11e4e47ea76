/**
 * Programs scatter, use and release the same few values, while copies are made, moved and dropped. A value
 * and an order to free it come to a worker by different connections, so some ways are slow. No worker dies:
 * nothing may be lost, stall, or be left over.
 */

import { assertEquals } from "@std/assert";
import { Random } from "../../internal/random.ts";
import type { Client, Future } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";

/** Races are rare. Some of these seeds meet one; try some hundreds after a change to how values are freed. */
const SEEDS = Array.from({ length: 12 }, (_, i) => 35 + i);
/** Values that each program scatters, one after the other. */
const ROUNDS = 10;
/** These stay, so that values and tasks can be bound to them. */
const STAYING = ["w1", "w2"];
const MEMBERS = ["scheduler", "client", "client-2", "client-3", ...STAYING, "w3"];
/** In the cluster's time. It is less than any time after which a role gives up, and tries another way. */
const IN_TIME = { timeout: "8s" } as const;

/** One run, in which the seed decides everything. */
class Run {
  readonly #cluster: TestCluster;
  readonly #random: Random;
  /** Number of different values. */
  readonly #values: number;
  /** Longest pause of a program, in milliseconds. */
  readonly #stepMs: number;
  #tasks = 0;
  #isOver = false;

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
    this.#random = new Random(cluster.seed);
    this.#values = this.#random.pick([1, 2]);
    this.#stepMs = this.#random.pick([5, 20, 60]);
  }

  async play(): Promise<void> {
    const [cluster, random] = [this.#cluster, this.#random];
    const outsider = await cluster.connectClient({ directToWorkers: false });
    const clients = [cluster.client, outsider, await cluster.connectClient()];
    for (let ways = 0; ways < 4; ways++) {
      const [one, other] = [random.pick(MEMBERS), random.pick(MEMBERS)];
      if (one !== other) cluster.slowDown(one, { latency: random.pick([10, 40, 100]) }, other);
    }
    const programs = Promise.all(clients.map((client) => this.#program(client)));
    await Promise.all([programs.finally(() => this.#isOver = true), this.#dropCopies(), this.#retire()]);
    await cluster.advance("2s");
    assertEquals(Object.values(await cluster.client.hasWhat()).flat(), [], "all was released");
  }

  async #program(client: Client): Promise<void> {
    const random = this.#random;
    for (let round = 0; round < ROUNDS; round++) {
      const value = random.below(this.#values);
      const where = random.pick([{}, { broadcast: true }, { broadcast: 2 }, this.#onOneWorker()]);
      {
        using future = await client.scatter(value, { ...where, ...IN_TIME });
        for (let uses = random.below(3); uses > 0; uses--) {
          await this.#pause();
          await this.#use(client, future, value);
        }
        assertEquals(future.status, "finished");
      }
      await this.#pause(2);
    }
  }

  async #use(client: Client, future: Future<number>, value: number): Promise<void> {
    const use = this.#random.pick(["fetch", "compute", "compute", "abandon", "replicate", "rebalance"]);
    if (use === "fetch") return assertEquals(await future.result(IN_TIME), value);
    if (use === "replicate") return await client.replicate([future], IN_TIME);
    if (use === "rebalance") return await client.rebalance([future], IN_TIME);
    using task = client.with(this.#onOneWorker()).submit((x: number, _: number) => x, future, this.#tasks++);
    if (use === "abandon") await this.#pause();
    else assertEquals(await task.result(IN_TIME), value);
  }

  async #dropCopies(): Promise<void> {
    while (!this.#isOver) {
      await this.#pause(4);
      await this.#cluster.client.memoryManager("run_once");
    }
  }

  /** Replaces the third worker a few times. */
  async #retire(): Promise<void> {
    for (let name = "w3", times = 0; times < 3 && !this.#isOver; times++) {
      await this.#pause(20);
      await this.#cluster.client.retireWorkers({ names: [name] }, IN_TIME);
      name = await this.#cluster.addWorker();
    }
  }

  #onOneWorker(): { workers: string[] } {
    return { workers: [this.#random.pick(STAYING)] };
  }

  #pause(steps = 1): Promise<void> {
    return this.#cluster.advance(this.#random.next() * this.#stepMs * steps);
  }
}

for (const seed of SEEDS) {
  Deno.test(`Values that are scattered and released over and over are never lost (seed ${seed})`, async () => {
    await using cluster = await TestCluster.start({ seed, nWorkers: 3, taskDuration: 5 });
    await new Run(cluster).play();
  });
}
