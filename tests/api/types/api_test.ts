/**
 * Type-level tests of the public API. The compiler checks them: a line that wrongly compiles fails `deno
 * check` through its `@ts-expect-error`.
 */

import { assertEquals } from "@std/assert";
import {
  asCompleted,
  type Client,
  type Computed,
  type Delayed,
  delayed,
  type Future,
  type Key,
  remoteModule,
  type Submitter,
  wait,
} from "../../../mod.ts";
import type { Resolved } from "../../../client/submit/types.ts";

/** Compiles if and only if the types are the same. */
type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends (<T>() => T extends B ? 1 : 2) ? true : false;

function sameType<A, B>(same: Same<A, B>): void {
  assertEquals<boolean>(same, true);
}

const add = (a: number, b: number) => a + b;
const total = (xs: number[]) => xs.reduce(add, 0);
const greet = (o: { name: string; n?: number }) => Promise.resolve(`hi ${o.name}`);

class Point {
  constructor(readonly x: number) {}
  norm(): number {
    return this.x;
  }
}

type Json = string | number | boolean | null | Json[] | { [name: string]: Json };
type Nested = number | Nested[];
type Formula = number | ["+", Formula, Formula];
type Stack = readonly [number, Stack | null];

/** Types that contain themselves. */
async function _recursive(client: Client, json: Json, nested: Nested): Promise<void> {
  const text = (value: Json) => JSON.stringify(value);
  const same: Future<Json> = client.submit((value: Json) => value, json);
  const _texts: Future<string>[] = [client.submit(text, json), client.submit(text, same)];
  const _more: Future<string>[] = client.map(text, [json]);
  const _delayed: Delayed<string> = delayed(text)(json);
  const _depth: Future<number> = client.submit((x: Nested) => Array.isArray(x) ? x.length : 0, nested);
  const _all: Json[] = await client.gather([same, same]);
}

/** What is left if failed tasks are skipped. */
async function _skips(client: Client, a: Future<number>, b: Future<string>): Promise<void> {
  const _record: { a: number | undefined } = await client.gather({ a }, { errors: "skip" });
  const _list: (number | string)[] = await client.gather([a, b], { errors: "skip" });
  const _tuple: [number, string] = await client.gather([a, b], { timeout: "5s" });
  const _inside: { p: [number | undefined, string | undefined] } = await client.gather(
    { p: [a, b] },
    { errors: "skip" },
  );
  const pair = (_: [x?: number, y?: string]) => 1;
  const _optional: Future<number> = client.submit(pair, [1, "y"]);
  // @ts-expect-error a wrong element of a tuple whose elements are optional
  client.submit(pair, ["x", 1]);
  // @ts-expect-error it may be shorter
  const _wrong: [number, string] = await client.gather([a, b], { errors: "skip" });
}

async function _submits(client: Client): Promise<void> {
  const a = client.submit(add, 1, 2);
  const b = client.submit(add, a, 2);
  const _t: Future<number> = client.submit(total, [a, b, 3]);
  const g: Future<string> = client.submit(greet, { name: "x", n: a });
  const _optional: Future<number> = client.submit((x: number, _y?: string) => x, a);
  const _generic: Future<unknown> = client.submit(<T>(x: T) => x, 3);
  const identity = <T>(x: T) => x;
  const _instantiated: Future<number> = client.submit(identity<number>, a);
  const _wrapped: Future<number> = client.submit((x) => x, a);
  const _with: Future<number> = client.with({ priority: 5, retries: 2, workers: ["w"], pure: false }).submit(
    add,
    a,
    b,
  );
  const _submitter: Submitter = client;
  const _key: Key = a.key;
  // @ts-expect-error a wrong argument
  client.submit(add, "1", 2);
  // @ts-expect-error a Future of another type
  client.submit(add, g, 2);
  // @ts-expect-error too few arguments
  client.submit(add, 1);
  // @ts-expect-error too many arguments
  client.submit(add, 1, 2, 3);
  // @ts-expect-error a wrong property deep inside
  client.submit(greet, { name: 1 });
  // @ts-expect-error an option that does not exist
  client.with({ timeOut: "1s" });
  // @ts-expect-error a key that is only a string
  const _plain: Key = "x";
  // @ts-expect-error not thenable
  a.then(() => {});
  await Promise.resolve();
}

function _infers(client: Client): void {
  const a = client.submit(add, 1, 2);
  const _sum: Future<number> = client.submit((x) => x + 1, 1);
  const _mixed: Future<number> = client.submit((text, x) => text.length + x, "s", a);
  const _inside: Future<string> = client.submit((o) => o.a.toFixed(), { a });
  const _list: Future<number[]> = client.submit((xs) => xs.map((x) => 2 * x), [1, a]);
  const _later: Future<number> = client.submit(async (x) => await x, a);
  const _pair: Future<number> = client.submit((pair: [number, number]) => pair[0], [1, 2]);
}

async function _waitsForMixed(client: Client): Promise<void> {
  const futures = [client.submit(add, 1, 2), client.submit(greet, { name: "x" })] as const;
  const { done } = await wait(futures);
  const _done: Future<number | string>[] = done;
  const ends = asCompleted(futures);
  for await (const future of ends) {
    const _future: Future<number | string> = future;
    ends.add(client.submit(add, 1, 2));
  }
}

function _nests(client: Client): void {
  const a = client.submit(add, 1, 2);
  const _map = client.submit((m: Map<string, number>) => m.size, new Map([["a", a]]));
  const _nested = client.submit((o: { m: number[][] }) => o.m.length, { m: [[a, 1], [a]] });
  const _instance = client.submit((p: Point) => p.norm(), client.submit(() => new Point(3)));
  const _fn = client.submit((f: (x: number) => number) => f(1), (x: number) => x);
}

async function _maps(client: Client): Promise<void> {
  const a = client.submit(add, 1, 2);
  const _inferred: Future<string>[] = client.map((x, text) => text.repeat(x), [1, a], new Set(["a"]));
  const _pairs: Future<number>[] = client.map((pair: [number, number]) => pair[0], [[1, 2]]);
  const _entries: Future<number>[] = client.map(([name, n]) => name.length + n, new Map([["a", 1]]));
  const _arriving: AsyncIterator<Future<number>> = client.map((bytes) => bytes.length, new Blob([]).stream());
  const _with: Future<number>[] = client.with({ retries: 1 }).map((x) => x + 1, [1]);
  const m: Future<number>[] = client.map(add, [1, 2, a], [a, 1, 2]);
  const _texts: Future<string>[] = client.map(greet, [{ name: "x" }, { name: "y", n: a }]);
  // @ts-expect-error an iterable of something else
  client.map(add, [1], ["x"]);
  // @ts-expect-error A string is not a list
  client.map((x: number, unit: string) => x + unit, [1, 2], "kg");
  for await (const future of asCompleted(m)) {
    const _v: number = await future.result();
  }
  const { done, notDone } = await wait(m, { returnWhen: "first-completed", timeout: "30s" });
  const _all: Future<number>[] = [...done, ...notDone];
}

async function _streams(client: Client): Promise<void> {
  const a = client.submit(add, 1, 2);
  for await (const size of client.mapStream((bytes) => bytes.length, new Blob([]).stream())) {
    const _size: number = size;
  }
  const _later: AsyncIterator<string> = client.mapStream(async (x) => await x.toFixed(), [1, a]);
  const _with = client.with({ retries: { times: 3, errors: [TypeError] } }).mapStream(([x]: [number]) => x, [[
    1,
  ]]);
  // @ts-expect-error elements of another type
  client.mapStream((x: string) => x, [1]);
  // @ts-expect-error a policy without a number of times
  client.with({ retries: { delay: "1s" } });
  await Promise.resolve();
}

async function _gathers(client: Client): Promise<void> {
  const a = client.submit(add, 1, 2);
  const g = client.submit(greet, { name: "x" });
  const _pair: [number, string] = await client.gather([a, g]);
  const _object: { x: number; y: string[] } = await client.gather({ x: a, y: [g, g] });
  const _list: number[] = await client.gather(client.map(add, [1], [2]));
  // @ts-expect-error the values have other types
  const _wrong: [string, string] = await client.gather([a, g]);
}

async function _scatters(client: Client): Promise<void> {
  const s: Future<Uint8Array> = await client.scatter(new Uint8Array(3), { broadcast: true });
  const _size: Future<number> = client.submit((bytes: Uint8Array) => bytes.length, s);
  // @ts-expect-error a number of workers, not a text
  await client.scatter(1, { broadcast: "all" });
}

async function _delays(client: Client): Promise<void> {
  const a: Delayed<number> = delayed(add)(1, 2);
  const g: Delayed<string> = delayed(greet, { retries: 1 })({ name: "x", n: a });
  const t = delayed(total)([a, 3, client.submit(add, 1, 2)]);
  const _optional: Delayed<number> = delayed((x: number, _y?: string) => x)(a);
  const { sum, text }: { sum: Future<number>; text: Future<string> } = client.graph({ sum: t, text: g });
  const _one: Future<number> = client.with({ priority: 1 }).compute(t);
  const _pair: [Future<number>, Future<string>] = client.compute([a, g]);
  const _list: Future<number>[] = client.compute([1, 2].map((x) => delayed(add)(x, 1)));
  const _values: { a: number; b: string[] } = await client.gather(client.compute({ a, b: [g] }));
  const _kept: Delayed<number> = client.persist(t);
  const _value: number = await t.compute();
  const _mixed: Future<number> = client.submit(add, sum, 1);
  const _texts: Record<string, string> = await client.run((x: number) => x.toFixed(), 1);
  const _later: Record<string, number> = await client.run(async (x: number) => await x, 1);
  void text;
  // @ts-expect-error a task of another type
  delayed(add)(g, 1);
  // @ts-expect-error too few arguments
  delayed(add)(1);
  // @ts-expect-error no task
  client.graph({ a: 1 });
  // @ts-expect-error an option that does not exist
  delayed(add, { timeout: "1s", retry: 1 });
  // @ts-expect-error a wrong argument
  await client.run((x: number) => x, "1");
}

function _imports(client: Client): void {
  const tasks = remoteModule<typeof import("../../support/fixtures/tasks.ts")>("file:///tasks.ts");
  const _norm: Future<number> = client.submit(tasks.norm, 3);
  const _later: Future<string> = client.submit(tasks.later, "x");
  // @ts-expect-error a wrong argument
  client.submit(tasks.norm, "3");
  // @ts-expect-error no function
  void tasks.number;
}

export function withFormulas(client: Client, formula: Formula, stack: Stack, part: Future<Formula>): void {
  sameType<Future<number>, ReturnType<typeof evaluate>>(true);
  function evaluate() {
    return client.submit((_: Formula) => 1, formula);
  }
  client.submit((_: Formula) => 1, ["+", part, 2]);
  client.map((_: Formula) => 1, [formula, part]);
  client.submit((top: Stack) => top[0], stack);
  // @ts-expect-error: the places of a tuple are told apart
  client.submit((pair: [number, string]) => pair[0], ["a", 1]);
}

Deno.test("Computed replaces delayed tasks by Futures, at any depth", () => {
  sameType<Computed<Delayed<number>>, Future<number>>(true);
  sameType<Computed<readonly [Delayed<number>, 5]>, [Future<number>, 5]>(true);
  sameType<Computed<{ readonly a: Delayed<string>[] }>, { a: Future<string>[] }>(true);
});

Deno.test("Resolved replaces Futures by their values, at any depth", () => {
  sameType<Resolved<Future<number>>, number>(true);
  sameType<Resolved<readonly [Future<number>, "x"]>, [number, "x"]>(true);
  sameType<Resolved<{ readonly a: Future<string>[] }>, { a: string[] }>(true);
  sameType<Resolved<Map<string, Future<Date>>>, Map<string, Date>>(true);
  sameType<Resolved<Uint8Array<ArrayBuffer>>, Uint8Array<ArrayBuffer>>(true);
});

/** What makes an actor gets results in place of Futures. */
async function _actors(client: Client, number: Future<number>, text: Future<string>): Promise<void> {
  const _norm: number = await (await client.actor(Point, number)).norm();
  const summer = await client.with({ retries: 1 }).actor((xs: number[]) => ({ sum: () => total(xs) }), [
    number,
    2,
  ]);
  const _sum: number = await summer.sum();
  // @ts-expect-error: its result is no number
  await client.actor(Point, text);
  // @ts-expect-error: an argument is left out
  await client.actor(Point);
}
