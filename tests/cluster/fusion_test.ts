/** Chains of delayed tasks that run as one task. Their results must be those of separate tasks. */

import {
  assert,
  assertEquals,
  assertInstanceOf,
  assertMatch,
  assertNotEquals,
  assertThrows,
} from "@std/assert";
import * as fc from "fast-check";
import { Client, Config, currentTask, type Delayed, delayed, readOnly, TaskError } from "../../mod.ts";
import { remoteModule, workerClient } from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { LogWatch } from "../support/logs.ts";

const FUSED = { fuse: true };
const PURE = { pure: true };
/** Arrays of this length are in shared memory, which is used again. */
const LENGTH = 20_000;

const split = delayed(function split(text: string, separator: string) {
  return text.split(separator);
}, PURE);
const count = delayed(function count(items: readonly unknown[]) {
  return items.length;
}, PURE);
/** Counts its calls in the only thread of the cluster. */
const tally = (_?: unknown) => (globalThis as Tally).calls = ((globalThis as Tally).calls ?? 0) + 1;
type Tally = { calls?: number };

Deno.test("Fused chains", async (t) => {
  await using cluster = await startCluster({ nWorkers: 0 });
  await cluster.addWorker({ config: { "distributed.worker.log-arguments": true } });
  const { client, scheduler, security } = cluster;

  await t.step("run as one task, whose key names the steps", async () => {
    const keyOf = delayed(function tell(size: number) {
      return [size, currentTask().key];
    });
    const future = client.compute(keyOf(count(split("a b c", " "))), FUSED);
    assertMatch(future.key, /^fused_split_count_tell-[0-9a-f]{32}$/);
    assertEquals(await future.result(), [3, future.key]);
  });

  await t.step("can be enabled in graph, persist and Delayed.compute, and by Dask's setting", async () => {
    const ownKey = delayed((_: unknown) => currentTask().key, PURE);
    const last = ownKey(split("a b", " "));
    const twoKeys = delayed((first: string) => first === currentTask().key)(ownKey(0));
    const { named } = client.graph({ named: twoKeys }, FUSED);
    assertEquals([named.key.split("-")[0], await named.result()], ["named", true]);
    assertMatch(await client.persist(last, FUSED).compute(), /^fused_/);
    assertMatch(await last.compute(FUSED), /^fused_/);
    assertMatch(await last.compute(), /^lambda-/);
    const config = new Config().with({ "optimization.fuse.delayed": true });
    await using fusing = await Client.connect(scheduler.address, { config, ...security && { security } });
    assertMatch(fusing.compute(last).key, /^fused_/);
    assertMatch(fusing.compute(last, { fuse: false }).key, /^lambda-/);
  });

  await t.step(
    "accept inputs, and pass each result at its position in the next step's arguments",
    async () => {
      const pair = delayed((a: number, b: number) => [a, b]);
      const wrap = delayed((all: { at: Date; one: number[]; more: Map<string, number[]> }) => all);
      const first = pair(await client.scatter(1), count([0, 0]));
      const given = { at: new Date(5), one: first, more: new Map([["k", first]]) };
      const expected = { at: new Date(5), one: [1, 2], more: new Map([["k", [1, 2]]]) };
      assertEquals(await wrap(given).compute(FUSED), expected);
    },
  );

  await t.step("give each step its own copy of its arguments", async () => {
    const grow = delayed((list: number[], before: number) => 10 * before + list.push(0));
    const list = [0];
    assertEquals(await grow(list, grow(list, grow(list, 0))).compute(FUSED), 222);
  });

  await t.step("wait for asynchronous steps, and import modules", async () => {
    const url = "data:text/javascript,export const twice = (x) => 2 * x";
    const twice = delayed(remoteModule<{ twice(x: number): number }>(url).twice);
    const later = delayed((x: number) => new Promise<number>((done) => setTimeout(done, 0, x + 1)));
    assertEquals(await twice(later(twice(later(count([0]))))).compute(FUSED), 10);
  });

  await t.step("give a step that may access `buffer` an array with its own ArrayBuffer", async () => {
    const rest = delayed((length: number) => Uint8Array.from({ length }, (_, i) => i).subarray(8));
    const first = delayed((bytes: Uint8Array) => new DataView(bytes.buffer).getUint8(0));
    assertEquals(await client.gather(client.compute([first(rest(16)), first(rest(1e6))], FUSED)), [8, 8]);
    const offset = delayed((bytes: Uint8Array) => bytes.byteOffset);
    assertEquals(await client.gather(client.compute([offset(rest(16)), offset(rest(1e6))], FUSED)), [0, 0]);
  });

  await t.step("accept a small table as an argument of a later step", async () => {
    const table = Array.from({ length: 1000 }, (_, id) => ({ id, at: new Date(id) }));
    const find = delayed((rows: typeof table, index: number) => [rows[index], currentTask().key]);
    const future = client.compute(find(table, count([0, 0])), FUSED);
    assertEquals(await future.result(), [table[2], future.key]);
    assertMatch(future.key, /^fused_/);
  });

  await t.step("keep the same key for one impure task, and get a new key for the next call", () => {
    const impure = delayed(() => "a b", { pure: false });
    const chainOf = (text: Delayed<string>) => client.compute(count(split(text, " ")), FUSED).key;
    const text = impure();
    assertEquals(chainOf(text), chainOf(text));
    assertNotEquals(chainOf(text), chainOf(impure()));
  });

  await t.step("fail with the error and source line of the failing step", async () => {
    const fail = delayed(function refuse(size: number): number[] {
      throw new RangeError(`${size} are too many`);
    });
    using log = new LogWatch();
    const future = client.compute(count(fail(count([0, 0]))), FUSED);
    const error = await future.exception();
    assertInstanceOf(error, TaskError);
    assertEquals([error.key, error.name, error.message], [future.key, "RangeError", "2 are too many"]);
    assertMatch(error.stack ?? "", /at refuse \(.*fusion_test\.ts:\d+/);
    assert(!error.stack?.includes("fused_function.ts"), error.stack);
    assertMatch(log.lines.join("\n"), /Arguments: \[\[0,0\]\], then \[null\], then \[null\]\n/);
  });

  await t.step("start no further steps once cancelled", async () => {
    const wait = delayed(async () => {
      const { signal } = currentTask();
      {
        await using inner = await workerClient({ secede: false });
        await inner.event("begun").set();
      }
      if (!signal.aborted) await new Promise((done) => signal.addEventListener("abort", done));
    });
    const before = await client.submit(tally, "before").result();
    const future = client.compute(delayed(tally)(wait()), FUSED);
    await client.event("begun").wait();
    await future.cancel();
    assertEquals(await client.submit(tally, "after").result(), before + 1);
  });

  await t.step("reject a released Future, and report its position in the step's arguments", async () => {
    const gone = await client.scatter("gone");
    gone.release();
    assertThrows(() => client.compute(count(split("a b", gone)), FUSED), TypeError, '"args[1]"');
  });

  await t.step("do not let a step modify a shared input", async () => {
    const table = await client.scatter({ column: new Float64Array(LENGTH), names: ["a"] });
    type Table = { column: Float64Array; names: string[] };
    const change = delayed(({ column, names }: Table, i: number) => (column[0] = names.push(`${i}`)));
    for (const pass of [(one: Table, _: number) => one, readOnly((one: Table, _: number) => one)]) {
      const own = delayed((one: Table, _: number) => one);
      const chains = [0, 1, 2].flatMap((i) => [
        change(delayed(pass)(table, i), i),
        change(delayed(pass)(own(table, 10 + i), i), i),
      ]);
      assertEquals(await client.gather(client.compute(chains, FUSED)), [2, 2, 2, 2, 2, 2]);
    }
    assertEquals((await table.result()).column[0], 0);
  });
});

Deno.test("A fused chain continues after an actor call, whichever task ran before it", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  await using actor = await client.actor(() => ({ one: () => 1 }));
  const fail = () => new Promise(() => setTimeout(() => Promise.reject(new Error("stray")), 200));
  const failing = client.submit(fail);
  const call = delayed((given: typeof actor) => given.one());
  assertEquals(await delayed((x: number) => x + 1)(call(actor)).compute(FUSED), 2);
  await failing.exception();
});

Deno.test("A fused chain frees the inputs and results of its earlier steps", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  await cluster.addWorker({ threadHeap: "200MB" });
  const { client } = cluster;
  const make = (length: number) => new Array<number>(length).fill(1); // 88 MB
  const measure = delayed((list: number[]) => list.fill(0, 0, 1).length);
  const work = delayed((length: number) => {
    const parts = [];
    while (parts.length < 1.5 * length / 1e5) parts.push(new Array(1e5).fill(1));
    return parts.length;
  });
  const later = delayed(async (length: number) => new Array<number>(await length).fill(1));
  for (const list of [client.submit(make, 11e6), later(11e6)]) {
    assertEquals(await work(measure(list)).compute(FUSED), 165);
  }
});

type Parts = { first: Float64Array; second?: Float64Array };
type Value = Float64Array | Parts;

/** Steps from an array to an array. The first ones are on the allow-list. */
const ARRAY_STEPS: readonly ((array: Float64Array) => Value | Promise<Value>)[] = [
  (array) => {
    const next = new Float64Array(array.length - 1); // often shorter than its memory
    for (let i = 0; i < next.length; i++) next[i] = (next[i] as number) + (array[i] as number) + 1;
    return next;
  },
  (array) => array,
  (array) => array.subarray(1),
  (array) => array.map((x, i) => x + i % 3),
  (array) => ({ first: new Float64Array(array.length).fill(5), second: array }),
  (array) => array.fill(2, 0, 100),
  (array) => new Float64Array(array.buffer).fill(3, 0, 50), // all of the memory, which must be its own
  (array) => new Promise((done) => setTimeout(() => done(array.reverse()))),
];

/** Steps back to an array. */
const JOINS: readonly ((parts: Parts) => Float64Array)[] = [
  ({ first, second = first }) => {
    const sum = new Float64Array(first.length);
    for (let i = 0; i < sum.length; i++) sum[i] = (first[i] as number) + (second[i] as number);
    return sum;
  },
  ({ first, second = first }) => new Float64Array(second.buffer).fill(first[0] as number, 0, 10),
];

Deno.test("Fused chains of array operations give the same results as separate tasks", async () => {
  await using _cluster = await startCluster({ nWorkers: 1 });
  const make = delayed((length: number) => new Float64Array(length).fill(1), { pure: false });
  const choices = fc.array(fc.tuple(fc.nat(ARRAY_STEPS.length - 1), fc.nat(JOINS.length - 1)), {
    minLength: 3,
  });
  const property = fc.property(choices, async (chosen) => {
    let last = make(LENGTH) as Delayed<never>;
    for (const [step, join] of chosen) {
      last = delayed(ARRAY_STEPS[step] as never as (array: never) => never)(last);
      if (step === 4) last = delayed(JOINS[join] as never as (parts: never) => never)(last);
    }
    const [fused, apart] = [await last.compute(FUSED), await last.compute()] as Float64Array[];
    return fused?.length === apart?.length && fused?.every((x, i) => x === apart?.[i]);
  });
  await fc.assert(property, { numRuns: 60 });
});
