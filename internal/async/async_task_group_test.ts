import { assert, assertEquals, assertStrictEquals } from "@std/assert";
import { AsyncTaskGroup } from "./async_task_group.ts";

/** Ends when its signal is aborted, by throwing its reason. */
function untilAborted(signal: AbortSignal): Promise<never> {
  const { promise, reject } = Promise.withResolvers<never>();
  if (signal.aborted) reject(signal.reason);
  signal.addEventListener("abort", () => reject(signal.reason), { once: true });
  return promise;
}

Deno.test("AsyncTaskGroup tracks and awaits its tasks, including those added during the wait", async () => {
  const group = new AsyncTaskGroup();
  const order: string[] = [];
  group.add(async () => {
    await Promise.resolve();
    order.push("first");
    group.add(async () => {
      await Promise.resolve();
      order.push("second");
    });
  });
  assertEquals(group.size, 1);
  await group.idle();
  assertEquals([order, group.size], [["first", "second"], 0]);
});

Deno.test("AsyncTaskGroup reports failures, and lets the others run", async () => {
  const errors: unknown[] = [];
  const group = new AsyncTaskGroup({ onError: (error) => errors.push(error) });
  const first = new Error("first");
  const second = new Error("second");
  let finished = false;
  group.add(() => Promise.reject(first));
  group.add(async () => {
    await Promise.resolve();
    throw second;
  });
  group.add(async () => {
    for (let i = 0; i < 10; i++) await Promise.resolve();
    finished = true;
  });
  await group.idle();
  assertEquals(errors, [first, second]);
  assertStrictEquals(errors[0], first);
  assert(group.failed && finished);
  assert(!group.signal.aborted);
});

Deno.test("AsyncTaskGroup reports a task that throws before its first wait", async () => {
  const errors: unknown[] = [];
  const group = new AsyncTaskGroup({ onError: (error) => errors.push(error) });
  group.add(() => {
    throw new Error("at once");
  });
  await group.idle();
  assertEquals(errors.length, 1);
});

Deno.test("AsyncTaskGroup.close aborts and awaits its tasks, and does not report the abort as a failure", async () => {
  const errors: unknown[] = [];
  const group = new AsyncTaskGroup({ onError: (error) => errors.push(error) });
  let cleaned = false;
  group.add(async (signal) => {
    try {
      await untilAborted(signal);
    } finally {
      await Promise.resolve();
      cleaned = true;
    }
  });
  await group.close();
  await group.close();
  assert(cleaned && !group.failed);
  assertEquals(errors, []);
});

Deno.test("AsyncTaskGroup starts no task after it is aborted", async () => {
  const group = new AsyncTaskGroup();
  group.abort();
  let started = false;
  const added = group.add(() => {
    started = true;
    return Promise.resolve();
  });
  assertEquals([added, started, group.size], [false, false, 0]);
  await group.close();
});

Deno.test("AsyncTaskGroup ends with its parent's signal, with the same reason", async () => {
  const parent = new AbortController();
  const group = new AsyncTaskGroup({ signal: parent.signal });
  let reason: unknown;
  group.add((signal) => untilAborted(signal).catch((error) => reason = error));
  parent.abort("over");
  await group.idle();
  assertEquals(reason, "over");
  const late = new AsyncTaskGroup({ signal: parent.signal });
  assert(late.signal.aborted);
});

Deno.test("AsyncTaskGroup is closed by `await using`", async () => {
  let ended = false;
  {
    await using group = new AsyncTaskGroup();
    group.add((signal) => untilAborted(signal).catch(() => ended = true));
  }
  assert(ended);
});
