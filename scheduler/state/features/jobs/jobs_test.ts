import { assert, assertEquals, assertMatch } from "@std/assert";
import type { ClientId, Key } from "../../../../protocol/messages/types/field_validators.ts";
import { type ProgramId, taskClientName } from "../../../../protocol/messages/types/programs.ts";
import { encodeError } from "../../../../protocol/values/errors/remote_error.ts";
import { JobsFixture, nonZero } from "../../../../tests/support/scheduler/jobs_fixture.ts";
import { A, B } from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { pythonGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";
import { FAILURES_MAX, FUNCTIONS_MAX, NAME_MAX, SLOWEST_MAX } from "../../model/jobs/job.ts";
import { ENDED_MAX } from "./job_registry.ts";

const BAD = new RangeError("bad row");

function keys(name: string, length: number): string[] {
  return Array.from({ length }, (_, i) => `${name}-${i}`);
}

Deno.test("Jobs keeps a program's record after its Futures and the program are gone", () => {
  const fixture = new JobsFixture();
  const client = fixture.connect("etl", { owner: { name: "ada", identity: "CN=ada" } });
  assertEquals(fixture.list().total, 0, "a client that has submitted nothing is no job");
  fixture.submit(client, ["load-1", "load-2", "sum-1 load-1 load-2"]);
  fixture.run("load-1", 1);
  assertEquals(fixture.status("etl"), ["running", { pending: 2, done: 1 }]);
  fixture.run("load-2", 5);
  fixture.run("sum-1", 2);
  fixture.now += 10;
  fixture.leave(client);
  const { state, owner, started, ended, functions, slowest } = fixture.record("etl");
  assertEquals(
    [state, owner, started, ended, fixture.machine.tasks.size],
    ["finished", "ada", 1000, 1010, 0],
  );
  assertEquals(functions.map(({ name, done, runs, seconds }) => [name, done, runs, seconds]), [
    ["load", 2, 2, 6],
    ["sum", 1, 1, 2],
  ]);
  assertEquals(slowest.map(({ key, seconds }) => `${key} ${seconds}`), ["load-2 5", "sum-1 2", "load-1 1"]);
});

Deno.test("Jobs never counts a task that did not run as done", () => {
  const fixture = new JobsFixture();
  const client = fixture.connect("etl");
  const pages = keys("fetch", 6);
  fixture.submit(client, [...pages, `parse-1 ${pages.join(" ")}`, "total-1 parse-1", "other-1", "other-2"]);
  fixture.release(client, ...pages, "parse-1");
  fixture.send(client, { op: "cancel-keys", keys: ["other-2"], client, force: false, reason: null });
  fixture.run("fetch-0");
  fixture.run("fetch-1", 9, BAD);
  assertEquals(fixture.status("etl"), ["running", {
    pending: 1,
    done: 1,
    failed: 1,
    skipped: 2,
    cancelled: 5,
  }]);
  fixture.leave(client);
  assertEquals(fixture.status("etl"), ["failed", { done: 1, failed: 1, skipped: 2, cancelled: 6 }]);
  const { slowest: [slowest], failures: [failure, ...more] } = fixture.record("etl");
  assertEquals([slowest?.key, slowest?.hasFailed, more], ["fetch-1", true, []]);
  assertEquals([failure?.key, failure?.function, failure?.worker], ["fetch-1", "fetch", A]);
  assertMatch(failure?.error ?? "", /^RangeError: bad row\n +at /);
});

Deno.test("Jobs counts a task once, however often it is retried or recomputed", () => {
  const fixture = new JobsFixture();
  const client = fixture.connect("etl");
  fixture.submit(client, ["get-1", "use-1 get-1"], { retries: 1 });
  fixture.run("get-1", 1, BAD);
  assertEquals(fixture.status("etl"), ["running", { pending: 2, retried: 1 }]);
  fixture.run("get-1", 1, BAD);
  assertEquals(fixture.status("etl"), ["running", { failed: 1, skipped: 1, retried: 1 }]);
  fixture.handle({ op: "retry", ask: -1, keys: ["use-1" as Key] });
  assertEquals([fixture.status("etl")[1], fixture.record("etl").failures], [{ pending: 2, retried: 2 }, []]);
  fixture.run("get-1");
  fixture.handle({ op: "remove-worker", worker: A, stimulusId: "died" });
  assertEquals(fixture.status("etl"), ["running", { pending: 1, done: 1, retried: 2 }]);
  fixture.run("get-1");
  fixture.run("use-1");
  fixture.leave(client);
  assertEquals(fixture.status("etl"), ["finished", { done: 2, retried: 2 }]);
  assertEquals(fixture.record("etl").functions.map(({ runs }) => runs), [4, 1]);
});

Deno.test("Jobs counts a repeated call again only if its result was freed", () => {
  const fixture = new JobsFixture();
  const client = fixture.connect("etl");
  fixture.submit(client, ["get-1", "use-1 get-1"]);
  fixture.run("get-1");
  fixture.run("use-1");
  fixture.submit(client, ["get-1"]);
  assertEquals(fixture.status("etl")[1], { done: 2 });
  fixture.release(client, "get-1");
  fixture.submit(client, ["get-1"]);
  assertEquals(fixture.status("etl")[1], { pending: 1, done: 2 });
});

Deno.test("Jobs counts the failures that the scheduler raises itself", () => {
  const fixture = new JobsFixture({ allowedFailures: 0, noWorkersTimeout: 10, encodeError });
  const client = fixture.connect("etl");
  fixture.submit(client, ["crash-1"]);
  fixture.handle({ op: "remove-worker", worker: A, stimulusId: "died" });
  fixture.submit(client, ["train-1"], { resources: { GPU: 1 } });
  fixture.pass(1);
  fixture.pass(11);
  fixture.submit(client, ["orphan-1 unknown-1"]);
  const { tasks, failures } = fixture.record("etl");
  assertEquals(nonZero(tasks), { failed: 3 });
  assertEquals(failures.map((failure) => `${failure.function} ${failure.error?.split(":")[0]}`), [
    "crash KilledWorker",
    "train NoWorkerError",
    "orphan Error",
  ]);
  assertMatch(failures[2]?.error ?? "", /refused the task: lost dependencies/);
});

Deno.test("Jobs keeps a job running while its tasks outlive the program", () => {
  const fixture = new JobsFixture();
  const client = fixture.connect("mail");
  fixture.submit(client, ["send-1", "send-2", "draft-1"]);
  fixture.send(client, { op: "client-desires-keys", keys: ["send-1", "send-2"], client: "fire-and-forget" });
  fixture.leave(client);
  assertEquals(fixture.status("mail"), ["running", { pending: 2, cancelled: 1 }]);
  assertMatch(fixture.record("mail").reason, /its program has ended/);
  fixture.handle({ op: "remove-worker", worker: A, stimulusId: "left", expected: true });
  fixture.run("send-1", 1, BAD);
  assertEquals(fixture.record("mail").state, "running");
  fixture.run("send-2");
  assertEquals(fixture.status("mail"), ["failed", { done: 1, failed: 1, cancelled: 1 }]);
  assertEquals([fixture.record("mail").reason, fixture.record("mail").failures[0]?.worker], ["", B]);
});

Deno.test("Jobs waits for a disconnected client, and calls the job lost if it does not return", () => {
  const fixture = new JobsFixture({ workerTtl: Infinity });
  const session = { proof: "p", owner: null, host: "h", seconds: 30 };
  const client = fixture.connect("etl", { session });
  fixture.submit(client, ["load-1"]);
  fixture.handle({ op: "client-disconnected", client });
  fixture.pass(20);
  fixture.handle({ op: "resume-client", ask: -1, client, proof: "p", owner: null });
  fixture.submit(client, ["load-2"]);
  fixture.handle({ op: "client-disconnected", client });
  fixture.pass(20);
  assertEquals([fixture.list().total, ...fixture.status("etl")], [1, "running", { pending: 2 }]);
  fixture.pass(20);
  assertEquals(fixture.status("etl"), ["lost", { cancelled: 2 }]);
  fixture.submit(fixture.connect("etl"), ["load-3"]);
  assertEquals(fixture.list().jobs.map(({ state }) => state), ["running", "lost"], "Python reuses its id");
});

Deno.test("Jobs takes the state of a program that reports an exit code from that code", () => {
  const fixture = new JobsFixture();
  for (const [code, state] of [[0, "finished"], [3, "failed"]] as const) {
    const client = fixture.connect(`exit ${code}`);
    fixture.submit(client, ["load-1"]);
    fixture.run("load-1");
    const cs = fixture.machine.clients.get(client);
    assert(cs !== undefined);
    fixture.machine.features.jobs.noteExitCode(cs, code);
    fixture.leave(client, false);
    assertEquals([fixture.record(client).state, fixture.record(client).exitCode], [state, code]);
  }
});

Deno.test("Jobs counts a shared task for each job that has submitted it, until that job ends", () => {
  const fixture = new JobsFixture();
  const [first, second, third] = [
    fixture.connect("first"),
    fixture.connect("second"),
    fixture.connect("third"),
  ];
  fixture.submit(first, ["load-1", "load-2"]);
  fixture.run("load-1");
  fixture.submit(second, ["load-1", "load-2"]);
  fixture.run("load-2", 4, BAD);
  fixture.leave(first);
  fixture.submit(third, ["load-2"]);
  assertEquals(fixture.status("first"), ["failed", { done: 1, failed: 1 }]);
  assertEquals(fixture.status("second"), ["running", { done: 1, failed: 1 }]);
  const records = ["first", "second", "third"].map((name) => fixture.record(name));
  assertEquals(records.map(({ functions }) => functions[0]?.seconds), [5, 4, 0]);
  assertEquals(records.map(({ failures }) => failures.length), [1, 1, 1]);
  fixture.handle({ op: "retry", ask: -1, keys: ["load-2" as Key] });
  fixture.run("load-2");
  assertEquals([fixture.record("first"), fixture.status("third")[1]], [records[0], { done: 1, retried: 1 }]);
});

Deno.test("Jobs counts the tasks that tasks submit for their job, and scattered values for none", () => {
  const fixture = new JobsFixture();
  const client = fixture.connect("etl");
  fixture.send(client, { op: "update-data", who_has: { data: [A] }, nbytes: { data: 8 }, client });
  assertEquals(fixture.list().total, 0);
  fixture.submit(client, ["parent-1 data"]);
  const child = fixture.connect(`Client-${taskClientName(client)}-1`, { task: "parent-1" as Key });
  fixture.submit(child, ["child-1"]);
  const ofWorker = fixture.connect("Client-worker-1");
  const graph = pythonGraph([["sub-1"]], ["sub-1"], { submittingTask: "parent-1" as Key });
  fixture.handle({ op: "client-messages", client: ofWorker, messages: [graph] });
  fixture.leave(child, false);
  assertEquals(
    [fixture.list().total, ...fixture.status("etl")],
    [1, "running", {
      pending: 2,
      cancelled: 1,
    }],
  );
});

Deno.test("Jobs ends a detached job only when it is closed, whatever its clients do", () => {
  const fixture = new JobsFixture();
  const { jobs } = fixture.machine.features;
  const job = jobs.open({ name: "nightly", owner: null, worker: "w1" });
  for (const [i, key] of keys("load", 150).entries()) {
    const cs = fixture.machine.clients.get(fixture.connect(`client ${i}`));
    assert(cs !== undefined);
    jobs.attach(job, cs);
    fixture.submit(cs.id, [key]);
    fixture.run(key);
    fixture.leave(cs.id, i % 2 === 0);
  }
  assertEquals([fixture.list().total, ...fixture.status("nightly")], [1, "running", { done: 150 }]);
  assertEquals(job.programs.size, 100);
  jobs.close(job, { lost: "its worker has left" });
  fixture.pass(0);
  assertEquals([job.state, job.reason], ["lost", "its worker has left"]);
});

Deno.test("Jobs lists failures of each function and each distinct error, however many came before", () => {
  const fixture = new JobsFixture();
  const client = fixture.connect("etl");
  const fail = (key: string, error: Error) => {
    fixture.submit(client, [key]);
    fixture.run(key, 1, error);
    fixture.release(client, key);
  };
  for (let i = 0; i < 130; i++) fail(`load-${i}`, new Error(i < 60 ? "HTTP 404" : `Bad row ${i}`));
  fail("load-200", new Error("HTTP 500"));
  fail("load-201", new TypeError("HTTP 404"));
  for (let i = 0; i < 6; i++) fail(`save-${i}`, new Error("HTTP 404"));
  fixture.leave(client);
  const listed = fixture.record("etl").failures.map(({ key }) => key as string);
  assertEquals(listed.length, 26);
  for (const key of ["load-0", "load-1", "load-60", "load-61", "load-200", "load-201", "save-0", "save-5"]) {
    assert(listed.includes(key), `${key} is not in ${listed}`);
  }
});

Deno.test("Jobs lists a new error after many whose messages differ in a name", () => {
  const fixture = new JobsFixture();
  const client = fixture.connect("etl");
  const messages = [..."abcdefghijklmnopqrstuvwxyz"].map((name) => `No such user: ${name}`);
  for (const [i, message] of [...messages, "No space left"].entries()) {
    fixture.submit(client, [`load-${i}`]);
    fixture.run(`load-${i}`, 1, new Error(message));
  }
  assertMatch(fixture.record("etl").failures.at(-1)?.error ?? "", /^Error: No space left/);
});

Deno.test("Jobs ends a job as cancelled if all its tasks were, unless its program then fails", () => {
  const fixture = new JobsFixture();
  const client = fixture.connect("etl");
  fixture.submit(client, ["load-1", "load-2"]);
  fixture.leave(client);
  assertEquals(fixture.status("etl"), ["cancelled", { cancelled: 2 }]);
  fixture.askItself({ op: "report_exit", job: "etl", code: 1 });
  assertEquals(fixture.status("etl")[0], "failed");
});

Deno.test("Jobs bounds the size of a record", () => {
  const fixture = new JobsFixture();
  const client = fixture.connect("n".repeat(1000));
  const all = Array.from({ length: FUNCTIONS_MAX + 20 }, (_, i) => `f${i}-${"k".repeat(1000)}`);
  fixture.submit(client, all);
  const error = new Error("m".repeat(9000), { cause: new Error("c".repeat(9000)) });
  for (const [i, key] of all.entries()) fixture.run(key, i, error);
  const record = fixture.record(fixture.list().jobs[0]?.id ?? "");
  const { name, tasks, functions, slowest, failures } = record;
  assertEquals(
    [name.length, tasks.failed, functions.at(-1)?.name, functions.at(-1)?.failed],
    [NAME_MAX, all.length, "(others)", 20],
  );
  assertEquals([slowest.length, slowest[0]?.seconds, failures.length], [SLOWEST_MAX, 119, FAILURES_MAX]);
  assertMatch(failures[0]?.error ?? "", /^Error: m+…\n +at [^]*\nCaused by: Error: c/);
  assert(JSON.stringify(record).length < 450_000);
});

Deno.test("Jobs keeps the running jobs, the detached ones and the latest of 10,000 short programs", () => {
  const fixture = new JobsFixture({ validate: false });
  fixture.state.validateState = () => {};
  const { jobs } = fixture.machine.features;
  jobs.close(jobs.open({ name: "nightly", owner: null, worker: "w1" }), { exitCode: 0 });
  fixture.submit(fixture.connect("long"), ["wait-1"]);
  const ids = new Set<string>();
  for (const key of keys("load", 10_000)) {
    const client = fixture.connect(key);
    fixture.submit(client, [key]);
    fixture.run(key);
    ids.add(jobs.ofProgram(key as ProgramId)?.id ?? "");
    fixture.leave(client);
  }
  const names = fixture.list().jobs.map(({ name }) => name);
  assertEquals([ids.size, names.length], [10_000, ENDED_MAX + 2]);
  assertEquals([...names.slice(0, 2), ...names.slice(-2)], ["long", "load-9999", "load-9800", "nightly"]);
  assertEquals(jobs.ofProgram("load-0" as ProgramId), undefined);
});

Deno.test("Jobs takes the name of a Python program from its client's id", () => {
  const fixture = new JobsFixture();
  for (const [i, name] of ["", "my-etl-"].entries()) {
    const client = `Client-${name}4aab3375-0940-11f2-8d46-02fc00000001` as ClientId;
    fixture.handle({ op: "add-client", ask: -1, client });
    fixture.submit(client, [`load-${i}`]);
  }
  assertEquals(fixture.list().jobs.map(({ name }) => name), ["my-etl", "unnamed"]);
});
