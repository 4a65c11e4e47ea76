/** Actors in virtual time, while workers die, freeze and are cut off. */

import { assertEquals, assertInstanceOf, assertMatch, assertRejects } from "@std/assert";
import { ActorLostError, Config } from "../../mod.ts";
import { PLANTED_ACTOR_BUGS } from "../support/simulation/planted/planted_actor_bugs.ts";
import { simulateActors } from "../support/simulation/actors.ts";
import { SimulationError, TestCluster } from "../../testing.ts";

const SEEDS = 60;

Deno.test("Actors answer calls in order, or fail them with a specific error, whatever happens to their workers", async () => {
  await simulateActors({ runs: SEEDS });
});

Deno.test("Actors that share threads also answer calls in order, or fail them with a specific error", async () => {
  const config = new Config().with({ "distributed.worker.actor-threads": 0 });
  await simulateActors({ runs: SEEDS, nWorkers: 2, config });
});

Deno.test("An actor that was temporarily unreachable answers again, and has kept its state", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  using actor = await cluster.client.actor((count: number) => ({ add: (by: number) => count += by }), 1);
  assertEquals(await actor.add(1), 2);
  cluster.partition("client", "w1");
  await assertRejects(() => actor.add(10), ActorLostError, '"add"');
  cluster.heal();
  assertEquals(await actor.add(1), 3);
});

for (const retries of [0, 1]) {
  Deno.test(`An actor that is lost before its client learns of it, with ${retries} retries`, async () => {
    await using cluster = await TestCluster.start({ nWorkers: 2 });
    const making = cluster.client.with({ retries, workers: ["w1"], allowOtherWorkers: true })
      .actor(async () => {
        await new Promise((resolve) => setTimeout(resolve, 200));
        return { one: () => 1 };
      });
    const outcome = making.then((actor) => actor.one()).catch((error) => error);
    await cluster.advance(100);
    cluster.partition("client", "scheduler");
    await cluster.advance(500);
    cluster.killWorker("w1");
    await cluster.advance(500);
    cluster.heal();
    if (retries === 0) assertInstanceOf(await outcome, ActorLostError);
    else assertEquals(await outcome, 1);
  });
}

for (const { name, sign, plant } of PLANTED_ACTOR_BUGS) {
  Deno.test(`Simulation finds that ${name}`, async () => {
    using _bug = plant();
    const error = await assertRejects(() => simulateActors({ runs: SEEDS }), SimulationError);
    assertMatch(error.message, sign);
  });
}
