/**
 * A task that a worker takes through a machine of its own while it waits to be registered. V8 compiles code
 * when it runs first, which makes a first task take ten times as long as later ones.
 *
 * @module
 */

import { rehearsal } from "../internal/rehearsal.ts";
import type { Address, FunctionHash, Key } from "../messages/common.ts";
import { parseWorkerCommand } from "../messages/scheduler_worker.ts";
import { overWire } from "../messages/over_wire.ts";
import type { Stimulus } from "./state/stimulus.ts";
import { WorkerState } from "./state/worker_state.ts";

const KEY = "rehearsal" as Key;
const BYTES = Uint8Array.of(0);

/** Does so. */
export function practise(): void {
  const state = new WorkerState({ address: "tcp://127.0.0.1:1" as Address, nthreads: 1 });
  const commands = overWire([{
    op: "compute-task",
    key: KEY,
    run_id: 1,
    priority: [0, 1, 0],
    stimulus_id: "rehearsal",
    inputs: [],
    who_has: {},
    nbytes: {},
    run_spec: ["rehearsal" as FunctionHash, BYTES, []],
    resource_restrictions: null,
    actor: false,
    annotations: {},
    span_id: null,
    inline_result: true,
  }]).map(parseWorkerCommand);
  state.handle(commands as readonly Stimulus[], 0);
  const { instructions } = state.handle([{
    op: "execute-success",
    key: KEY,
    run_id: 1,
    nbytes: 1,
    type: BYTES,
    typename: "number",
    start: 0,
    stop: 0,
    thread: 1,
    result: BYTES,
    stimulus_id: "rehearsal",
  }], 0);
  overWire(instructions.filter(({ op }) => op === "task-finished"));
  state.handle([{ op: "free-keys", keys: [KEY], stimulus_id: "rehearsal" }], 0);
}

/** Does so once in a process. */
export const rehearse: () => void = rehearsal(practise);
