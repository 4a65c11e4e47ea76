/** `mapStream`: streams results, with back-pressure on both input and output. */

import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { type Client, LocalCluster, TaskError } from "../../mod.ts";

const double = (x: number) => 2 * x;

async function withClient(use: (client: Client) => Promise<void>): Promise<void> {
  await using cluster = await LocalCluster.start({ nWorkers: 2, protocol: "inproc" });
  await using client = await cluster.connectClient();
  await use(client);
  await client.submit(() => 0).result(); // what was released before is gone now
  assertEquals(Object.keys(await client.nbytes()).filter((name) => name !== "lambda"), []);
}

/** Numbers from 0, and how many were taken. */
class Numbers implements AsyncIterable<number> {
  taken = 0;
  readonly left: PromiseWithResolvers<void> = Promise.withResolvers();

  async *[Symbol.asyncIterator](): AsyncGenerator<number> {
    try {
      for (;;) yield await Promise.resolve(this.taken++);
    } finally {
      this.left.resolve();
    }
  }
}

Deno.test("Client.mapStream yields results in order, of arrays, async iterables and streams", async () => {
  await withClient(async (client) => {
    const expected = [0, 2, 4, 6, 8];
    assertEquals(await Array.fromAsync(client.mapStream(double, Array(5).keys())), expected);
    using two = client.submit(double, 1);
    const stream = ReadableStream.from([0, 1, two, 3, 4]);
    assertEquals(await Array.fromAsync(client.mapStream(double, stream, { concurrency: 2 })), expected);
    const slowest = (ms: number) => new Promise<number>((resolve) => setTimeout(() => resolve(ms), ms));
    const inTime = client.mapStream(slowest, [800, 1], { ordered: false });
    assertEquals(await Array.fromAsync(inTime), [1, 800]);
    assertEquals(await Array.fromAsync(client.mapStream((x: string) => x + x, new Set("ab"))), ["aa", "bb"]);
  });
});

Deno.test("Client.mapStream limits the number of elements in flight, and frees results once they are read", async () => {
  await withClient(async (client) => {
    const numbers = new Numbers();
    const results = client.with({ pure: false }).mapStream(double, numbers, { concurrency: 3 });
    assertEquals(numbers.taken, 0, "nobody reads yet");
    for (let i = 0; i < 20; i++) {
      assertEquals(await results.next(), { done: false, value: 2 * i });
      assert(numbers.taken <= i + 1 + 3 + 1, `${numbers.taken} were taken after ${i + 1} results`);
    }
    await results.return?.();
    await numbers.left.promise;
    assertEquals(await results.next(), { done: true, value: undefined });
  });
});

Deno.test("Client.mapStream ends with the error of a task, of the source, or of its signal", async () => {
  await withClient(async (client) => {
    const numbers = new Numbers();
    const picky = (x: number) => {
      if (x === 2) throw new RangeError("not two");
      return x;
    };
    const seen: number[] = [];
    const read = async () => {
      for await (const x of client.mapStream(picky, numbers, { concurrency: 2 })) seen.push(x);
    };
    const error = await assertRejects(read, RangeError, "not two");
    assert(error instanceof TaskError);
    await numbers.left.promise;
    assertEquals(seen, [0, 1]);

    function* broken(): Generator<number> {
      yield 1;
      throw new SyntaxError("no more");
    }
    const last = client.mapStream(double, broken());
    assertEquals(await last.next(), { done: false, value: 2 });
    await assertRejects(() => last.next(), SyntaxError, "no more");

    const controller = new AbortController();
    const cancelled = Promise.withResolvers<unknown>();
    const silent = new ReadableStream<number>({ cancel: cancelled.resolve });
    const waiting = client.mapStream(double, silent, { signal: controller.signal }).next();
    controller.abort(new URIError("enough"));
    await assertRejects(() => waiting, URIError, "enough");
    assert(await cancelled.promise instanceof URIError);
  });
});

Deno.test("Client.mapStream refuses invalid arguments at once", async () => {
  await withClient(async (client) => {
    assertThrows(() => client.mapStream(double, 5 as unknown as number[]), TypeError, "takes iterables");
    assertThrows(() => client.mapStream(double, [1], { concurrency: 0 }), RangeError, "concurrency");
    await Promise.resolve();
  });
});
