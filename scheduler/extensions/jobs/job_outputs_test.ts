import { assert, assertEquals } from "@std/assert";
import { sum } from "../../../internal/sum.ts";
import type { JobOutput } from "../../../protocol/messages/monitoring/jobs.ts";
import type { GetJobOutput } from "../../../protocol/messages/requests/jobs.ts";
import type { OutputLine } from "../../../protocol/messages/streams/job_output.ts";
import type { Address, ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import { programOf } from "../../../protocol/messages/types/programs.ts";
import { canonicalKey } from "../../../protocol/msgpack/canonical_keys.ts";
import { JournalFixture } from "../../../tests/support/journal/journal_fixture.ts";
import { A, ALICE, B } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { namedGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import { ENDED_MAX } from "../../state/features/jobs/job_registry.ts";
import { machineOf } from "../../state/scheduler_state.ts";

/** A scheduler with a journal, on which Alice's job runs. */
class Fixture extends JournalFixture {
  #asks = 1e6;

  constructor() {
    super();
    this.send(namedGraph([["task-1"]]));
  }

  /** Starts another job. */
  start(name: string): ClientId {
    this.addClient(name as ClientId);
    this.send(namedGraph([[`task-${name}`]]), name as ClientId);
    return name as ClientId;
  }

  print(texts: readonly string[], { client = ALICE, key = "a", dropped = 0 } = {}): void {
    this.worker(A, { op: "task-output", program: programOf(client), dropped, lines: linesOf(texts, key) });
  }

  /** Sends `get_job_output`. Returns a function that gives the reply, once there is one. */
  request(fields: Partial<GetJobOutput>): () => JobOutput | undefined {
    const ask = this.#asks++;
    const request = { op: "get_job_output", job: ALICE, from: 0, key: null, last: null, timeout: 0 } as const;
    this.handle({ op: "request", ask, request: { ...request, ...fields } });
    return () => (this.answers.get(ask) as { readonly reply: JobOutput } | undefined)?.reply;
  }

  /** Reads to the end. Returns the texts, with the numbers of dropped lines in between. */
  read(fields: Partial<GetJobOutput> = {}): (string | number)[] {
    const output = this.request(fields)() as JobOutput;
    const items = [output.dropped, ...output.lines.flatMap(({ dropped, text }) => [dropped, text])];
    const rest = output.hasMore ? this.read({ ...fields, from: output.next, last: null }) : [];
    return [...items.filter((item) => item !== 0), ...rest];
  }
}

function linesOf(texts: readonly string[], key: string | null): OutputLine[] {
  return texts.map((text) => ({ time: 1, key: key as Key | null, attempt: 1, level: "info", text }));
}

function numbers(count: number): string[] {
  return Array.from({ length: count }, (_, i) => String(i));
}

Deno.test("JobOutputs reads from a position, by key or from the end, and counts the dropped lines", () => {
  const fixture = new Fixture();
  fixture.print(["a1", "a2"]);
  fixture.print(["b1"], { key: "b", dropped: 5 });
  fixture.print(["a3"]);
  fixture.print(["another job's"], { client: fixture.start("other") });
  assertEquals(fixture.read(), ["a1", "a2", 5, "b1", "a3"]);
  assertEquals(fixture.read({ from: 4 }), [3, "b1", "a3"]);
  assertEquals(fixture.read({ key: "a" }), [5, "a1", "a2", "a3"]);
  assertEquals(fixture.read({ last: 2 }), ["b1", "a3"]);
  assertEquals([fixture.read({ last: 0 }), fixture.read({ from: 99 })], [[], []]);
});

Deno.test("JobOutputs lets a request wait until there is a line, its time has passed, or the job ends", () => {
  const fixture = new Fixture();
  const first = fixture.request({ timeout: 10 });
  assertEquals(first(), undefined);
  fixture.print(["one"]);
  assertEquals([first()?.lines[0]?.text, first()?.next], ["one", 1]);
  const [short, long] = [fixture.request({ from: 1, timeout: 1 }), fixture.request({ from: 1, timeout: 10 })];
  fixture.pass(2);
  assertEquals(
    [short(), long()],
    [{ lines: [], dropped: 0, next: 1, hasMore: false, isLast: false }, undefined],
  );
  fixture.send({ op: "close-client" });
  assertEquals(long()?.isLast, true);
});

Deno.test("JobOutputs keeps the last lines of a job within its bounds, also in the journal", () => {
  const fixture = new Fixture();
  fixture.print([...numbers(25_000), "x".repeat(5000)]);
  const [dropped = 0, ...texts] = fixture.read();
  assertEquals(texts, [...numbers(25_000).slice(dropped as number), `${"x".repeat(3999)}…`]);
  assert(texts.length > 9800 && texts.length <= 10_000, String(texts.length));
  fixture.commit();
  fixture.restart();
  assertEquals(fixture.read(), [dropped, ...texts]);
});

Deno.test("JobOutputs takes the room for a new job's output from the largest, not from the oldest", () => {
  const fixture = new Fixture();
  fixture.print(["last night"]);
  const flood = Array.from({ length: 300 }, () => "x".repeat(3999));
  const clients = numbers(25).map((i) => fixture.start(`loud-${i}`));
  for (const client of clients) fixture.print(flood, { client });
  const kept = clients.map((job) => fixture.read({ job }).length - 1);
  assert(sum(kept, (count) => count * 4000) <= 20e6 && Math.min(...kept) > 190, String(kept));
  assertEquals(fixture.read(), ["last night"]);
});

Deno.test("JobOutputs deletes the output of a job whose record is dropped", () => {
  const fixture = new Fixture();
  fixture.print(numbers(250));
  fixture.send({ op: "close-client" });
  const stored = () =>
    fixture.facts.filter(({ kind }) => kind === "job-lines" || kind === "job-output").length;
  fixture.commit();
  assertEquals(stored(), 4);
  for (const i of numbers(ENDED_MAX)) fixture.send({ op: "close-client" }, fixture.start(`short-${i}`));
  fixture.commit();
  assertEquals(stored(), 0);
});

Deno.test("JobOutputs takes each line of a detached program once, and only from its worker", () => {
  const fixture = new Fixture();
  fixture.addWorker(B);
  const { id: job } = machineOf(fixture.state).features.jobs.open({
    name: "nightly",
    owner: null,
    worker: A,
  });
  const send = (worker: Address, first: number, ...texts: string[]) =>
    fixture.worker(worker, { op: "program-output", job, first, lines: linesOf(texts, null) });
  send(A, 0, "0", "1");
  send(B, 2, "forged");
  fixture.commit();
  send(A, 2, "2");
  fixture.restart();
  fixture.addWorker(A, { isRejoining: true });
  send(A, 0, "0", "1", "2", "3");
  send(A, 6, "6");
  assertEquals(fixture.read({ job }), ["0", "1", "2", "3", 2, "6"]);
});

Deno.test("get_job_output selects tasks by the keys that users see, and an actor with its calls", () => {
  const fixture = new Fixture();
  const keys = [
    canonicalKey(["load", 0]) as string,
    "Counter-1",
    "Counter-1#7",
    "Counter-1#x",
    "Counter-10#1",
  ];
  for (const [i, key] of keys.entries()) fixture.print([`line ${i}`], { key });
  assertEquals(fixture.read({ key: "('load', 0)" }), ["line 0"]);
  assertEquals(fixture.read({ key: "Counter-1" }), ["line 1", "line 2"]);
});
