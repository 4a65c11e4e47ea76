import { assertEquals, assertMatch } from "@std/assert";
import { JournalFixture } from "../../../../tests/support/journal/journal_fixture.ts";
import { A, ALICE, B } from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { namedGraph, updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";

const FULL = "The disk is full";

/** Returns a scheduler whose journal lists the result `x`. */
function withResult(): JournalFixture {
  const f = new JournalFixture();
  f.send(updateGraph([["x"]]));
  f.finish("x");
  f.commit();
  f.orders();
  f.take(ALICE);
  return f;
}

function release(f: JournalFixture, ...keys: string[]): void {
  f.send({ op: "client-releases-keys", keys });
}

Deno.test("Commits lets a task run and be reported without a commit", () => {
  const f = new JournalFixture();
  f.send(updateGraph([["x"]]));
  assertEquals(f.orders(), ["compute-task x"]);
  f.finish("x");
  assertEquals([f.take(ALICE, "key-in-memory").length, f.isCommitting], [1, false]);
  release(f, "x");
  assertEquals(f.orders(), ["free-keys x"]);
});

Deno.test("Commits calls a message durable only after a commit that began after it", () => {
  const f = new JournalFixture();
  f.send(updateGraph([["x"]]));
  f.pass(1);
  f.send(updateGraph([["y"]]));
  assertEquals(f.take(ALICE, "durable"), []);
  f.endCommit();
  assertEquals(f.take(ALICE, "durable"), [{ op: "durable", number: 1 }]);
  f.restart();
  assertEquals([f.resume(), f.task("x")?.key, f.task("y")], [1, "x", undefined]);
});

Deno.test("Commits frees a listed result only when the journal no longer lists it", () => {
  const f = withResult();
  f.ask("event_set", { name: "e" });
  f.pass(1);
  release(f, "x");
  f.endCommit(); // this commit began before the release
  f.pass(1);
  assertEquals(f.orders(), []);
  f.endCommit();
  assertEquals(f.orders(), ["free-keys x"]);
});

Deno.test("Commits tells no worker of a reused key until the old task's deletion is committed", () => {
  for (const isDeletionInProgress of [false, true]) {
    const f = withResult();
    release(f, "x");
    if (isDeletionInProgress) f.pass(1);
    f.send(updateGraph([["x", [], "g"]]));
    assertEquals([f.orders(), f.isCommitting], [[], true]);
    f.endCommit();
    assertEquals(f.orders(), ["free-keys x", "compute-task x"]);
  }
});

Deno.test("Commits holds back a reused key for as long as commits fail", () => {
  const f = withResult();
  release(f, "x");
  f.send(updateGraph([["x", [], "g"]]));
  f.endCommit(FULL);
  assertEquals(f.orders(), []);
  f.commit();
  assertEquals(f.orders(), ["free-keys x", "compute-task x"]);
});

Deno.test("Commits lets running jobs go on if the commit that a retirement waits for fails", () => {
  const f = new JournalFixture();
  f.addWorker(B);
  f.commit();
  f.handle({ op: "retire", ask: -1, options: { workers: [B] }, stimulusId: "retire" });
  f.send(updateGraph([["z"]]));
  assertEquals(f.orders(), []);
  f.endCommit(FULL);
  assertEquals(f.orders(), ["compute-task z"]);
});

Deno.test("Commits starts a commit as soon as a worker has registered", () => {
  const f = new JournalFixture();
  f.addWorker(B);
  f.endCommit();
  f.restart();
  assertEquals(f.addWorker(B, { isRejoining: true }), undefined);
});

Deno.test("Commits answers a wait after the right commit, or at once if nothing has changed", () => {
  const f = new JournalFixture();
  assertEquals(f.waitForCommit()(), { op: "wait-for-commit" });
  f.ask("event_set", { name: "a" });
  const first = f.waitForCommit();
  const alsoFirst = f.waitForCommit();
  f.ask("event_set", { name: "b" });
  const second = f.waitForCommit();
  const answered = () => [first, alsoFirst, second].map((answer) => answer() !== undefined);
  assertEquals(answered(), [false, false, false]);
  f.endCommit();
  assertEquals(answered(), [true, true, false]);
  f.endCommit();
  assertEquals(answered(), [true, true, true]);
});

Deno.test("Commits reports a scattered value only after its commit", () => {
  const f = new JournalFixture();
  f.send({ op: "update-data", who_has: { x: [A] }, nbytes: { x: 8 }, client: ALICE });
  assertEquals(f.take(ALICE, "key-in-memory"), []);
  f.endCommit();
  assertEquals(f.take(ALICE, "key-in-memory").map(({ key }) => key), ["x"]);
});

Deno.test("Commits refuses new work while commits fail, finishes running work, and recovers", () => {
  const f = new JournalFixture();
  f.send(updateGraph([["x"], ["y", ["x"]]]));
  f.ask("variable_set", { name: "v", data: 1 });
  const waiting = f.waitForCommit();
  f.endCommit(FULL);
  assertMatch(JSON.stringify(waiting()), /"refusal":"the scheduler accepts no new work.*The disk is full/);
  assertEquals(f.take(ALICE, "durable"), [{ op: "durable", number: 1, failure: FULL }]);

  f.send(updateGraph([["z"]]));
  assertMatch(JSON.stringify(f.take(ALICE, "cancelled-keys")), /"keys":\["z"\].*The disk is full/);
  assertMatch(String(f.answer("variable_set", { name: "v", data: 2 })), /^OSError: .*The disk is full/);
  assertEquals(f.answer("variable_get", { name: "v", client: ALICE }), { type: "msgpack", value: 1 });
  f.finish("x");
  f.finish("y");
  assertEquals(f.isCommitting, false);

  f.commit();
  assertEquals(f.take(ALICE, "durable").at(-1), { op: "durable", number: 2 });
  assertEquals(f.answer("event_set", { name: "e" }), null);
  f.restart();
  assertEquals([f.task("y")?.stateName, f.task("z")], ["memory", undefined]);
});

Deno.test("Commits tries a failed commit again without a further change", () => {
  const f = new JournalFixture();
  f.ask("event_set", { name: "e" });
  for (let attempt = 0; attempt < 3; attempt++) {
    f.pass(1);
    f.endCommit(FULL);
  }
  f.commit();
  f.restart();
  assertEquals(f.answer("event_is_set", { name: "e" }), true);
});

Deno.test("A client is warned once that its fire-and-forget tasks were refused while commits fail", () => {
  const f = new JournalFixture();
  f.send(updateGraph([["accepted"]]));
  f.waitForCommit();
  f.endCommit(FULL);
  f.send({ op: "client-desires-keys", client: "fire-and-forget", keys: ["accepted"] });
  assertEquals(f.take(ALICE, "event"), []);
  for (const key of ["x", "y"]) {
    f.send(updateGraph([[key]]));
    f.send({ op: "client-desires-keys", client: "fire-and-forget", keys: [key] });
  }
  const warnings = f.take(ALICE, "event");
  assertEquals(warnings.map(({ topic }) => topic), ["warn"]);
  assertMatch(JSON.stringify(warnings), /fireAndForget will not run: .*The disk is full/);
});

Deno.test("Commits tells a client that was away that its uncommitted results are safe", () => {
  const f = new JournalFixture();
  f.send(namedGraph([["load-1"], ["use-1", ["load-1"]]]));
  f.commit();
  for (const key of ["load-1", "use-1"]) f.finish(key);
  f.endCommit(FULL);
  assertEquals(f.take(ALICE, "uncommitted").map(({ key }) => key), ["use-1"]);
  f.handle({ op: "client-disconnected", client: ALICE });
  f.commit();
  f.take(ALICE); // lost with the connection
  f.resume();
  f.commit();
  assertEquals(f.take(ALICE, "durable").at(-1), { op: "durable", number: 1 });
});
