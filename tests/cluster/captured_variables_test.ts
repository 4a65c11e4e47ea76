/** Functions that use outer variables, without `closure`. */

import { assert, assertEquals, assertNotMatch, assertRejects, assertThrows } from "@std/assert";
import { tokenizer } from "acorn";
import * as path from "node:path";
import process from "node:process";
import { setTimeout } from "node:timers/promises";
import { from } from "../../bag.ts";
import {
  closure,
  delayed,
  FunctionSourceError,
  LocalCluster,
  readOnly,
  registerClass,
  wait,
  workerClient,
} from "../../mod.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { price, times } from "../support/fixtures/pricing.ts";
import { LogWatch } from "../support/logs.ts";
import { WITHOUT_SYS } from "../support/without_sys.ts";

const VAT = 0.25;
const UNITS = Object.freeze({ km: 1000 });
const gross = (net: number) => net * (1 + VAT);
const isEven = (n: number): boolean => n === 0 || isOdd(n - 1);
const isOdd = (n: number): boolean => n !== 0 && isEven(n - 1);

class Shape {
  static unit = "m";
  describe(): string {
    return `${gross(4)} ${Shape.unit}`;
  }
}
class Square extends Shape {}

for (const executor of ["threads", "processes"] as const) {
  Deno.test(`A task in ${executor} gets the helpers, classes and imports that it uses`, async () => {
    await using cluster = await LocalCluster.start({ nWorkers: 1, threadsPerWorker: 1, executor });
    await using client = await cluster.connectClient();
    Shape.unit = "cm";
    const [NotFound, Denied] = [1, 2].map(() => class extends Error {}) as [
      ErrorConstructor,
      ErrorConstructor,
    ];
    const [double, triple] = [times(2), times(3)];
    const parseFloat = (text: string) => Number(text.replace(",", "."));
    const all = [
      () => gross(price(100)),
      () => [isEven(10), isOdd(10)],
      () => [new Square().describe(), new Square() instanceof Shape],
      () => [new NotFound() instanceof Denied, new NotFound() instanceof NotFound],
      () => [double(5), triple(5), double === triple],
      () => [path.basename("/a/b"), [...tokenizer("a + b", { ecmaVersion: 2020 })].length],
      () => [Object.isFrozen(UNITS), UNITS.km],
      async () => [parseFloat("1,5"), await setTimeout(0, "late"), typeof VAT],
    ];
    for (const fn of all as (() => unknown)[]) {
      assertEquals(await client.submit(fn).result(), await fn(), String(fn));
    }
  });
}

Deno.test("Outer variables are sent wherever a function is", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  assertEquals(await client.gather(client.map(gross, [4, 8])), [5, 10]);
  assertEquals(Object.values(await client.run(gross, 4)), [5]);
  assertEquals(await client.compute(delayed(gross)(delayed(gross)(16)), { fuse: true }).result(), 25);
  assertEquals(await client.submit(readOnly(gross), 4).result(), 5);
  assertEquals(
    await from(client, [4, 8]).map(gross).reduce((a, b) => a + gross(b), 0, (a, b) => a + b),
    18.75,
  );
  await using square = await client.actor(Square);
  assertEquals(await square.describe(), new Square().describe());
  const factor = await client.scatter(3);
  assertEquals(await client.submit(async (x: number) => x * await factor.result(), 2).result(), 6);
  const nested = async (x: number) => await (await workerClient()).submit(() => gross(x)).result();
  assertEquals(await client.submit(nested, 4).result(), 5);
});

Deno.test("Values are read at each submit, and when a Bag or delayed gets the function", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const client = cluster.client.with({ pure: true });
  let offset = 1;
  const settings = { factor: 10 };
  const fn = (x: number) => x * settings.factor + offset;
  const [first, later, bag] = [client.submit(fn, 1), delayed(fn), from(client, [1]).map(fn)];
  [offset, settings.factor] = [2, 20];
  assertEquals([await first.result(), await client.submit(fn, 1).result()], [11, 22]);
  assertEquals([await client.compute(later(1)).result(), await bag.toArray()], [11, [11]]);
});

Deno.test("A visible write to an outer variable is refused, also in a helper", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  let total = 0;
  const [results, seen, stats] = [[] as number[], new Set<number>(), { rows: { count: 0 } }];
  const record = (x: number) => results.push(x);
  const writes = {
    total: (x: number) => total += x,
    results: (x: number) => record(x),
    seen: (x: number) => void seen.add(x),
    stats: () => stats.rows.count++,
  };
  for (const [name, fn] of Object.entries(writes)) {
    const error = assertThrows(
      () => cluster.client.submit<[number], unknown>(fn, 1),
      FunctionSourceError,
      "return the new",
    );
    assertEquals(error.variable, name);
  }
});

Deno.test("A task that changes captured data in another way fails, and later tasks get the original", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  for (const length of [2, 50_000]) {
    const rows = Array.from({ length }, (_, id) => ({ id }));
    const touch = async (by: number) => {
      const [first = { id: NaN }] = await Promise.resolve(rows);
      return first.id += by;
    };
    for (let round = 0; round < 3; round++) {
      await assertRejects(() => client.submit(touch, 1).result(), TypeError, 'outer variable "rows"');
      assertEquals(await client.submit(touch, 0).result(), 0);
    }
    assertEquals(await client.submit(closure({ rows }, touch), 1).result(), 1);
  }
  const cells = [{ count: 0 }];
  await using counter = await client.actor(
    class {
      add(by: number) {
        const [cell = { count: NaN }] = cells;
        return cell.count += by;
      }
    },
  );
  assertEquals(await counter.add(0), 0);
  await assertRejects(() => counter.add(1), TypeError, 'outer variable "cells"');
  const pattern = /a/g;
  assertEquals(await client.gather(client.map((text: string) => pattern.test(text), ["a", "a"])), [
    true,
    true,
  ]);
});

Deno.test("A value that can't be sent, or is secret, is refused by its path and not shown", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const app = { token: "s3cret", links: new Map([["s3cret", client]]) };
  const { env } = process;
  const security = { tlsClientKey: "s3cret" };
  const pem = { key: "-----BEGIN PRIVATE KEY-----\ns3cret" };
  const copy = { ...env, PATH: "", HOME: "s3cret" };
  const lazy = {
    get now() {
      return Date.now();
    },
    seed: Math.random(),
  };
  const counts = new Proxy({ seed: Math.random() }, { get: () => 0 });
  const uses = {
    "app.links": () => app,
    env: () => env,
    security: () => security,
    pem: () => pem,
    copy: () => copy,
    lazy: () => lazy,
    counts: () => counts,
  };
  for (const [name, fn] of Object.entries<() => unknown>(uses)) {
    const { message } = assertThrows(() => client.submit(fn), FunctionSourceError, `"${name}`, name);
    assertNotMatch(message, /s3cret/);
  }
  assertEquals(await client.submit(() => process.env["NO_SUCH_VARIABLE"]).result(), undefined);
});

Deno.test("The warning about a large function names its largest variable", async () => {
  using log = new LogWatch();
  await using cluster = await startCluster({ nWorkers: 1 });
  const [few, pixels] = [[1], new Uint8Array(20_000_000)];
  await wait([0, 1, 2].map((i) => cluster.client.submit(() => pixels[i] ?? few[0])));
  assert(log.lines.some((line) => line.includes('"pixels"')), log.lines.join("\n"));
});

Deno.test(
  "Without the permission, constants are rebuilt, and a refusal names the flag",
  WITHOUT_SYS,
  async () => {
    await using cluster = await sharedCluster({ nWorkers: 1 });
    const { client } = cluster;
    const parseFloat = times(Math.random());
    const { message } = assertThrows(
      () => client.submit(() => parseFloat(1)),
      FunctionSourceError,
      "--allow-sys",
    );
    assert(message.includes("closure({ parseFloat }, "), message);
    assertEquals(await client.submit(gross, 4).result(), 5);
    assertEquals(await client.submit(() => setTimeout(1, "imported")).result(), "imported");
    assertEquals(await client.submit(() => typeof process.pid).result(), "number");
  },
);

Deno.test("An error keeps a class that the task captures, or that is given to registerClass", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  class Captured extends Error {}
  class Listed extends Error {}
  registerClass(Listed);
  await assertRejects(() => cluster.client.submit(() => Promise.reject(new Captured())).result(), Captured);
  const fail = () => Promise.reject(new (class Listed extends Error {})());
  await assertRejects(() => cluster.client.submit(fail).result(), Listed);
});
