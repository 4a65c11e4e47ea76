/**
 * What is sent of an outer variable, and objects that are also arguments. Each is compared with a local call.
 */

import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { from } from "../../bag.ts";
import { functionBody } from "../../client/functions/function_source.ts";
import { closure, delayed, FunctionSourceError, readOnly } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";

const textOf = (fn: () => unknown) => new TextDecoder().decode(functionBody(fn).body);

Deno.test("Only the properties that a function reads are sent, and its result is the same", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const password = ["s3", "cret"].join("");
  const config = {
    rate: 3,
    db: { host: "db", password, ports: [1, 2] },
    users: [{ name: "ann", password }],
    missing: undefined as { deep: number } | undefined,
    log: new WritableStream(),
    double: (x: number) => 2 * x,
    get twice() {
      return this.rate * 2;
    },
  };
  const hostOf = () => config.db.host;
  const pruned = [
    () => config.rate,
    () => [config["db"].ports.includes(2), config.db?.ports[config.rate - 2]],
    () => [config.users.length, config.users[0]?.name, config.missing?.deep],
    () => config.db && config.db.host,
    () => config.db ? typeof config.db : !config.users,
    () => config.double(config.twice),
    () => hostOf(),
    () => {
      const { rate = 1, db: { host } } = config;
      return [rate, host];
    },
  ];
  for (const fn of pruned as (() => unknown)[]) {
    assertEquals(await cluster.client.submit(fn).result(), fn(), String(fn));
    assert(!textOf(fn).includes(password), String(fn));
  }
  const shop = {
    net: 4,
    tax: 1,
    gross() {
      return this.net + this.tax;
    },
    tag(_: unknown) {
      return this.tax;
    },
  };
  const [point, bare] = [{ x: 1, y: 2 }, Object.create(null) as object];
  const [failure, path] = [new Error("no"), [] as number[]];
  const depth = () => path.length;
  const within = (steps: number[], look: () => number) => [steps.push(1), look(), steps.pop()];
  const whole = [
    () => failure.stack,
    () => within(path, depth),
    () => shop.gross(),
    () => shop?.gross?.(),
    () => shop.tag``,
    () => [point.x, "y" in point],
    () => [point.x, { ...point }],
    () => [point.x, { point }],
    () => [point.x, Object.keys(point)],
    () => [point.x, point[`${"y"}`]],
    () => [point.x, point || 0, 1 && point],
    () => [point.x, eval("point.y")],
    () => typeof bare.toString,
    () => {
      const { x, ...rest } = point;
      return [x, rest];
    },
  ];
  for (const fn of whole as (() => unknown)[]) {
    assertEquals(await cluster.client.submit(fn).result(), fn(), String(fn));
  }
});

const Status = { Open: { label: "open" }, Closed: { label: "closed" } };
const orders = [{ status: Status.Open }, { status: Status.Closed }];
type Order = typeof orders[number];
const isOpen = (order: Order) => order.status === Status.Open;

Deno.test("An object that is in an argument and in an outer variable is one object in the task", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const many = [...orders, ...Array.from({ length: 2000 }, () => ({ status: Status.Closed }))];
  const [weights, open] = [new Map(orders.map((order, i) => [order, i + 5])), new Set([Status.Open])];
  const functions = [
    isOpen,
    (order: Order) => [weights.get(order), open.has(order.status)],
    (order: Order) => many.indexOf(order),
    readOnly((order: Order) => Promise.resolve(many.indexOf(order))),
    closure({ orders }, (order: Order) => orders.filter((other) => other !== order).length),
  ] as ((order: Order) => unknown)[];
  for (const fn of functions) {
    const expected = await Promise.all(orders.map((order) => fn(order)));
    assertEquals(await client.gather(client.map(fn, orders)), expected, String(fn));
    assertEquals(await client.gather(orders.map((order) => client.submit(fn, order))), expected, String(fn));
    assertEquals(await client.gather(client.compute(orders.map((order) => delayed(fn)(order)))), expected);
  }
  const nested = { byKey: new Map([[Status.Open, { of: [Status.Open] }]]), all: new Set([1, Status.Open]) };
  const look = ({ byKey, all }: typeof nested, n: number) => [
    byKey.get(Status.Open)?.of.includes(Status.Open),
    [...all].indexOf(Status.Open),
    n,
  ];
  assertEquals(await client.submit(look, nested, client.submit(() => 7)).result(), look(nested, 7));
  const fused = delayed(look)(nested, delayed((order: Order) => Number(isOpen(order)))(orders[0] as Order));
  assertEquals(await client.compute(fused, { fuse: true }).result(), look(nested, 1));
  assertEquals(Object.values(await client.run(isOpen, orders[0] as Order)), [true]);

  await using desk = await client.actor(
    class {
      constructor(readonly first: Order) {}
      check(order: Order) {
        return [isOpen(this.first), isOpen(order)];
      }
    },
    orders[0] as Order,
  );
  assertEquals(await Promise.all(orders.map((order) => desk.check(order))), [[true, true], [true, false]]);

  const futures = [client.submit(() => 1), client.submit(() => 2)];
  const sum = (parts: number[]) => parts.reduce((a, b) => a + b) + [...futures].length;
  assertEquals(await client.submit(sum, futures).result(), 5);
});

Deno.test("A task fails if an argument that is also an outer variable changes, in it or before it", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const config = { rate: 3, note: "" };
  const set = (own: typeof config, key: string) => (Reflect.set(own, key, 5), config.rate);
  await assertRejects(() => client.submit(set, config, "rate").result(), TypeError, "The task changed");
  assertEquals(await client.submit(set, config, "note").result(), 3);
  const later = delayed((own: typeof config) => own === config);
  config.rate++;
  await assertRejects(() => client.compute(later(config)).result(), TypeError, "structuredClone");
});

Deno.test("A Bag refuses to compare rows with the objects of outer variables", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const bag = from(cluster.client, orders);
  const comparing = [
    isOpen,
    (order: Order) => orders.includes(order),
    (order: Order) => new Set(orders).has(order),
  ];
  for (const fn of comparing) {
    assertThrows(() => bag.map((order) => order).filter(fn), FunctionSourceError, "the same object");
  }
  const alike = (order: Order) => orders.filter(({ status }) => status.label === order.status.label).length;
  assertEquals(await bag.map(alike).toArray(), orders.map(alike));
});

Deno.test("The closures of a loop have one body, which has their large constant", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const table = new Float64Array(10_000).map((_, i) => 2 * i);
  const rows = [0, 1, 2, 3].map((id) => ({ id, tags: [`row ${id}`] }));
  const loops = [
    rows.map((_, i) => () => table[i]),
    rows.map((row) => () => [table[row.id], row]),
    rows.map(({ id }) => readOnly(async () => (await new Promise((done) => setTimeout(done)), table[id]))),
    rows.map(({ id }) => closure({ table, id }, () => table[id])),
  ] as (() => unknown)[][];
  for (const loop of loops) {
    assertEquals(new Set(loop.map((fn) => functionBody(fn, undefined, true).hash)).size, 1, String(loop[0]));
    for (const client of [cluster.client, cluster.client.with({ pure: true })]) {
      const results = await client.gather(loop.map((fn) => client.submit(fn)));
      assertEquals(results, await Promise.all(loop.map((fn) => fn())));
    }
  }
  const step = 2;
  const down = (n: number): number => n <= 0 ? 0 : step + down(n - 1);
  assertEquals(await cluster.client.submit(down, 3).result(), down(3));
  const pure = cluster.client.with({ pure: true });
  const add = (n: number) => n + step;
  assertEquals(pure.submit(add, 1).key, pure.map(add, [1])[0]?.key);
});

/** Sets a global until the result is disposed of. */
function withGlobal(name: string, value: unknown): Disposable {
  const before = Object.getOwnPropertyDescriptor(globalThis, name);
  Object.defineProperty(globalThis, name, { value, configurable: true, writable: true, enumerable: true });
  return {
    [Symbol.dispose]: () =>
      void (before
        ? Object.defineProperty(globalThis, name, before)
        : Reflect.deleteProperty(globalThis, name)),
  };
}

declare const appSettings: { rate: number };
type WithSettings = { appSettings?: { rate: number }; appCache?: { calls: number } };

Deno.test("A global that the program has added is an outer variable, unless it is a cache of tasks", async () => {
  await (await TestCluster.start({ nWorkers: 1 }))[Symbol.asyncDispose](); // which shares globals until then
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const rate = () => (globalThis as WithSettings).appSettings?.rate ?? 1;
  assertEquals(await client.submit(rate).result(), 1);
  using _ = withGlobal("appSettings", { rate: 3 });
  const functions = [
    rate,
    () => rate(),
    () => appSettings.rate,
    () => typeof appSettings,
    () => ["appSettings" in globalThis, Reflect.get(globalThis, "appSettings"), globalThis.btoa("a")],
    () => (self as WithSettings).appSettings,
  ] as (() => unknown)[];
  for (const fn of functions) assertEquals(await client.submit(fn).result(), fn(), String(fn));
  assertEquals(await client.submit(() => Object.keys(globalThis).includes("appSettings")).result(), false);

  using _cache = withGlobal("appCache", { calls: 100 }); // as after a local call
  const count = () => ((globalThis as WithSettings).appCache ??= { calls: 0 }).calls += appSettings.rate;
  assertEquals([await client.submit(count).result(), await client.submit(count).result()], [3, 6]);
  using _calls = withGlobal("appCalls", 100);
  const next = () => {
    const calls = (Reflect.get(globalThis, "appCalls") ?? 0) + 1;
    return Reflect.set(globalThis, "appCalls", calls) && calls;
  };
  assertEquals([await client.submit(next).result(), await client.submit(next).result()], [1, 2]);
});

Deno.test("A function that names a global which the program has replaced is refused", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const encode = () => btoa("a");
  assertEquals(await client.submit(encode).result(), "YQ==");
  {
    using _ = withGlobal("btoa", () => "stub");
    for (const fn of [encode, () => encode(), () => globalThis.btoa("a")]) {
      assertThrows(() => client.submit(fn), FunctionSourceError, '"btoa", which the program has replaced');
    }
    assertEquals(await client.submit(() => atob("YQ==")).result(), "a");
  }
  assertEquals(await client.submit(encode).result(), "YQ==");
});

Deno.test("The scheduler holds less than 5 MiB for 40 closures that share a constant of 1 MiB", async () => {
  const config = { "distributed.scheduler.task-memory": "5MiB" };
  await using cluster = await startCluster({ nWorkers: 1, scheduler: { config } });
  const table = new Float64Array(131_072).map((_, i) => i);
  const indexes = Array.from({ length: 40 }, (_, i) => i);
  const futures = [];
  for (const i of indexes) {
    futures.push(cluster.client.submit(() => table[i]));
    assertEquals(await futures[i]?.result(), i); // the limit is checked when a graph arrives
  }
});
