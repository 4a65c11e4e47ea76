import { assert, assertEquals, assertMatch, assertNotEquals, assertRejects } from "@std/assert";
import { systemClock } from "../../internal/async/clock.ts";
import type { WorkerCommand } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import { parseProfile } from "../support/simulation/profile.ts";
import { SERIES } from "../support/simulation/seeds.ts";
import { Parts } from "../support/simulation/setting.ts";
import { runSimulation, Simulation } from "../support/simulation/simulation.ts";
import { SimulationFailure } from "../../testing/world/world.ts";
import { gateSample } from "../../tools/common/commit_sample.ts";

class LostOrders extends Parts {
  override toWorker(message: WorkerCommand): readonly WorkerCommand[] {
    return message.op === "compute-task" ? [] : [message];
  }
}

Deno.test("Simulation is deterministic for a given seed", async () => {
  for (const seed of [1, 2, 3, 77]) {
    const first = new Simulation({ seed });
    const second = new Simulation({ seed });
    assertEquals(await first.run(), await second.run());
    assertEquals(first.lines, second.lines);
    assert(first.lines.length > 0);
  }
});

Deno.test("Simulation behaves differently for a different seed", async () => {
  assertNotEquals((await runSimulation({ seed: 1 })).digest, (await runSimulation({ seed: 2 })).digest);
});

/** Ways to time, chance and timers of this machine, each of which fails. */
function forbidMachine(): Disposable {
  const forbid = (what: string) => () => {
    throw new Error(`A simulated role uses ${what} of the machine`);
  };
  const { setTimeout, setInterval } = globalThis;
  const { now } = Date;
  const { random } = Math;
  const { randomUUID, getRandomValues } = crypto;
  const read = performance.now;
  const clock = { ...systemClock };
  for (const name of Object.keys(clock)) Reflect.set(systemClock, name, forbid(`systemClock.${name}`));
  Object.assign(globalThis, { setTimeout: forbid("setTimeout"), setInterval: forbid("setInterval") });
  Date.now = forbid("Date.now");
  Math.random = forbid("Math.random");
  performance.now = forbid("performance.now");
  crypto.randomUUID = forbid("randomUUID");
  crypto.getRandomValues = forbid("getRandomValues");
  return {
    [Symbol.dispose]: () => {
      Object.assign(globalThis, { setTimeout, setInterval });
      Object.assign(crypto, { randomUUID, getRandomValues });
      Object.assign(systemClock, clock);
      Date.now = now;
      Math.random = random;
      performance.now = read;
    },
  };
}

Deno.test("Simulation uses no real clock, timer or randomness", async () => {
  for (let seed = 1; seed <= 30; seed++) {
    const simulation = new Simulation({ seed });
    using _forbidden = forbidMachine();
    await simulation.run();
  }
});

Deno.test("Simulation fails in the same way for the same seed, and shows how to reproduce the failure", async () => {
  const fail = () => runSimulation({ seed: 6, steps: 30, parts: new LostOrders() });
  const { message } = await assertRejects(fail, SimulationFailure);
  assertEquals((await assertRejects(fail, SimulationFailure)).message, message);
  assertMatch(message, /^Seed 6 fails: SimulationFailure: It does not come to an end/);
  assertMatch(message, /^Again: deno task simulate --seed 6 --runs 1 --steps 30$/m);
});

Deno.test("Simulation reports the profile with which it failed", async () => {
  const profile = { churn: 0.5, workerSaturation: Infinity };
  const fail = () => runSimulation({ seed: 6, steps: 30, profile, parts: new LostOrders() });
  const { message } = await assertRejects(fail, SimulationFailure);
  assertEquals(parseProfile(/^Again: .* --profile (\S+)$/m.exec(message)?.[1] ?? ""), profile);
});

for (const { what, options, tested } of SERIES) {
  Deno.test(`Simulation finds nothing wrong ${what}`, async () => {
    const seeds = Array.from({ length: tested }, (_, i) => i + 1);
    for (const seed of gateSample(seeds, 5)) await runSimulation({ ...options, seed });
  });
}

Deno.test("Simulation relays workers, and breaks their tunnels", async () => {
  const profile = { relayed: 1, relayFaults: 0.5, pythonShare: 0, latency: 0.0003, firstMap: 10 };
  const { relayedWorkers, relayFaults } = await runSimulation({ seed: 1, profile });
  assert(relayedWorkers >= 2 && relayFaults >= 2, `${relayedWorkers} workers, ${relayFaults} faults`);
});

Deno.test("Simulation finds nothing wrong with a thousand workers of both languages", async () => {
  const profile = { pythonShare: 0.3, churn: 0.5, pauses: 2, graphFailures: 0, firstMap: 1000, breadth: 4 };
  const { transitions } = await runSimulation({ seed: 4, steps: 15, workers: 1000, profile });
  assert(transitions > 2000, `Only ${transitions} transitions: the workers do little`);
});

Deno.test("A suspect that waits for a worker is rerouted if that worker can't fetch its input", async () => {
  const report = await runSimulation({
    seed: 2,
    steps: 80,
    profile: { parts: 0.6, impure: 0.4, churn: 0.7 },
  });
  assert(report.transitions > 0);
});
