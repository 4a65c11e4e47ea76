import { assertEquals, assertMatch } from "@std/assert";
import type { JobList } from "../../../protocol/messages/monitoring/jobs.ts";
import type { ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import { taskClientName } from "../../../protocol/messages/types/programs.ts";
import { JobsFixture } from "../../../tests/support/scheduler/jobs_fixture.ts";

function cancel(fixture: JobsFixture, job: string): void {
  fixture.askItself({ op: "cancel_job", job, by: "ada" });
}

function known({ machine }: JobsFixture): string[] {
  return Array.from(machine.tasks.keys()).sort();
}

/** Returns what a client was told of cancelled keys. */
function cancellations({ reports }: JobsFixture, client: ClientId): string[] {
  return (reports.get(client) ?? []).flatMap((report) =>
    report.op === "cancelled-keys" ? report.keys.map((key) => `${key}: ${report.reason}`) : []
  );
}

Deno.test("list_jobs gives pages, running jobs first, and get_job finds a job by id or name", () => {
  const fixture = new JobsFixture();
  for (const [client, jobName] of [["a", "long"], ["b", "etl"], ["c", "etl"]] as const) {
    fixture.submit(fixture.connect(client, { jobName }), [`load-${client}`]);
    if (jobName === "etl") fixture.leave(client as ClientId, client === "c");
  }
  const shown = ({ jobs, total }: JobList) => [total, ...jobs.map(({ name, state }) => `${name} ${state}`)];
  assertEquals(shown(fixture.list(0, 2)), [3, "long running", "etl cancelled"]);
  assertEquals(shown(fixture.list(2, 2)), [3, "etl lost"]);
  const lost = fixture.askItself({ op: "list_jobs", offset: 0, limit: 9, state: "lost" }) as JobList;
  assertEquals(shown(lost), [1, "etl lost"]);
  const id = lost.jobs[0]?.id ?? "";
  const found = [id, id.slice(0, 6), "etl"].map((text) => fixture.record(text).state);
  assertEquals(found, ["lost", "lost", "cancelled"]);
  const refusal = (job: string) => String(fixture.askItself({ op: "get_job", job }));
  assertMatch(refusal(id.slice(0, 1)), new RegExp(`^KeyError: .* too short .*${id}`));
  assertMatch(refusal("nightly"), /^KeyError: .* no job with/);
});

Deno.test("cancel_job cancels a program's Futures and its later tasks", () => {
  const fixture = new JobsFixture();
  const client = fixture.connect("etl");
  fixture.submit(client, ["load-1", "load-2"]);
  fixture.run("load-1");
  const child = fixture.connect(`Client-${taskClientName(client)}-1`, { task: "load-2" as Key });
  fixture.submit(child, ["part-1"]);
  cancel(fixture, "etl");
  fixture.submit(client, ["load-3"]);
  fixture.submit(child, ["part-2"]);
  assertEquals([fixture.status("etl"), known(fixture)], [["cancelled", { done: 1, cancelled: 2 }], []]);
  assertEquals(
    [...cancellations(fixture, client), ...cancellations(fixture, child)],
    ["load-1", "load-2", "load-3", "part-1", "part-2"].map((key) => `${key}: its job was cancelled by ada`),
  );
  const record = fixture.record("etl");
  fixture.leave(client, false);
  cancel(fixture, "etl");
  assertEquals([record.reason, fixture.record("etl")], ["cancelled by ada", record]);
});

Deno.test("cancel_job stops work that has outlived its program, and keeps shared results", () => {
  const fixture = new JobsFixture();
  const client = fixture.connect("etl");
  fixture.submit(client, ["ready-1", "later-1", "mail-1"]);
  fixture.run("ready-1");
  fixture.send(client, { op: "client-desires-keys", keys: ["mail-1"], client: "fire-and-forget" });
  for (const key of ["ready-1", "later-1"]) {
    fixture.answer("variable_set", { name: key, key, client, timeout: null });
  }
  fixture.leave(client);
  assertEquals(fixture.status("etl"), ["running", { pending: 2, done: 1 }]);
  cancel(fixture, "etl");
  assertEquals(
    [fixture.status("etl"), known(fixture)],
    [["cancelled", { done: 1, cancelled: 2 }], ["ready-1"]],
  );
  const reader = fixture.connect("reader");
  fixture.send(reader, { op: "client-desires-keys", keys: ["later-1"] });
  assertEquals(cancellations(fixture, reader), ["later-1: its job was cancelled by ada"]);
  assertEquals(fixture.machine.clients.get("fire-and-forget" as ClientId)?.refusedKeys.size, 0);
});

Deno.test("cancel_job spares the tasks that another job needs, with the tasks that they submit", () => {
  const fixture = new JobsFixture();
  const [first, second] = [fixture.connect("first"), fixture.connect("second")];
  fixture.submit(first, ["shared-1", "input-1", "own-1"]);
  fixture.submit(second, ["shared-1", "use-1 input-1"]);
  const child = fixture.connect(`Client-${taskClientName(first)}-1`, { task: "input-1" as Key });
  fixture.submit(child, ["part-1"]);
  cancel(fixture, "first");
  fixture.submit(child, ["part-2"]);
  assertEquals(known(fixture), ["input-1", "part-1", "part-2", "shared-1", "use-1"]);
  for (const key of ["shared-1", "input-1", "use-1"]) fixture.run(key);
  assertEquals([cancellations(fixture, second), fixture.status("second")], [[], ["running", { done: 2 }]]);
  assertEquals(fixture.status("first"), ["cancelled", { cancelled: 4 }]);
});
