/** Programs on many test clusters: those that can't stand a fault are found, with the fewest faults. */

import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import type { Client } from "../mod.ts";
import { simulate, SimulationError, type TestCluster } from "../testing.ts";

/** What tasks change outside of the cluster; they find it as they would find a database. */
const accounts = { balance: 0, transfers: new Set<number>() };
Object.assign(globalThis, { accounts });

async function total(client: Client, numbers: number[]): Promise<number> {
  const squares = client.map((x: number) => x * x, numbers);
  return await client.submit((xs: number[]) => xs.reduce((a, b) => a + b, 0), squares).result();
}

Deno.test("simulate passes a program that tolerates all faults", async () => {
  let faults = 0;
  await simulate(async (cluster) => {
    for (let i = 0; i < 5; i++) {
      assertEquals(await total(cluster.client, [i, 1, 2, 3, 4, 5, 6, 7, 8, 9]), 285 + i * i);
    }
    faults += cluster.faults.length;
  }, { runs: 40 });
  assert(faults > 40, `${faults} faults in 40 runs`);
});

Deno.test("simulate finds a task that is not idempotent, and the one fault that shows it", async () => {
  const pay = async ({ client }: TestCluster) => {
    accounts.balance = 0;
    const payments = client.map((amount: number) => {
      Reflect.get(globalThis, "accounts").balance += amount;
    }, [1, 2, 3, 4, 5, 6, 7, 8]);
    await client.gather(payments);
    assertEquals(accounts.balance, 36);
  };
  const error = await assertRejects(() => simulate(pay, { faults: { every: "200ms" } }), SimulationError);
  assertEquals(error.faults.length, 1);
  assertStringIncludes(error.message, `These faults suffice: worker "${error.faults[0]?.worker}"`);

  // The call that the message names.
  const [, options = ""] = /^Again: simulate\(program, (.*)\)$/m.exec(error.message) ?? [];
  const again = await assertRejects(() => simulate(pay, (0, eval)(`(${options})`)), SimulationError);
  assertEquals([again.seed, again.faults], [error.seed, error.faults]);

  // The same with a name for each transfer.
  await simulate(async ({ client }) => {
    accounts.balance = 0;
    accounts.transfers.clear();
    const payments = client.map((amount: number) => {
      const known = Reflect.get(globalThis, "accounts");
      if (!known.transfers.has(amount)) known.balance += amount;
      known.transfers.add(amount);
    }, [1, 2, 3, 4, 5, 6, 7, 8]);
    await client.gather(payments);
    assertEquals(accounts.balance, 36);
  }, { faults: { every: "200ms" }, runs: 30 });
});

Deno.test("simulate says when no fault is needed for a failure", async () => {
  const error = await assertRejects(() =>
    simulate(() => {
      throw new RangeError("wrong");
    }, { runs: 3 }), SimulationError);
  assertStringIncludes(error.message, "seed 1: RangeError: wrong\nNo fault is needed");
  assert(error.cause instanceof RangeError);
});
