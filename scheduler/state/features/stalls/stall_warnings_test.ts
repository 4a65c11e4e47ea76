import { assertEquals, assertMatch } from "@std/assert";
import type { Address } from "../../../../protocol/messages/types/field_validators.ts";
import {
  A,
  ALICE,
  B,
  keys,
  METRICS,
  SchedulerFixture,
  status,
} from "../../../../tests/support/scheduler/scheduler_fixture.ts";
import { type GraphRowSpec, updateGraph } from "../../../../tests/support/scheduler/scheduler_simulation.ts";

/** Lets ten seconds pass. Returns the warnings to Alice, one per line. */
function warnings(fixture: SchedulerFixture): string {
  fixture.advance(10);
  return fixture.flush().filter((line) => line.startsWith("alice event ")).join("\n");
}

const many = Array.from({ length: 20 }, (_, i): GraphRowSpec => [`x-${i}`]);

Deno.test("A client is warned once, with the cure, if all workers are paused", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.addWorker(B);
  fixture.client(ALICE, updateGraph(many));
  fixture.worker(A, status("paused"));
  assertEquals(warnings(fixture), "", "the other worker still makes progress");
  fixture.worker(B, status("paused"));
  assertMatch(
    warnings(fixture),
    /^.*task "x-\d+" can't run, as .* paused .* memory .*raise --memory-limit.*$/,
  );
  assertEquals(warnings(fixture), "");
  for (const worker of [A, B]) fixture.worker(worker, status("running"));
  assertEquals(warnings(fixture), "");
  for (const worker of [A, B]) fixture.worker(worker, status("paused"));
  assertMatch(warnings(fixture), /paused/, "a new stall gets a new warning");
});

Deno.test("A client is warned of a stall far from its Future, such as a paused worker at a chain's start", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 1, "paused");
  const chain = many.map(([key], i): GraphRowSpec => [key, i === 0 ? [] : [`x-${i - 1}`]]);
  fixture.client(ALICE, updateGraph(chain));
  fixture.client(ALICE, {
    op: "client-releases-keys",
    keys: keys(...chain.slice(0, -1).map(([key]) => key)),
  });
  assertMatch(warnings(fixture), /task "x-0" can't run, as .* paused/);
});

Deno.test("A client is warned if its task is tied to a worker whose threads are all blocked", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A);
  fixture.addWorker(B);
  fixture.worker(A, { op: "worker-threads", nthreads: 0, stimulus_id: "s" });
  assertEquals(warnings(fixture), "");
  fixture.client(ALICE, updateGraph([["x"]], { workers: [A] }));
  assertMatch(
    warnings(fixture),
    /task "x" can't run, as all threads .* blocked by cancelled tasks\. Restart/,
  );
});

Deno.test("A client is warned if workers keep retiring while they run its task", () => {
  const fixture = new SchedulerFixture();
  const worker = (i: number) => `tls://10.0.0.9:${i}` as Address;
  fixture.addWorker(worker(0));
  fixture.client(ALICE, updateGraph([["long"], ["behind"]]));
  const seen = [1, 2, 3].map((i) => {
    const heartbeat = { worker: worker(i - 1), metrics: METRICS, executing: { long: 5 } };
    fixture.state.handle([{ op: "heartbeat", ask: 100 + i, ...heartbeat }], fixture.now++);
    fixture.removeWorker(worker(i - 1), true);
    fixture.addWorker(worker(i));
    return warnings(fixture);
  });
  assertEquals([seen[0], seen[2]], ["", ""]);
  assertMatch(seen[1] ?? "", /^.*task "long" has to start again and again, as .* --lifetime.*$/);
});

Deno.test("A client gets a warning with the limit if workers keep being killed for memory while they run its task", () => {
  const fixture = new SchedulerFixture();
  const worker = (i: number) => `tls://10.0.0.9:${i}` as Address;
  fixture.addWorker(worker(0));
  fixture.client(ALICE, updateGraph([["large"]]));
  const seen = [0, 1].map((i) => {
    const heartbeat = { worker: worker(i), metrics: METRICS, executing: { large: 5 } };
    const request = {
      op: "log_event",
      topic: ["worker-restart-memory"],
      msg: { worker: worker(i) },
    } as const;
    fixture.state.handle([
      { op: "heartbeat", ask: 100 + i, ...heartbeat },
      { op: "request", ask: 200 + i, request },
    ], fixture.now++);
    fixture.removeWorker(worker(i));
    fixture.addWorker(worker(i + 1));
    return warnings(fixture);
  });
  assertMatch(seen[1] ?? "", /task "large" .* exceeding their memory limit of .*--memory-limit/);
});
