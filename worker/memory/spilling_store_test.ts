import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { assert, assertEquals, assertRejects } from "@std/assert";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { HastyClock, ManualClock } from "../../tests/support/manual_clock.ts";
import { SpillFolder } from "./spill_folder.ts";
import { SpillingStore } from "./spilling_store.ts";
import { removeStaleDirectories } from "../../runtime/memory/scratch_directory.ts";

/** A store with a target of 10 kB by default, and its own spill directory. */
class Fixture extends AsyncDisposableStack {
  readonly parent = Deno.makeTempDirSync({ prefix: "dask-spill-" });
  readonly scope = new AsyncTaskGroup();
  readonly store: SpillingStore;
  /** Keys of results that could not be read. */
  readonly lost: Key[] = [];

  constructor(maxSpill = Infinity, clock: Clock = systemClock, target = 10_000) {
    super();
    const folder = new SpillFolder(this.parent);
    this.store = new SpillingStore({
      folder,
      target,
      maxSpill,
      scope: this.scope,
      clock,
      onLost: (key) => this.lost.push(key),
    });
    this.defer(() => Deno.remove(this.parent, { recursive: true }));
    this.use(this.store);
    this.use(this.scope);
  }

  /** Paths of files with results. */
  files(): string[] {
    const shared = `${this.parent}/dask-scratch-space`;
    return [...Deno.readDirSync(shared)].filter(({ isDirectory }) => isDirectory).flatMap(({ name }) =>
      Array.from(Deno.readDirSync(`${shared}/${name}`), (file) => `${shared}/${name}/${file.name}`)
    );
  }
}

const key = (name: string | number) => `${name}` as Key;

/** A value of three frames, one of them empty. */
function valueOf(nbytes: number, byte: number): Serialized {
  const frames = [new Uint8Array(nbytes - 1).fill(byte), new Uint8Array(0), Uint8Array.of(byte)];
  return new Serialized({ serializer: "javascript", byte }, frames);
}

Deno.test("SpillingStore spills the least recently used results, and reads them back", async () => {
  await using fixture = new Fixture();
  const { store, scope } = fixture;
  for (let i = 0; i < 5; i++) store.set(key(i), valueOf(2000, i));
  assertEquals(store.nbytes, { memory: 10_000, disk: 0 });
  (store.take([key(0)]) as Disposable)[Symbol.dispose](); // makes it the most recently used
  store.set(key("new"), valueOf(4000, 9));
  await scope.idle();
  assertEquals(store.nbytes, { memory: 10_000, disk: 4000 });
  assertEquals(store.unread([key(0), key(1), key(2), key("none")]), 4000);
  assertEquals([store.size, [...store.keys()].sort()], [6, ["0", "1", "2", "3", "4", "new"]]);
  assertEquals(fixture.files().length, 1, "several to one file");

  const both = [key(2), key(0)];
  using held = await store.take(both);
  assertEquals(held.values, [[key(2), valueOf(2000, 2)], [key(0), valueOf(2000, 0)]]);
  await scope.idle();
  assertEquals(store.nbytes, { memory: 10_000, disk: 4000 }, "another one left instead");
});

Deno.test("SpillingStore spills a result only after its last user has finished", async () => {
  await using fixture = new Fixture();
  const { store, scope } = fixture;
  store.set(key("a"), valueOf(9000, 1));
  const [first, second] = [await store.take([key("a")]), await store.take([key("a")])];
  first[Symbol.dispose]();
  store.evict(9000);
  await scope.idle();
  assertEquals([store.nbytes.disk, store.mayEvict], [0, false]);
  second[Symbol.dispose]();
  store.evict(9000);
  await scope.idle();
  assertEquals(store.nbytes.disk, 9000);
});

Deno.test("SpillingStore deletes a file with its last result, while reads in progress still succeed", async () => {
  await using fixture = new Fixture();
  const { store, scope } = fixture;
  for (let i = 0; i < 7; i++) store.set(key(i), valueOf(2000, i));
  await scope.idle();
  assertEquals([fixture.files().length, store.nbytes.disk], [2, 4000]);
  const taken = store.take([key(0)]);
  store.delete(key(0));
  store.delete(key(1));
  assertEquals([store.has(key(0)), store.nbytes.disk], [false, 0]);
  using held = await taken;
  assertEquals(held.values, [[key(0), valueOf(2000, 0)]]);
  assertEquals([store.has(key(0)), store.nbytes], [false, { memory: 10_000, disk: 0 }]);
  await store[Symbol.asyncDispose]();
  assertEquals([...Deno.readDirSync(`${fixture.parent}/dask-scratch-space`)], []);
});

Deno.test("SpillingStore keeps results in memory that are replaced, small, or beyond max-spill", async () => {
  await using fixture = new Fixture(5000);
  const { store, scope } = fixture;
  for (let i = 0; i < 120; i++) store.set(key(i), valueOf(250, i));
  await scope.idle();
  assertEquals(store.nbytes, { memory: 30_000, disk: 0 }, "small ones");
  for (let i = 0; i < 120; i++) store.delete(key(i));
  store.set(key("a"), valueOf(11_000, 1));
  store.set(key("a"), valueOf(3000, 2));
  await scope.idle();
  assertEquals(store.nbytes, { memory: 3000, disk: 0 });
  store.set(key("b"), valueOf(11_000, 3));
  await scope.idle();
  assertEquals(store.nbytes, { memory: 14_000, disk: 0 }, "5000 bytes may be written");
});

Deno.test("SpillingStore spills other results when the oldest does not fit on disk", async () => {
  await using fixture = new Fixture(5000);
  const { store, scope } = fixture;
  store.set(key("a"), valueOf(9000, 1));
  store.set(key("b"), valueOf(2000, 2));
  await scope.idle();
  assertEquals(store.nbytes, { memory: 9000, disk: 2000 });
});

Deno.test("SpillingStore evicts results that were read back, even while the disk is full", async () => {
  await using fixture = new Fixture(20_000);
  const { store, scope } = fixture;
  for (let i = 0; i < 16; i++) {
    store.set(key(i), valueOf(2000, i));
    await scope.idle();
  }
  assertEquals(store.nbytes, { memory: 12_000, disk: 20_000 });
  for (let i = 0; i < 10; i++) (await store.take([key(i)]))[Symbol.dispose]();
  assertEquals(store.nbytes, { memory: 12_000, disk: 20_000 });
});

Deno.test("SpillingStore recreates its directory if it was deleted", async () => {
  await using fixture = new Fixture();
  const { store, scope } = fixture;
  store.set(key("a"), valueOf(11_000, 1));
  await scope.idle();
  await Deno.remove(`${fixture.parent}/dask-scratch-space`, { recursive: true });
  store.set(key("b"), valueOf(11_000, 2));
  await scope.idle();
  await removeStaleDirectories(fixture.parent); // the new directory is locked
  assertEquals([store.nbytes.memory, fixture.files().length], [0, 1]);
  using held = await store.take([key("a"), key("b")]);
  assertEquals([held.values, fixture.lost], [[[key("b"), valueOf(11_000, 2)]], ["a"]]);
});

Deno.test("SpillingStore still writes after there was nothing to write", async () => {
  await using fixture = new Fixture();
  const { store, scope } = fixture;
  store.evict(1000); // high memory usage, but no results
  store.set(key("a"), valueOf(11_000, 1));
  await scope.idle();
  assertEquals(store.nbytes, { memory: 0, disk: 11_000 });
});

Deno.test("SpillingStore.evict does not spill results that arrive during the write", async () => {
  await using fixture = new Fixture();
  const { store, scope } = fixture;
  store.set(key("old"), valueOf(2000, 1));
  store.evict(9000); // high memory usage, mostly garbage
  store.set(key("new"), valueOf(3000, 2));
  await scope.idle();
  assertEquals(store.nbytes, { memory: 3000, disk: 2000 });
});

Deno.test("SpillingStore.evict counts a result that is deleted meanwhile towards its goal", async () => {
  await using fixture = new Fixture();
  const { store, scope } = fixture;
  for (let i = 0; i < 3; i++) store.set(key(i), valueOf(2000, i));
  store.evict(2000);
  store.delete(key(0));
  await scope.idle();
  assertEquals(store.nbytes, { memory: 4000, disk: 0 });
});

Deno.test("SpillingStore omits results that are corrupt on disk, and reports each once", async () => {
  await using fixture = new Fixture();
  const { store, scope } = fixture;
  for (let i = 0; i < 3; i++) store.set(key(i), valueOf(3000, i));
  store.evict(9000);
  await scope.idle();
  const [path = ""] = fixture.files();
  const bytes = await Deno.readFile(path);
  bytes[4000] = 9; // corrupts the second result
  await Deno.writeFile(path, bytes);
  const reads = [[0], [1], [1, 2], [0, 1]].map(async (keys) => await store.take(keys.map(key)));
  const held = await Promise.all(reads);
  assertEquals(held.map(({ values }) => values.map(([name]) => name)), [["0"], [], ["2"], ["0"]]);
  assertEquals([fixture.lost, store.has(key(1)), store.size], [["1"], false, 2]);
});

Deno.test("SpillingStore does not report an unreadable result that was deleted meanwhile", async () => {
  await using fixture = new Fixture();
  const { store, scope } = fixture;
  store.set(key("a"), valueOf(20_000, 1));
  await scope.idle();
  await Deno.truncate(fixture.files()[0] ?? "", 5);
  const reading = store.take([key("a")]);
  const other = valueOf(100, 2);
  store.set(key("a"), other);
  assertEquals((await reading).values, []);
  assertEquals([fixture.lost, (await store.take([key("a")])).values], [[], [[key("a"), other]]]);
});

Deno.test("SpillingStore keeps a result through a transient system error", async () => {
  const clock = new HastyClock();
  await using fixture = new Fixture(Infinity, clock);
  const { store, scope } = fixture;
  store.set(key(0), valueOf(11_000, 0));
  await scope.idle();
  const { open } = Deno;
  fixture.defer(() => void (Deno.open = open));
  const fault = new Error("Too many open files (os error 24)");
  Deno.open = (path, options) => clock.now() < 5000 ? Promise.reject(fault) : open(path, options);
  assertEquals([(await store.take([key(0)])).values, fixture.lost], [[[key(0), valueOf(11_000, 0)]], []]);
});

Deno.test("SpillFolder compresses compressible results, and reads all back unchanged", async () => {
  await using fixture = new Fixture();
  const noise = new Uint8Array(60_000);
  crypto.getRandomValues(noise);
  const large = new Uint8Array(3_000_000).map((_, i) => i >> 10);
  const values = [
    valueOf(2000, 1),
    new Serialized({ serializer: "x" }, [noise, new Uint8Array(0), large, Uint8Array.of(7)]),
    valueOf(50_000, 2),
  ];
  const sizes: number[] = [];
  for (const compression of [null, "lz4"] as const) {
    await using folder = new SpillFolder(fixture.parent, compression);
    const spilled = await folder.write(values);
    sizes.push(folder.nbytes);
    for (const [i, value] of [...spilled.entries()].reverse()) {
      const { header, frames } = await value.read();
      assertEquals([header, frames], [values[i]?.header, values[i]?.frames]);
    }
    const [path = ""] = fixture.files();
    assertEquals((await Deno.stat(path)).size, folder.nbytes);
    using file = await Deno.open(path, { write: true });
    await file.seek(70_000, Deno.SeekMode.Start);
    await file.write(Uint8Array.of(1, 2, 3));
    await assertRejects(async () => await spilled[1]?.read(), Error, "Cannot read results from");
  }
  const [plain = 0, packed = 0] = sizes;
  assertEquals(plain, 3_112_001);
  assert(packed < 100_000, `${packed} bytes`);
});

Deno.test("SpillFolder does not retain the results that it has read", async () => {
  await using fixture = new Fixture();
  await using folder = new SpillFolder(fixture.parent);
  const [spilled] = await folder.write([valueOf(100_000, 1)]);
  assert(spilled !== undefined);
  const read = async () => new WeakRef((await spilled.read()).frames[0] as Uint8Array);
  const frame = await read();
  setFlagsFromString("--expose-gc"); // for contexts that are made from now on
  const collect = runInNewContext("gc") as () => void;
  await new Promise((resolve) => setTimeout(resolve, 0)); // weak targets survive the current turn
  collect();
  assertEquals(frame.deref(), undefined);
});

Deno.test("removeStaleDirectories removes only the directories of dead workers", async () => {
  await using fixture = new Fixture();
  const living = new SpillFolder(fixture.parent);
  const shared = `${fixture.parent}/dask-scratch-space`;
  const [one] = await living.write([valueOf(10, 1)]);
  await Deno.mkdir(`${shared}/worker-dead`);
  await Deno.writeTextFile(`${shared}/worker-dead/0`, "left");
  await Deno.writeTextFile(`${shared}/worker-dead.lock`, "");
  await removeStaleDirectories(fixture.parent);
  assertEquals(await one?.read(), valueOf(10, 1));
  assertEquals([...Deno.readDirSync(shared)].length, 2);
  await living[Symbol.asyncDispose]();
  assertEquals([...Deno.readDirSync(shared)], []);
  await removeStaleDirectories(`${fixture.parent}/none`);
});

Deno.test("SpillFolder reads a large frame into memory that threads share", async () => {
  const parent = await Deno.makeTempDir();
  try {
    for (const compression of [null, "lz4"] as const) {
      await using folder = new SpillFolder(parent, compression);
      const frames = [new Uint8Array(100).fill(1), new Uint8Array(100_000).fill(2)];
      const [spilled] = await folder.write([new Serialized({ serializer: "dask" }, frames)]);
      const read = (await spilled?.read())?.frames ?? [];
      assertEquals(read.map(({ buffer }) => buffer instanceof SharedArrayBuffer), [false, true]);
      assertEquals(read.map((frame) => frame.slice()), frames);
    }
  } finally {
    await Deno.remove(parent, { recursive: true });
  }
});

Deno.test("SpillingStore delays uploads while spilling is far behind, until it catches up, fails or times out", async () => {
  for (const end of ["written", "failed", "late"]) {
    const clock = new ManualClock();
    await using fixture = new Fixture(end === "failed" ? 30_000 : Infinity, clock);
    const { store } = fixture;
    store.set(key("small"), valueOf(20_000, 1));
    assertEquals(store.catchUp(20_000), undefined);
    store.set(key("large"), valueOf(40e6, 2));
    const wait = store.catchUp(40e6);
    assert(wait !== undefined);
    if (end === "late") clock.expire();
    await wait;
    assertEquals(store.nbytes.memory === 0, end === "written", end);
    // After a time-out, the small value may or may not have been written.
    if (end !== "late") assert(store.nbytes.disk > 0, end);
  }
});

Deno.test("SpillingStore stays fast when one result is taken again and again among many others", async () => {
  const count = 270_000; // it takes minutes if a Map keeps the order of use
  await using fixture = new Fixture(Infinity, systemClock, Infinity);
  const { store } = fixture;
  const value = valueOf(300, 1);
  for (let i = 0; i < count; i++) store.set(key(`x-${i}`), value);
  for (let i = 0; i < count; i++) (store.take([key("x-0")]) as Disposable)[Symbol.dispose]();
  assertEquals(store.size, count);
});
