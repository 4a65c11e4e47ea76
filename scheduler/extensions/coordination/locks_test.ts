import { assert, assertEquals, assertMatch } from "@std/assert";
import type { ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import { ExtensionFixture } from "../../../tests/support/scheduler/extension_fixture.ts";
import { ALICE, BOB } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import type { SemaphoreStats } from "./semaphores.ts";

Deno.test("Semaphores grants leases up to the maximum, then in request order", () => {
  const fixture = new ExtensionFixture();
  const acquire = (id: string, timeout: number | null = null) =>
    fixture.ask("semaphore_acquire", { name: "s", lease_id: id, timeout });
  assertEquals(fixture.answers.get(acquire("early")), "RuntimeError: Semaphore or Lock `s` not known.");
  fixture.ask("semaphore_register", { name: "s", max_leases: 2, lease_timeout: null });
  const asks = ["a", "b", "c", "d"].map((id) => acquire(id));
  const answers = () => asks.map((ask) => fixture.answers.get(ask));
  assertEquals(answers(), [true, true, undefined, undefined]);
  assertEquals(fixture.answers.get(acquire("a")), true, "asked again");
  assertEquals(fixture.answers.get(acquire("e", 0)), false);
  fixture.ask("semaphore_release", { name: "s", lease_id: "b" });
  assertEquals(answers(), [true, true, true, undefined]);
  assertEquals(fixture.answer("semaphore_value", { name: "s" }), 2);
  fixture.ask("semaphore_close", { name: "s" });
  assertEquals(answers().at(-1), "RuntimeError: Semaphore or Lock `s` was closed.");
  assertEquals(fixture.answer("semaphore_value", { name: "s" }), 0);
});

Deno.test("Semaphores gives an idle semaphore a new size, and refuses that for a held one", () => {
  const fixture = new ExtensionFixture();
  const acquire = (lease_id: string, max_leases: number) =>
    fixture.answer("semaphore_acquire", { name: "s", lease_id, max_leases, timeout: 0 });
  const register = (max_leases: number) => fixture.answer("semaphore_register", { name: "s", max_leases });
  assertEquals([register(3), register(4), acquire("a", 1), acquire("b", 1)], [null, null, true, false]);
  for (const refusal of [acquire("b", 2), register(2)]) {
    assertMatch(
      String(refusal),
      /^ValueError: Inconsistent max leases: 2, expected: 1. .*`s`.* another name/,
    );
  }
  fixture.ask("semaphore_release", { name: "s", lease_id: "a" });
  assertEquals(["c", "d", "e"].map((id) => acquire(id, 2)), [true, true, false]);
});

Deno.test("Semaphores grants no lease if its release arrives before the semaphore exists", () => {
  const fixture = new ExtensionFixture();
  const lease = { name: "s", lease_id: `${ALICE}/1` };
  fixture.ask("semaphore_release", lease);
  assertEquals(fixture.answer("semaphore_acquire", { ...lease, max_leases: 1 }), false);
});

Deno.test("Semaphores grants a lease with its timeout, if that is shorter than the client asked for", () => {
  const fixture = new ExtensionFixture();
  const acquire = (lease_id: string, lease_timeout: number) =>
    fixture.ask("semaphore_acquire", { name: "s", lease_id, max_leases: 2, lease_timeout });
  const asks = [acquire("a", 30), acquire("b", 60), acquire("c", 60)];
  fixture.ask("semaphore_release", { name: "s", lease_id: "a" });
  assertEquals(asks.map((ask) => fixture.answers.get(ask)), [true, 30, 30]);
  const others = (name: string) => (lease_timeout: number | null, i: number) =>
    fixture.answer("semaphore_acquire", { name, lease_id: `${i}`, max_leases: 9, lease_timeout });
  assertEquals([30, 5, null].map(others("short")), [true, true, 30]);
  assertEquals([null, 30].map(others("endless")), [true, true]);
});

Deno.test("Semaphores ends waits that time out or are cancelled", () => {
  const fixture = new ExtensionFixture();
  fixture.ask("semaphore_register", { name: "s", max_leases: 1, lease_timeout: null });
  const acquire = (id: string, timeout: number | null) =>
    fixture.ask("semaphore_acquire", { name: "s", lease_id: id, timeout });
  acquire("a", null);
  const [late, gone, last] = [acquire("b", 5), acquire("c", null), acquire("d", null)];
  fixture.pass(4.9);
  assertEquals(fixture.answers.has(late), false);
  fixture.pass(0.1);
  assertEquals(fixture.answers.get(late), false);
  fixture.handle({ op: "forget", ask: gone });
  fixture.ask("semaphore_release", { name: "s", lease_id: "a" });
  assertEquals([fixture.answers.has(gone), fixture.answers.get(last)], [false, true]);
});

Deno.test("Semaphores expires leases that are not renewed, so that a dead holder blocks nobody", () => {
  const fixture = new ExtensionFixture();
  fixture.ask("semaphore_register", { name: "s", max_leases: 1, lease_timeout: 30 });
  fixture.ask("semaphore_acquire", { name: "s", lease_id: "dies", timeout: null });
  const next = fixture.ask("semaphore_acquire", { name: "s", lease_id: "lives", timeout: null });
  fixture.pass(20);
  fixture.ask("semaphore_refresh_leases", { name: "s", lease_ids: ["dies"] });
  fixture.pass(29);
  assertEquals(fixture.answers.has(next), false);
  const { nextDeadline } = fixture.handle({ op: "tick" });
  assertEquals(nextDeadline, 1050);
  fixture.pass(1);
  assertEquals(fixture.answers.get(next), true);
  fixture.now -= 100; // the clock was set back
  fixture.handle({ op: "tick" });
  assertEquals(fixture.answer("semaphore_value", { name: "s" }), 1);
  fixture.pass(30);
  assertEquals(fixture.answer("semaphore_value", { name: "s" }), 0);
});

Deno.test("Semaphores keeps a Python client's lease while the scheduler is stopped", () => {
  const fixture = new ExtensionFixture();
  fixture.ask("semaphore_register", { name: "s", max_leases: 1, lease_timeout: 30 });
  fixture.ask("semaphore_acquire", { name: "s", lease_id: "holder", timeout: null });
  const next = fixture.ask("semaphore_acquire", { name: "s", lease_id: "rival", timeout: null });
  fixture.pass(300); // the timer fires before the waiting renewals are read
  assertEquals(fixture.answers.has(next), false);
  fixture.pass(30);
  assertEquals(fixture.answers.get(next), true, "the holder has not renewed its lease after all");
});

Deno.test("MultiLocks acquires the requested number of locks together, and leaves the others free", () => {
  const fixture = new ExtensionFixture();
  const acquire = (id: string, locks: string[], count = locks.length, timeout: number | null = null) =>
    fixture.ask("multi_lock_acquire", { locks, id, num_locks: count, timeout });
  const first = acquire("1", ["a", "b"]);
  const second = acquire("2", ["b", "c"]);
  const any = acquire("3", ["a", "d"], 1);
  const hasty = acquire("4", ["c"], 1, 1);
  const answers = () => [first, second, any, hasty].map((ask) => fixture.answers.get(ask));
  assertEquals(answers(), [true, undefined, true, undefined]);
  fixture.pass(1);
  assertEquals(answers(), [true, undefined, true, false]);
  fixture.ask("multi_lock_release", { id: "1" });
  assertEquals(answers(), [true, true, true, false]);
  fixture.ask("multi_lock_release", { id: "2" });
  assertEquals(fixture.answers.get(acquire("5", ["a", "b", "c"])), true);
  assertEquals(
    fixture.answers.get(acquire("5", ["a"])),
    "ValueError: Cannot acquire 1 of 1 locks for request 5: the request id is already in use, " +
      "or the number of locks is out of range",
  );
});

Deno.test("Events wakes all waiters when an event is set, and stores no event that is unset", () => {
  const fixture = new ExtensionFixture();
  const waiting = [1, 2].map(() => fixture.ask("event_wait", { name: ["e", 1], timeout: null }));
  const hasty = fixture.ask("event_wait", { name: ["e", 1], timeout: "500 ms" });
  fixture.pass(0.5);
  assertEquals(fixture.answers.get(hasty), false);
  assertEquals(fixture.answer("event_is_set", { name: ["e", 1] }), false);
  fixture.ask("event_set", { name: ["e", 1] });
  assertEquals(waiting.map((ask) => fixture.answers.get(ask)), [true, true]);
  assertEquals(fixture.answer("event_wait", { name: ["e", 1] }), true);
  fixture.ask("event_clear", { name: ["e", 1] });
  assertEquals(fixture.answer("event_is_set", { name: ["e", 1] }), false);
  assertEquals(fixture.machine.requests.size, 0);
});

Deno.test("MultiLocks releases the locks and pending requests of a client that left", () => {
  const fixture = new ExtensionFixture();
  const take = (id: string, timeout: number | null = null) =>
    fixture.ask("multi_lock_acquire", { locks: ["a"], id, timeout, num_locks: 1 });
  fixture.handle({ op: "add-client", ask: 1000, client: `${ALICE}-2` as ClientId });
  const first = take(`${ALICE}/1`);
  take(`${ALICE}/2`, 5);
  const other = take(`${ALICE}-2/1`);
  const last = take("3");
  assertEquals([first, other, last].map((ask) => fixture.answers.get(ask)), [true, undefined, undefined]);
  fixture.handle({ op: "remove-client", client: ALICE });
  assertEquals([other, last].map((ask) => fixture.answers.get(ask)), [true, undefined]);
  fixture.pass(10);
  fixture.ask("multi_lock_release", { id: `${ALICE}-2/1` });
  assertEquals(fixture.answers.get(last), true);
});

Deno.test("MultiLocks acquires a lock only once if it is named twice", () => {
  const fixture = new ExtensionFixture();
  const locks = ["a", "a"];
  assertEquals(fixture.answer("multi_lock_acquire", { locks, id: "1", timeout: null, num_locks: 2 }), true);
  const next = fixture.ask("multi_lock_acquire", { locks, id: "2", timeout: null, num_locks: 2 });
  fixture.ask("multi_lock_release", { id: "1" });
  assertEquals(fixture.answers.get(next), true);
});

Deno.test("MultiLocks refuses a request that arrives after its client has left", () => {
  const fixture = new ExtensionFixture();
  const take = (id: string) =>
    fixture.answer("multi_lock_acquire", { locks: ["a"], id, timeout: null, num_locks: 1 });
  fixture.handle({ op: "remove-client", client: ALICE });
  take(`${ALICE}/1`);
  assertEquals(take("2"), true);
});

Deno.test("Semaphores releases the leases and waits of a client only if it closes gracefully", () => {
  const fixture = new ExtensionFixture();
  fixture.ask("semaphore_register", { name: "s", max_leases: 3, lease_timeout: 30 });
  const acquire = (id: string) =>
    fixture.ask("semaphore_acquire", { name: "s", lease_id: id, timeout: null });
  for (const id of [`${ALICE}/1`, `${BOB}/1`, "python"]) acquire(id);
  const asks = [`${ALICE}/2`, "next"].map(acquire);
  const answers = () => asks.map((ask) => fixture.answers.get(ask));
  fixture.handle({ op: "remove-client", client: BOB }); // it may still be using its lease
  assertEquals(answers(), [undefined, undefined]);
  fixture.handle({ op: "remove-client", client: ALICE, closedGracefully: true });
  assertEquals(answers(), [false, true]);
  fixture.ask("semaphore_release", { name: "s", lease_id: "next" });
  // These requests were in flight.
  fixture.ask("semaphore_refresh_leases", { name: "s", lease_ids: [`${ALICE}/1`] });
  acquire(`${ALICE}/3`);
  assertEquals(fixture.answer("semaphore_value", { name: "s" }), 2);
});

/** Alice holds a lock, and another waits for it. */
function lockOfAlice(): { fixture: ExtensionFixture; isFree: () => boolean } {
  const fixture = new ExtensionFixture();
  fixture.ask("semaphore_register", { name: "s", max_leases: 1, lease_timeout: 30 });
  fixture.ask("semaphore_acquire", { name: "s", lease_id: `${ALICE}/1`, timeout: null });
  const next = fixture.ask("semaphore_acquire", { name: "s", lease_id: "next", timeout: null });
  return { fixture, isFree: () => fixture.answers.has(next) };
}

function heartbeatOfAlice(fixture: ExtensionFixture): void {
  fixture.handle({ op: "client-messages", client: ALICE, messages: [{ op: "heartbeat-client" }] });
}

Deno.test("Semaphores keeps the lease of a busy client until that client is lost", () => {
  const { fixture, isFree } = lockOfAlice();
  for (let round = 0; round < 3; round++) {
    fixture.pass(5);
    heartbeatOfAlice(fixture);
    for (let i = 0; i < 20; i++) fixture.pass(30);
    fixture.pass(29);
    heartbeatOfAlice(fixture); // it comes before the renewal
    fixture.pass(1);
    assertEquals(isFree(), false);
    fixture.ask("semaphore_refresh_leases", { name: "s", lease_ids: [`${ALICE}/1`] });
  }
  fixture.handle({ op: "remove-client", client: ALICE });
  fixture.pass(30);
  assertEquals(isFree(), true);
});

Deno.test("Semaphores expires a lease that its active client does not renew", () => {
  const { fixture, isFree } = lockOfAlice();
  for (let seconds = 0; seconds < 90; seconds += 5) {
    assertEquals(isFree(), false);
    heartbeatOfAlice(fixture);
    fixture.pass(5);
  }
  assertEquals(isFree(), true);
});

Deno.test("Locks of a client are not confused with those of a client with a similar name prefix", () => {
  const fixture = new ExtensionFixture();
  const nightly = `${ALICE}/nightly` as ClientId;
  fixture.handle({ op: "add-client", ask: 1000, client: nightly });
  fixture.ask("semaphore_register", { name: "s", max_leases: 1, lease_timeout: 30 });
  const take = (id: string) => [
    fixture.answer("semaphore_acquire", { name: "s", lease_id: id, timeout: 0 }),
    fixture.answer("multi_lock_acquire", { locks: ["m"], id, num_locks: 1, timeout: 0 }),
  ];
  assertEquals(take(`${nightly}/1`), [true, true]);
  fixture.handle({ op: "remove-client", client: ALICE, closedGracefully: true });
  assertEquals(take("next"), [false, false]);
});

Deno.test("Semaphores does not let a client keep or release the lease of a lost client with the same name", () => {
  for (const closesGracefully of [false, true]) {
    const { fixture, isFree } = lockOfAlice();
    fixture.handle({ op: "remove-client", client: ALICE });
    fixture.handle({ op: "add-client", ask: 1000, client: ALICE });
    if (closesGracefully) fixture.handle({ op: "remove-client", client: ALICE, closedGracefully: true });
    assertEquals(isFree(), false);
    fixture.pass(30);
    assertEquals(isFree(), true);
  }
});

Deno.test("Semaphores reports a limited number in metrics: held ones first, then the newest", () => {
  const fixture = new ExtensionFixture();
  for (let i = 0; i < 1500; i++) {
    fixture.ask("semaphore_register", { name: `s${i}`, max_leases: 1, lease_timeout: null });
  }
  fixture.ask("semaphore_acquire", { name: "s7", lease_id: "a", timeout: null });
  const facts = fixture.askItself({ op: "semaphore_stats" }) as readonly SemaphoreStats[];
  const names = facts.map(({ name }) => name);
  assertEquals([names.length, names[0], names[1], names.at(-1)], [1000, "s7", "s1499", "s501"]);
});

Deno.test("Semaphores ignores the renewal of a released lease", () => {
  for (const seconds of [0, 90]) { // after 90 s the lease has expired
    const { fixture } = lockOfAlice();
    for (let passed = 0; passed < seconds; passed += 5) {
      heartbeatOfAlice(fixture);
      fixture.pass(5);
    }
    for (const id of [`${ALICE}/1`, "next"]) fixture.ask("semaphore_release", { name: "s", lease_id: id });
    fixture.ask("semaphore_refresh_leases", { name: "s", lease_ids: [`${ALICE}/1`] });
    assertEquals(fixture.answer("semaphore_value", { name: "s" }), 0);
  }
});

Deno.test("Locks are not granted to a request that was released while in flight or pending", () => {
  const fixture = new ExtensionFixture();
  fixture.ask("semaphore_register", { name: "s", max_leases: 1, lease_timeout: 30 });
  const take = (id: string) => [
    fixture.answer("semaphore_acquire", { name: "s", lease_id: id, timeout: null }),
    fixture.answer("multi_lock_acquire", { locks: ["m"], id, num_locks: 1, timeout: null }),
  ];
  const release = (id: string) => {
    fixture.ask("semaphore_release", { name: "s", lease_id: id });
    fixture.ask("multi_lock_release", { id });
  };
  release(`${ALICE}/1`);
  assertEquals(take(`${ALICE}/1`), [false, false]);
  release("python"); // it uses its id again
  assertEquals(take("python"), [true, true]);
  take(`${ALICE}/2`);
  release(`${ALICE}/2`);
  release("python");
  assertEquals(take(`${BOB}/1`), [true, true]);
});

Deno.test("Semaphores keeps a lease for a full period after its client's connection breaks", () => {
  const fixture = new ExtensionFixture();
  const client = "away" as ClientId;
  const session = { proof: "p", owner: "o", host: "h", seconds: Infinity };
  fixture.handle({ op: "add-client", ask: 1000, client, session });
  fixture.ask("semaphore_register", { name: "s", max_leases: 1, lease_timeout: 30 });
  fixture.ask("semaphore_acquire", { name: "s", lease_id: `${client}/1`, timeout: null });
  fixture.pass(29); // the client is busy
  fixture.handle({ op: "client-disconnected", client });
  fixture.pass(29);
  assertEquals(fixture.answer("semaphore_value", { name: "s" }), 1);
  fixture.pass(1);
  assertEquals(fixture.answer("semaphore_value", { name: "s" }), 0);
});

Deno.test("Semaphores warns when an expired lease is renewed after another client took its place", () => {
  const fixture = new ExtensionFixture();
  fixture.ask("semaphore_register", { name: "s", max_leases: 1, lease_timeout: 30 });
  for (const id of [`${ALICE}/1`, `${BOB}/1`]) {
    fixture.ask("semaphore_acquire", { name: "s", lease_id: id, timeout: null });
  }
  for (let seconds = 0; seconds < 90; seconds += 5) {
    heartbeatOfAlice(fixture);
    fixture.pass(5);
  }
  const lease = `${ALICE}/1`;
  const request = { op: "semaphore_refresh_leases" as const, name: "s" as Key, lease_ids: [lease] };
  const renew = () => fixture.handle({ op: "request", ask: 1000, request }).events;
  assertEquals(renew(), [{ event: "semaphore-overbooked", name: "s" as Key, lease }]);
  assertEquals(renew(), []);
});

Deno.test("Semaphores tells a TypeScript client that its lease had expired, but not a Python client", () => {
  const fixture = new ExtensionFixture();
  const ids = [`${ALICE}/1`, "python"];
  fixture.ask("semaphore_register", { name: "s", max_leases: 2, lease_timeout: 30 });
  for (const id of ids) fixture.ask("semaphore_acquire", { name: "s", lease_id: id, timeout: null });
  const renew = () =>
    ids.map((id) => fixture.answer("semaphore_refresh_leases", { name: "s", lease_ids: [id] }));
  assertEquals(renew(), [null, null]);
  for (let seconds = 0; seconds < 90; seconds += 5) {
    heartbeatOfAlice(fixture);
    fixture.pass(5);
  }
  assertEquals([renew(), renew()], [[true, null], [null, null]]);
  fixture.ask("semaphore_close", { name: "s" });
  assertEquals(renew(), [true, null]);
});

Deno.test("Semaphores treats a lease timeout of 0 as no timeout, as Dask does", () => {
  const fixture = new ExtensionFixture();
  const register = (seconds: number) =>
    fixture.answer("semaphore_register", { name: "s", max_leases: 2, lease_timeout: seconds });
  assertEquals([0, 30].map(register), [null, null]);
  for (const lease_id of [`${ALICE}/a`, "python"]) fixture.ask("semaphore_acquire", { name: "s", lease_id });
  fixture.pass(1000);
  assertEquals(fixture.answer("semaphore_value", { name: "s" }), 2);
  assert(fixture.machine.extensions.deadline > fixture.now, "a tick is always due");
});

Deno.test("MultiLocks keeps a lock for a request that acquires it just as it times out", () => {
  const fixture = new ExtensionFixture();
  const acquire = (id: string, locks: string[], timeout: number | null) =>
    fixture.ask("multi_lock_acquire", { locks, id, num_locks: locks.length, timeout });
  acquire("holder", ["a"], null);
  const [both, one] = [acquire("both", ["a", "b"], 1), acquire("one", ["b"], 1)];
  fixture.now += 1;
  assertEquals(fixture.handle({ op: "tick" }).answers, [
    [one, { op: "request", reply: true }],
    [both, { op: "request", reply: false }],
  ]);
  assertEquals(fixture.answers.get(acquire("next", ["b"], 0)), false);
});

Deno.test("MultiLocks does not confuse a request with an earlier one that had the same id", () => {
  const fixture = new ExtensionFixture();
  const acquire = (id: string, lock: string, timeout: number | null) =>
    fixture.answer("multi_lock_acquire", { locks: [lock], id, num_locks: 1, timeout });
  acquire("holder", "a", null);
  acquire("again", "a", 1);
  for (const id of ["again", "holder"]) fixture.ask("multi_lock_release", { id });
  assertEquals(acquire("again", "b", null), true);
  fixture.pass(1);
  fixture.ask("multi_lock_release", { id: "again" });
  assertEquals(acquire("next", "b", 0), true);
});
