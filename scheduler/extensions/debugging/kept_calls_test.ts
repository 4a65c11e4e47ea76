import { assertEquals, assertMatch } from "@std/assert";
import type { JobId, JobRecord } from "../../../protocol/messages/monitoring/jobs.ts";
import type { KeptTask } from "../../../protocol/messages/requests/kept_calls.ts";
import type { ClientId } from "../../../protocol/messages/types/field_validators.ts";
import { deserializeValue, serializeValue } from "../../../protocol/values/serialize.ts";
import { JournalFixture } from "../../../tests/support/journal/journal_fixture.ts";
import { JobsFixture } from "../../../tests/support/scheduler/jobs_fixture.ts";
import { A, ALICE, keys } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { taskFinished, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import type { ExtensionRequest } from "../../state/model/extension_requests.ts";
import { JOB_BYTES_MAX, TASKS_MAX } from "./kept_calls.ts";

const PROGRAM = "Client-program" as ClientId;
const OPEN = {
  op: "open_job",
  submission: "s",
  name: "nightly",
  worker: A,
  access: { proof: "p", worker: null, submitter: null },
  keeping: { seconds: 120, main: "file:///nightly.ts" },
} as const;

class Fixture extends JournalFixture {
  readonly job = this.request(OPEN) as JobId;

  constructor() {
    super();
    this.handle({ op: "add-client", ask: -1, client: PROGRAM, job: this.job });
  }

  request(request: ExtensionRequest): unknown {
    this.handle({ op: "request", ask: -1, request });
    const { reply, error } = this.answers.get(-1) as { reply?: unknown; error?: Error };
    return error?.message ?? reply;
  }

  /**
   * Fails a task whose input has this size, and which the program has released. Returns the copy's number.
   */
  fail(key: string, nbytes = 8): number {
    this.send(updateGraph([[`${key}-input`], [key, [`${key}-input`]]]), PROGRAM);
    this.send({ op: "client-releases-keys", keys: [`${key}-input`], client: PROGRAM }, PROGRAM);
    this.worker(A, taskFinished(`${key}-input`, this.task(`${key}-input`)?.runId ?? -1, nbytes));
    this.events.length = 0;
    this.finish(key, true);
    return this.events.find((event) => event.event === "copy-inputs")?.number ?? -1;
  }

  copied(number: number): void {
    this.request({ op: "inputs_copied", number, inputs: [serializeValue("bad row")] });
  }

  exit(): void {
    this.worker(A, { op: "job-programs", programs: [[this.job, 1]] });
    this.pass(0);
  }

  /** Returns the input of a kept task, or why there is none. */
  input(key: string): unknown {
    const task = this.request({ op: "get_kept_call", job: this.job, key, after: 0, to_run: false });
    return typeof task === "string" ? task : (task as KeptTask).inputs.map((one) => deserializeValue(one))[0];
  }

  get stored(): number {
    this.commit();
    return this.facts.filter(({ kind }) => kind === "kept-call").length;
  }
}

Deno.test("KeptCalls keeps a copy beyond the task and a restart, until its time has passed", () => {
  const f = new Fixture();
  const number = f.fail("x");
  f.exit();
  assertEquals(f.task("x-input")?.stateName, "memory"); // until it is copied
  f.copied(number);
  assertEquals(
    [f.task("x"), f.task("x-input"), f.input("x"), f.stored],
    [undefined, undefined, "bad row", 1],
  );
  f.restart();
  const { keptUntil } = f.request({ op: "get_job", job: f.job }) as JobRecord;
  f.pass((keptUntil ?? 0) - f.now - 1);
  assertEquals(f.input("x"), "bad row");
  f.pass(1);
  assertMatch(String(f.input("x")), /dropped 2 min after its end/);
  assertEquals(f.stored, 0);
});

Deno.test("KeptCalls drops the copy of a retried task, and holds back no input from a new call", () => {
  const f = new Fixture();
  f.copied(f.fail("x"));
  f.handle({ op: "retry", ask: -1, keys: keys("x") });
  assertEquals([f.task("x-input")?.stateName, f.stored], ["processing", 0]);
  f.finish("x-input");
  f.finish("x");

  const number = f.fail("y");
  f.send({ op: "client-releases-keys", keys: ["y"], client: PROGRAM }, PROGRAM);
  f.send(updateGraph([["y-input"]]), ALICE);
  assertEquals(f.task("y-input")?.stateName, "processing");
  f.finish("y-input");
  f.copied(number); // this may be the new result
  assertEquals(f.stored, 0);
});

Deno.test("KeptCalls keeps a limited number of bytes, and none while the journal's disk is full", () => {
  const f = new Fixture();
  for (const [key, share] of [["a", 0.6], ["b", 0.6], ["c", 0.3]] as const) {
    f.copied(f.fail(key, Math.floor(share * JOB_BYTES_MAX)));
  }
  assertEquals(["a", "b", "c"].map((key) => f.input(key) === "bad row"), [true, false, true]);
  f.pass(1);
  f.endCommit("The disk is full");
  f.pass(0);
  assertMatch(String(f.input("a")), /when the scheduler needs the room/);
});

function detached(options = {}): JobsFixture {
  const fixture = new JobsFixture(options);
  fixture.connect(PROGRAM, { job: fixture.askItself(OPEN) as JobId });
  return fixture;
}

Deno.test("KeptCalls leaves room for the failures of a later function", () => {
  const fixture = detached({ validate: false });
  for (const key of [...Array.from({ length: TASKS_MAX }, (_, i) => `load-${i}`), "save-0"]) {
    fixture.submit(PROGRAM, [key]);
    fixture.run(key, 1, new Error("no"));
    fixture.release(PROGRAM, key);
  }
  const kept = [...fixture.machine.features.jobs.find("nightly")?.kept.keys() ?? []];
  assertEquals([kept.length, kept.at(-1)], [TASKS_MAX / 2 + 1, "save-0"]);
});

Deno.test("KeptCalls gives up its copies when tasks need the scheduler's memory", () => {
  const fixture = detached({ taskMemory: 100_000 });
  const graph = updateGraph([["x"]], {}, { f: new Uint8Array(15_000) });
  fixture.handle({ op: "client-messages", client: PROGRAM, messages: [graph] });
  fixture.run("x", 1, new Error("no"));
  fixture.release(PROGRAM, "x");
  assertEquals(fixture.record("nightly").keptTasks, 1);
  fixture.submit(fixture.connect("large"), Array.from({ length: 90 }, (_, i) => `load-${i}`));
  fixture.pass(0);
  assertEquals([fixture.record("nightly").keptTasks, fixture.status("large")[1]], [0, { pending: 90 }]);
});
