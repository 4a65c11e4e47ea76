/** A wait for a stalled source ends when user code leaves the loop, a signal aborts, or the client closes. */

import { assertEquals, assertRejects } from "@std/assert";
import { asCompleted, type Client, LocalCluster, progressOf, SchedulerClosed } from "../../mod.ts";

type Numbers = ReadableStream<number>;

const double = (x: number) => 2 * x;

async function withClient(nWorkers: number, use: (client: Client) => Promise<void>): Promise<void> {
  await using cluster = await LocalCluster.start({ nWorkers, protocol: "inproc" });
  await using client = await cluster.connectClient();
  await use(client);
}

/** Returns a stream that gives one element and then nothing, and what resolves when it is cancelled. */
function stalling(): { stream: ReadableStream<number>; cancelled: Promise<unknown> } {
  const { promise: cancelled, resolve: cancel } = Promise.withResolvers<unknown>();
  return { stream: new ReadableStream({ start: (controller) => controller.enqueue(1), cancel }), cancelled };
}

Deno.test("Aborting a map that is waiting for its source throws an error instead of ending normally", async () => {
  await withClient(1, async (client) => {
    const maps: ((source: Numbers, signal: AbortSignal) => AsyncIterator<unknown>)[] = [
      (source, signal) => client.mapStream(double, source, { signal }),
      (source, signal) => client.with({ signal }).mapStream(double, source),
      (source, signal) => client.with({ signal }).map(double, source),
    ];
    for (const map of maps) {
      const [controller, { stream, cancelled }] = [new AbortController(), stalling()];
      const results = map(stream, controller.signal);
      await results.next();
      const waiting = results.next();
      await client.nthreads(); // it waits by now
      controller.abort(new URIError("enough"));
      await assertRejects(() => waiting, URIError, "enough");
      assertEquals((await results.next()).done, true);
      await cancelled;
    }
  });
});

Deno.test("A loop over a map can exit while the map is waiting for its source", async () => {
  await withClient(0, async (client) => {
    const { stream, cancelled } = stalling();
    for await (using _ of client.map(double, stream)) break;
    await cancelled;
    async function* stuck(): AsyncGenerator<number> {
      yield 1;
      await new Promise(() => {});
    }
    for await (using _first of client.map(double, stuck())) break;
  });
});

Deno.test("A map lets its source clean up before the loop ends, and leaves no stream locked", async () => {
  await withClient(1, async (client) => {
    async function* slow(): AsyncGenerator<number> {
      try {
        for (;;) yield await Promise.resolve(1);
      } finally {
        await Promise.reject(new URIError("no clean-up"));
      }
    }
    const futures = client.map(double, slow());
    await futures.next();
    await assertRejects(async () => await futures.return?.(), URIError);

    const streams = [[1], [1, 2], [1], [1]].map((items) => ReadableStream.from(items));
    const [whole, longer, gathered, untouched] = streams as [Numbers, Numbers, Numbers, Numbers];
    assertEquals(await client.gather(client.map((x, y) => x + y, whole, longer)), [2]);
    assertEquals(await client.gather(gathered), [1]);
    await assertRejects(() => client.gather(untouched, { signal: AbortSignal.abort() }));
    assertEquals(streams.map(({ locked }) => locked), [false, false, false, false]);
    assertEquals(await Array.fromAsync(untouched), [1]);
  });
});

Deno.test("A source that throws while it is being aborted does not crash the process", async () => {
  await withClient(1, async (client) => {
    const controller = new AbortController();
    const source: Iterable<number> = {
      [Symbol.iterator]: () => ({ next: () => ({ value: 1 }), return: () => JSON.parse("{") }),
    };
    const results = client.mapStream(double, source, { signal: controller.signal, concurrency: 1 });
    await results.next();
    await client.nthreads();
    controller.abort(new URIError("enough"));
    await assertRejects(() => results.next(), URIError);
  });
});

Deno.test("A gather that is aborted stops its input stream", async () => {
  await withClient(0, async (client) => {
    const wraps = [
      (source: Numbers) => source,
      (source: Numbers) => client.map(double, source),
    ];
    for (const wrap of wraps) {
      const [controller, { stream, cancelled }] = [new AbortController(), stalling()];
      const gathering = client.gather(wrap(stream), { signal: controller.signal });
      await client.nthreads();
      controller.abort(new URIError("enough"));
      await assertRejects(() => gathering, URIError);
      await cancelled;
    }
  });
});

Deno.test("asCompleted ends when it is closed during a wait, and when its signal is aborted", async () => {
  await withClient(0, async (client) => {
    const futures = client.map(double, [1, 2]);
    const left = asCompleted(futures);
    const waiting = left.next();
    const leaving = left.return?.();
    left.add(futures);
    await leaving;
    assertEquals((await waiting).done, true);

    await client.cancel(futures);
    const controller = new AbortController();
    const aborted = asCompleted(futures, { signal: controller.signal });
    await aborted.next();
    controller.abort(new URIError("enough"));
    await assertRejects(() => aborted.next(), URIError);
  });
});

Deno.test("Closing a client fails its pending streams instead of ending them normally", async () => {
  await withClient(0, async (client) => {
    const futures = client.map(double, [5]);
    const waits: Promise<unknown>[] = [
      Array.fromAsync(client.map(double, new ReadableStream<number>())),
      Array.fromAsync(client.mapStream(double, new ReadableStream<number>())),
      client.gather(futures, { errors: "skip" }),
      Array.fromAsync(progressOf(futures)),
    ];
    const failures = waits.map((wait) => assertRejects(() => wait, SchedulerClosed));
    await client.nthreads();
    await client.close();
    await Promise.all(failures);
  });
});

Deno.test("A stream stops its source if an element can't be sent", async () => {
  await withClient(1, async (client) => {
    const reasons: unknown[] = [];
    const source = new ReadableStream<unknown>({
      start: (controller) => [1, Symbol(), 3].forEach((element) => controller.enqueue(element)),
      cancel: (reason) => void reasons.push(reason),
    });
    const results = client.mapStream(double, source as Numbers);
    assertEquals((await results.next()).value, 2);
    const error = await assertRejects(() => results.next(), Error, "Element 1");
    assertEquals([reasons, source.locked], [[error], false]);
  });
});

Deno.test("Closing a stream while it waits for a result ends that wait without an error", async () => {
  await withClient(0, async (client) => {
    for (const ordered of [true, false]) {
      const results = client.mapStream(double, [1], { ordered });
      const waiting = results.next();
      await client.nthreads(); // it waits by now
      await results.return?.();
      assertEquals(await waiting, { done: true, value: undefined });
    }
  });
});

Deno.test("A stream ends normally if its source returns non-native promises", async () => {
  await withClient(1, async (client) => {
    const elements = [1, 2].values();
    const next = () => ({ then: (resolve: (step: unknown) => void) => resolve(elements.next()) });
    const source = { [Symbol.asyncIterator]: () => ({ next }) } as unknown as AsyncIterable<number>;
    const results = client.mapStream(double, source);
    for (const value of [2, 4, undefined]) assertEquals((await results.next()).value, value);
  });
});
