import { assertEquals, assertRejects } from "@std/assert";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { deserializeValue, serializeValue } from "../../protocol/values/serialize.ts";
import type { KeyState } from "../state/key_state.ts";
import { FetchBatcher, type Fetched } from "./fetch_batcher.ts";

/** A fetch that the test resolves by hand. */
interface Asked {
  readonly keys: string;
  readonly signal: AbortSignal | undefined;
  end(missing?: string, value?: Serialized): void;
  fail(error: Error): void;
}

/** Creates the state of a result. The key's prefix names the worker that holds it. */
function stateOf(key: string, nbytes = 9): KeyState {
  return { key: key as Key, nbytes, workers: [key[0] as Address] } as unknown as KeyState;
}

/** A batcher with enough fetches in flight that further ones are batched. */
function busyFetches(underWay = 8) {
  const asked: Asked[] = [];
  const batch = new FetchBatcher((states, fetched, signal) => {
    const { promise, resolve, reject: fail } = Promise.withResolvers<KeyState[]>();
    const end = (missing?: string, value?: Serialized) => {
      const values = new Map(states.map(({ key }) => [key, value ?? serializeValue(key)]));
      for (const state of states) {
        if (state.key !== missing) fetched.set(state, values.get(state.key) as Serialized);
      }
      resolve(states.filter(({ key }) => key === missing));
    };
    asked.push({ keys: states.map(({ key }) => key).join(" "), signal, end, fail });
    return promise;
  });
  const fetch = async (key: string, signal?: AbortSignal, nbytes = 1e7) => {
    const state = stateOf(key, nbytes);
    const fetched: Fetched = new Map();
    const missing = await batch.fetch([state], fetched, signal);
    return missing.length > 0 ? "missing" : fetched.get(state);
  };
  for (let i = 0; i < underWay; i++) void fetch(`z${i}`);
  assertEquals(asked.splice(0).length, underWay);
  const news = async () => {
    await nextTurn(); // fetches begin in microtasks, which have all run by then
    return asked.splice(0);
  };
  return { batch, fetch, news };
}

Deno.test("FetchBatcher sends one request per worker for all results requested in a turn", async () => {
  const { fetch, news } = busyFetches();
  const all = Promise.all(["a1", "b1", "a2", "a3"].map((key) => fetch(key)));
  const asked = await news();
  assertEquals(asked.map(({ keys }) => keys), ["a1 a2 a3", "b1"]);
  for (const { end } of asked) end("a2");
  const values = await all;
  assertEquals(values.map((value) => value === "missing"), [false, false, true, false]);
});

Deno.test("FetchBatcher fetches a result once for all callers, and gives each its own copy", async () => {
  const { fetch, news } = busyFetches();
  const spoil = async (key: string, signal?: AbortSignal) => {
    const value = await fetch(key, signal, 9);
    if (typeof value !== "object") return value;
    const read = deserializeValue(value);
    for (const frame of value.frames) frame.fill(0);
    return read;
  };
  const { signal } = new AbortController();
  const all = Promise.all([spoil("a1", signal), spoil("a2"), spoil("a1"), spoil("a2"), spoil("a1", signal)]);
  const asked = await news();
  assertEquals(asked.length, 1);
  asked[0]?.end("a2");
  assertEquals(await all, ["a1", "missing", "a1", "missing", "a1"]);
});

Deno.test("FetchBatcher copies a large result for a few callers only, as all copies are made at once", async () => {
  const { fetch, news } = busyFetches();
  const large = new Serialized({}, [new Uint8Array(30e6)]);
  const all = Promise.all(Array.from({ length: 6 }, () => fetch("a1", undefined, Infinity)));
  (await news())[0]?.end(undefined, large);
  const alone = await news();
  assertEquals(alone.length, 3);
  for (const { end } of alone) end();
  assertEquals((await all).map((value) => value === large), [false, false, false, false, false, true]);
});

Deno.test("FetchBatcher does not pass the error of one result to other callers", async () => {
  const { fetch, news } = busyFetches();
  const [good, bad] = [fetch("a1"), fetch("a2")];
  (await news())[0]?.fail(new Error("a2 is too large"));
  const [first, second] = await news();
  first?.end();
  second?.fail(new Error("a2 is too large"));
  await assertRejects(() => bad, Error, "too large");
  assertEquals(await good, serializeValue("a1"));
});

Deno.test("FetchBatcher batches large results only for callers with the same signal", async () => {
  const { fetch, news } = busyFetches();
  const [one, other] = [new AbortController(), new AbortController()];
  const ends = Promise.allSettled([fetch("a1", one.signal), fetch("a2", one.signal)]);
  void fetch("a3", other.signal);
  const asked = await news();
  assertEquals(asked.map(({ keys }) => keys), ["a1 a2", "a3"]);
  one.abort("enough");
  assertEquals([(await ends).map(({ status }) => status), await news()], [["rejected", "rejected"], []]);
  assertEquals(asked.map(({ signal }) => signal?.aborted), [true, false]);
  asked[0]?.fail(one.signal.reason);
});

Deno.test("FetchBatcher batches small results of callers with different signals", async () => {
  const { fetch, news } = busyFetches();
  const [one, other] = [new AbortController(), new AbortController()];
  const [first, second] = [fetch("a1", one.signal, 9), fetch("a3", other.signal, 9), fetch("a2")];
  const asked = await news();
  assertEquals(asked.map(({ keys }) => keys), ["a1 a3", "a2"]);
  one.abort(new Error("enough"));
  await assertRejects(() => first, Error, "enough");
  assertEquals(asked[0]?.signal?.aborted, false);
  asked[0]?.end();
  assertEquals(await second, serializeValue("a3"));
});

Deno.test("FetchBatcher batches calls for a few results, and fetches the rest separately after an error", async () => {
  const { batch, news } = busyFetches();
  const gather = async (...keys: string[]) => {
    const fetched: Fetched = new Map();
    const missing = await batch.fetch(keys.map((key) => stateOf(key)), fetched, undefined);
    return [[...fetched.keys()], missing].map((states) => states.map(({ key }) => key).sort().join(" "));
  };
  const all = Promise.all([gather("a1", "a2"), gather("a3", "b1"), gather("b2", "a4")]);
  const asked = await news();
  assertEquals(asked.map(({ keys }) => keys), ["a1 a2 a3 a4", "b1 b2"]);
  asked[0]?.end("a2");
  asked[1]?.fail(new Error("too large together"));
  for (const { end } of await news()) end();
  assertEquals(await all, [["a1", "a2"], ["a3 b1", ""], ["a4 b2", ""]]);
});

Deno.test("FetchBatcher batches small results as soon as one fetch is in flight", async () => {
  const { fetch, news } = busyFetches(0);
  for (const [i, nbytes] of [2000, 2000, 1e7, 2000].entries()) void fetch(`a${i}`, undefined, nbytes);
  assertEquals((await news()).map(({ keys }) => keys), ["a0", "a2", "a1 a3"]);
});
