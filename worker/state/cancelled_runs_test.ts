import { assert, assertEquals } from "@std/assert";
import type { Address, FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import type { Instruction } from "./instruction.ts";
import type { Stimulus } from "./stimulus.ts";
import { WorkerState } from "./worker_state.ts";

const X = "x" as Key;
const stimulus_id = "test";

/** A state machine with a simulated clock. */
class Driver {
  readonly state: WorkerState;
  now = 100;
  nextDeadline = Infinity;

  constructor(nthreads = 1) {
    this.state = new WorkerState({
      address: "tls://h:1" as Address,
      nthreads,
      cancelGrace: 1,
      validate: true,
    });
  }

  /** Handles stimuli, and returns the instructions as short strings. */
  feed(...stimuli: Stimulus[]): string[] {
    const { instructions, nextDeadline } = this.state.handle(stimuli, this.now);
    this.nextDeadline = nextDeadline;
    return instructions.map(describe);
  }

  /** Advances the clock to the next deadline. */
  wait(): string[] {
    assert(this.nextDeadline < Infinity, "Nothing is due");
    this.now = this.nextDeadline;
    return this.feed({ op: "tick", stimulus_id });
  }
}

function describe(instruction: Instruction): string {
  if (instruction.op === "worker-threads") return `worker-threads ${instruction.nthreads}`;
  return `${instruction.op} ${"key" in instruction ? instruction.key : ""}`;
}

function compute(key: string, run_id = 1): Stimulus {
  return {
    op: "compute-task",
    key: key as Key,
    run_id,
    priority: [run_id],
    stimulus_id,
    who_has: {},
    nbytes: {},
    run_spec: ["f".repeat(64) as FunctionHash, Uint8Array.of(0x90), []],
    resource_restrictions: null,
    actor: false,
    annotations: {},
    span_id: null,
  };
}

const FREE_X: Stimulus = { op: "free-keys", keys: [X], stimulus_id };
const withdrawn = (key: string, run_id = 1): Stimulus => {
  return { op: "execution-withdrawn", key: key as Key, run_id, stimulus_id };
};

Deno.test("A cancelled task that keeps running lowers the thread count, and is abandoned after its grace period", () => {
  const driver = new Driver();
  assertEquals(driver.feed(compute("x")), ["execute x"]);
  assertEquals(driver.feed(FREE_X, compute("y", 2)), ["withdraw x"]);
  assertEquals(driver.wait(), ["interrupt x", "worker-threads 0"]);
  assertEquals(driver.state.heldThreads(driver.now + 1), { x: driver.now + 1 - 100 });
  assertEquals(driver.wait(), ["abandon x"]);
  assertEquals([driver.now, driver.nextDeadline], [101, Infinity], "it is abandoned once");
  assertEquals(driver.feed(withdrawn("x")), ["execute y", "worker-threads 1"]);
  assertEquals(driver.state.heldThreads(driver.now), {});
});

Deno.test("A cancelled task that finishes promptly is not reported to the scheduler", () => {
  const driver = new Driver();
  driver.feed(compute("x"));
  driver.feed(FREE_X);
  driver.now += 0.05;
  assertEquals(driver.feed(withdrawn("x")), []);
  assertEquals(driver.nextDeadline, Infinity);
});

Deno.test("A cancelled task that is requested again before its interrupt still stops, and runs again", () => {
  const driver = new Driver();
  driver.feed(compute("x"));
  driver.feed(FREE_X);
  driver.now += 0.05;
  assertEquals(driver.feed(compute("x", 2)), []);
  assertEquals(driver.wait(), ["interrupt x", "worker-threads 0"]);
  assertEquals(driver.now, 100.1);
  assertEquals(driver.feed(withdrawn("x")), ["execute x", "worker-threads 1"]);
  assertEquals(driver.nextDeadline, Infinity);
});

Deno.test("A task that is requested again after its interrupt still stops, and runs again", () => {
  const driver = new Driver();
  driver.feed(compute("x"));
  driver.feed(FREE_X);
  driver.wait();
  assertEquals(driver.feed(compute("x", 2)), []);
  assertEquals(driver.feed(FREE_X), ["withdraw x"], "and so on");
  assertEquals(driver.feed(compute("x", 3)), []);
  assertEquals(driver.wait(), ["abandon x"], "a second after it was cancelled first");
  assertEquals(driver.feed(withdrawn("x")), ["execute x", "worker-threads 1"]);
  assertEquals(driver.nextDeadline, Infinity);
});

Deno.test("A lost thread gets no tasks until it is recovered", () => {
  const driver = new Driver(2);
  driver.feed(compute("x"));
  driver.feed(FREE_X);
  driver.wait();
  driver.wait();
  const lost = new Map([["x", 1.5]]);
  assertEquals(driver.feed({ op: "threads-changed", nthreads: 1, lost, stimulus_id }, withdrawn("x")), []);
  assertEquals(driver.feed(compute("y", 2), compute("z", 3)), ["execute y"]);
  assertEquals(driver.state.heldThreads(driver.now + 2), { x: 3.5 });
  const back: Stimulus = { op: "threads-changed", nthreads: 2, lost: new Map(), stimulus_id };
  assertEquals(driver.feed(back), ["execute z", "worker-threads 2"]);
  assertEquals(driver.state.heldThreads(driver.now), {});
});

Deno.test("A worker gives back recalled tasks that have not begun, and keeps the others", () => {
  const driver = new Driver();
  driver.feed(compute("x"), compute("y", 2), compute("z", 3));
  const recall: Stimulus = { op: "recall-tasks", keys: ["x", "y", "gone"] as Key[], stimulus_id };
  assertEquals(driver.feed(recall), ["withdraw x", "reschedule y"]);
  assertEquals(driver.state.counts(), { ready: 1, executing: 1 });
  assertEquals(driver.feed(withdrawn("x")), ["reschedule x", "execute z"], "it had not begun");
  assertEquals(driver.state.counts(), { executing: 1 });
});

Deno.test("The grace period grows with the number of seceded tasks cancelled together, and does not shrink", () => {
  const driver = new Driver();
  const keys = Array.from({ length: 600 }, (_, i) => `waiting-${i}` as Key);
  for (const key of keys) {
    driver.feed(compute(key));
    driver.feed({ op: "secede", key, compute_duration: 0, stimulus_id });
  }
  driver.feed(compute("x"));
  driver.feed(FREE_X);
  driver.wait();
  assertEquals([driver.wait(), driver.now], [["abandon x"], 101], "those that only wait do not count");
  driver.feed(withdrawn("x"));
  driver.feed({ op: "free-keys", keys, stimulus_id });
  driver.wait();
  driver.feed(...keys.slice(1).map((key) => withdrawn(key)));
  assertEquals([driver.wait(), driver.now], [["abandon waiting-0"], 104]);
});

Deno.test("A running task that a restarted scheduler does not list is interrupted, even if it is requested again at once", () => {
  const driver = new Driver();
  driver.feed(compute("x"));
  const instructions = driver.feed(
    { op: "rejoin", held: [], runs: [], frees: 0, stimulus_id },
    compute("x", 2),
  );
  assertEquals(instructions.filter((text) => text.endsWith(" x")).sort(), ["interrupt x", "withdraw x"]);
  assertEquals(driver.wait(), ["abandon x"]);
  assert(driver.feed(withdrawn("x")).includes("execute x"));
});
