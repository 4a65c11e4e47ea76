import { assertEquals } from "@std/assert";
import {
  A,
  ALICE,
  B,
  METRICS,
  SchedulerFixture,
} from "../../../tests/support/scheduler/scheduler_fixture.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { taskErred, updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";

type Fields = Readonly<Record<string, Readonly<Record<string, unknown>>>>;

/** A holds x-1, which y-1 takes on B; z-1 failed. */
function cluster(): SchedulerFixture {
  const fixture = new SchedulerFixture();
  fixture.addWorker(A, 2, "running", "ay");
  fixture.client(ALICE, updateGraph([["x-1"]]));
  fixture.finish("x-1", 100, 0.25);
  fixture.state.heartbeat(A, { ...METRICS, memory: 1000 }, {}, fixture.now++);
  fixture.addWorker(B, 1, "running", "bee");
  fixture.client(ALICE, updateGraph([["y-1", ["x-1"], "g"]], { workers: [B], retries: 1 }));
  fixture.client(ALICE, updateGraph([["z-1", [], "h"]], { workers: [A] }));
  fixture.fail("z-1");
  return fixture;
}

const X = "<TaskState 'x-1' memory>", Y = "<TaskState 'y-1' processing>", Z = "<TaskState 'z-1' erred>";
const AY = `<WorkerState '${A}', name: ay, status: running, memory: 1, processing: 0>`;
const BEE = `<WorkerState '${B}', name: bee, status: running, memory: 0, processing: 1>`;
const MEMORY = {
  process: 1000,
  managed: 100,
  managed_total: 100,
  spilled: 0,
  unmanaged: 900,
  unmanaged_old: 900,
  unmanaged_recent: 0,
  optimistic: 1000,
};

Deno.test("SchedulerView.dump describes tasks with Dask's names, and what they refer to", () => {
  const { tasks } = cluster().state.view.dump() as { tasks: Fields };
  assertEquals(tasks["y-1"], {
    key: "y-1",
    state: "processing",
    priority: [0, 2, 0],
    group: "<y: processing: 1>",
    group_key: "y",
    prefix: "y",
    dependencies: [X],
    dependents: [],
    waiting_on: [],
    waiters: [],
    who_wants: ["<Client 'alice'>"],
    who_has: [],
    processing_on: BEE,
    run_id: 2,
    nbytes: -1,
    retries: 1,
    suspicious: 0,
    actor: false,
    annotations: { workers: [B], retries: 1 },
    worker_restrictions: [B],
    loose_restrictions: false,
    resource_restrictions: null,
    has_lost_dependencies: false,
    erred_on: null,
    exception_blame: null,
    exception_text: null,
    traceback_text: null,
    type: null,
  });
  const [x, z] = [tasks["x-1"], tasks["z-1"]];
  assertEquals(
    [x?.["dependents"], x?.["waiters"], x?.["who_has"], x?.["processing_on"]],
    [[Y], [Y], [AY], null],
  );
  assertEquals([z?.["erred_on"], z?.["exception_blame"]], [[A], "z-1"]);
  assertEquals([x?.["type"], String(z?.["exception_text"]).slice(0, 7)], ["number", 'Error("']);
});

Deno.test("SchedulerView.dump describes groups, workers, clients and transitions", () => {
  const fixture = cluster();
  const dump = fixture.state.view.dump() as Record<"task_groups" | "workers" | "clients", Fields>;
  const none = { released: 0, waiting: 0, "no-worker": 0, queued: 0, processing: 0, memory: 0, erred: 0 };
  const group = {
    duration: 0.25,
    dependencies: [],
    last_worker: null,
    last_worker_tasks_left: 0,
    nbytes_total: 0,
    span_id: null,
  };
  const states = { ...none, forgotten: 0 };
  assertEquals(dump.task_groups["x"], {
    name: "x",
    prefix: "x",
    states: { ...states, memory: 1 },
    ...group,
    done: true,
    nbytes_total: 100,
  });
  assertEquals(dump.task_groups["y"], {
    name: "y",
    prefix: "y",
    states: { ...states, processing: 1 },
    ...group,
    duration: 0,
    done: false,
    dependencies: ["<x: memory: 1>"],
  });
  const a = { address: A, name: "ay", host: "10.0.0.1", status: "running", nthreads: 2, memory_limit: 0 };
  assertEquals(dump.workers[A], {
    ...a,
    memory: MEMORY,
    metrics: { ...METRICS, memory: 1000 },
    last_seen: fixture.now - 1,
    resources: {},
    local_directory: "",
    services: {},
    nanny: null,
    pid: 0,
    server_id: null,
    extra: {},
    bandwidth: METRICS.bandwidth.total,
    occupancy: 0,
    actors: [],
    executing: {},
    task_prefix_count: {},
    nbytes: 100,
    has_what: [X],
    processing: [],
    long_running: [],
    needs_what: {},
  });
  const b = dump.workers[B];
  assertEquals([b?.["processing"], b?.["needs_what"], b?.["metrics"]], [[Y], { [X]: 1 }, null]);
  assertEquals(dump.clients["alice"], { client_key: ALICE, last_seen: 1008, wants_what: [X, Y, Z] });
});

Deno.test("SchedulerView.dump leaves fields out at any level", () => {
  const { state } = cluster();
  const rest = state.view.dump(["tasks", "task_groups", "clients", "metrics", "memory"]);
  assertEquals(Object.keys(rest), ["transition_log", "transition_counter", "workers"]);
  assertEquals("memory" in ((rest as { workers: Fields }).workers[A] ?? {}), false);
  const log = rest["transition_log"] as unknown[];
  assertEquals(
    [rest["transition_counter"], log.length, log.at(-1)],
    [8, 8, ["z-1", "processing", "erred", {}, "erred-z-1", 1009]],
  );
  assertEquals(state.view.dump(Object.keys(state.view.dump()).filter((name) => name !== "memory")), {
    memory: MEMORY,
  });
});

Deno.test("SchedulerView.dump decodes a shared error once, and only a limited number of errors", () => {
  const fixture = new SchedulerFixture({ validate: false, workerSaturation: Infinity });
  fixture.addWorker(A);
  const names = Array.from({ length: 1100 }, (_, i) => `x${i}`);
  const rows = names.flatMap((name) => [[name] as const, [`${name}-next`, [name], "g"] as const]);
  fixture.state.handleClientMessage(ALICE, updateGraph(rows), fixture.now);
  for (const name of names) {
    const runId = fixture.state.tasks.get(name as Key)?.runId ?? -1;
    fixture.state.handleWorkerMessage(A, taskErred(name, runId), fixture.now);
  }
  const { tasks } = fixture.state.view.dump() as { readonly tasks: Fields };
  const read = Object.values(tasks).filter((task) => task?.["exception_text"] !== null);
  assertEquals([Object.keys(tasks).length, read.length], [2200, 2000]);
});
