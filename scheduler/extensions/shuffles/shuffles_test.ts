import { assert, assertEquals } from "@std/assert";
import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { PythonRow } from "../../../protocol/messages/types/python_graph.ts";
import { decodePickle, PyObject } from "../../../protocol/pickle/decode.ts";
import { Pickled } from "../../../protocol/msgpack/serialized.ts";
import { ExtensionFixture } from "../../../tests/support/scheduler/extension_fixture.ts";
import { A, ALICE, keys } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { taskFinished } from "../../../tests/support/scheduler/scheduler_simulation.ts";

const P = "tls://10.0.0.3:1" as Address;
const Q = "tls://10.0.0.4:1" as Address;
const R = "tls://10.0.0.5:1" as Address;

/** Two Python workers, and a shuffle of two inputs and two outputs. */
class Fixture extends ExtensionFixture {
  constructor(...ids: string[]) {
    super();
    for (const address of [P, Q]) this.addPython(address);
    const rows = (names: readonly string[], dependencies: readonly string[]): PythonRow[] =>
      names.map((key, order) => ({
        key: key as Key,
        dependencies: keys(...dependencies),
        order,
        task: Uint8Array.of(1),
        annotations: null,
      }));
    const inputs = ids.map((id) => [`in-${id}-1`, `in-${id}-2`]);
    const barriers = ids.map((id) => `shuffle-barrier-${id}`);
    this.handle({
      op: "client-messages",
      client: ALICE,
      messages: [{
        op: "python-graph",
        keys: keys("out-1", "out-2"),
        rows: [
          ...inputs.flatMap((names) => rows(names, [])),
          ...barriers.flatMap((name, i) => rows([name], inputs[i] ?? [])),
          ...rows(["out-1", "out-2"], barriers),
        ],
        functions: {},
        submittingTask: null,
        fifoTimeout: 0,
        actors: false,
      }],
    });
  }

  addPython(address: Address): void {
    const worker = { address, name: address, status: "running", nthreads: 2, memory_limit: null } as const;
    this.handle({ op: "add-worker", ask: 1000, worker: { ...worker, runtime: "python" } });
  }

  /** Returns the id and the workers of the run that a worker receives. */
  join(id: string, worker: Address, key = `in-${id}-1`): readonly unknown[] {
    const { run_spec: spec } = this.answer("shuffle_get_or_create", { shuffle_id: id, key, worker }) as {
      readonly run_spec: Pickled;
    };
    assert(spec instanceof Pickled);
    const run = decodePickle(spec.header["pickled-obj"] as Uint8Array);
    assert(run instanceof PyObject);
    const [runs] = run.args as [{ readonly items: readonly [number, unknown, Address[], number[]] }[]];
    const [runId, , workers, others] = runs.at(-1)?.items ?? [];
    return [runId, workers, others];
  }

  finish(...names: readonly string[]): void {
    for (const key of names) {
      const ts = this.machine.tasks.get(key as Key);
      assert(ts?.processingOn, `${key} is ${ts?.stateName}`);
      const messages = [taskFinished(key, ts.runId)];
      this.handle({ op: "worker-messages", worker: ts.processingOn.address, messages });
    }
  }

  states(...names: readonly string[]): (string | undefined)[] {
    return names.map((name) => this.machine.tasks.get(name as Key)?.stateName);
  }

  commandsOf(op: string): string[] {
    return this.commands.filter((line) => line.includes(` ${op} `)).map((line) => line.split(" ")[0] ?? "");
  }
}

Deno.test("Shuffles gives all workers of a run the same list, and its outputs to the worker with their data", () => {
  const fixture = new Fixture("s");
  const run = fixture.join("s", P);
  assertEquals(run, [1, [Q, P], []]);
  assertEquals(fixture.join("s", Q), run);
  fixture.finish("in-s-1", "in-s-2");
  const barrier = { id: "s", run_id: 1, consistent: true };
  assertEquals(fixture.answer("shuffle_barrier", barrier), [Q, P]);
  assertEquals(
    fixture.answer("shuffle_barrier", { ...barrier, run_id: 2 }),
    "ValueError: Run 2 of shuffle s has already ended",
  );
  fixture.finish("shuffle-barrier-s");
  const ts = fixture.machine.tasks.get("out-1" as Key);
  const output = { id: "s", run_id: 1, key: "out-1", worker: Q };
  assertEquals(fixture.answer("shuffle_restrict_task", output), { status: "OK" });
  assertEquals(ts?.restrictions, [Q]);
  fixture.finish("out-1");
  assertEquals(fixture.commandsOf("shuffle-fail"), []);
  fixture.finish("out-2");
  assertEquals(fixture.commandsOf("shuffle-fail").sort(), [P, Q], "its data can go");
  assertEquals(fixture.machine.extensions.watched.size, 0);
});

Deno.test("Shuffles restarts when a worker of a run is lost, or an input is from an earlier run", () => {
  const fixture = new Fixture("s");
  fixture.join("s", P);
  fixture.finish("in-s-1", "in-s-2");
  fixture.answer("shuffle_restrict_task", { id: "s", run_id: 1, key: "out-1", worker: Q });
  fixture.handle({ op: "remove-worker", worker: Q, stimulusId: "left" });
  assertEquals(fixture.machine.tasks.get("out-1" as Key)?.restrictions, null);
  assertEquals(fixture.commandsOf("shuffle-fail"), [P]);
  assertEquals(fixture.states("in-s-1", "in-s-2", "shuffle-barrier-s"), [
    "processing",
    "processing",
    "waiting",
  ]);
  const { status, exception_text: text } = fixture.answer("shuffle_get", { id: "s", worker: P }) as Record<
    string,
    unknown
  >;
  assertEquals([status, text], ["error", "No active shuffle with id='s' found"]);

  assertEquals(fixture.join("s", P), [2, [P], []]);
  fixture.finish("in-s-1", "in-s-2");
  assertEquals(fixture.answer("shuffle_barrier", { id: "s", run_id: 2, consistent: false }), []);
  assertEquals(fixture.states("in-s-1", "in-s-2", "shuffle-barrier-s"), [
    "processing",
    "processing",
    "waiting",
  ]);
  assertEquals(fixture.join("s", P)[0], 3);
});

Deno.test("Shuffles assigns the partitions of both sides of a join to the same workers", () => {
  const fixture = new Fixture("left", "right");
  assertEquals(fixture.join("left", P), [1, [Q, P], []]);
  assertEquals(fixture.join("right", P), [2, [P, Q], [1]], "the second knows the distribution of the first");
});

Deno.test("Shuffles refuses a run without a barrier, and for a task that does not run", () => {
  const fixture = new Fixture("s");
  const refusal = (id: string, key: string) => {
    const answer = fixture.answer("shuffle_get_or_create", { shuffle_id: id, key, worker: P });
    return (answer as Record<string, unknown>)["message"];
  };
  assertEquals(refusal("t", "in-s-1"), "The barrier task of shuffle t is unknown");
  assertEquals(refusal("s", "out-1"), "Expected out-1 to be processing, is waiting");
  assertEquals(
    fixture.answer("shuffle_get_or_create", { shuffle_id: "s", key: "in-s-1", worker: A }) !== null,
    true,
  );
  assertEquals(fixture.commandsOf("shuffle-fail"), [], "a worker of this package takes no part");
});

Deno.test("Shuffles with common outputs need little memory, and are refused when they are very many", () => {
  const fixture = new Fixture(...Array.from({ length: 102 }, (_, i) => `s${i}`));
  const key = [...fixture.machine.tasks.values()].find((ts) => ts.stateName === "processing")?.key;
  for (let i = 0; i < 100; i++) fixture.join(`s${i}`, P, key);
  const refused = fixture.answer("shuffle_get_or_create", { shuffle_id: "s100", key, worker: P });
  assertEquals(
    (refused as Record<string, unknown>)["message"],
    "Shuffle s100 shares output tasks with too many other shuffles (100)",
  );
});

Deno.test("Shuffles also releases outputs that were submitted later when their worker is lost", () => {
  const fixture = new Fixture("s");
  fixture.join("s", P);
  const row = { key: "later" as Key, order: 5, task: Uint8Array.of(1), annotations: null };
  fixture.handle({
    op: "client-messages",
    client: ALICE,
    messages: [{
      op: "python-graph",
      keys: keys("later"),
      rows: [{ ...row, dependencies: keys("shuffle-barrier-s") }],
      functions: {},
      submittingTask: null,
      fifoTimeout: 0,
      actors: false,
    }],
  });
  const output = { id: "s", run_id: 1, worker: Q };
  assertEquals(fixture.answer("shuffle_restrict_task", { ...output, key: "later" }), { status: "OK" });
  const { status } = fixture.answer("shuffle_restrict_task", { ...output, key: "in-s-1" }) as {
    status: string;
  };
  assertEquals(status, "error", "an input is no output");
  fixture.handle({ op: "remove-worker", worker: Q, stimulusId: "left" });
  assertEquals(fixture.machine.tasks.get("later" as Key)?.restrictions, null);
});

/** A run on the workers `P` and `Q`, and a worker `R` that joined after the run started. */
function withLateWorker(): Fixture {
  const fixture = new Fixture("s");
  fixture.join("s", P);
  fixture.addPython(R);
  return fixture;
}

Deno.test("Shuffles restarts when its barrier is lost with a worker that was not a participant yet", () => {
  const fixture = withLateWorker();
  const setStatus = (status: "paused" | "running") => {
    const messages = [{ op: "worker-status-change", status, stimulus_id: "s" }] as const;
    for (const worker of [P, Q]) fixture.handle({ op: "worker-messages", worker, messages });
  };
  setStatus("paused");
  fixture.finish("in-s-1", "in-s-2");
  setStatus("running");
  assertEquals(fixture.machine.tasks.get("shuffle-barrier-s" as Key)?.processingOn?.address, R);
  fixture.handle({ op: "remove-worker", worker: R, stimulusId: "left" });
  assertEquals(fixture.states("in-s-1", "in-s-2", "shuffle-barrier-s"), [
    "processing",
    "processing",
    "waiting",
  ]);
  assertEquals(fixture.join("s", P)[0], 2);
});

Deno.test("Shuffles protects the workers of a run from downscaling", () => {
  const fixture = withLateWorker();
  const chosen = () => {
    const addresses = fixture.answer("workers_to_close", { target: 0 }) as Address[];
    return [P, Q, R].filter((address) => addresses.includes(address));
  };
  assertEquals(chosen(), [R]);
  fixture.finish("in-s-1", "in-s-2", "shuffle-barrier-s", "out-1", "out-2");
  assertEquals(chosen(), [P, Q, R]);
});

Deno.test("Shuffles assigns no outputs to a departing worker, unless the other side of a join did", () => {
  const options = { workers: [Q], remove: false };
  const alone = new Fixture("s");
  alone.handle({ op: "retire", ask: 1000, options, stimulusId: "s" });
  assertEquals(alone.join("s", P), [1, [P], []]);

  const fixture = new Fixture("left", "right");
  fixture.join("left", P);
  fixture.handle({ op: "retire", ask: 1000, options, stimulusId: "s" });
  assertEquals(fixture.join("right", P), [2, [P], [1]]);
  assertEquals(fixture.answer("shuffle_barrier", { id: "right", run_id: 2, consistent: true }), [P, Q]);
});

Deno.test("Shuffles leaves out the workers that a small run does not need, and goes on if one is lost", () => {
  const fixture = new Fixture("s");
  const last = "tls://10.0.0.6:1" as Address;
  for (const address of [R, last]) fixture.addPython(address);
  assertEquals(fixture.join("s", P), [1, [Q, last], []]);
  fixture.finish("in-s-1", "in-s-2");
  fixture.handle({ op: "remove-worker", worker: R, stimulusId: "left" });
  assertEquals(fixture.answer("shuffle_barrier", { id: "s", run_id: 1, consistent: true }), [Q, last, P]);
});
