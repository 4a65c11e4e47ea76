import { assert, assertEquals, assertMatch } from "@std/assert";
import type { JobId, JobRecord } from "../../../protocol/messages/monitoring/jobs.ts";
import type { Address, ClientId } from "../../../protocol/messages/types/field_validators.ts";
import { JournalFixture } from "../../../tests/support/journal/journal_fixture.ts";
import { A, B } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import type { ExtensionRequest } from "../../state/model/extension_requests.ts";
import { machineOf } from "../../state/scheduler_state.ts";

const PROGRAM = "Client-program" as ClientId;

class Fixture extends JournalFixture {
  request(request: ExtensionRequest): unknown {
    this.handle({ op: "request", ask: -1, request });
    return (this.answers.get(-1) as { readonly reply?: unknown }).reply;
  }

  open(submission = "s", worker: Address = A): JobId {
    const access = { proof: "p", worker: null, submitter: null };
    return this.request({ op: "open_job", submission, name: "nightly", worker, access }) as JobId;
  }

  connect(job: JobId, client = PROGRAM): string | undefined {
    const session = { proof: "p", owner: null, host: "h", seconds: 300, isJournaled: true };
    this.handle({ op: "add-client", ask: -1, client, job, session });
    return (this.answers.get(-1) as { readonly refusal?: string }).refusal;
  }

  list(worker: Address, ...programs: (readonly [JobId, number | null])[]): void {
    this.worker(worker, { op: "job-programs", programs });
  }

  record(job: JobId): JobRecord {
    this.pass(0);
    return this.request({ op: "get_job", job }) as JobRecord;
  }

  ended(worker: Address = A): unknown[] {
    return this.take(worker, "end-job-program").map(({ job }) => job);
  }
}

Deno.test("DetachedJobs prefers the worker with the fewest programs, and opens a submission once", () => {
  const f = new Fixture();
  f.addWorker(B);
  const id = f.open();
  assertEquals(f.request({ op: "place_job", submission: "other" }), { workers: [B, A] });
  assertEquals(f.open("s", B), null);
  f.list(A, [id, 0]);
  f.commit();
  f.restart();
  assertEquals(f.request({ op: "place_job", submission: "s" }), { known: id });
  assertEquals(f.request({ op: "place_job", submission: "other" }), { workers: [] }); // none has rejoined
});

Deno.test("DetachedJobs lets a worker forget an exit only when the journal has it", () => {
  const f = new Fixture();
  const id = f.open();
  f.commit();
  f.list(A, [id, 3]);
  assertEquals(f.ended(), []);
  f.restart();
  assertEquals(f.record(id).state, "running");
  f.addWorker(A, { isRejoining: true });
  f.list(A, [id, 3]);
  f.commit();
  assertEquals(f.ended(), [id]);
  f.restart();
  assertEquals([f.record(id).state, f.record(id).exitCode], ["failed", 3]);
});

Deno.test("DetachedJobs loses a job that was journaled but never started, and no other", () => {
  const f = new Fixture();
  const [started, never] = [f.open("1"), f.open("2")];
  f.commit();
  f.restart();
  f.addWorker(A, { isRejoining: true });
  const starting = f.open("3");
  f.list(A, [started, null]);
  assertEquals([started, never, starting].map((id) => f.record(id).state), ["running", "lost", "running"]);
});

Deno.test("DetachedJobs ends a program that is not its worker's, and ignores its exit", () => {
  const f = new Fixture();
  f.addWorker(B);
  const id = f.open();
  f.list(B, [id, 0], ["unknown" as JobId, null]);
  f.commit();
  assertEquals([f.ended(B), f.ended(A), f.record(id).state], [[id, "unknown"], [], "running"]);
});

Deno.test("DetachedJobs loses a job with its worker, and cancels its tasks without waiting for a reconnect", () => {
  const f = new Fixture();
  f.addWorker(B);
  const id = f.open();
  f.connect(id);
  f.send(updateGraph([["x"]]), PROGRAM);
  assertEquals(f.record(id).tasks.pending, 1);
  f.handle({ op: "remove-worker", worker: A, stimulusId: "gone" });
  f.commit();
  const { state, tasks } = f.record(id);
  assertEquals([state, tasks.cancelled, f.task("x")], ["lost", 1, undefined]);
  assertMatch(f.connect(id) ?? "", /its job has ended/);
});

Deno.test("DetachedJobs loses a job whose worker does not rejoin", () => {
  const f = new Fixture();
  const id = f.open();
  f.commit();
  f.restart();
  f.pass(31);
  assertEquals(f.record(id).state, "lost");
});

Deno.test("DetachedJobs outlasts the program's clients, and keeps the cluster busy until it is cancelled", () => {
  const f = new Fixture();
  const id = f.open();
  f.connect(id);
  f.handle({ op: "remove-client", client: PROGRAM, closedGracefully: true });
  assertEquals([f.record(id).state, machineOf(f.state).isIdle], ["running", false]);
  assertMatch(f.connect(id, "Client-of(alice)" as ClientId) ?? "", /that of a task's client/);
  f.request({ op: "cancel_job", job: id, by: "" });
  f.commit();
  assertEquals(f.ended(), [id]);
  assert(machineOf(f.state).isIdle);
});
