import { assert, assertEquals } from "@std/assert";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { runToEnd } from "../../tests/support/processes.ts";
import { GcTrigger } from "./gc_trigger.ts";

/** Runs 40 rounds that each create a result, and returns those that triggered a collection. */
function collections(program: "keeps" | "drops" | "releases", mib: number, restsUntil = 0): number[] {
  const retries: number[] = [];
  let [round, oldest] = [0, 0];
  const results = new GcTrigger((key) => Number(key) >= oldest, {
    get count() {
      return retries.length;
    },
    request() {
      if (round < restsUntil) return;
      if (program === "drops") oldest = round;
      retries.push(round);
    },
  });
  while (++round <= 40) {
    if (program === "releases") oldest = round;
    results.add(String(round) as Key, mib * 2 ** 20);
  }
  return retries;
}

Deno.test("GcTrigger collects when results have grown by a quarter, and never for a program that releases them", () => {
  assertEquals(collections("keeps", 1000), [4, 9, 14, 19, 25, 33]);
  assertEquals(collections("keeps", 1000, 6), [6, 11, 16, 22, 29, 39]);
  assertEquals(collections("drops", 16), [8, 17, 26, 35]);
  assertEquals(collections("drops", 1), []);
  assertEquals(collections("releases", 1000), []);
});

Deno.test("GcTrigger limits a loop's garbage to a fraction of a large held data set", () => {
  let [count, oldest, most] = [0, 100, 0];
  const results = new GcTrigger((key) => Number(key) < 100 || Number(key) >= oldest, {
    get count() {
      return count;
    },
    request: () => void count++,
  });
  for (let key = 0; key < 500; key++) {
    const before = count;
    results.add(String(key) as Key, 8 * 2 ** 20);
    most = Math.max(most, key - oldest);
    if (count > before) oldest = Math.max(oldest, key);
  }
  assert(most <= 35, `${most} dropped results beside 100`);
});

Deno.test("GcTrigger sums small results, and checks only a few of their keys", () => {
  const collectionsOf = (isKept: boolean) => {
    const asked = new Set<Key>();
    const collector = { count: 0, request: () => void collector.count++ };
    const results = new GcTrigger((key) => (asked.add(key), isKept), collector);
    for (let key = 0; key < 100_000; key++) results.add(String(key) as Key, 2000);
    assert(asked.size < 4000, `${asked.size} keys`);
    return collector.count;
  };
  assertEquals([collectionsOf(true), collectionsOf(false)], [1, 0]);
});

Deno.test("GcTrigger frees a loop's earlier results, unless a setting turns it off", async () => {
  const program = `import { Client, Config, LocalCluster } from "${import.meta.resolve("../../mod.ts")}";
    await using cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1, processes: true });
    for (const collects of [false, true]) {
      const config = new Config().with({ "distributed.client.collect-garbage": collects }, "a test");
      await using client = await Client.connect(cluster.schedulerAddress, { security: cluster.security, config });
      const futures = [];
      const add = async (i) => {
        futures.push(client.submit((i) => new Uint8Array(2 ** 25 + i), i, collects));
        await futures.at(-1).exception();
      };
      for (let i = 0; i < 3; i++) await add(i);
      gc(); // so that V8 would not collect by itself
      futures.length = 0;
      await add(3);
      const held = async () => Object.values(await client.hasWhat()).flat().length;
      const polls = collects ? 100 : 10;
      for (let i = 0; i < polls && await held() === 4; i++) await new Promise((go) => setTimeout(go, i * 5));
      console.log(String(await held() < 4));
    }`;
  const { stdout, stderr } = await runToEnd({
    command: [
      Deno.execPath(),
      "eval",
      "--v8-flags=--no-memory-reducer,--expose-gc",
      program,
    ],
  });
  assertEquals(stdout, "false\ntrue\n", stderr);
});
