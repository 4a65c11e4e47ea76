import { assertEquals, assertMatch, assertNotStrictEquals, assertStrictEquals } from "@std/assert";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { captureLog } from "../../tests/support/logs.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { ACTORS_PER_THREAD, ActorThreads, defaultActorThreads } from "./actor_threads.ts";
import type { ExecutionRequest, Executor } from "../executor/executor.ts";

/** Fake threads that run nothing. `counts.open` is the number that are not closed. */
function threadsWith(ownThreads: number, failures = 0) {
  const counts = { open: 0 };
  const executor = { execute: () => {}, close: () => Promise.resolve(void counts.open--) };
  const start = () => {
    if (failures-- > 0) return Promise.reject(new Error("no thread"));
    counts.open++;
    return Promise.resolve(executor as unknown as Executor);
  };
  const threads = new ActorThreads({ clock: new ManualClock(), start, ownThreads, onSecede: () => {} });
  const join = (key: string, more = {}) => threads.join(request(key, more));
  return { threads, join, counts };
}

function request(key: string, more = {}): ExecutionRequest {
  return { key, ...more } as ExecutionRequest;
}

Deno.test("ActorThreads gives the first actors a thread each, and warns once when sharing starts", () => {
  const { threads, join } = threadsWith(2);
  const [a, b] = [join("a"), join("b")];
  const lines = captureLog(() => assertStrictEquals(join("c"), join("d")));
  assertEquals([a.isShared, b.isShared, a === b, lines.length], [false, false, false, 1]);
  assertMatch(lines[0] ?? "", /"c" and further ones share .*actor-threads/);
  threads.leave(a);
  assertEquals([join("e").isShared, join("f").isShared], [false, true]);
});

Deno.test("ActorThreads starts another shared thread when one is full", () => {
  const { join, counts } = threadsWith(0);
  for (let i = 0; i < ACTORS_PER_THREAD; i++) join(`a-${i}`);
  assertEquals(counts.open, 1);
  join("b");
  assertEquals(counts.open, 2);
});

Deno.test("ActorThreads never shares a thread with an actor that has its own permissions", () => {
  const { join } = threadsWith(0);
  assertEquals([join("a", { permissions: {} }).isShared, join("b").isShared], [false, true]);
});

Deno.test("ActorThreads ends a thread with its last actor", async () => {
  const { threads, join, counts } = threadsWith(1);
  const [own, shared] = [join("a"), join("b"), join("c")];
  threads.leave(own);
  threads.leave(shared);
  await nextTurn();
  assertEquals(counts.open, 1);
  threads.leave(shared);
  await nextTurn();
  assertEquals(counts.open, 0);
});

Deno.test("ActorThreads never puts two requests with the same key in one thread", () => {
  const { join } = threadsWith(0);
  const thread = join("a#1");
  thread.execute([request("a#1")], () => {});
  assertEquals(thread.keyOfCall("a" as Key), "a#2");
  assertNotStrictEquals(join("a#1"), thread);
});

Deno.test("ActorThreads retries after a thread failed to start, and leaks nothing on close", async () => {
  const { threads, join, counts } = threadsWith(0, 1);
  const failed = join("a");
  await nextTurn();
  const next = join("b");
  assertNotStrictEquals(next, failed);
  threads.leave(failed);
  threads.leave(next);
  await threads.close();
  assertEquals(counts.open, 0);
});

Deno.test("defaultActorThreads allows at least nthreads dedicated threads, and any number with processes", () => {
  const executors = [{ nthreads: 1 }, { nthreads: 40 }, { nthreads: 1, isSandbox: true }] as Executor[];
  assertEquals(executors.map((executor) => defaultActorThreads(executor)), [16, 40, Infinity]);
  assertEquals(executors.map((executor) => defaultActorThreads(executor, 2 ** 30)), [5, 40, Infinity]);
});
