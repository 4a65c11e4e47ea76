/** Functions that use their surroundings compute on a worker what they compute locally. */

import {
  assertEquals,
  assertNotEquals,
  assertRejects,
  assertStringIncludes,
  assertThrows,
} from "@std/assert";
import { tokenizer } from "acorn";
import { extname } from "node:path";
import { fileURLToPath } from "node:url";
import {
  closure,
  delayed,
  FunctionSourceError,
  readOnly,
  remoteModule,
  SerializationError,
} from "../../mod.ts";
import { sharedCluster } from "../support/clusters/shared_cluster.ts";
import { Folder } from "../support/files/files.ts";
import { runToEnd } from "../support/processes.ts";
import fileName, { double, price, Till, times, triple } from "../support/fixtures/pricing.ts";
import { WITHOUT_SYS } from "../support/without_sys.ts";

Deno.test("Closures and imported functions run on workers", WITHOUT_SYS, async (t) => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const run = <R>(fn: () => R) => client.submit(fn).result();

  await t.step("an imported function uses the helpers, constants and imports of its module", async () => {
    assertEquals(await client.gather(client.map(price, [1, 2.5])), [3, 8]);
    assertEquals(await client.submit(fileName, "/a/b.txt").result(), "b.txt");
    assertEquals(await (await client.actor(Till)).add(2), 6);
  });

  await t.step(
    "closures of one factory are told apart, and one that is not exported is refused",
    async () => {
      assertEquals(await client.gather([client.submit(double, 5), client.submit(triple, 5)]), [10, 15]);
      const { message } = assertThrows(() => client.submit(times(4), 5), FunctionSourceError);
      assertStringIncludes(message, "closure({ ");
    },
  );

  await t.step("the values may be data, functions, classes and closures, at any depth", async () => {
    const limit = 5;
    const { price: remote } = remoteModule<{ price: typeof price }>(
      import.meta.resolve("../support/fixtures/pricing.ts"),
    );
    const above = closure({ price, limit }, (x: number) => price(x) > limit);
    const steps = [{ above }, new Map([["half", (x: number) => x / 2]])] as const;
    class Box {
      items = [1];
    }
    const fn = closure({ steps, Box, Till, extname, tokenizer }, () => [
      [1, 2].filter(steps[0].above),
      steps[1].get("half")?.(3),
      new Box().items,
      new Till().add(1),
      extname("a.ts"),
      [...tokenizer("a + 1", { ecmaVersion: "latest" })].length,
    ]);
    assertEquals(await run(fn), fn());
    assertEquals(await run(closure({ remote }, () => remote(2) + 1)), 7);
  });

  await t.step("closures share objects and call themselves as they do locally", async () => {
    const log: number[] = [];
    const note = closure({ log }, (x: number) => log.push(x));
    const fn = closure({ log, note }, (x: number) => (note(x), log));
    assertEquals(await client.gather(client.map(fn, [1, 2])), [[1], [2]]); // each task has its own copy
    const fib = (n: number): number => n < 2 ? n : fib(n - 1) + fib(n - 2);
    assertEquals(await client.submit(closure({ fib }, fib), 10).result(), 55);
  });

  await t.step("a key depends on the values as they are when the task is submitted", async () => {
    const scaled = (options: { by: number }) => closure({ options }, (x: number) => x * options.by);
    const options = { by: 2 };
    const fn = scaled(options);
    const pure = client.with({ pure: true });
    const [first, lazy] = [pure.submit(fn, 1), delayed(fn)(10)];
    assertEquals(pure.submit(scaled({ by: 2 }), 1).key, first.key);
    const marked = readOnly(fn);
    options.by = 3;
    assertNotEquals(pure.submit(fn, 1).key, first.key);
    const futures = [first, pure.submit(fn, 1), pure.submit(marked, 1), pure.compute(lazy)];
    assertEquals(await client.gather(futures), [2, 3, 3, 20]);
  });

  await t.step("Futures and actors among the values become inputs of the tasks", async () => {
    const base = client.submit(() => 100);
    const add = closure({ base }, async (...xs: number[]) => await base.result() + xs.length + (xs[0] ?? 0));
    assertEquals(await client.gather(client.map(add, [1, 2])), [102, 103]);
    const chain = delayed(add)(delayed(add)(delayed((x: number) => x)(0)));
    assertEquals(await client.compute(chain, { fuse: true }).result(), 202);
    const till = await client.actor(Till);
    assertEquals(await run(closure({ add, till }, async () => till.add(await add()))), 300);
    await assertRejects(() => run(closure({ base }, () => `${base}`)), Error, "await future.result()");
    const failed = client.submit((): number => JSON.parse("{"));
    await assertRejects(() => run(closure({ failed }, () => failed.result())), SyntaxError);
  });

  await t.step("Client.run and Client.actor take closures", async () => {
    const step = 7;
    assertEquals(Object.values(await client.run(closure({ step }, () => step))), [7]);
    class Counter {
      next = () => step;
    }
    assertEquals(await (await client.actor(closure({ step }, Counter))).next(), 7);
  });

  await t.step("an error in a closure has the line of the user's file", async () => {
    const word = "no";
    const here = new Error().stack?.match(/closures_test\.ts:(\d+)/)?.[1];
    const fail = closure({ word }, () => {
      throw new Error(word);
    });
    const { stack } = await assertRejects(() => run(fail), Error, "no");
    assertStringIncludes(stack ?? "", `closures_test.ts:${Number(here) + 2}:13`);
  });
});

Deno.test("closure refuses what would not work as it does locally", WITHOUT_SYS, () => {
  let count = 0;
  const other = Math.random();
  assertThrows(() => closure({ count }, () => count++), FunctionSourceError, 'it assigns to "count"');
  const sum = () => count + other;
  assertThrows(
    () => closure({ count }, () => count + other),
    FunctionSourceError,
    `closure({ count, other }, ${sum})`,
  );
  const helper = () => other;
  assertThrows(() => closure({ helper }, () => helper()), FunctionSourceError, "closure({ other }, helper)");
  const tagged = Object.assign(() => 1, { tag: other });
  assertThrows(() => closure({ tagged }, () => tagged.tag), FunctionSourceError, "it has properties");
  const data = { weak: new WeakMap() };
  assertThrows(() => closure({ data }, () => data), SerializationError, '"closure.data.weak"');
  assertThrows(() => closure([] as never, () => 1), TypeError, "must be a plain object");
});

Deno.test("closure refuses a class whose prototype has properties that its source lacks", () => {
  class Mixed {}
  Object.assign(Mixed.prototype, { rate: Math.random() });
  assertThrows(() => closure({ Mixed }, () => new Mixed()), FunctionSourceError, "it has properties");
});

Deno.test("A class has the static fields that the program gave it, and is refused with a replaced method", async () => {
  await using cluster = await sharedCluster({ nWorkers: 1 });
  const { client } = cluster;
  const define = () =>
    class Tax {
      static rate = -1;
      static limits = { known: new Map<string, number>(), steps: [1, 2] };
      static started = Date.now();
      get() {
        return Tax.rate + Tax.limits.known.size;
      }
    };
  const Tax = define();
  const withClosure = closure({ Tax }, () => new Tax().get());
  Tax.rate = 5;
  Tax.limits.known.set("a", 1);
  using actor = await client.actor(Tax);
  assertEquals([await actor.get(), await client.submit(withClosure).result()], [6, 6]);

  const Captured = define();
  Captured.prototype.get = () => 5;
  await assertRejects(async () => await client.actor(Captured), FunctionSourceError, 'method "get"');
  assertThrows(() => client.submit(() => new Captured().get()), FunctionSourceError, 'method "get"');
});

Deno.test("A registered class has its current settings, and the program may count its instances", async () => {
  using folder = new Folder();
  const main = folder.file(
    "main.ts",
    `import { Client, registerClass } from "${import.meta.resolve("../../mod.ts")}";
    class Ticket {
      static count = 0;
      constructor(id = Ticket.count + 1) { Ticket.count++; this.id = id; }
    }
    class Tax { static rate = 1; net = 2; get due() { return this.net * Tax.rate; } }
    registerClass(Ticket);
    registerClass(Tax);
    await using client = await Client.connect();
    for (const rate of [1, 5, 1]) {
      Tax.rate = rate;
      console.log(await client.submit((tax) => tax.due, new Tax()).result());
    }
    console.log(await client.submit((ticket) => ticket.id, new Ticket()).result());`,
  );
  const config = fileURLToPath(new URL("../../deno.json", import.meta.url));
  const { stdout, stderr } = await runToEnd({
    command: [Deno.execPath(), "run", "--no-lock", "--config", config, "--allow-net", "--allow-read", main],
  });
  assertEquals(stdout, "2\n10\n2\n1\n", stderr);
});

Deno.test(
  "The refusal of a function among the values of a closure names the user's file",
  WITHOUT_SYS,
  () => {
    const other = Math.random();
    const helper = () => other;
    const { message } = assertThrows(() => closure({ helper }, () => helper()), FunctionSourceError);
    assertStringIncludes(message, `Submitted at ${import.meta.url}:`);
  },
);
