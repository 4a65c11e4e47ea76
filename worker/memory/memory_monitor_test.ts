import { assertEquals } from "@std/assert";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { collectGarbage, onCollected } from "../../internal/v8/garbage_collection.ts";
import { guardWith, THRESHOLDS } from "../../tests/support/memory_guard.ts";
import type { MemoryMonitorParts } from "./memory_monitor.ts";

/** A clock that the test advances. */
class Ticks {
  readonly callbacks: Set<() => void> = new Set();
  readonly clock: Clock = {
    ...systemClock,
    every: (_milliseconds, callback) => {
      this.callbacks.add(callback);
      return () => void this.callbacks.delete(callback);
    },
  };

  tick(): void {
    for (const callback of this.callbacks) callback();
  }
}

Deno.test("MemoryMonitor spills, pauses and resumes based on the sum of all limits in the process", () => {
  const ticks = new Ticks();
  let used = 0;
  const seen: string[] = [];
  const guard = (name: string, limit: number) =>
    guardWith({
      clock: ticks.clock,
      limit,
      used: () => used,
      evict: (nbytes) => seen.push(`${name}: ${nbytes} bytes`),
      onPause: (isPaused) => seen.push(`${name} ${isPaused ? "pauses" : "resumes"}`),
    });
  const look = (bytes: number): string[] => {
    used = bytes;
    ticks.tick();
    return seen.splice(0);
  };
  {
    using _first = guard("first", 1000);
    assertEquals(look(900), ["first: 300 bytes", "first pauses"]);
    assertEquals(look(900), ["first: 300 bytes"]);
    using _second = guard("second", 3000);
    assertEquals(look(900), ["first resumes"]);
    assertEquals(look(3000), ["first: 150 bytes", "second: 450 bytes"]);
  }
  assertEquals(look(10_000), []);
});

Deno.test("MemoryMonitor does not spill for memory that is only garbage, unless the worker pauses", () => {
  const look = (used: number, dropped: number): (number | "collect")[] => {
    const ticks = new Ticks();
    const seen: (number | "collect")[] = [];
    using _guard = guardWith({
      clock: ticks.clock,
      used: () => used,
      dropped: () => dropped,
      results: () => ({ nbytes: 100, mayLeave: true }),
      evict: (nbytes) => seen.push(nbytes),
      collect: () => seen.push("collect"),
    });
    ticks.tick();
    return seen;
  };
  assertEquals(look(750, 400), ["collect"]);
  assertEquals(look(750, 100), [50, "collect"]);
  assertEquals(look(850, 400), [250, "collect"]);
});

Deno.test("MemoryMonitor counts only its worker's share of the garbage in a process with several workers", () => {
  const ticks = new Ticks();
  const evicted: number[] = [];
  const parts = {
    clock: ticks.clock,
    used: () => 1500,
    dropped: () => 200,
    evict: (nbytes: number) => evicted.push(nbytes),
  };
  using _first = guardWith(parts);
  using _second = guardWith(parts);
  ticks.tick();
  assertEquals(evicted, [50, 50]); // 1500 - 200 - 100 is 60 % of both limits
});

Deno.test("MemoryMonitor pauses early if memory grows so fast that a nanny would kill the worker", () => {
  /** Returns the memory sizes at which the guard pauses or resumes. */
  const changes = (sizes: readonly number[], terminate = 0.95): number[] => {
    const ticks = new Ticks();
    let used = 0;
    const seen: number[] = [];
    using _guard = guardWith({
      clock: ticks.clock,
      thresholds: { ...THRESHOLDS, terminate },
      used: () => used,
      onPause: () => seen.push(used),
    });
    for (used of sizes) ticks.tick();
    return seen;
  };
  assertEquals(changes([450, 550, 650, 750, 790]), [750, 790]);
  assertEquals(changes([450, 550, 650, 750, 850], Infinity), [850], "no nanny");
  assertEquals(changes([650, 700, 750, 800, 850]), [850], "slowly");
  assertEquals(changes([500, 600, 710, 710, 790]), [710, 710, 790], "after a pause");
  assertEquals(changes([400, 400, 780, 780]), [], "a single jump");
});

Deno.test("MemoryMonitor resumes if there is nothing left to free, and pauses again if memory keeps growing", () => {
  const ticks = new Ticks();
  let [used, isBusy] = [850, true];
  const seen: boolean[] = [];
  using _guard = guardWith({
    clock: ticks.clock,
    used: () => used,
    isBusy: () => isBusy,
    onPause: (isPaused) => seen.push(isPaused),
  });
  const look = (): boolean[] => {
    for (let i = 0; i < 100; i++) ticks.tick();
    return seen.splice(0);
  };
  assertEquals(look(), [true]);
  isBusy = false;
  assertEquals(look(), [false]);
  used = 890;
  assertEquals(look(), []);
  used = 910;
  assertEquals(look(), [true, false]);
  used = 970; // close to the nanny's terminate threshold
  assertEquals(look(), [true]);
  used = 700;
  assertEquals(look(), [false]);
  used = 810;
  isBusy = true;
  assertEquals(look(), [true]);
});

Deno.test("MemoryMonitor remembers the unfreeable memory across a small dip in usage", () => {
  const ticks = new Ticks();
  let used = 810;
  const seen: boolean[] = [];
  using _guard = guardWith({
    clock: ticks.clock,
    used: () => used,
    isBusy: () => false,
    onPause: (isPaused) => seen.push(isPaused),
  });
  for (let i = 0; i < 100; i++) ticks.tick();
  for (used of [790, 810, 790, 830]) ticks.tick();
  assertEquals(seen, [true, false]);
});

Deno.test("MemoryMonitor rarely collects garbage while the worker is idle", () => {
  const ticks = new Ticks();
  let [used, nbytes, isBusy, collections] = [750, 100, false, 0];
  using _guard = guardWith({
    clock: ticks.clock,
    used: () => used,
    evict: undefined,
    isBusy: () => isBusy,
    results: () => ({ nbytes, mayLeave: true }),
    onLowMemory: () => collections++,
  });
  const within = (looks: number): number => {
    collections = 0;
    for (let i = 0; i < looks; i++) ticks.tick();
    return collections;
  };
  const changes = [() => nbytes = 50, () => used = 770, () => isBusy = true];
  for (const change of changes) {
    within(50);
    assertEquals(within(200), 2);
    change();
    assertEquals(within(20), 20);
  }
  assertEquals(within(200), 200);
});

Deno.test("MemoryMonitor briefly defers garbage collection while spilling, if there is headroom", () => {
  /** Returns the checks that collect garbage, if the given number of bytes is dropped at each check. */
  const collecting = (used: number, garbage: readonly number[], parts: Partial<MemoryMonitorParts> = {}) => {
    const ticks = new Ticks();
    const looks: number[] = [];
    let [look, elsewhere] = [0, 0];
    using _guard = guardWith({
      clock: ticks.clock,
      used: () => used,
      dropped: () => garbage[look] ?? 0,
      results: () => ({ nbytes: 100, mayLeave: true }),
      collect: () => looks.push(look),
      onLowMemory: () => elsewhere++,
      ...parts,
    });
    for (; look < garbage.length; look++) ticks.tick();
    assertEquals(elsewhere, garbage.length, "nobody knows what garbage other threads have");
    return looks;
  };
  assertEquals(collecting(710, [0, 20, 40, 60, 80]), [0, 4]);
  assertEquals(collecting(830, [0, 20, 40]), [0, 2], "in a pause there is less room");
  assertEquals(collecting(950, [0, 1, 2]), [0, 1, 2]);
  assertEquals(collecting(710, Array.from({ length: 25 }, (_, i) => i)), [0, 10, 20], "a trickle");
  assertEquals(collecting(710, [0, 1, 2], { evict: undefined }), [0, 1, 2]);
  assertEquals(collecting(710, [0, 1, 2], { results: () => ({ nbytes: 9, mayLeave: false }) }), [0, 1, 2]);
});

Deno.test("MemoryMonitor resumes even above the limit if there is no nanny", () => {
  const ticks = new Ticks();
  const seen: boolean[] = [];
  using _guard = guardWith({
    clock: ticks.clock,
    thresholds: { ...THRESHOLDS, terminate: Infinity },
    used: () => 1100,
    isBusy: () => false,
    onPause: (isPaused) => seen.push(isPaused),
  });
  for (let i = 0; i < 100; i++) ticks.tick();
  assertEquals(seen, [true, false]);
});

Deno.test("MemoryMonitor trims after a garbage collection, but only while memory is low and changing", async () => {
  const ticks = new Ticks();
  let used = 100;
  const rooms: number[] = [];
  const trimsOfCollection = async (): Promise<number[]> => {
    ticks.tick();
    const { promise, resolve } = Promise.withResolvers<void>();
    const stops = [onCollected(resolve), systemClock.every(10, () => collectGarbage())];
    await promise;
    for (const stop of stops) stop();
    return rooms.splice(0);
  };
  {
    using _guard = guardWith({
      clock: ticks.clock,
      used: () => used,
      evict: undefined,
      isBusy: () => false,
      trim: (room) => rooms.push(room),
    });
    assertEquals(await trimsOfCollection(), []);
    used = 750;
    assertEquals(await trimsOfCollection(), [200]);
    for (let i = 0; i < 100; i++) ticks.tick();
    assertEquals(await trimsOfCollection(), []);
    used = 780;
    assertEquals(await trimsOfCollection(), [170]);
  }
  assertEquals(await trimsOfCollection(), []);
});

Deno.test("MemoryMonitor delays reads by at most two seconds, regardless of the check interval", async () => {
  for (const [intervalMs, patience] of [[100, 20], [1000, 2], [60_000, 0]] as const) {
    const looks: (() => void)[] = [];
    const clock: Clock = { ...systemClock, every: (_, look) => (looks.push(look), () => {}) };
    using guard = guardWith({ clock, intervalMs, limit: 1000, used: () => 900 });
    let hasBegun = false;
    void guard.reads.pass(1, (room) => room.then(() => hasBegun = true));
    for (let i = 0; i < patience; i++) for (const look of looks) look();
    await Promise.resolve();
    assertEquals(hasBegun, true, `with a look in ${intervalMs} ms`);
  }
});

Deno.test("MemoryMonitor.noteResults pauses before the next check, and reads memory usage only after many bytes", () => {
  let used = 750;
  const seen: (boolean | "evict")[] = [];
  using guard = guardWith({
    clock: new Ticks().clock,
    used: () => used,
    evict: () => seen.push("evict"),
    collect: () => {},
    onPause: (isPaused) => seen.push(isPaused),
  });
  const after = (nbytes: number) => (guard.noteResults(nbytes), seen.splice(0));
  assertEquals(after(100), []);
  used = 810;
  assertEquals([10, 10, 100].map(after), [[], ["evict", true], []]);
});
