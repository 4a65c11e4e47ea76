/** Runs tasks through their whole lifecycle in a worker's state machine, to measure the cost. */

import type { Address, FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { RunSpec } from "../../../protocol/messages/types/run_spec.ts";
import type { ComputeTask, Input } from "../../../protocol/messages/streams/scheduler_to_worker.ts";
import type { Instruction } from "../../../worker/state/instruction.ts";
import type { ExecuteSuccess, Stimulus } from "../../../worker/state/stimulus.ts";
import { WorkerState } from "../../../worker/state/worker_state.ts";

/** How many tasks {@linkcode computeTasks} makes. */
export const TASKS = 1000;
const HERE = "tls://10.0.0.1:1" as Address;
const PEERS = ["tls://10.0.0.2:2", "tls://10.0.0.3:3", "tls://10.0.0.4:4"] as Address[];
const RUN_SPEC: RunSpec = ["f".repeat(64) as FunctionHash, Uint8Array.of(0x91, 1), []];
const TYPE = new Uint8Array(11);
const names = Array.from({ length: TASKS }, (_, i) => `data-${i}`);

function compute(index: number, dependencies: number): ComputeTask {
  const inputs = Array.from({ length: dependencies }, (_, i): Input => {
    const number = index + i * 7;
    return [names[number % TASKS] as Key, 100, [PEERS[number % PEERS.length] as Address]];
  });
  return {
    op: "compute-task",
    key: `inc-${index}-0123456789abcdef` as Key,
    run_id: index,
    priority: [0, 1, index],
    stimulus_id: "update-graph-1",
    who_has: {},
    nbytes: {},
    inputs,
    run_spec: RUN_SPEC,
    resource_restrictions: null,
    actor: false,
    annotations: {},
    span_id: null,
  };
}

/** Runs tasks to their end as a shell would, and frees them. */
export function live(commands: readonly ComputeTask[]): void {
  const state = new WorkerState({ address: HERE, nthreads: 4 });
  let queue: Stimulus[] = [];
  const perform = (instructions: readonly Instruction[]): void => {
    for (const instruction of instructions) {
      if (instruction.op === "execute") queue.push(success(instruction.key, instruction.run_id));
      else if (instruction.op === "gather-dep") {
        const data = new Map(instruction.keys.map((key) => [key, 100]));
        queue.push({ op: "gather-success", worker: instruction.worker, data, stimulus_id: "gather-1" });
      }
    }
  };
  perform(state.handle(commands, 0).instructions);
  while (queue.length > 0) {
    const batch = queue.slice(0, 32);
    queue = queue.slice(32);
    perform(state.handle(batch, 0).instructions);
  }
  const keys = commands.flatMap(({ key, inputs = [] }) => [key, ...inputs.map(([name]) => name)]);
  state.handle([{ op: "free-keys", keys, stimulus_id: "free-1" }], 0);
  if (state.taskCount > 0) throw new Error("Tasks are left");
}

function success(key: Key, run_id: number): ExecuteSuccess {
  return {
    op: "execute-success",
    key,
    run_id,
    nbytes: 8,
    type: TYPE,
    typename: "number",
    start: 1,
    stop: 1.0012, // so that 64 are handed out at a time
    thread: 1,
    stimulus_id: "executed-1",
  };
}

/** The commands for {@linkcode TASKS} tasks, each with so many inputs that peers hold. */
export function computeTasks(dependencies: number): ComputeTask[] {
  return Array.from({ length: TASKS }, (_, index) => compute(index, dependencies));
}
