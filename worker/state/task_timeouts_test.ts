import { assert, assertEquals } from "@std/assert";
import type { Address, FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import type { Instruction } from "./instruction.ts";
import type { Stimulus } from "./stimulus.ts";
import { WorkerState } from "./worker_state.ts";

const X = "x" as Key;
const stimulus_id = "test";

/** A state machine with a simulated clock. */
class Driver {
  readonly state = new WorkerState({
    address: "tls://h:1" as Address,
    nthreads: 1,
    cancelGrace: 1,
    validate: true,
  });
  now = 100;
  nextDeadline = Infinity;

  feed(...stimuli: Stimulus[]): Instruction["op"][] {
    const { instructions, nextDeadline } = this.state.handle(stimuli, this.now);
    this.nextDeadline = nextDeadline;
    return instructions.map(({ op }) => op);
  }

  /** Advances the clock to the next deadline. */
  wait(): Instruction["op"][] {
    assert(this.nextDeadline < Infinity, "Nothing is due");
    this.now = this.nextDeadline;
    return this.feed({ op: "tick", stimulus_id });
  }

  age(seconds: number | null): Instruction["op"][] {
    return this.feed({ op: "execution-age", key: X, seconds, stimulus_id });
  }
}

function compute(timeout: unknown, run_id = 1): Stimulus {
  return {
    op: "compute-task",
    key: X,
    run_id,
    priority: [run_id],
    stimulus_id,
    who_has: {},
    nbytes: {},
    run_spec: ["f".repeat(64) as FunctionHash, Uint8Array.of(0x90), []],
    resource_restrictions: null,
    actor: false,
    annotations: { timeout },
    span_id: null,
  };
}

const FAILED: Stimulus = {
  op: "execute-failure",
  key: X,
  run_id: 1,
  start: 100,
  stop: 106,
  thread: 1,
  exception: new Serialized({ serializer: "pickle" }, []),
  traceback: null,
  exception_text: "TaskTimeoutError",
  traceback_text: "",
  stimulus_id,
};

Deno.test("A run is interrupted at its timeout, and abandoned after its grace period", () => {
  const driver = new Driver();
  assertEquals(driver.feed(compute(5)), ["execute"]);
  assertEquals(driver.wait(), ["ask-age"]);
  assertEquals([driver.now, driver.nextDeadline], [105, Infinity]);
  assertEquals(driver.age(5), ["interrupt"]);
  assertEquals(driver.wait(), ["abandon"]);
  assertEquals([driver.now, driver.nextDeadline], [106, Infinity]);
  assertEquals(driver.feed(FAILED), ["task-erred"]);
  assertEquals(driver.nextDeadline, Infinity);
});

Deno.test("A timeout counts from the start of the run, not from submission to the executor", () => {
  const driver = new Driver();
  driver.feed(compute(5));
  driver.wait();
  assertEquals(driver.age(null), [], "it has not begun");
  assertEquals(driver.nextDeadline, 110, "it may begin now");
  assertEquals(driver.wait(), ["ask-age"]);
  assertEquals(driver.age(3), []);
  assertEquals(driver.nextDeadline, 112);
  assertEquals(driver.wait(), ["ask-age"]);
  assertEquals(driver.age(5.001), ["interrupt"]);
});

Deno.test("A run that ends in time, or is cancelled, has no deadline", () => {
  const driver = new Driver();
  driver.feed(compute(5));
  assertEquals(driver.feed(FAILED), ["task-erred"]);
  assertEquals(driver.nextDeadline, Infinity);
  const other = new Driver();
  other.feed(compute(0.05));
  other.feed({ op: "free-keys", keys: [X], stimulus_id });
  assertEquals(other.wait(), ["interrupt", "worker-threads"], "as it was cancelled");
  assertEquals(other.age(1), [], "an answer that comes too late");
  assertEquals(other.wait(), ["abandon"]);
});

Deno.test("A task that is requested again has its new timeout, once the cancelled run has stopped", () => {
  const driver = new Driver();
  driver.feed(compute(5));
  driver.feed({ op: "free-keys", keys: [X], stimulus_id });
  driver.feed(compute(7, 2));
  assertEquals(driver.wait(), ["interrupt", "worker-threads"]);
  driver.feed({ op: "execution-withdrawn", key: X, run_id: 1, stimulus_id });
  assertEquals(driver.nextDeadline, driver.now + 7);
});

Deno.test("Timeouts are seconds or duration strings; other values are treated as user annotations", () => {
  const cases: readonly (readonly [unknown, number])[] = [
    [2, 102],
    ["200ms", 100.2],
    ["soon", Infinity],
    [undefined, Infinity],
    [0, Infinity],
    ["0s", Infinity],
    [{}, Infinity],
  ];
  for (const [timeout, deadline] of cases) {
    const driver = new Driver();
    driver.feed(compute(timeout));
    assertEquals(driver.nextDeadline, deadline, String(timeout));
  }
});

Deno.test("The grace period grows with the number of seceded tasks that time out together", () => {
  const abandonedAt = (theirTimeout: number) => {
    const driver = new Driver();
    for (let i = 0; i < 400; i++) {
      const key = `waiting-${i}` as Key;
      driver.feed({ ...compute(theirTimeout), key } as Stimulus);
      driver.feed({ op: "secede", key, compute_duration: 0, stimulus_id });
    }
    driver.feed(compute(5));
    driver.wait();
    driver.age(5);
    while (!driver.wait().includes("abandon"));
    return driver.now;
  };
  assertEquals([5, 5.5, 60].map(abandonedAt), [107, 107, 106]);
});
