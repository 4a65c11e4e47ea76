/** Programs that cancel, release and submit again: each Future must end as a local evaluation predicts. */

import { assertEquals, assertThrows } from "@std/assert";
import { gateSample } from "../../tools/common/commit_sample.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { runOnCluster } from "../support/programs/clients.ts";
import { runOnMachines } from "../support/programs/machines.ts";
import type { Outcome } from "../support/programs/oracle.ts";
import { makeProgram, type Program } from "../support/programs/program.ts";

/** More of them by `deno task simulate programs`. */
const SEEDS = gateSample(Array.from({ length: 2000 }, (_, i) => i + 1), 4);
const LIVE_SEEDS = gateSample(Array.from({ length: 30 }, (_, i) => i + 1), 3);

/** `a = inc(1); b = dbl(a)`, then `a` is cancelled, and all is submitted again, with `inc(b)`. */
const AGAIN: Program = {
  seed: 0,
  clients: 1,
  steps: [
    { do: "submit", client: 0, fn: "inc", args: [1] },
    { do: "submit", client: 0, fn: "dbl", args: [{ future: 0 }] },
    { do: "wait", future: 1, outcome: 4 },
    { do: "cancel", client: 0, futures: [0], force: false, isAwaited: true },
    { do: "submit", client: 0, fn: "inc", args: [1] },
    { do: "submit", client: 0, fn: "dbl", args: [{ future: 2 }] },
    { do: "submit", client: 0, fn: "inc", args: [{ future: 3 }] },
  ],
  outcomes: new Map<number, Outcome>([[0, "cancelled"], [1, "cancelled"], [2, 2], [3, 4], [4, 5]]),
};

Deno.test("A program's Futures are cancelled only by events that follow their submission", async () => {
  runOnMachines(AGAIN);
  await using cluster = await startCluster();
  const clients = [cluster.client];
  await runOnCluster(AGAIN, { clients, loseWorker: () => Promise.resolve() });
  // Without waiting for the cancellation, too.
  const steps = AGAIN.steps.map((step) => step.do === "cancel" ? { ...step, isAwaited: false } : step);
  await runOnCluster({ ...AGAIN, steps }, { clients, loseWorker: () => Promise.resolve() });
});

Deno.test("A program with an unexpected outcome is reported with all its steps", () => {
  const outcomes = new Map([[4, 6]]);
  assertThrows(() => runOnMachines({ ...AGAIN, outcomes }), Error, "Future 4 is 5");
});

Deno.test(`The Futures of ${SEEDS.length} random programs have the expected outcomes on the state machines`, () => {
  for (const seed of SEEDS) runOnMachines(makeProgram(seed));
});

Deno.test(`The Futures of ${LIVE_SEEDS.length} random programs have the expected outcomes on a cluster`, async () => {
  await using cluster = await startCluster();
  const clients = [cluster.client, await cluster.connect(), await cluster.connect()];
  const loseWorker = async () => {
    await cluster.addWorker();
    await cluster.workers.at(-2)?.close();
  };
  for (const seed of LIVE_SEEDS) await runOnCluster(makeProgram(seed), { clients, loseWorker });
  let held: unknown[] = [];
  // Releases may wait for other messages, until their client asks for something.
  for (const client of clients) held = Object.values(await client.hasWhat()).flat();
  assertEquals(held, []);
});
