/** Test fixture: a worker's state machine, and helpers that send it stimuli. */

import { assert, assertEquals } from "@std/assert";
import type { Address, FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { RunSpec } from "../../../protocol/messages/types/run_spec.ts";
import type { ComputeTask } from "../../../protocol/messages/streams/scheduler_to_worker.ts";
import { Serialized } from "../../../protocol/msgpack/serialized.ts";
import type { Instruction } from "../../../worker/state/instruction.ts";
import type { ExecuteFailure, ExecuteSuccess, Stimulus } from "../../../worker/state/stimulus.ts";
import { WorkerState, type WorkerStateOptions } from "../../../worker/state/worker_state.ts";

/** Address of the worker. */
export const HERE: Address = "tls://10.0.0.1:1" as Address;
/** Address of a peer. */
export const PEER: Address = "tls://10.0.0.2:2" as Address;
/** Address of another peer. */
export const OTHER: Address = "tls://10.0.0.3:3" as Address;
/** Type of all results. */
export const TYPE: Uint8Array = Uint8Array.of(1, 2, 3);

/** Makes a worker that checks itself. */
export function make(options: Partial<WorkerStateOptions> = {}): WorkerState {
  return new WorkerState({ address: HERE, nthreads: 1, validate: true, ...options });
}

/** Returns something to run, another one for each key. */
export function specOf(key: string): RunSpec {
  return ["f".repeat(64) as FunctionHash, new TextEncoder().encode(key), []];
}

/** Addresses by key. */
export type Holders = Readonly<Record<string, readonly Address[]>>;

/** The scheduler has a task run; `whoHas` has its inputs. */
export function compute(key: string, whoHas: Holders = {}, more: Partial<ComputeTask> = {}): ComputeTask {
  return {
    op: "compute-task",
    key: key as Key,
    run_id: 1,
    priority: [0],
    stimulus_id: `compute-${key}`,
    who_has: whoHas,
    nbytes: Object.fromEntries(Object.keys(whoHas).map((name) => [name, 10])),
    run_spec: specOf(key),
    resource_restrictions: null,
    actor: false,
    annotations: {},
    span_id: null,
    ...more,
  };
}

/** A task returned after a second. */
export function succeeded(key: string, more: Partial<ExecuteSuccess> = {}): ExecuteSuccess {
  return {
    op: "execute-success",
    key: key as Key,
    run_id: 1,
    nbytes: 8,
    type: TYPE,
    typename: "number",
    start: 1,
    stop: 2,
    thread: 7,
    stimulus_id: `done-${key}`,
    ...more,
  };
}

/** Error of all tasks. */
export const ERROR: Serialized = new Serialized({ serializer: "pickle" }, [Uint8Array.of(9)]);

/** A task failed. */
export function failed(key: string): ExecuteFailure {
  return {
    op: "execute-failure",
    key: key as Key,
    run_id: 1,
    start: null,
    stop: null,
    thread: 7,
    exception: ERROR,
    traceback: null,
    exception_text: "Error: no",
    traceback_text: "at f",
    stimulus_id: `failed-${key}`,
  };
}

/** A task came back before it began. */
export function withdrawn(key: string): Stimulus {
  return { op: "execution-withdrawn", key: key as Key, run_id: 1, stimulus_id: `withdrawn-${key}` };
}

/** The scheduler has keys freed. */
export function free(...keys: string[]): Stimulus {
  return { op: "free-keys", keys: keys as Key[], stimulus_id: "free" };
}

/** A peer sent results of 10 bytes. */
export function gathered(worker: Address, ...keys: string[]): Stimulus {
  return {
    op: "gather-success",
    worker,
    data: new Map(keys.map((key) => [key as Key, 10])),
    stimulus_id: "gathered",
  };
}

/** Time has passed. */
export const TICK: Stimulus = { op: "tick", stimulus_id: "tick" };

/** The worker is paused, or goes on. */
export function simple(op: "pause" | "unpause"): Stimulus {
  return { op, stimulus_id: op };
}

/** Time of all machines. */
export const clock: { now: number } = { now: 0 };

/** Handles stimuli one after the other and returns what the last one led to. */
export function feed(state: WorkerState, ...stimuli: Stimulus[]): readonly Instruction[] {
  let instructions: readonly Instruction[] = [];
  for (const stimulus of stimuli) instructions = state.handle([stimulus], clock.now).instructions;
  return instructions;
}

/** Lets time pass until the next deadline, and returns what that led to. */
export function wait(state: WorkerState): readonly Instruction[] {
  const { nextDeadline } = state.handle([], clock.now);
  assert(nextDeadline < Infinity, "Nothing is due");
  clock.now = nextDeadline;
  return feed(state, TICK);
}

/** Checks that instructions are those wanted, in order; a field that is not named may be anything. */
export function assertInstructions(
  actual: readonly Instruction[],
  wanted: readonly Record<string, unknown>[],
): void {
  const named = actual.map((instruction, index) => {
    const fields: [string, unknown][] = Object.entries(instruction);
    return Object.fromEntries(fields.filter(([name]) => name in (wanted[index] ?? { op: "" })));
  });
  assertEquals(named, wanted.map((fields) => ({ ...fields })));
}
