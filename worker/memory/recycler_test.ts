import { assert, assertEquals } from "@std/assert";
import { Scope } from "../../internal/scope.ts";
import { sharedMemory } from "../../internal/shared_memory.ts";
import type { FunctionHash, Key } from "../../messages/common.ts";
import { bytesPayload } from "../../protocol/values.ts";
import { ManualClock } from "../../testing/manual_clock.ts";
import { MemoryStore } from "./memory_store.ts";
import { Recycler } from "./recycler.ts";
import { SpareBuffers } from "./spare_buffers.ts";
import { SpillingStore } from "./spilling_store.ts";
import type { Held, Store } from "./store.ts";

const SIZE = 2 ** 17;
const [X, Y] = ["x" as Key, "y" as Key];
const [MAKE, USE] = ["make" as FunctionHash, "use" as FunctionHash];
const SMALL = bytesPayload(new Uint8Array(1));

function spilling(recycler: Recycler): SpillingStore {
  const openFolder = () => new Promise<never>(() => {}); // what goes to disk stays on its way
  const [scope, clock] = [new Scope(), new ManualClock()];
  return new SpillingStore({ openFolder, target: 1e9, maxSpill: 1e9, recycler, scope, clock, onLost() {} });
}

/** Whether the next task gets the memory of a result that is deleted after `use`. */
function isReused<S extends Store>(
  makeStore: (recycler: Recycler) => S,
  use: (store: S) => unknown,
  isSelfContained = true,
): boolean {
  const recycler = new Recycler(new ManualClock(), Infinity);
  const store = makeStore(recycler);
  const result = bytesPayload(sharedMemory(SIZE + 8).subarray(0, SIZE)); // as a text, it leaves some room
  recycler.learn(MAKE, result);
  recycler.begin(X, MAKE, []);
  recycler.end(X, isSelfContained ? result : undefined);
  store.set(X, result);
  use(store);
  store.delete(X);
  return recycler.begin(X, MAKE, [])?.[0]?.buffer === result.frames[0]?.buffer;
}

const send = (store: Store) => store.take([X]) as Held;
const begin = (store: Store) => store.recycler?.begin(Y, USE, send(store).values);
const run = (store: Store) => [begin(store), store.recycler?.end(Y, SMALL)];

Deno.test("Recycler reuses a result only if all who got it are known to have kept nothing", () => {
  for (const make of [(recycler: Recycler): Store => new MemoryStore(recycler), spilling]) {
    assert(isReused(make, () => {}));
    assert(isReused(make, (store) => [run(store), run(store)]));
    assert(!isReused(make, () => {}, false), "it may be in the memory of another result");
    assert(!isReused(make, begin), "a task still runs");
    assert(!isReused(make, (store) => [begin(store), store.recycler?.end(Y, undefined), run(store)]));
    assert(!isReused(make, (store) => [send(store)[Symbol.dispose](), run(store)]), "a link has had it");
  }
});

Deno.test("Recycler does not reuse a result that is being written to disk", () => {
  assert(!isReused(spilling, (store) => store.evict(SIZE)));
});

Deno.test("Recycler gives tasks no more buffers while those that they have reach its limit", () => {
  const recycler = new Recycler(new ManualClock(), SIZE);
  const results = [0, 1].map(() => bytesPayload(sharedMemory(SIZE)));
  for (const result of results) {
    recycler.learn(MAKE, result);
    recycler.begin(X, MAKE, []);
    recycler.end(X, result);
  }
  const given = results.map((result, i) => {
    recycler.release(result);
    return recycler.begin(i === 0 ? X : Y, MAKE, [])?.length;
  });
  recycler.end(X, undefined);
  assertEquals([...given, recycler.begin(X, MAKE, [])?.length], [1, 0, 1]);
});

Deno.test("SpareBuffers gives each buffer once, by its size, and keeps no more than its limit", () => {
  const spares = new SpareBuffers(new ManualClock(), 10);
  for (const size of [4, 5, 4]) spares.add(new Uint8Array(size));
  assertEquals([3, 4, 4, 5].map((size) => spares.take(size)?.length), [undefined, 4, undefined, 5]);
});

Deno.test("SpareBuffers drops what has waited for a whole term of its timer", () => {
  const clock = new ManualClock();
  const spares = new SpareBuffers(clock, 10);
  for (const size of [1, 2, 3]) spares.add(new Uint8Array(size));
  const endTerm = () => clock.timers.keys().next().value?.();
  endTerm();
  assertEquals([1, 2].map((size) => spares.take(size)?.length), [undefined, 2]);
  spares.add(new Uint8Array(4));
  endTerm();
  assertEquals([3, 4].map((size) => spares.take(size)?.length), [undefined, 4]);
  spares.clear();
  assertEquals(clock.timers.size, 0);
});

Deno.test("SpareBuffers gives the smallest buffer that fits, and else one that is a little too small", () => {
  const spares = new SpareBuffers(new ManualClock(), Infinity);
  for (const size of [88, 89, 101, 112, 113]) spares.add(new Uint8Array(size));
  assertEquals([100, 100, 100, 100].map((size) => spares.take(size)?.length), [101, 112, 89, undefined]);
  assertEquals(spares.nbytes, 88 + 113);
});
