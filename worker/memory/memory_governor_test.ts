import { assert, assertEquals } from "@std/assert";
import { FakeProcess } from "../../tests/support/worker/governed_process.ts";

const MB = 1e6;

Deno.test("MemoryGovernor drops caches, spills, collects, trims and pauses, in that order", () => {
  const process = new FakeProcess();
  using _worker = process.add("w", 1000);
  process.ledger.register({ shed: () => process.seen.push("shed") });
  assertEquals(process.check(690), []);
  assertEquals(process.check(900), ["shed", "w spills 300", "collect", "trim", "w pauses"]);
  assertEquals(process.check(500), ["w resumes"]);
});

Deno.test("MemoryGovernor pools the limits of a process's workers, and collects once for all", () => {
  const process = new FakeProcess();
  {
    using _first = process.add("first", 1000);
    assertEquals(process.check(900).at(-1), "first pauses");
    using _second = process.add("second", 3000);
    assertEquals(process.check(900), ["first resumes"]);
    assertEquals(process.check(3000), ["first spills 150", "second spills 450", "collect", "trim"]);
  }
  assertEquals([process.check(10_000), process.ledger.limit], [[], Infinity]);
});

Deno.test("MemoryGovernor frees dropped results in all threads of an idle worker, also without a limit", () => {
  const process = new FakeProcess();
  using _worker = process.add("w", 0, { askThreads: (isTight) => process.seen.push(`threads ${isTight}`) });
  process.ledger.noteDropped(100 * MB);
  assertEquals(process.check(200 * MB, 9), []);
  assertEquals(process.check(200 * MB, 50), ["threads false", "collect"]);
});

Deno.test("MemoryGovernor.noteResults pauses before the next check, and measures only after many bytes", () => {
  const process = new FakeProcess();
  using _worker = process.add("w", 1000 * MB);
  const pausesAfter = (megabytes: number) => {
    process.governor.noteResults(megabytes * MB);
    return process.seen.splice(0).includes("w pauses");
  };
  process.used = 750 * MB;
  assertEquals(pausesAfter(100), false);
  process.used = 810 * MB;
  assertEquals([5, 5].map(pausesAfter), [false, true]);
});

Deno.test("MemoryGovernor holds an allocation back while results leave, and two seconds longer", async () => {
  const process = new FakeProcess();
  let nbytes = 100 * MB;
  using _worker = process.add("w", 1000 * MB, { results: () => ({ nbytes, mayLeave: true }) });
  let begun = 0;
  const allocate = () => void process.governor.admissions.pass(300 * MB, (room) => room.then(() => begun++));
  const begunAfter = async (checks: number) => (process.check(process.used, checks), await 0, begun);
  process.used = 600 * MB;
  allocate();
  assertEquals(process.check()[0], `w spills ${300 * MB}`);
  for (; nbytes > 50 * MB; nbytes -= 10 * MB) assertEquals(await begunAfter(10), 0);
  assertEquals([await begunAfter(19), await begunAfter(2)], [0, 1]);
  allocate();
  assertEquals(await begunAfter(0), 2, "it waits only once for memory that never frees up");
});

/** Starts an allocation of 300 MB. Returns a function that runs a check, and returns whether it has begun. */
function allocateIn(process: FakeProcess): () => Promise<boolean> {
  let hasBegun = false;
  void process.governor.admissions.pass(300 * MB, (room) => room.then(() => hasBegun = true));
  return async () => (process.check(), await 0, hasBegun);
}

Deno.test("MemoryGovernor does not hold an allocation back for ever while other results come and go", async () => {
  const process = new FakeProcess();
  let checks = 0;
  using _worker = process.add("w", 1000 * MB, {
    results: () => ({ nbytes: checks % 2 * 20 * MB, mayLeave: false }),
  });
  process.used = 600 * MB;
  for (const hasBegun = allocateIn(process); !await hasBegun(); checks++) assert(checks < 30);
});

Deno.test("MemoryGovernor holds a fatal allocation back for as long as a slow disk is writing", async () => {
  const process = new FakeProcess();
  using _worker = process.add("w", 1000 * MB, {
    results: () => ({ nbytes: 500 * MB, mayLeave: true, isSpilling: true }),
  });
  process.used = 700 * MB;
  const hasBegun = allocateIn(process);
  for (let checks = 0; checks < 100; checks++) assert(!await hasBegun());
  process.used = 200 * MB;
  assert(await hasBegun());
});

Deno.test("MemoryGovernor.capacity is the room between the idle process and the nanny's threshold", () => {
  const process = new FakeProcess();
  process.used = 120;
  using _worker = process.add("w", 1000);
  for (const used of [100, 600]) process.check(used);
  assertEquals(process.governor.capacity, 850);
});

Deno.test("MemoryGovernor replaces idle threads before it pauses, but not again if that was futile", () => {
  const process = new FakeProcess();
  let results = 0;
  using _worker = process.add("w", 1000 * MB, {
    results: () => ({ nbytes: results, mayLeave: results > 0 }),
    replaceIdle: () => process.seen.push("replace") > 0,
  });
  const steps = (used: number) => process.check(used * MB).filter((step) => /replace|pauses/.test(step));
  const afterTask = (used: number) => (process.governor.noteResults(0), steps(used));
  results = 300 * MB;
  assertEquals(afterTask(750), [], "spilling is enough");
  results = 0;
  assertEquals([afterTask(810), steps(100)], [["replace"], []]);
  assertEquals([afterTask(300), afterTask(750), steps(100)], [[], ["replace"], []], "tasks leave memory");
  steps(100); // memory has stopped growing
  assertEquals([afterTask(760), afterTask(760)], [[], []], "one task needs it all");
  assertEquals([afterTask(850), steps(850)], [["replace"], ["w pauses"]]);
});

Deno.test("MemoryGovernor replaces no thread for garbage that it is collecting", () => {
  const process = new FakeProcess();
  using _worker = process.add("w", 1000 * MB, { replaceIdle: () => process.seen.push("replace") > 0 });
  process.ledger.noteDropped(500 * MB);
  assertEquals(process.check(850 * MB).filter((step) => /collect|replace/.test(step)), ["collect"]);
});
