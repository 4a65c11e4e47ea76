/** The inputs of `map`: any synchronous or asynchronous iterable, and nothing else. */

import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { type Client, type Future, LocalCluster, SchedulerClosed, SerializationError } from "../../mod.ts";

const inc = (x: number) => x + 1;
const add = (a: number, b: number) => a + b;

async function withClient(nWorkers: number, use: (client: Client) => Promise<void>): Promise<void> {
  await using cluster = await LocalCluster.start({ nWorkers, protocol: "inproc" });
  await using client = await cluster.connectClient();
  await use(client);
}

/** Yields numbers, and notes when it is left. */
async function* count(to: number, left?: () => void): AsyncGenerator<number> {
  try {
    for (let i = 0; i < to; i++) {
      await Promise.resolve();
      yield i;
    }
  } finally {
    left?.();
  }
}

Deno.test("Client.map rejects arguments that are not iterable, and says what it expects", async () => {
  await withClient(0, async (client) => {
    using future = client.submit(inc, 1);
    const wrong: readonly (readonly [unknown, RegExp])[] = [
      [5, /not 5$/],
      [{}, /not a plain object$/],
      [{ length: 3 }, /not a plain object$/],
      [Promise.resolve([1]), /not a promise, which has to be awaited first$/],
      [undefined, /not undefined$/],
      [future, /not an instance of Future$/],
    ];
    for (const [value, text] of wrong) {
      const error = assertThrows(() => client.map(inc, value as never), TypeError);
      assertMatch(error.message, /^Client\.map takes iterables, such as arrays, /);
      assertMatch(error.message, text);
    }
    assertThrows(
      () => client.map(add, [1], 5 as never),
      TypeError,
      "not 5, for parameter 2. To give all calls the same value, use closure({ value }, (x) => f(x, value))",
    );
    assertThrows(() => client.map(inc, ...[] as unknown as [[]]), TypeError, "got no iterable");
    await Promise.resolve();
  });
});

Deno.test("Client.map refuses a string, and lists that it would not use up", async () => {
  await withClient(1, async (client) => {
    assertThrows(() => client.map(add, [1, 2, 3], "USD" as never), TypeError, "pass [...text]");
    assertThrows(() => client.mapStream((x: string) => x, "ab"), TypeError, "pass [...text]");
    for (const short of [[1], new Set([1]), Float64Array.of(1), [1].values()]) {
      assertThrows(() => client.map(add, [1, 2], short), TypeError, "iterables of equal length");
      assertThrows(() => client.map(add, short, [1, 2]), TypeError, "iterables of equal length");
    }
    await assertRejects(() => client.gather(client.map(add, count(1), [1, 2])), TypeError, "equal length");
    assertEquals(await client.gather(client.map(add, [5, 5], Array(9).keys())), [5, 6]);
    assertEquals(await client.gather(client.map(add, count(Infinity), [5, 5])), [5, 6]);
  });
});

Deno.test("Client.map submits no tasks if any task's arguments can't be serialized, and closes its iterators", async () => {
  await withClient(0, async (client) => {
    let isLeft = false;
    function* rows(): Generator<unknown> {
      try {
        yield* [1, 2, () => 3];
      } finally {
        isLeft = true;
      }
    }
    const unsendable = 'Element 2 (from 0): Cannot serialize "args[0]"';
    assertThrows(() => client.map((x: unknown) => x, rows()), SerializationError, unsendable);
    const promises = [1, Promise.resolve(2)] as unknown[];
    assertThrows(
      () => client.map((x: unknown) => x, promises),
      TypeError,
      "Element 1 (from 0): There is a promise",
    );
    const never = (): Generator<number> => {
      throw new RangeError("no numbers");
    };
    assertThrows(() => client.map(add, rows() as Iterable<number>, { [Symbol.iterator]: never }), RangeError);
    isLeft = false;
    const futures = client.map((x: unknown, _y: number) => x, rows(), [1]);
    assertEquals(futures.length, 1);
    futures[0]?.release();
    assert(isLeft);
    await Promise.resolve();
  });
});

Deno.test("Client.map of an asynchronous iterable submits tasks as their arguments arrive", async () => {
  await withClient(1, async (client) => {
    const source = Promise.withResolvers<number>();
    async function* slow(): AsyncGenerator<number> {
      yield 1;
      yield await source.promise;
    }
    const futures: AsyncIterableIterator<Future<number>> = client.map(add, slow(), [10, 20]);
    const first = await futures.next();
    assert(first.done !== true);
    assertEquals(await first.value.result(), 11); // the second argument is not there yet
    source.resolve(2);
    const rest = await Array.fromAsync(futures);
    assertEquals(await client.gather(rest), [22]);
    assertEquals(
      await client.gather(client.map(inc, count(2000))),
      Array.from({ length: 2000 }, (_, i) => i + 1),
    );
    const stream = ReadableStream.from([5, client.submit(inc, 5)]);
    assertEquals(await client.gather(client.map(inc, stream)), [6, 7]);
  });
});

Deno.test("Client.map of an asynchronous iterable propagates errors, and stops reading when the loop exits", async () => {
  await withClient(1, async (client) => {
    async function* failing(): AsyncGenerator<number> {
      yield* count(1);
      throw new RangeError("the source is broken");
    }
    const seen: number[] = [];
    await assertRejects(
      async () => {
        for await (const future of client.map(inc, failing())) seen.push(await future.result());
      },
      RangeError,
      "the source is broken",
    );
    assertEquals(seen, [1]);
    const left = Promise.withResolvers<void>();
    for await (const future of client.map(inc, count(1e9, left.resolve))) {
      assertEquals(await future.result(), 1);
      break;
    }
    await left.promise;
    const late = client.map(inc, count(3));
    await client.close({ cancel: true });
    await assertRejects(() => Array.fromAsync(late), SchedulerClosed);
  });
});

Deno.test("Client.with applies its options to gather and scatter", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 2, protocol: "inproc" });
  await using client = await cluster.connectClient();
  const controller = new AbortController();
  const second = client.with({ workers: ["1"], key: "table", signal: controller.signal });
  const table = await second.scatter([1, 2, 3]);
  assertMatch(table.key, /^table-/);
  assertEquals(Object.values(await client.whoHas([table])), [[cluster.workers.get("1") ?? ""]]);
  assertEquals(await second.gather({ table }), { table: [1, 2, 3] });
  const waiting = second.gather(client.with({ workers: ["nobody"] }).submit(inc, 1));
  controller.abort(new RangeError("enough"));
  await assertRejects(() => waiting, RangeError, "enough");
  const unique = client.with({ pure: false });
  assert((await unique.scatter(1)).key !== (await unique.scatter(1)).key);
});
