// Bag.reduce and reduceBy give the result of Array.reduce, or refuse an initial value that is not neutral.

import { assertEquals, assertRejects } from "@std/assert";
import { type Bag, from } from "../../bag.ts";
import { Client, closure, registerClass } from "../../mod.ts";

/** The arguments of `reduce`. `initial` is a function, because the reference modifies its result. */
interface Reduction<A> {
  fold(total: A, row: number): A;
  initial(): A;
  combine(earlier: A, later: A): A;
}

function of<A>(initial: () => A, fold: (total: A, row: number) => A, combine: (a: A, b: A) => A) {
  return { fold, initial, combine } as Reduction<unknown>;
}

class Account {
  #cents: number;
  constructor(cents: number) {
    this.#cents = cents;
  }
  get cents(): number {
    return this.#cents;
  }
  add(cents: number): this {
    this.#cents += cents;
    return this;
  }
}
registerClass(Account, { encode: ({ cents }) => cents, decode: (cents, Account) => new Account(cents) });

const ROWS = [3, 1, 4, 1, 5, 9, 2, 6];
const add = (a: number, b: number) => a + b;
const max = (a: number, b: number) => Math.max(a, b);
const mean = (n: number, sum: number) => ({ n, sum, mean: sum / n });

const counts = (start: number) =>
  of(
    () => new Map([[1, start]]),
    (all, x) => all.set(x, (all.get(x) ?? 0) + 1),
    (a, b) => b.entries().reduce((all, [x, n]) => all.set(x, (all.get(x) ?? 0) + n), a),
  );
const list = (start: number[]) =>
  of(() => [...start], (all, x) => (all.push(x), all), (a, b) => (a.push(...b), a));
const average = (sum: number) =>
  of(
    () => ({ n: 0, sum, mean: 0 }),
    closure({ mean }, (a: ReturnType<typeof mean>, x: number) => mean(a.n + 1, a.sum + x)),
    closure({ mean }, (a: ReturnType<typeof mean>, b: typeof a) => mean(a.n + b.n, a.sum + b.sum)),
  );

const RIGHT = {
  "a maximum from 4": of(() => 4, max, max),
  "a sum from NaN": of(() => NaN, add, add),
  "a sum from null": of<number | null>(() => null, (a, x) => (a ?? 0) + x, (a, b) => (a ?? 0) + (b ?? 0)),
  "a list that combine modifies": list([]),
  "a Map of counts": counts(0),
  "a Set with a member": of(() => new Set([7]), (all, x) => all.add(x), (a, b) => a.union(b)),
  "a mean, which is NaN for no rows": average(0),
  "a text with separators": of(() => "", (a, x) => a === "" ? `${x}` : `${a},${x}`, (a, b) => `${a},${b}`),
  "a combine that throws for no rows": of<{ n: number } | null>(
    () => null,
    (a, x) => ({ n: (a?.n ?? 0) + x }),
    (a, b) => ({ n: (a as { n: number }).n + (b as { n: number }).n }),
  ),
  "the highest rows, with a placeholder": of(
    () => [0],
    (all, x) => [...all, x].sort().slice(-5),
    (a, b) => [...a, ...b].sort().slice(-5),
  ),
};

const WRONG = {
  "a sum from 100": of(() => 100, add, add),
  "a product from 2": of(() => 2, (a, x) => a * x, (a, b) => a * b),
  "a text with a heading": of(() => "rows: ", (a, x) => `${a}${x}`, (a, b) => a + b),
  "a list with an item": list([7]),
  "a Map with a count": counts(5),
  "a mean with a sum": average(100),
};

/** Returns the jobs that reduce `ROWS` in some partitions, of which two are empty if there are 10. */
function jobs(client: Client, { fold, initial, combine }: Reduction<unknown>, partitions: number) {
  const bag = from(client, [-1, ...ROWS, -1], { partitions }).filter((x) => x > 0);
  return [
    () => bag.reduce(fold, initial(), combine),
    async () => (await bag.reduceBy(() => "all", fold, initial(), combine).toArray())[0]?.[1],
  ];
}

Deno.test("Bag.reduce and reduceBy equal Array.reduce, or refuse to count the initial value twice", async () => {
  await using client = await Client.connect();
  for (const [name, reduction] of Object.entries({ ...RIGHT, ...WRONG })) {
    const expected = ROWS.reduce((total, x) => reduction.fold(total, x), reduction.initial());
    for (const partitions of [1, 3, 10]) {
      for (const job of jobs(client, reduction, partitions)) {
        if (name in WRONG && partitions > 1) await assertRejects(job, TypeError, "is not neutral", name);
        else assertEquals(await job(), expected, name);
      }
    }
  }
});

Deno.test("Bag.reduce and reduceBy accept any initial value if no totals are combined", async () => {
  await using client = await Client.connect();
  const bag = from(client, [1, 2, 3], { partitions: 3 });
  const totals = await bag.reduceBy((x) => x, add, 100, add).toArray();
  assertEquals(totals.sort(), [[1, 101], [2, 102], [3, 103]]);
  assertEquals(await bag.filter((x) => x === 2).reduce(add, 100, add), 102);
  assertEquals(await bag.filter(() => false).reduce(add, 100, add), 100);
});

Deno.test("Bag.reduce sees an initial value in the private fields of a registered class", async () => {
  await using client = await Client.connect();
  const bag = from(client, ROWS, { partitions: 3 });
  const total = (cents: number) =>
    bag.reduce((a, x) => a.add(x), new Account(cents), (a, b) => a.add(b.cents));
  assertEquals((await total(0)).cents, 31);
  await assertRejects(() => total(100), TypeError, "is not neutral");
});

Deno.test("Bag.reduce and reduceBy judge the initial value by rows that can't be copied", async () => {
  await using client = await Client.connect();
  const numbers = from(client, [1, 2, 3, 4, 5, 6], { partitions: 3 });
  const check = async <T>(bag: Bag<T>, fold: (total: number, row: T) => number) => {
    assertEquals(await bag.reduce(fold, 0, add), 21);
    await assertRejects(() => bag.reduce(fold, 100, add), TypeError, "is not neutral");
    await assertRejects(() => bag.reduceBy(() => 0, fold, 100, add).count(), TypeError, "is not neutral");
  };
  await check(numbers.map((x) => ({ value: () => x })), (sum, row) => sum + row.value());
  await check(numbers.map((x) => new URLSearchParams(`n=${x}`)), (sum, row) => sum + Number(row.get("n")));
  const instances = numbers.map((x) =>
    new class {
      get value() {
        return x;
      }
    }()
  );
  await check(instances, (sum, row) => sum + row.value);
  await check(numbers.map((x) => [x]), (sum, row) => sum + (row.pop() ?? 0));
});

Deno.test("Bag.reduce accepts a right text from rows that it uses up, or skips", async () => {
  await using client = await Client.connect();
  const rows = from(client, [0, 1, 0, 2], { partitions: 2 }).map((x) => [x].values());
  const text = await rows.reduce(
    (all, row) => [all, ...row].filter((part) => part).join(),
    "",
    (a, b) => `${a},${b}`,
  );
  assertEquals(text, "1,2");
  const skipping = (all: string, x: number) => [all, x].filter((part) => part).join();
  const numbers = from(client, [0, 1, 0, 2], { partitions: 2 });
  assertEquals(await numbers.reduce(skipping, "", (a, b) => `${a},${b}`), "1,2");
});

Deno.test("Bag.reduce and reduceBy ignore the fields of a total that vary by themselves", async () => {
  await using client = await Client.connect();
  const bag = from(client, Array.from({ length: 3000 }, (_, i) => i), { partitions: 3 });
  for (const now of [() => performance.now(), () => Date.now(), () => Math.random()]) {
    type Total = { n: number; at: number };
    const combine = closure({ now }, (a: Total, b: Total) => ({ n: a.n + b.n, at: now() }));
    const stamping = closure({ now }, (a: Total) => ({ n: a.n + 1, at: now() }));
    for (const fold of [stamping, (a: Total) => ({ ...a, n: a.n + 1 })]) {
      assertEquals((await bag.reduce(fold, { n: 0, at: 0 }, combine)).n, 3000);
      assertEquals(await bag.reduceBy((x) => x % 1000, fold, { n: 0, at: 0 }, combine).count(), 1000);
      await assertRejects(() => bag.reduce(fold, { n: 100, at: 0 }, combine), TypeError, "is not neutral");
    }
  }
});
