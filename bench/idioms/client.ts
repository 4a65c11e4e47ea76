/**
 * Runs one usage pattern (idiom) after a smaller warm-up round, and prints its duration in seconds.
 * `client.py` is the equivalent for Python.
 */

import {
  type Actor,
  type Client,
  type Delayed,
  delayed,
  type Future,
  wait,
  workerClient,
} from "../../mod.ts";
import { connectByArguments } from "../connect.ts";

/**
 * Runs a usage pattern `count` times, and returns whether the results are right. Work before it calls `start`
 * is not timed.
 */
type Idiom = (client: Client, count: number, start: () => void) => Promise<boolean>;

/** Returns numbers that no earlier task had as arguments. */
const distinct = (length: number) => Array.from({ length }, () => Math.random());
const indices = (length: number) => Array.from({ length }, (_, i) => i);

/**
 * Returns bytes that start with a 7 and that LZ4 cannot compress: they repeat only beyond its 64 KiB window.
 */
function noise(_: number, length: number): Uint8Array {
  const block = crypto.getRandomValues(new Uint8Array(Math.min(length, 65_536)));
  const bytes = new Uint8Array(length);
  for (let at = 0; at < length; at += block.length) bytes.set(block.subarray(0, length - at), at);
  return bytes.fill(7, 0, 1);
}

function bytesOf(client: Client, count: number, nbytes: number): Future<Uint8Array>[] {
  return client.map(noise, distinct(count), indices(count).fill(nbytes));
}

function compute(client: Client, tasks: Delayed<number>[]): Promise<number[]> {
  return client.gather(client.compute(tasks, { fuse: variant === "fused" }));
}

const IDIOMS: Readonly<Record<string, Idiom>> = {
  async results(client, count) {
    const values = await Promise.all(bytesOf(client, count, 20_000).map((future) => future.result()));
    return values.every(({ length }) => length === 20_000);
  },
  async limited(client, count) {
    const futures = bytesOf(client, count, 20_000);
    const values = await Promise.all(futures.map((future) => future.result({ timeout: "5m" })));
    return values.every(({ length }) => length === 20_000);
  },
  async scatter(client, count) {
    const futures = await Promise.all(distinct(count).map((x) => client.scatter(x)));
    return futures.every(({ status }) => status === "finished");
  },
  async queue(client, count) {
    await using queue = await client.queue<number>(`queue-${Math.random()}`);
    await Promise.all(indices(count).map((i) => queue.put(i)));
    return new Set(await Promise.all(indices(count).map(() => queue.get()))).size === count;
  },
  async lock(client, count) {
    let done = 0;
    await Promise.all(
      indices(count).map(async () => {
        await using _lease = await client.lock("lock").acquire();
        done++;
      }),
    );
    return done === count;
  },
  async cancel(client, count, start) {
    const futures = client.map((x: number) => x, distinct(count));
    await wait(futures);
    start();
    await Promise.all(futures.map((future) => future.cancel()));
    return await client.submit((x: number) => x < 1, Math.random()).result();
  },
  async table(client, count, start) {
    const entries = distinct(20_000).map((x, i) => [`k${i}`, x] as const);
    const table = await client.scatter(new Map(entries), { broadcast: true });
    start();
    const find = (all: Map<string, number>, i: number) => all.get(`k${i}`);
    const values = await client.gather(indices(count).map((i) => client.submit(find, table, i)));
    return values.every((x, i) => x === entries[i]?.[1]);
  },
  async columns(client, count, start) {
    const column = () => new Float64Array(2_500_000).fill(1);
    const made = { a: column(), b: column(), c: column(), d: column() };
    using table = await client.scatter(made, { broadcast: true, hash: false });
    start();
    const sum = ({ a }: typeof made, i: number) => a.subarray(i * 1e4, (i + 1) * 1e4).reduce((x, y) => x + y);
    const sums = await client.gather(indices(count).map((i) => client.submit(sum, table, i)));
    return sums.every((x) => x === 1e4);
  },
  async join(client, count, start) {
    const made = new Map(distinct(50_000).map((x, id) => [id, { town: `t${id % 100}`, x }]));
    using table = await client.scatter(made, { broadcast: true });
    start();
    const countTowns = (users: typeof made, first: number) => {
      const groups: Record<string, number[]> = {};
      for (let id = first; id < first + 1000; id++) (groups[users.get(id)?.town ?? ""] ??= []).push(id);
      return Object.keys(groups).length;
    };
    const counts = await client.gather(indices(count).map((i) => client.submit(countTowns, table, i)));
    return counts.every((towns) => towns === 100);
  },
  async chunks(client, count, start) {
    const chunks = indices(count).map((i) => noise(i, 2 ** 20));
    start();
    const firsts = await client.gather(client.map((chunk: Uint8Array) => chunk[0], chunks));
    return firsts.every((first) => first === 7);
  },
  async errors(client, count) {
    const fail = (x: number) => {
      throw new RangeError(String(x));
    };
    const errors = await Promise.all(client.map(fail, distinct(count)).map((future) => future.exception()));
    return errors.every((error) => error !== undefined);
  },
  async records(client, count) {
    const make = (length: number, x: number) =>
      Array.from({ length }, (_, id) => ({ id, name: `n${id}`, x }));
    return (await client.submit(make, count, Math.random()).result()).length === count;
  },
  async rows(client, count) {
    type Row = Readonly<Record<string, number | Date>>;
    const make = delayed((x: number): Row[] => {
      const fields = Object.fromEntries(Array.from({ length: 24 }, (_, i) => [`field${i}`, x + i]));
      return Array.from({ length: 5000 }, (_, i) => ({ ...fields, at: new Date(1000 * i) }));
    });
    const extend = delayed((rows: Row[]) => rows.map((row) => ({ ...row, weight: 2 })));
    const total = delayed((rows: { weight: number }[]) => rows.reduce((sum, row) => sum + row.weight, 0));
    const totals = await compute(client, distinct(count).map((x) => total(extend(make(x)))));
    return totals.every((sum) => sum === 10_000);
  },
  async nested(client, count) {
    const outer = async (x: number) => {
      await using inner = await workerClient();
      return await inner.submit((y: number) => y + 1, x).result();
    };
    return (await client.gather(client.map(outer, distinct(count)))).every((x) => x >= 1);
  },
  async actors(client, count) {
    const make = (x: number) => ({ get: () => x });
    const answers = indices(count).map(async (i) => {
      using actor = await client.actor(make, i);
      return await actor.get() === i;
    });
    return (await Promise.all(answers)).every(Boolean);
  },
  async crowd(client, count) {
    using kept = new DisposableStack();
    const make = (x: number) => ({ get: () => x });
    const crowd = await Promise.all(indices(count).map(async (i) => kept.use(await client.actor(make, i))));
    return (await Promise.all(crowd.map((actor) => actor.get()))).every((x, i) => x === i);
  },
  async actor(client, count, start) {
    using counter = await client.actor(
      class {
        count = 0;
        add() {
          return ++this.count;
        }
      },
    );
    start();
    for (let i = 1; i < count; i++) await counter.add();
    return await counter.add() === count;
  },
  async weights(client, count, start) {
    class Weights {
      readonly all = new Float64Array(125_000);
      pull() {
        return this.all;
      }
      push(step: Float64Array) {
        return step.length;
      }
    }
    using server = await client.actor(Weights);
    const train = async (server: Actor<Weights>) => await server.push(await server.pull());
    start();
    const lengths = await client.gather(client.map(train, indices(count).map(() => server)));
    return lengths.every((length) => length === 125_000);
  },
  async callers(client, count) {
    const negate = (x: number) => -x;
    async function call(): Promise<boolean> {
      for (const x of distinct(count / 100)) {
        using future = client.submit(negate, x);
        if (await future.result() !== -x) return false;
      }
      return true;
    }
    return (await Promise.all(indices(100).map(call))).every(Boolean);
  },
  async urgent(client, count, start) {
    const batch = client.map((_: number) => new Promise((done) => setTimeout(done, 100)), distinct(200));
    await wait(batch.slice(0, 4));
    start();
    const urgent = client.with({ priority: 1 });
    const next = (x: number) => x + 1;
    let last = urgent.submit(next, 0);
    for (let i = 1; i < count; i++) last = urgent.submit(next, last);
    const value = await last.result();
    for (const future of batch) future.release();
    return value === count;
  },
  async run(client, count) {
    let answers = 0;
    for (let i = 0; i < count; i++) answers += Object.keys(await client.run(() => 1)).length;
    return answers === 2 * count;
  },
  arrays: pipelines(increased, sumOf),
  uneven: pipelines(increased, sumOf, (i) => 1_000_000 + i * 7919 % 10_007),
  callbacks: pipelines((array) => array.map((x) => x + 1), (array) => array.reduce((sum, x) => sum + x, 0)),
  async texts(client, count) {
    const make = delayed((i: number) => "a line of text.\n".repeat(500_000 + i));
    const upper = delayed((text: string) => text.toUpperCase());
    const measure = delayed((text: string) => text.length);
    const lengths = await compute(client, indices(count).map((i) => measure(upper(make(i)))));
    return lengths.every((length, i) => length === 16 * (500_000 + i));
  },
  async lines(client, count) {
    const make = delayed((i: number) => " a line ".repeat(10).concat("\n").repeat(100_000 + i));
    const split = delayed((text: string) => text.split("\n"));
    const trim = delayed((lines: string[]) => lines.map((line) => line.trim()));
    const measure = delayed((lines: string[]) => lines.length);
    const lengths = await compute(client, indices(count).map((i) => measure(trim(split(make(i))))));
    return lengths.every((length, i) => length === 100_001 + i);
  },
  async spill(client, count) {
    const firsts = bytesOf(client, count, 2 ** 20);
    await wait(firsts);
    const values = await client.gather(client.map((bytes: Uint8Array) => bytes[0], firsts));
    for (const future of firsts) future.release();
    return values.every((value) => value === 7);
  },
  async passes(client, count) {
    const starts = distinct(count);
    const make = (start: number) => new Float64Array(1_000_000).map((_, i) => start + i / 7);
    const made = client.map(make, starts);
    await wait(made);
    const before = await client.gather(client.map(sumOf, made));
    const next = client.map(increased, made);
    await wait(next);
    const after = await client.gather(client.map(sumOf, next));
    for (const future of [...made, ...next]) future.release();
    return after.every((sum, i) => Math.abs(sum - (before[i] ?? NaN) - 1_000_000) < 1);
  },
};

function increased(array: Float64Array): Float64Array {
  const next = new Float64Array(array.length);
  for (let i = 0; i < array.length; i++) next[i] = array[i] as number + 1;
  return next;
}

function sumOf(array: Float64Array): number {
  let sum = 0;
  for (let i = 0; i < array.length; i++) sum += array[i] as number;
  return sum;
}

/** Returns an idiom that creates arrays, increments each three times, and sums it. */
function pipelines(addOne: typeof increased, addUp: typeof sumOf, lengthOf = (_i: number) => 1_000_000) {
  const full = delayed((length: number, i: number) => new Float64Array(length).fill(i));
  const make = (i: number) => full(lengthOf(i), i);
  const [increase, total] = [delayed(addOne), delayed(addUp)];
  return async (client: Client, count: number) => {
    const sums = indices(count).map((i) => total(increase(increase(increase(make(i))))));
    return (await compute(client, sums)).every((sum, i) => sum === (i + 3) * lengthOf(i));
  };
}

const [given = "", count = ""] = Deno.args.slice(4);
const [name = "", variant] = given.split("-");
await using client = await connectByArguments(2);
let seconds = NaN;
for (const times of [Math.ceil(Number(count) / 10), Number(count)]) {
  let begun = performance.now();
  if (await IDIOMS[name]?.(client, times, () => begun = performance.now()) !== true) {
    throw new Error(`Wrong result of "${name}"`);
  }
  seconds = (performance.now() - begun) / 1000;
}
Deno.stdout.writeSync(new TextEncoder().encode(`${seconds}\n`));
