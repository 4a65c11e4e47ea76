import { assert, assertEquals } from "@std/assert";
import { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import { Ledger } from "../../runtime/memory/ledger.ts";
import { sharedMemory } from "../../internal/v8/shared_memory.ts";
import type { FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import { bytesPayload } from "../../protocol/values/serialize.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { TaskInputs } from "../driver/task_inputs.ts";
import type { Execute } from "../state/instruction.ts";
import { MemoryStore } from "./memory_store.ts";
import { BufferRecycler } from "./buffer_recycler.ts";
import { SpareBuffers } from "./spare_buffers.ts";
import { SpillFolder } from "./spill_folder.ts";
import { SpillingStore } from "./spilling_store.ts";
import type { Held, Store } from "./store.ts";

const SIZE = 2 ** 17;
const [X, Y] = ["x" as Key, "y" as Key];
const [MAKE, USE] = ["make" as FunctionHash, "use" as FunctionHash];
const SMALL = bytesPayload(new Uint8Array(1));

/** Returns the accounts of a process whose caches may take `bytes`. */
function ledgerOf(bytes: number): Ledger {
  const ledger = new Ledger();
  ledger.publish({ limit: 4 * bytes, pauseBytes: Infinity, killBytes: Infinity });
  return ledger;
}

function spilling(recycler: BufferRecycler): SpillingStore {
  const folder = ({ write: () => new Promise(() => {}) }) as unknown as SpillFolder; // never ends
  const [scope, clock] = [new AsyncTaskGroup(), new ManualClock()];
  return new SpillingStore({ folder, target: 1e9, maxSpill: 1e9, recycler, scope, clock, onLost() {} });
}

/** Whether the next task gets the memory of a result that is deleted after `use`. */
function isReused<S extends Store>(
  makeStore: (recycler: BufferRecycler) => S,
  use: (store: S) => unknown,
  isSelfContained = true,
): boolean {
  const recycler = new BufferRecycler(new ManualClock(), ledgerOf(Infinity));
  const store = makeStore(recycler);
  // like a string, it does not fill its buffer
  const result = bytesPayload(sharedMemory(SIZE + 8).subarray(0, SIZE));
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

Deno.test("BufferRecycler reuses a result's buffer only if no reader can have kept a reference", () => {
  for (const make of [(recycler: BufferRecycler): Store => new MemoryStore(recycler), spilling]) {
    assert(isReused(make, () => {}));
    assert(isReused(make, (store) => [run(store), run(store)]));
    assert(!isReused(make, () => {}, false), "it may be in the memory of another result");
    assert(!isReused(make, begin), "a task still runs");
    assert(!isReused(make, (store) => [begin(store), store.recycler?.end(Y, undefined), run(store)]));
    assert(!isReused(make, (store) => [send(store)[Symbol.dispose](), run(store)]), "a link has had it");
  }
});

Deno.test("BufferRecycler does not reuse a result that is being written to disk", () => {
  assert(!isReused(spilling, (store) => store.evict(SIZE)));
});

/** Returns a store whose only result, X, is on disk, and the buffer that X used to occupy. */
async function withSpilled(stack: AsyncDisposableStack, target = 1e9) {
  const parent = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const [scope, clock] = [new AsyncTaskGroup(), new ManualClock()];
  const ledger = ledgerOf(Infinity);
  const recycler = new BufferRecycler(clock, ledger);
  const parts = { folder: new SpillFolder(parent), recycler, scope, clock, onLost() {} };
  const store = stack.use(new SpillingStore({ ...parts, target, maxSpill: 1e9 }));
  stack.use(scope);
  const memory = sharedMemory(SIZE + 8).fill(1);
  const result = bytesPayload(memory.subarray(0, SIZE));
  recycler.learn(MAKE, result);
  recycler.begin(X, MAKE, []);
  recycler.end(X, result);
  store.set(X, result);
  store.evict(SIZE);
  await scope.idle();
  return { store, recycler, ledger, scope, memory };
}

Deno.test("BufferRecycler reuses a spilled result's buffer for a disk read", async () => {
  await using stack = new AsyncDisposableStack();
  const { store, memory } = await withSpilled(stack);
  memory.fill(9);
  const frame = (await store.take([X])).values[0]?.[1].frames[0];
  assert(frame?.buffer === memory.buffer);
  assertEquals([frame.length, [...new Set(frame)]], [SIZE, [1]]);
});

Deno.test("BufferRecycler reuses a result that was read back only when all its readers are done", async () => {
  for (const [target, done, isSpare] of [[1e9, 2, true], [1e9, 1, false], [0, 0, false]] as const) {
    await using stack = new AsyncDisposableStack();
    const { store, recycler, ledger } = await withSpilled(stack, target);
    const all = await Promise.all([store.take([X]), store.take([X])]);
    for (const { values } of all.slice(0, done)) {
      recycler.begin(Y, USE, values);
      recycler.end(Y, SMALL);
    }
    for (const held of all) held[Symbol.dispose]();
    store.evict(SIZE);
    assertEquals([store.nbytes.memory, ledger.cached > 0], [0, isSpare], `${done} are done`);
  }
});

Deno.test("BufferRecycler reuses a result that was read for a task that was withdrawn meanwhile", async () => {
  await using stack = new AsyncDisposableStack();
  const { store, ledger, scope, memory } = await withSpilled(stack);
  const inputs = new TaskInputs(store, scope, {});
  inputs.take({ key: Y, dependencies: [X] } as unknown as Execute, () => {});
  inputs.withdraw(Y);
  await scope.idle();
  store.evict(SIZE);
  assertEquals(ledger.cached, memory.length);
});

Deno.test("BufferRecycler allocates an oversized buffer for a read if the spare one is slightly too small", async () => {
  await using stack = new AsyncDisposableStack();
  const { length, buffer } = (await withSpilled(stack)).recycler.memoryFor(SIZE + 16);
  assertEquals([length, buffer.byteLength], [SIZE + 16, (SIZE + 16) * 17 / 16]);
});

Deno.test("BufferRecycler counts the buffers that it has lent towards the cache budget", () => {
  const ledger = ledgerOf(SIZE);
  const recycler = new BufferRecycler(new ManualClock(), ledger);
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
  assertEquals([...given, ledger.cached], [1, 0, SIZE]);
  recycler.close();
  assertEquals(ledger.cached, 0);
});

Deno.test("SpareBuffers hands out each buffer once, by size, and stays within its limit", () => {
  const spares = new SpareBuffers(new ManualClock(), ledgerOf(10));
  for (const size of [4, 5, 4]) spares.add(new Uint8Array(size));
  assertEquals([3, 4, 4, 5].map((size) => spares.take(size)?.length), [undefined, 4, undefined, 5]);
});

Deno.test("SpareBuffers drops buffers that were unused for a full timer period", () => {
  const clock = new ManualClock();
  const spares = new SpareBuffers(clock, ledgerOf(10));
  for (const size of [1, 2, 3]) spares.add(new Uint8Array(size));
  const endTerm = () => clock.timers.keys().next().value?.();
  endTerm();
  assertEquals([1, 2].map((size) => spares.take(size)?.length), [undefined, 2]);
  spares.add(new Uint8Array(4));
  endTerm();
  assertEquals([3, 4].map((size) => spares.take(size)?.length), [undefined, 4]);
  spares.shed();
  assertEquals(clock.timers.size, 0);
});

Deno.test("SpareBuffers gives the smallest buffer that fits, and else one that is a little too small", () => {
  const ledger = ledgerOf(Infinity);
  const spares = new SpareBuffers(new ManualClock(), ledger);
  for (const size of [88, 89, 101, 112, 113]) spares.add(new Uint8Array(size));
  assertEquals([100, 100, 100, 100].map((size) => spares.take(size)?.length), [101, 112, 89, undefined]);
  assertEquals(ledger.cached, 88 + 113);
});
