import { assertEquals, assertRejects } from "@std/assert";
import { systemClock } from "../../internal/async/clock.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { FakeProcess, MEMORY_SETTINGS } from "../../tests/support/worker/governed_process.ts";
import { type MemorySettings, WorkerMemory } from "./worker_memory.ts";

async function directoryFor(settings: Partial<MemorySettings>): Promise<string> {
  await using memory = await WorkerMemory.open({ ...MEMORY_SETTINGS, ...settings }, 1, systemClock);
  return memory.directory;
}

Deno.test({
  name: "WorkerMemory does not spill to a directory that it may not read",
  permissions: { write: true },
  fn: async () => {
    assertEquals(await directoryFor({}), "");
    assertEquals(await directoryFor({ temporaryDirectory: "/x" }), "");
    await assertRejects(() => directoryFor({ directory: "/x" }), Deno.errors.NotCapable, '--allow-read="/x"');
  },
});

Deno.test({
  name: "WorkerMemory ignores a configured directory that this process may not use",
  permissions: { read: true },
  fn: async () => assertEquals(await directoryFor({ temporaryDirectory: "/x" }), ""),
});

Deno.test("WorkerMemory closes although its files can't be removed", async () => {
  const directory = await Deno.makeTempDir({ prefix: "dask-spill-" });
  const memory = await WorkerMemory.open({ ...MEMORY_SETTINGS, directory }, 1, systemClock);
  memory.store.set("a" as Key, new Serialized({}, [new Uint8Array(1e6)]));
  while (memory.store.nbytes.disk === 0) await systemClock.sleep(1);
  const shared = `${directory}/dask-scratch-space`;
  await Deno.rename(shared, `${directory}/elsewhere`);
  await Deno.writeTextFile(shared, "not a folder");
  await memory[Symbol.asyncDispose]();
  await Deno.remove(directory, { recursive: true });
});

/** Returns the sequence of pause and resume events while the process uses `used` bytes. */
async function pauses(
  used: number,
  hasNanny: boolean,
  terminate = MEMORY_SETTINGS.terminate,
): Promise<boolean[]> {
  const process = new FakeProcess();
  const directory = await Deno.makeTempDir({ prefix: "dask-spill-" });
  const seen: boolean[] = [];
  {
    await using memory = await WorkerMemory.open(
      { ...MEMORY_SETTINGS, terminate, directory },
      1,
      process.clock,
      undefined,
      process.governor,
    );
    memory.store.set("a" as Key, new Serialized({}, [new Uint8Array(8)]));
    const onPause = (isPaused: boolean) => seen.push(isPaused);
    memory.watch(hasNanny, { isBusy: () => false, askThreads() {}, onPause });
    process.check(used, 100);
  }
  await Deno.remove(directory, { recursive: true });
  return seen;
}

Deno.test("WorkerMemory resumes a paused worker although small results stay in memory", async () => {
  assertEquals(await pauses(850_000, true), [true, false]);
});

Deno.test("WorkerMemory keeps a worker paused only if a nanny is about to kill it", async () => {
  assertEquals(await pauses(970_000, true), [true]);
  assertEquals(await pauses(970_000, true, Infinity), [true, false], "the nanny ends no worker");
  assertEquals(await pauses(970_000, true, 0.99), [true, false], "the nanny ends it later");
  assertEquals(await pauses(970_000, false), [true, false], "there is no nanny");
});

Deno.test("WorkerMemory reads spilled results once there is room, even if they were deleted meanwhile", async () => {
  const process = new FakeProcess();
  const directory = await Deno.makeTempDir({ prefix: "dask-spill-" });
  {
    await using memory = await WorkerMemory.open(
      { ...MEMORY_SETTINGS, target: 0, directory },
      1,
      process.clock,
      undefined,
      process.governor,
    );
    const { store } = memory;
    const [early, late] = ["early" as Key, "late" as Key];
    for (const key of [early, late]) {
      store.set(key, new Serialized({}, [new Uint8Array(key === early ? 5e6 : 2000)]));
      while (store.nbytes.memory > 0) await systemClock.sleep(1);
    }
    memory.watch(true, { isBusy: () => true, askThreads() {}, onPause() {} });
    const [first, second] = [store.take([early]), store.take([late])];
    store.delete(late);
    process.check(0, 21); // the first is larger than the limit, so it is read only after a wait
    await first;
    assertEquals((await second).values.length, 1);
  }
  await Deno.remove(directory, { recursive: true });
});

Deno.test("WorkerMemory keeps a single transfer far below its limit", async () => {
  const limitsWith = async (limit: number) => {
    await using memory = await WorkerMemory.open({ ...MEMORY_SETTINGS, limit }, 1, systemClock);
    return Object.values(memory.transferLimits(5e6));
  };
  assertEquals(await limitsWith(1e8), [1e7, 1e6]);
  assertEquals(await limitsWith(1e9), [1e8, 5e6]);
  assertEquals(await limitsWith(0), [Infinity, 5e6]);
});

Deno.test("WorkerMemory frees its results when it closes, for other workers of the process", async () => {
  for (const limit of [0, 1e9]) { // without and with spilling
    const memory = await WorkerMemory.open({ ...MEMORY_SETTINGS, limit }, 1, systemClock);
    const { store } = memory;
    for (const nbytes of [10, 1e6]) {
      store.set(`a-${nbytes}` as Key, new Serialized({}, [new Uint8Array(nbytes)]));
    }
    await memory[Symbol.asyncDispose]();
    assertEquals([store.size, store.nbytes], [0, { memory: 0, disk: 0 }]);
  }
});
