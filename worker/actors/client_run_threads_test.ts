import { assert, assertEquals, assertRejects } from "@std/assert";
import { functionBody } from "../../client/functions/function_source.ts";
import { deserializeValue, serializeArguments, serializeValue } from "../../protocol/values/serialize.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import type { Executor, StartExecutor } from "../executor/executor.ts";
import { ThreadExecutor } from "../executor/threads/thread_executor.ts";
import { ClientRunThreads } from "./client_run_threads.ts";

/** A pool of real threads, with a clock that the test controls. */
class Fixture implements AsyncDisposable {
  readonly clock = new ManualClock();
  /** Number of attempted thread starts. */
  starts = 0;
  /** Called before each thread start. */
  beforeStart: () => unknown = () => {};
  readonly threads: ClientRunThreads;
  #ends = 0;
  #onEnd: (ends: number) => void = () => {};

  constructor(memoryLimit = 0) {
    const start: StartExecutor = async (options) => {
      this.starts++;
      await this.beforeStart();
      const executor = await ThreadExecutor.start(options);
      const close = executor.close.bind(executor);
      executor.close = () => close().finally(() => this.#onEnd(++this.#ends));
      return executor;
    };
    this.threads = new ClientRunThreads(start, this.clock, memoryLimit);
  }

  /** Returns the result, or `"error"`. */
  async run(fn: () => unknown, signal = new AbortController().signal): Promise<unknown> {
    const { body } = functionBody(fn);
    const reply = await this.threads.run({ op: "run", body, args: serializeArguments([]) }, signal);
    return reply.status === "OK" ? deserializeValue(reply.result) : reply.status;
  }

  /** Resolves when the next timer is set. While all threads are busy, that is the queue's timeout. */
  async untilTimer(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const { clock } = this;
    const timer = clock.timer.bind(clock);
    clock.timer = (milliseconds, callback) => (resolve(), timer(milliseconds, callback));
    await promise;
    clock.timer = timer;
  }

  /** Resolves when the given number of threads have stopped. */
  untilEnded(wanted: number): Promise<void> {
    return new Promise((resolve) => (this.#onEnd = (ends) => ends >= wanted && resolve())(this.#ends));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.threads.close();
  }
}

/** Returns how often this function has been called in its thread. */
const count = () => {
  const thread = globalThis as { calls?: number };
  return thread.calls = (thread.calls ?? 0) + 1;
};

const endless = () => new Promise(() => {});

Deno.test("ClientRunThreads reuses one thread for consecutive calls, until it is 30 s old", async () => {
  await using fixture = new Fixture();
  assertEquals([await fixture.run(count), await fixture.run(count)], [1, 2]);
  assertEquals(await fixture.run(() => Promise.reject(new RangeError("too far"))), "error");
  fixture.clock.milliseconds = 20_000;
  assertEquals(await fixture.run(count), 3);
  assertEquals([...fixture.clock.timers.values()], [10_000]);
  fixture.clock.expire();
  assertEquals(await fixture.run(count), 1);
  fixture.clock.milliseconds += 30_000;
  assertEquals([await fixture.run(count), await fixture.run(count)], [2, 1], "it grew old in a call");
});

Deno.test("ClientRunThreads does not queue a call behind an endless one, and stops the thread of an aborted call", async () => {
  await using fixture = new Fixture();
  assertEquals([await fixture.run(count), await fixture.run(count)], [1, 2]);
  const controller = new AbortController();
  const stuck = fixture.run(endless, controller.signal);
  assertEquals(await fixture.run(count), 1);
  assertEquals(fixture.clock.timers.size, 1, "one thread stays");
  fixture.clock.expire();
  controller.abort(new RangeError("enough"));
  await assertRejects(() => stuck, RangeError);
  assertEquals(fixture.clock.timers.size, 0);
});

Deno.test("ClientRunThreads shares threads among concurrent calls, and starts them one at a time", async () => {
  await using fixture = new Fixture();
  await fixture.run(count);
  const slowStart = Promise.withResolvers<void>();
  fixture.beforeStart = () => slowStart.promise;
  const controller = new AbortController();
  const calls = Array.from({ length: 20 }, () => fixture.run(count));
  const givenUp = fixture.run(count, controller.signal);
  try {
    controller.abort(new RangeError("enough"));
    assertEquals(fixture.starts, 2);
    await assertRejects(() => givenUp, RangeError);
    assertEquals(await Promise.all(calls), calls.map((_, i) => 2 + i));
  } finally {
    slowStart.resolve();
  }
});

Deno.test("ClientRunThreads starts no extra thread for short calls, until one of them hangs", async () => {
  const clock = new ManualClock();
  const result = serializeValue(null);
  const ends: (() => void)[] = [];
  let starts = 0;
  let started = Promise.withResolvers<void>();
  const start: StartExecutor = async ({ onOutcomes }) => {
    if (++starts > 1) await started.promise;
    const execute = () =>
      ends.push(() => onOutcomes([{ kind: "success", result, start: 1, stop: 1 } as never]));
    return { execute, addFunction: () => {}, close: () => Promise.resolve() } as unknown as Executor;
  };
  const threads = new ClientRunThreads(start, clock);
  const request = { op: "run", body: functionBody(count).body, args: serializeArguments([]) } as const;
  const calls = Array.from({ length: 20 }, () => threads.run(request, new AbortController().signal));
  const startsAfter = async (times: number, act: () => void) => {
    for (let i = 0; i < times; i++) {
      act();
      await new Promise((resolve) => setTimeout(resolve));
    }
    return starts;
  };
  assertEquals(await startsAfter(6, () => ends.shift()?.()), 2);
  started.resolve();
  started = Promise.withResolvers();
  assertEquals(await startsAfter(8, () => (ends.shift()?.(), clock.expire())), 2);
  assertEquals(await startsAfter(6, () => clock.expire()), 3);
  started.resolve();
  await startsAfter(20, () => (ends.shift()?.(), clock.expire()));
  await Promise.all([...calls, threads.close()]);
});

Deno.test("ClientRunThreads gives a new thread to the newest call first, ahead of endless ones", async () => {
  await using fixture = new Fixture();
  const controller = new AbortController();
  const { promise: thirdStart, resolve } = Promise.withResolvers<void>();
  const answered = Promise.withResolvers<void>();
  fixture.beforeStart = () => fixture.starts === 3 ? resolve() : fixture.starts === 2 && answered.promise;
  const stuck = Promise.allSettled([1, 2, 3].map(() => fixture.run(endless, controller.signal)));
  assertEquals(await fixture.run(count), 1);
  answered.resolve();
  await thirdStart;
  controller.abort();
  await stuck;
});

/** Occupies a small worker's four threads with calls that the signals abort. Returns their promises. */
async function takeAll(
  fixture: Fixture,
  first: AbortSignal,
  others: AbortSignal,
): Promise<Promise<unknown>[]> {
  const lastStart = Promise.withResolvers<void>();
  fixture.beforeStart = () => fixture.starts === 4 && lastStart.resolve();
  const ends = [first, others, others, others].map((one) => assertRejects(() => fixture.run(endless, one)));
  await lastStart.promise;
  return ends;
}

Deno.test("ClientRunThreads has four threads on a small worker, and queues further calls", async () => {
  await using fixture = new Fixture(500 * 2 ** 20);
  const [first, others] = [new AbortController(), new AbortController()];
  const ends = await takeAll(fixture, first.signal, others.signal);
  const calls = [fixture.run(count), fixture.run(count)];
  await fixture.untilTimer();
  assertEquals(fixture.starts, 4);
  first.abort();
  assertEquals([await Promise.all(calls), fixture.starts], [[1, 2], 5]);
  assertEquals(fixture.clock.timers.size, 1, "only that of the idle thread");
  others.abort();
  await Promise.all(ends);
});

Deno.test("ClientRunThreads rejects a queued call after 30 s, or when the worker closes", async () => {
  await using fixture = new Fixture(500 * 2 ** 20);
  const controller = new AbortController();
  const ends = await takeAll(fixture, controller.signal, controller.signal);
  const impatient = new AbortController();
  const givenUp = assertRejects(() => fixture.run(count, impatient.signal));
  await fixture.untilTimer();
  impatient.abort();
  await givenUp;
  assertEquals(fixture.clock.timers.size, 0, "the next call has its own time");
  for (const _ of ["once", "again"]) {
    const tooLate = [1, 2].map(() =>
      assertRejects(() => fixture.run(count), Error, "4 threads for client.run")
    );
    assertEquals([...fixture.clock.timers.values()], [30_000]);
    fixture.clock.expire();
    await Promise.all(tooLate);
  }
  const closed = assertRejects(() => fixture.run(count), Error, "is closing");
  await fixture.threads.close();
  await closed;
  assertEquals(fixture.clock.timers.size, 0);
  controller.abort();
  await Promise.all(ends);
});

Deno.test("ClientRunThreads does not count expired or unneeded threads against its limit", async () => {
  await using fixture = new Fixture(500 * 2 ** 20);
  for (let round = 0; round < 5; round++) {
    await fixture.run(count);
    const slowStart = Promise.withResolvers<void>();
    fixture.beforeStart = () => slowStart.promise;
    await Promise.all([fixture.run(count), fixture.run(count)]); // on one thread, while a second starts
    slowStart.resolve();
    await fixture.untilEnded(2 * round + 1);
    fixture.clock.expire();
    await fixture.untilEnded(2 * round + 2);
  }
});

Deno.test("ClientRunThreads fails only one call when a thread fails to start", async () => {
  await using fixture = new Fixture();
  fixture.beforeStart = () => fixture.starts === 1 && Promise.reject(new RangeError("no memory"));
  const [first, second] = [fixture.run(count), fixture.run(count)];
  await assertRejects(() => first, RangeError);
  assertEquals(await second, 1);
});

Deno.test("ClientRunThreads isolates the next call from one that exits or breaks its thread", async () => {
  await using fixture = new Fixture();
  assertEquals(await fixture.run(() => Deno.exit(1)), "error");
  assertEquals(await fixture.run(count), 1);
  assertEquals(await fixture.run(() => void (Array.prototype.map = () => [])), undefined);
  assertEquals(await fixture.run(() => [1].map((x) => x + 1)), [2]);
});

Deno.test("ClientRunThreads stops a thread whose call finishes after the worker has closed", async () => {
  await using fixture = new Fixture();
  const waiting = assertRejects(() => fixture.run(count), Error, "is closing");
  const late = fixture.run(count);
  await fixture.threads.close();
  assert(await late === 1 && fixture.clock.timers.size === 0);
  await waiting;
  await assertRejects(() => fixture.run(count), Error, "is closing");
});
