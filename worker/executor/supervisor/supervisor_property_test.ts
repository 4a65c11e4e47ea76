import { assert, assertEquals } from "@std/assert";
import * as fc from "fast-check";
import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { ProgramId } from "../../../protocol/messages/types/programs.ts";
import { setLogLevel } from "../../../runtime/config/logging.ts";
import { World } from "../../../testing/world/world.ts";
import { CheckedExecutor } from "../../../tests/support/simulation/checked_executor.ts";
import type { Behaviour, Environment } from "../../../tests/support/simulation/virtual_runner.ts";
import { Waits } from "../../../tests/support/simulation/waits.ts";
import type { ExecutionOutcome, ExecutionRequest } from "../executor.ts";
import { Task } from "./records.ts";

const SANDBOXES = ["x", "y"].map((name) => ({ name, permissions: {}, byClient: true, isChosen: true }));

const rarely = fc.nat(7).map((n) => n === 7);

/** A task, and what the worker does about it. Each run of the task does the same. */
const taskPlan = fc.record({
  pause: fc.constantFrom(0, 0, 0, 0.001, 0.3),
  seconds: fc.constantFrom(0.0001, 0.0001, 0.01, 3),
  isSynchronous: fc.boolean(),
  looksShort: fc.boolean(),
  crashes: rarely,
  secedes: rarely,
  isOnce: fc.constantFrom(false, false, true),
  leaves: fc.constantFrom(...new Array<undefined>(9), "exit", "loop", "synchronous call" as const),
  sandbox: fc.nat(5),
  /** One of the three programs that overlap. */
  program: fc.constantFrom(0, 0, 1, 2),
  startsNewProgram: rarely,
  leavesState: fc.boolean(),
  order: fc.constantFrom("none", "none", "none", "withdraw", "cancelled", "timeout" as const),
  orderAfter: fc.constantFrom(0, 0.001, 0.2),
});

const scenario = fc.record({
  seed: fc.nat(),
  kind: fc.constantFrom("thread", "process" as const),
  nthreads: fc.integer({ min: 1, max: 3 }),
  tasksPerThread: fc.constantFrom(1, 1, 3),
  slots: fc.constantFrom(3, 64),
  tasksPerProcess: fc.constantFrom(Infinity, Infinity, 1, 3),
  keepsState: rarely,
  isLazy: fc.boolean(),
  startFailures: fc.constantFrom(0, 0, 0.2, 0.7),
  plans: fc.array(taskPlan, { maxLength: 25, size: "max" }),
});

type Scenario = typeof scenario extends fc.Arbitrary<infer Value> ? Value : never;

/** Gives process tasks the sandbox that their plan names, by its `runId`. */
class SandboxedExecutor extends CheckedExecutor {
  plans: Scenario["plans"] = [];

  protected override admit(request: ExecutionRequest): Task {
    return new Task(request, undefined, SANDBOXES[this.plans[request.runId]?.sandbox ?? -1]);
  }
}

function environmentOf(world: World, { plans, startFailures }: Scenario): Environment {
  const started = new Set<number>();
  const behaviour: Behaviour = {
    failsToStart: () => started.size > 0 && world.random.chance(startFailures),
    plan: ({ runId }) => {
      const plan = plans[runId] as Scenario["plans"][number];
      // A task that always blocks its thread before its outcome is reported would be rerun for ever.
      const leaves = started.has(runId) ? undefined : plan.leaves;
      started.add(runId);
      return { ...plan, leaves, isSynchronous: plan.isSynchronous && !plan.secedes };
    },
    outcomeOf: ({ key, runId }) => ({ kind: "success", key, runId }) as ExecutionOutcome,
    errorOf: () => new Error("crashed"),
  };
  const timer = (ms: number, callback: () => void) => world.schedule(ms / 1000, callback);
  const every = (ms: number, callback: () => void) => {
    const tick = () => (cancel = timer(ms, tick), callback());
    let cancel = timer(ms, tick);
    return () => cancel();
  };
  const clock = { now: () => 1000 * world.now, time: () => world.now, timer, every };
  return { world, name: "The executor", clock, behaviour };
}

async function run(given: Scenario): Promise<void> {
  const { kind, nthreads, tasksPerThread, keepsState, slots, plans } = given;
  const world = new World(given.seed);
  const outcomes = new Map<number, ExecutionOutcome["kind"]>();
  const onOutcomes = (batch: readonly ExecutionOutcome[]) =>
    batch.forEach((one) => outcomes.set(one.runId, one.kind));
  const tasksPerRunner = kind === "thread" || keepsState ? Infinity : given.tasksPerProcess;
  const options = { nthreads, tasksPerThread, keepsState, onOutcomes };
  await using executor = new SandboxedExecutor(
    options,
    { kind, slots, tasksPerRunner, isLazy: given.isLazy && kind === "thread" },
    environmentOf(world, given),
  );
  if (kind === "process") executor.plans = plans;
  const waits = new Waits(world, () => `${executor.count} tasks have no outcome:\n${world.lines.join("\n")}`);
  await waits.during(executor.start());
  const programs = ["ann", "bob", "eve"] as ProgramId[];
  for (const [runId, plan] of plans.entries()) {
    const { pause, startsNewProgram, isOnce, order, orderAfter } = plan;
    if (pause > 0) await waits.pass(pause);
    const key = `task-${runId}` as Key;
    if (startsNewProgram) programs[plan.program] = key as string as ProgramId;
    executor.programs.reset(programs);
    const program = keepsState ? "ann" as ProgramId : programs[plan.program];
    const inputs = { args: new Uint8Array(), references: [], dependencies: [] };
    const request = { key, runId, program, functionHash: "f" as FunctionHash, ...inputs };
    executor.execute([isOnce ? { ...request, rerun: false } : request]);
    if (order === "none") continue;
    world.schedule(
      orderAfter,
      () => order === "withdraw" ? executor.withdraw([key]) : executor.interrupt(key, order),
    );
    if (order !== "withdraw") world.schedule(orderAfter + 1, () => executor.abandon(key, 1));
  }
  await waits.until(() => executor.count === 0);
  assertEquals(outcomes.size, plans.length);
  const members = executor.runners.filter(({ phase }) => phase === "active");
  assert(members.length <= nthreads, `${members.length} runners take tasks`);
  assertEquals(new Set(members.map(({ number }) => number)).size, members.length, "numbers are unique");
  for (const { tasks, secededCount, stopCount, suspect } of executor.runners) {
    assertEquals([tasks.size, secededCount, stopCount, suspect], [0, 0, 0, undefined]);
  }
}

// `CheckedExecutor` has the invariants.
Deno.test("Supervisor ends each task once, blames no innocent one, and repeats none without cause", async () => {
  setLogLevel("distributed", "critical");
  try {
    await fc.assert(fc.property(scenario, run), { numRuns: 1000 });
  } finally {
    setLogLevel("distributed", "info");
  }
});
