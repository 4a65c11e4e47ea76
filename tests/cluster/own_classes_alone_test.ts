/**
 * Instances of the program's plain classes, without `registerClass`. Each use is compared with a local call.
 */

import { assertEquals, assertInstanceOf, assertRejects, assertThrows } from "@std/assert";
import { from } from "../../bag.ts";
import { delayed, FunctionSourceError, registerClass, SerializationError } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";
import { startCluster } from "../support/clusters/cluster.ts";
import { DryJob } from "../support/fixtures/dry_job.ts";
import { halves, Segment } from "../support/fixtures/geometry.ts";

Deno.test("Classes are sent under TestCluster, and a late one does not renew a stream's variables", async () => {
  await using cluster = await TestCluster.start({ nWorkers: 1 });
  class Parcel {
    grams = 3;
  }
  class Cents {
    readonly #n: number;
    constructor(n: number) {
      this.#n = n;
    }
    get n() {
      return this.#n;
    }
  }
  registerClass(Cents, { encode: ({ n }) => n, decode: (n, Cents) => new Cents(n) });
  let rate = 1;
  const [isChanged, price] = [Promise.withResolvers<void>(), (one: Parcel) => new Cents(one.grams * rate)];
  async function* parcels() {
    await isChanged.promise;
    yield new Parcel();
  }
  const prices = cluster.client.mapStream(price, parcels());
  rate = 2;
  isChanged.resolve();
  assertEquals(await Array.fromAsync(prices, ({ n }) => n), [3]);
});

Deno.test("Instances of plain classes are sent without registerClass", async (t) => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { client } = cluster;
  const scale = 10;

  await t.step(
    "as arguments, also of a function that has the class, and in a later row of a map",
    async () => {
      class Shape {
        area() {
          return scale;
        }
      }
      class Square extends Shape {
        constructor(readonly side: number) {
          super();
        }
        override area() {
          return super.area() * this.side;
        }
      }
      const look = (one: unknown) => one instanceof Shape ? [one.area(), one instanceof Square] : one;
      const early = delayed(look);
      const values = [1, new Square(2), new Shape()];
      assertEquals(await client.gather(client.map(look, values)), values.map(look));
      assertEquals(await client.compute(early(values[1])).result(), look(values[1]));
    },
  );

  await t.step("as outer variables, scattered values, rows and arguments of run", async () => {
    const scalerOf = (factor: number) =>
      new (class Scaler {
        by = 2;
        times(x: number) {
          return factor * this.by * x;
        }
      })();
    const [a, b, c, d] = [scalerOf(1), scalerOf(2), scalerOf(3), scalerOf(4)];
    const once = (one: typeof a) => one.times(1);
    assertEquals(await client.submit(() => a.times(5)).result(), a.times(5));
    assertEquals(await client.submit(once, await client.scatter(b)).result(), once(b));
    assertEquals(await from(client, [c]).map(once).toArray(), [once(c)]);
    assertEquals(Object.values(await client.run(once, d)), [once(d)]);
  });

  await t.step("as results of functions, helpers, modules and actors, which other tasks take", async () => {
    class Direct {
      n = scale;
    }
    class Made {
      n = 1;
      static of() {
        return new this();
      }
    }
    class Listed {}
    class Answer {}
    const make = () => Made.of();
    const functions = [() => ({ one: new Direct() }), () => make(), () => {
      const all = [];
      all.push(new Listed());
      return all;
    }] as (() => unknown)[];
    for (const fn of functions) assertEquals(await client.submit(fn).result(), fn(), String(fn));
    const parts = client.submit(halves, 8);
    assertInstanceOf((await parts.result())[0], Segment);
    assertEquals(await client.submit((all: Segment[]) => all.map((one) => one.length), parts).result(), [
      4,
      4,
    ]);
    await using oracle = await client.actor(
      class {
        ask() {
          return new Answer();
        }
      },
    );
    assertInstanceOf(await oracle.ask(), Answer);
  });

  await t.step(
    "with the current static fields, and one copy of what a class and a function share",
    async () => {
      const Kind = { Gross: {}, Net: {} };
      class Price {
        static rates = new Map<string, number>();
        kind() {
          return Price.rates.has("EUR") ? Kind.Gross : Kind.Net;
        }
      }
      const isGross = (price: Price) => price.kind() === Kind.Gross;
      assertEquals(
        await client.submit((price: Price) => price.kind() === Kind.Net, new Price()).result(),
        true,
      );
      Price.rates.set("EUR", 2);
      assertEquals(await client.submit(isGross, new Price()).result(), true);
    },
  );

  await t.step(
    "unless their state is elsewhere, or the class can't be sent, which harms no other task",
    async () => {
      const [weights, stream] = [new WeakMap<object, number>(), new WritableStream()];
      class Private {
        #n = 1;
        get n() {
          return this.#n;
        }
      }
      class Weighed {
        constructor() {
          weights.set(this, 1);
        }
      }
      class Logger {
        writer() {
          return stream.getWriter();
        }
      }
      for (const one of [new Private(), new Weighed(), new Logger(), new (class Table extends Map {})()]) {
        assertThrows(() => client.submit((x: unknown) => x, one), SerializationError, "would lose its class");
        assertThrows(() => client.submit(() => one), FunctionSourceError, "would lose its class");
      }
      assertEquals(await client.submit(() => 1).result(), 1);
    },
  );

  await t.step("and may be registered later", async () => {
    class Late {}
    const task = delayed((one: Late) => [one instanceof Late, one])(new Late());
    registerClass(Late, { name: "late" });
    assertEquals(await client.compute(task).result(), [true, new Late()]);
  });

  await t.step("but not if they are a static field that the code may compare them with", () => {
    class Colour {
      static RED = new Colour("red");
      constructor(readonly name: string) {}
    }
    const isRed = (colour: Colour) => colour === Colour.RED;
    assertThrows(() => client.submit(isRed, Colour.RED), FunctionSourceError, "the same object");
    assertThrows(() => from(client, [Colour.RED]).map(isRed), FunctionSourceError, "the same object");
  });
});

// This test is the last, because all later tasks would load its classes.
Deno.test("A task fails if a class, or its module, reads a variable that the worker lacks", async () => {
  await using cluster = await startCluster({ nWorkers: 0, protocol: "tcp" });
  await cluster.addWorker({ nthreads: 1, executor: "processes" });
  await cluster.client.submit(() => 1).result();
  Deno.env.set("CLASSES_TEST_DRY", "1"); // the task process has started without it
  using _ = { [Symbol.dispose]: () => Deno.env.delete("CLASSES_TEST_DRY") };
  class Job {
    run() {
      return Deno.env.has("CLASSES_TEST_DRY");
    }
  }
  for (const job of [new Job(), new DryJob()]) {
    const task = cluster.client.submit((one: Job) => one.run(), job);
    await assertRejects(() => task.result(), Error, "CLASSES_TEST_DRY, which its program has");
  }
});
