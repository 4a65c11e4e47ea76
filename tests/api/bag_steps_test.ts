// The options of a Bag's steps, batches, sorting and concatenation, on the in-memory cluster.

import { assert, assertEquals, assertInstanceOf, assertRejects, assertThrows } from "@std/assert";
import * as fc from "fast-check";
import { type FailedRow, from, type SortKey, type StepOptions } from "../../bag.ts";
import { type Client, currentTask, type ProgressReport, TaskError, TaskTimeoutError } from "../../mod.ts";
import { TestCluster } from "../../testing.ts";

const range = (length: number) => Array.from({ length }, (_, i) => i);
const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
const inRuns = <T>(rows: T[], size: number) =>
  range(Math.ceil(rows.length / size)).map((i) => rows.slice(i * size, (i + 1) * size));

function test(name: string, run: (client: Client, cluster: TestCluster) => Promise<void>): void {
  Deno.test(name, async () => {
    await using cluster = await TestCluster.start({ nWorkers: 2 });
    await run(cluster.client, cluster);
  });
}

const lengths = fc.oneof(fc.nat(5), fc.nat(150));
const partitions = fc.oneof({ weight: 4, arbitrary: fc.integer({ min: 1, max: 4 }) }, fc.constant(18));
const options = fc.constantFrom<StepOptions>(
  {},
  { retries: 1 },
  { concurrency: 1 },
  { concurrency: 40, timeout: "1h" },
  { rate: "500/s" },
);
const RUNS = { numRuns: 15, seed: 107 };

test("Bag.map, filter, flatMap and mapBatches equal those of arrays, with any options", (client) =>
  fc.assert(
    fc.property(
      lengths,
      partitions,
      fc.tuple(options, options, options, options),
      fc.integer({ min: 1, max: 70 }),
      async (length, partitions, [a, b, c, d], size) => {
        const bag = from(client, range(length), { partitions })
          .map(async (x) => (await sleep(x * 7 % 5), 3 * x), a) // later rows end first
          .filter((x) => x % 2 === 0, b)
          .flatMap(function* (x) {
            if (x % 4 === 0) yield* [x, x + 1];
          }, c)
          .mapBatches((xs) => xs.map(String), { ...d, size });
        const expected = range(length).map((x) => 3 * x).flatMap((x) => x % 4 === 0 ? [x, x + 1] : []).map(
          String,
        );
        assertEquals(await bag.toArray(), expected);
        assertEquals(await Array.fromAsync(bag), expected);
      },
    ),
    RUNS,
  ));

test("Bag.mapBatches fills its batches from items, after a limited step, and with a limit", (client) =>
  fc.assert(
    fc.property(lengths, partitions, fc.integer({ min: 1, max: 70 }), async (length, partitions, size) => {
      const [bag, limit] = [from(client, range(length), { partitions }), { concurrency: 9 }];
      const [all, odd] = [inRuns(range(length), size), inRuns(range(length).filter((x) => x % 2), size)];
      const whole = (xs: number[]) => [xs];
      assertEquals(await bag.mapBatches(whole, { size }).toArray(), all);
      assertEquals(await bag.map((x) => x, limit).map((x) => x).mapBatches(whole, { size }).toArray(), all);
      assertEquals(await bag.filter((x) => x % 2, limit).mapBatches(whole, { size }).toArray(), odd);
      assertEquals(await bag.filter((x) => x % 2).mapBatches(whole, { size, ...limit }).toArray(), odd);
    }),
    RUNS,
  ));

/** Each list is in ascending order, and its inner lists are equal keys. */
const ORDERS: SortKey[][][] = [
  [[-Infinity], [-1, -1n], [0, -0, 0n], [0.5], [2 ** 53], [2n ** 53n + 1n], [Infinity]],
  [[""], ["A"], ["a"], ["ab"], ["é"], ["😀"], ["\uffff"]],
  [[new Date(-5)], [new Date(0), new Date(0)], [new Date(7)]],
  [[false], [true]],
  [[[]], [[1]], [[1, "a"]], [[1, "b"], [1n, "b"]], [[2, "a"]], [[10, "a"]]],
];
const MISSING = [null, undefined, NaN, new Date(NaN)];

test("Bag.sortBy equals a stable sort of an array, with missing keys last", (client) =>
  fc.assert(
    fc.property(
      fc.constantFrom(...ORDERS),
      fc.array(fc.nat(99), { maxLength: 80, size: "max" }),
      fc.tuple(partitions, partitions, fc.boolean()),
      async (order, draws, [before, after, descending]) => {
        const rows = draws.map((draw, id) => {
          const rank = draw % (order.length + 1);
          const equal = order[rank] ?? MISSING;
          return {
            id,
            key: equal[id % equal.length],
            rank: rank < order.length && descending ? -rank : rank,
          };
        });
        const sorted = from(client, rows, { partitions: before })
          .sortBy((row) => row.key, { descending, partitions: after });
        const expected = rows.toSorted((a, b) => a.rank - b.rank);
        assertEquals(await sorted.map(({ id }) => id).toArray(), expected.map(({ id }) => id));
      },
    ),
    { ...RUNS, numRuns: 30 },
  ));

test("Bag.sortBy gives partitions of even size, also if most keys are equal", async (client) => {
  for (const keyOf of [(x: number) => x * 7919 % 10007, (x: number) => x % 100 === 0, (x: number) => -x]) {
    const parts = await from(client, range(20_000), { partitions: 4 }).sortBy(keyOf, { partitions: 10 })
      .mapPartitions((rows) => [rows]).toArray();
    assertEquals(parts.flat(), range(20_000).sort((a, b) => Number(keyOf(a)) - Number(keyOf(b))));
    for (const { length } of parts) assert(length > 1800 && length < 2200, `${length} rows`);
  }
});

test("Bag.sortBy refuses keys without an order, also if each partition has one type", async (client) => {
  const sort = (rows: unknown[]) => from(client, rows).sortBy((row) => row as SortKey).toArray();
  await assertRejects(() => sort([1, "a"]), TypeError, "use keys of one type");
  await assertRejects(() => sort([{ a: 1 }]), TypeError, "a key must be a number");
  const later = from(client, [1]).sortBy((x) => Promise.resolve(x) as never);
  await assertRejects(() => later.toArray(), TypeError, "must be synchronous");
});

test("Bag.concat equals that of arrays, also with one Bag twice", (client) =>
  fc.assert(
    fc.property(lengths, lengths, partitions, options, async (m, n, partitions, options) => {
      const [left, right] = [
        from(client, range(m), { partitions }),
        from(client, range(n)).map((x) => `${x}`, options),
      ];
      const all = left.concat(right, left.sortBy((x) => -x), right);
      const expected = [range(m), range(n).map(String), range(m).reverse(), range(n).map(String)].flat();
      assertEquals(await all.toArray(), expected);
      assertEquals(await Array.fromAsync(all), expected);
    }),
    RUNS,
  ));

test("A Bag that a job uses twice calls its limited function once for each row", async (client) => {
  const drawn = from(client, range(70)).map(() => Math.random(), { concurrency: 5 });
  const rows = await drawn.filter(() => true).mapBatches((xs) => xs, { size: 9, concurrency: 2 }).concat(
    drawn,
  )
    .toArray();
  assertEquals(rows.slice(0, 70), rows.slice(70));
});

/** Returns the start and the end of a call that takes `ms`. */
async function timed(ms: number): Promise<[start: number, end: number]> {
  const start = Date.now();
  await sleep(ms);
  return [start, Date.now()];
}

const mostAtOnce = (calls: [number, number][]) =>
  Math.max(...calls.map(([at]) => calls.filter(([start, end]) => start <= at && at < end).length));
const mostPerSecond = (starts: number[]) =>
  Math.max(...starts.map((at) => starts.filter((start) => at <= start && start < at + 1000).length));

test("The concurrency of a step is filled and kept, whatever the partitions", async (client) => {
  for (const [rows, partitions, concurrency] of [[600, 1, 200], [60, 60, 25], [40, 7, 1]] as const) {
    const calls = await from(client, Array(rows).fill(10_000), { partitions }).map(timed, { concurrency })
      .toArray();
    assertEquals(mostAtOnce(calls), concurrency);
  }
});

test("The rate of a step includes retries, and holds from job to job", async (client) => {
  const starts: number[] = [];
  for (const _ of range(2)) {
    const tries = await from(client, range(40).map((): number[] => []), { partitions: 3 }).map(() => {
      if (currentTask().attempt === 1) throw new Error(String(Date.now()));
      return Date.now();
    }, { rate: "10/s", retries: 1 }).toArray();
    starts.push(...tries);
  }
  const seconds = (Math.max(...starts) - Math.min(...starts)) / 1000;
  assert(mostPerSecond(starts) <= 10);
  assert(seconds > 12 && seconds < 18, `${seconds} s for 160 calls`);
});

test("A limitName shares a step's limit with tasks, and neither blocks the other", async (client) => {
  const limit = { concurrency: 3, limitName: "api" };
  const rows = from(client, Array(200).fill(1000)).map(timed, limit).toArray();
  const tasks = client.with(limit).map(timed, Array(20).fill(1000));
  assertEquals(mostAtOnce([...await client.gather(tasks), ...await rows]), 3);
  const both = from(client.with(limit), [1]).map(timed, limit);
  await assertRejects(() => both.toArray(), TypeError, 'both have the limitName "api"');
});

test("Bag.take makes few calls of a limited step", async (client) => {
  const bag = from(client, range(5000), { partitions: 1 })
    .map((x) => (Reflect.set(globalThis, "calls", (Reflect.get(globalThis, "calls") ?? 0) + 1), x), {
      concurrency: 100,
    })
    .mapBatches((xs) => xs, { size: 10 });
  assertEquals(await bag.take(3), [0, 1, 2]);
  const calls = Reflect.get(globalThis, "calls"); // the cluster's tasks run in this thread
  Reflect.deleteProperty(globalThis, "calls");
  assertEquals(calls, 2 * 32, "the two slices that have the first whole batches");
});

test("A retry gets the row as it was, and follows its policy", async (client) => {
  const flaky = (row: { n: number }) => {
    row.n *= 2;
    if (currentTask().attempt < 3) throw new TypeError("not yet");
    return [row.n, Date.now()] as const;
  };
  const bag = from(client, [{ n: 1 }]);
  const start = (await bag.map(() => Date.now()).toArray())[0] as number;
  const [[n, end] = []] = await bag.map(flaky, {
    retries: { times: 2, delay: "1m", maxDelay: "1h", jitter: 0 },
  })
    .toArray();
  assertEquals([n, Math.round(((end ?? 0) - start) / 60_000)], [2, 3]);
  await assertRejects(() => bag.map(flaky, { retries: 1 }).toArray(), TypeError, "not yet");
  await assertRejects(
    () => bag.map(flaky, { retries: { times: 5, errors: [RangeError] } }).toArray(),
    TypeError,
  );
});

test("A timeout aborts the signal of its row alone, and ends a call that ignores it", async (client) => {
  const failed: FailedRow<string>[] = [];
  const rows = await from(client, ["quick", "listens", "deaf", "slow"], { partitions: 1 }).map(
    async (kind) => {
      const { signal } = currentTask();
      if (kind === "listens") await new Promise((resolve) => signal.addEventListener("abort", resolve));
      else await (kind === "deaf" ? new Promise(() => {}) : sleep(kind === "slow" ? 900 : 0));
      return `${kind} ${signal.aborted}`;
    },
    { concurrency: 2, timeout: "1s", onFailedRow: (row) => failed.push(row) },
  ).toArray();
  assertEquals(rows, ["quick false", "slow false"]);
  assertEquals(failed.map(({ row, error }) => [row, error instanceof TaskTimeoutError]), [
    ["listens", true],
    ["deaf", true],
  ]);
});

test("The error of a row names its function and place, and has the row without printing it", async (client) => {
  const parse = ({ text }: { text: string }) => {
    if (text === "secret") throw Object.assign(new RangeError("no"), { status: 400 });
    return text;
  };
  const rows = range(100).map((i) => ({ text: i === 70 ? "secret" : "" }));
  const bag = from(client, rows, { partitions: 2 }).filter(() => true).flatMap((row) => [row]);
  for (const failing of [bag.map(parse), bag.repartition(5).map(parse, { concurrency: 3 })]) {
    const error = await assertRejects(() => failing.count(), RangeError);
    assertInstanceOf(error, TaskError);
    assertEquals(error.message, "no (in parse, at the items of from(), index 70)");
    assertEquals([error.row, error.remoteFields], [{ text: "secret" }, { status: 400 }]);
    assert(!Deno.inspect(error).includes("secret"));
  }
  const thrown = from(client, [1, 2], { partitions: 1 }).mapBatches(() => Promise.reject("text"), {
    size: 2,
  });
  const error = await assertRejects(
    () => thrown.count(),
    TaskError,
    "at the batch from the items of from(), index 0",
  );
  assertEquals(error.row, [1, 2]);
});

test("onFailedRow gets each failed row once, whatever follows the step", (client) =>
  fc.assert(
    fc.property(lengths, partitions, options, fc.nat(7), async (length, partitions, options, kind) => {
      const failed: FailedRow<number>[] = [];
      const bag = from(client, range(length), { partitions }).map((x) => {
        if (x % 7 === 3) throw new RangeError(`bad ${x}`);
        return x;
      }, { ...options, onFailedRow: (row) => failed.push(row) });
      const same = (x: number) => x;
      const rows = await [
        () => bag.toArray(),
        () => Array.fromAsync(bag),
        () => bag.reduce((all, x) => [...all, x], [] as number[], (a, b) => [...a, ...b]),
        () => bag.sortBy(same).toArray(),
        () => bag.groupBy(same).map(([x]) => x).sortBy(same).toArray(),
        () => bag.join(bag, same, same).map(([x]) => x).sortBy(same).toArray(),
        () => from(client, range(length)).join(bag.repartition(1), same, same).map(([x]) => x).toArray(),
        async () => {
          using kept = await bag.persist();
          return await kept.toArray();
        },
      ][kind]?.();
      assertEquals(rows, range(length).filter((x) => x % 7 !== 3));
      assertEquals(
        failed.map(({ row, error, source }) => [row, error instanceof RangeError && error.message, source]),
        range(length).filter((x) => x % 7 === 3).map((
          x,
        ) => [x, `bad ${x}`, `the items of from(), index ${x}`]),
      );
    }),
    { ...RUNS, numRuns: 40 },
  ));

test("A job's progress counts rows under the names of the user's functions", async (client) => {
  const summarise = async (x: number) => (await sleep(100), x === 5 ? Promise.reject(new Error("no")) : x);
  const embed = (xs: number[]) => xs;
  const reports: ProgressReport[] = [];
  await from(client, range(200)).filter((x) => x < 100)
    .map(summarise, { concurrency: 4, onFailedRow() {} })
    .mapBatches(embed, { size: 8 })
    .groupBy((x) => x % 3)
    .count({ progress: (report) => reports.push(report) });
  const { steps = {}, byName, all, done } = reports.at(-1) as ProgressReport;
  assertEquals(Object.keys(byName).slice(1), ["summarise", "embed", "groupBy", "count"]);
  assertEquals([steps["summarise"]?.rows, steps["summarise"]?.failedRows, steps["embed"]?.rows], [99, 1, 99]);
  const rate = steps["summarise"]?.rowsPerSecond ?? 0;
  assert(rate > 10 && rate <= 45, `${rate} rows a second`);
  assertEquals([done, reports.filter(({ status }) => status !== "running").length], [all, 1]);
});

test("Wrong options of a step are refused where they are given", (client) => {
  const [bag, same] = [from(client, [1]), <T>(x: T) => x];
  assertThrows(() => bag.map(same, { concurrency: 0 }), RangeError, "concurrency");
  assertThrows(() => bag.map(same, { rate: "fast" }), TypeError, '"20/s"');
  assertThrows(() => bag.map(same, { limitName: "api" }), TypeError, 'also needs "rate"');
  assertThrows(() => bag.filter(same, { retries: {} as never }), TypeError, 'needs "times"');
  assertThrows(() => bag.map(same, { size: 2 } as never), TypeError, "size");
  assertThrows(() => bag.mapBatches(same, undefined as never), TypeError, 'needs the option "size"');
  assertThrows(() => bag.concat([2] as never), TypeError, "a Bag");
  return Promise.resolve();
});

test("A row after a batch has the batch's place, and an error that is thrown again keeps its message", async (client) => {
  const sources: unknown[] = [];
  await from(client, range(8), { partitions: 1 }).mapBatches((xs) => xs.toReversed(), { size: 4 })
    .filter((x) => x === 7 && Promise.reject(new Error("no")), {
      onFailedRow: ({ source }) => sources.push(source),
    })
    .count();
  assertEquals(sources, ["the batch from the items of from(), index 4"]);

  const shared = Object.freeze(new DOMException("gone", "NotFoundError"));
  Reflect.set(globalThis, "sharedError", shared); // the cluster's tasks run in this thread
  const failing = from(client, [1]).map(() => Promise.reject(Reflect.get(globalThis, "sharedError")));
  const error = await assertRejects(() => failing.count(), Error, "gone (in");
  Reflect.deleteProperty(globalThis, "sharedError");
  assertEquals([error.name, shared.message], ["NotFoundError", "gone"]);
});

test("Two closures of one function have a limit each", async (client) => {
  const taking = (ms: number) => () => timed(ms);
  const jobs = [10_000, 10_001].map((ms) =>
    from(client, range(20)).map(taking(ms), { concurrency: 5 }).toArray()
  );
  assertEquals(mostAtOnce((await Promise.all(jobs)).flat()), 10);
});

Deno.test("A limited step whose rows vary survives the loss of a worker before a shuffle", async () => {
  for (const seed of range(6)) {
    const faults = { most: 2, every: "3s", kinds: ["kill"] } as const;
    await using cluster = await TestCluster.start({ nWorkers: 3, seed, faults });
    const counts = await from(cluster.client, range(400))
      .mapBatches(async (xs) => (await sleep(300), xs.map((x) => [x % 4, Math.random()])), {
        size: 8,
        concurrency: 3,
      })
      .groupBy(([key]) => key).map(([, rows]) => rows.length).toArray();
    assertEquals(counts, [100, 100, 100, 100]);
  }
});
