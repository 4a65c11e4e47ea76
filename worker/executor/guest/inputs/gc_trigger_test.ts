import { assert, assertEquals } from "@std/assert";
import { onCollected } from "../../../../internal/v8/garbage_collection.ts";
import { noteDropped } from "../../../../internal/v8/shared_memory.ts";
import { GcTrigger } from "./gc_trigger.ts";

function withAmpleMemory(garbageBytes: number): GcTrigger {
  return new GcTrigger({ garbageBytes, nthreads: 1 });
}

Deno.test("GcTrigger collects before a long task if the heap has grown, and only then", () => {
  let collections = 0;
  using stack = new DisposableStack();
  stack.defer(onCollected(() => collections++));
  const garbage = withAmpleMemory(64e6);
  const rows = Array.from({ length: 3e6 }, (_, id) => ({ id }));
  withAmpleMemory(0).beforeTask(Infinity);
  garbage.beforeTask(1);
  assertEquals(collections, 0);
  garbage.beforeTask(Infinity);
  garbage.beforeTask(Infinity);
  assertEquals([collections, rows.length], [1, 3e6], "what is alive is no reason for another one");
});

Deno.test("GcTrigger collects large buffers, and leaves smaller ones to V8", () => {
  const garbage = withAmpleMemory(48 * 2 ** 20);
  const buffers = [new ArrayBuffer(128 * 2 ** 20)];
  garbage.beforeTask(Infinity); // sets the baseline, which includes other tests' data
  let collections = 0;
  using stack = new DisposableStack();
  stack.defer(onCollected(() => collections++));
  buffers.push(new ArrayBuffer(64 * 2 ** 20));
  garbage.beforeTask(Infinity);
  assertEquals(collections, 0);
  buffers.push(new ArrayBuffer(512 * 2 ** 20));
  garbage.beforeTask(Infinity);
  garbage.beforeTask(Infinity);
  assertEquals([collections, buffers.length], [1, 3], "what is alive is no reason for another one");
});

Deno.test("GcTrigger collects less garbage, and before results, if memory is about to be scarce", () => {
  const sizes = { heap: 0, buffers: 0, process: 0 };
  const limit = [1e9];
  const garbage = new GcTrigger({ garbageBytes: 200e6, nthreads: 4 }, limit, () => ({ ...sizes }));
  const collects = (when: keyof GcTrigger, ms: number, now: Partial<typeof sizes>) => {
    let hasCollected = false;
    const stop = onCollected(() => hasCollected = true);
    Object.assign(sizes, now);
    garbage[when](ms);
    stop();
    return hasCollected;
  };
  assert(!collects("beforeResult", 50, { heap: 100e6, process: 500e6 }), "there is room");
  assert(!collects("beforeResult", 1, { process: 700e6 }), "its arguments are small");
  assert(collects("beforeResult", 50, {}));
  assert(collects("beforeTask", 50, { heap: 60e6 }), "that result is garbage now");
  assert(!collects("beforeTask", 50, { process: 500e6 }));
  noteDropped(100e6);
  assert(!collects("beforeTask", 50, { heap: 70e6, process: 900e6 }), "it has little of its own");
  assert(collects("beforeTask", 50, { heap: 110e6, process: 600e6 }), "with its shared memory it has much");
  limit[0] = 2e9;
  assert(!collects("beforeTask", 50, { heap: 200e6, process: 900e6 }), "a second worker is in the process");
});
