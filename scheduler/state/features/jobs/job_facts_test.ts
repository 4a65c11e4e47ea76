import { assertEquals } from "@std/assert";
import type { JobRecord } from "../../../../protocol/messages/monitoring/jobs.ts";
import type { ClientId, Key } from "../../../../protocol/messages/types/field_validators.ts";
import { JournalFixture } from "../../../../tests/support/journal/journal_fixture.ts";
import { nonZero } from "../../../../tests/support/scheduler/jobs_fixture.ts";
import { A, ALICE, BOB } from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { namedGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";
import { machineOf } from "../../scheduler_state.ts";
import { ENDED_MAX } from "./job_registry.ts";

function records({ state }: JournalFixture): JobRecord[] {
  return Array.from(machineOf(state).features.jobs.values(), (job) => job.record());
}

function statuses(fixture: JournalFixture): unknown[] {
  return records(fixture).map(({ state, tasks }) => [state, nonZero(tasks)]);
}

function restart(fixture: JournalFixture, ...clients: ClientId[]): void {
  fixture.restart();
  fixture.addWorker(A, { isRejoining: true });
  for (const client of clients) fixture.resume(client);
}

Deno.test("Jobs has the same records after a restart, and goes on counting", () => {
  const fixture = new JournalFixture();
  fixture.addClient(BOB);
  const rows = [["freed-1"], ["bad-1"], ["skip-1", ["bad-1"]], ["dropped-1"], ["both-1"]] as const;
  fixture.send(namedGraph([...rows, ["last-1", ["both-1"]]], { workers: [A] }));
  fixture.send(namedGraph([["both-1"]]), BOB);
  fixture.finish("freed-1");
  fixture.finish("bad-1", true);
  fixture.send({ op: "client-releases-keys", keys: ["freed-1", "dropped-1"], client: ALICE });
  fixture.commit();
  const before = records(fixture);
  restart(fixture, ALICE, BOB);
  assertEquals(records(fixture), before);
  fixture.finish("both-1");
  fixture.finish("last-1");
  fixture.handle({ op: "retry", ask: -1, keys: ["skip-1" as Key] });
  fixture.commit();
  restart(fixture, ALICE, BOB);
  for (const key of ["bad-1", "skip-1"]) fixture.finish(key);
  fixture.send({ op: "close-client" });
  fixture.commit();
  restart(fixture);
  assertEquals(statuses(fixture), [
    ["finished", { done: 5, cancelled: 1, retried: 1 }],
    ["running", {
      done: 1,
    }],
  ]);
  assertEquals(records(fixture)[0]?.failures, []);
});

Deno.test("Jobs counts a task once that ends both before and after a crash", () => {
  const fixture = new JournalFixture();
  fixture.send(namedGraph([["load-1"]]));
  fixture.commit();
  fixture.finish("load-1");
  restart(fixture, ALICE);
  assertEquals(statuses(fixture), [["running", { pending: 1 }]]);
  fixture.finish("load-1");
  assertEquals([statuses(fixture), records(fixture)[0]?.functions[0]?.runs], [[["running", { done: 1 }]], 1]);
});

Deno.test("Jobs calls a job lost whose client does not return after a restart", () => {
  const fixture = new JournalFixture();
  fixture.addClientWithoutSession(BOB);
  fixture.send(namedGraph([["load-1"]]));
  fixture.send(namedGraph([["load-2"]]), BOB);
  fixture.commit();
  restart(fixture);
  assertEquals(statuses(fixture), [["running", { pending: 1 }], ["lost", { cancelled: 1 }]]);
  fixture.pass(301);
  assertEquals(statuses(fixture)[0], ["lost", { cancelled: 1 }]);
});

Deno.test("Jobs keeps a client's name and owner over a restart before its first task", () => {
  const fixture = new JournalFixture();
  const session = { proof: "p", owner: "CN=bob", host: "h", seconds: 300, isJournaled: true };
  const owner = { name: "bob", identity: "CN=bob" };
  fixture.handle({ op: "add-client", ask: -1, client: BOB, session, jobName: "etl", owner });
  fixture.commit();
  restart(fixture);
  fixture.handle({ op: "resume-client", ask: -1, client: BOB, proof: "p", owner: "CN=bob" });
  fixture.send(namedGraph([["load-1"]]), BOB);
  assertEquals(machineOf(fixture.state).features.jobs.find("etl")?.owner, owner);
});

Deno.test("Jobs goes on refusing the tasks of a cancelled job after a restart", () => {
  const fixture = new JournalFixture();
  fixture.send(namedGraph([["load-1"]]));
  fixture.handle({ op: "request", ask: -1, request: { op: "cancel_job", job: "unnamed", by: "" } });
  fixture.commit();
  restart(fixture, ALICE);
  fixture.send(namedGraph([["load-2"]]));
  assertEquals([statuses(fixture), fixture.task("load-2")], [[["cancelled", { cancelled: 1 }]], undefined]);
});

Deno.test("Jobs deletes a dropped job from the journal, with its errors", () => {
  const fixture = new JournalFixture();
  fixture.send(namedGraph([["load-1"]]));
  fixture.finish("load-1", true);
  fixture.send({ op: "close-client" });
  fixture.commit();
  const stored = (wanted: string) => fixture.facts.filter(({ kind }) => kind === wanted).length;
  assertEquals([stored("job"), stored("job-failures")], [1, 1]);
  restart(fixture);
  for (let i = 0; i < ENDED_MAX; i++) {
    fixture.addClientWithoutSession(BOB);
    fixture.send(namedGraph([["load-1"]]), BOB);
    fixture.send({ op: "close-client" }, BOB);
  }
  fixture.commit();
  assertEquals([stored("job"), stored("job-failures")], [ENDED_MAX, 0]);
});
