/** Decides who may have the call of a task, and whether its inputs can still be had. */

import type { CallRefusal, InputPosition, TaskCall } from "../../../protocol/messages/requests/debugging.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { NativeSpec } from "../../../protocol/messages/types/run_spec.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import { Exposure, State, type TaskState } from "../../state/model/records/task_state.ts";
import { FAILURES_MAX } from "./failed_inputs.ts";
import { type Caller, mayAccess, ownersOfTask } from "../../state/model/ownership.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";

const KEPT = `The scheduler keeps the inputs of ${FAILURES_MAX} failed tasks of a job, up to a size limit, ` +
  "while their workers live. To be sure of an input, hold its Future";
const SHARED = "Equal pure calls share the task of the first caller";

/** Says why a task is no call of a TypeScript function; undefined if it is one. */
export function whyNoCall(ts: TaskState): string | undefined {
  if (ts.isData) return "it is a scattered value, which has no function";
  if (ts.group.function === null) return "it is a Python task";
  return ts.isActor ? "it creates an actor" : undefined;
}

/**
 * Says why a client may not have a task's call; undefined if it may. Owners and administrators may read its
 * inputs. To run its code, no access level replaces the certificate, and neither does wanting the same key.
 */
export function whyRefused(
  m: SchedulerMachine,
  ts: TaskState,
  caller: Caller,
  toRun: boolean,
): string | undefined {
  const noCall = whyNoCall(ts);
  if (noCall !== undefined) return noCall;
  const mayRead = mayAccess(caller, ownersOfTask(m, ts));
  if (!toRun && !mayRead) {
    return `it belongs to another user: only its owner and administrators may read its inputs. ${SHARED}`;
  }
  if (toRun && ts.submitterIdentity === null) {
    return "the scheduler does not know whose code it is: a Python client submitted it, " +
      "or the journal of an earlier release had it";
  }
  // The tasks of all users may share a certificate, so that alone proves too little.
  if (toRun && (ts.submitterIdentity !== caller.identity || !mayRead)) {
    return `it was submitted with another certificate, or by a detached job. ${SHARED}`;
  }
  if (toRun && ts.annotations["permissions"] !== undefined) {
    return 'it ran in a sandbox ("permissions"), and would have all permissions of this process. ' +
      "inputsOf returns its arguments";
  }
  if (toRun && !ts.mayRerun) return 'it has the option "rerun: false". inputsOf returns its arguments';
  const actor = ts.dependencies.list.find(({ isActor }) => isActor);
  if (actor !== undefined) {
    return `it takes the actor "${keyText(actor.key)}", whose state may have changed since`;
  }
  const hasEnded = ts.state === State.ERRED || ts.exposure !== Exposure.NONE;
  return hasEnded ? undefined : `it has not ended; its state is "${ts.stateName}"`;
}

/** Returns the call of a TypeScript task, with the keys of its inputs in place of their values. */
export function callOf(m: SchedulerMachine, ts: TaskState): Omit<TaskCall, "inputs"> & { keys: Key[] } {
  const [hash, args] = ts.runSpec as NativeSpec;
  const { attempt = ts.failures + 1, worker = null } = ts.failure ?? {};
  const body = m.extensions.functionBody(hash) as Uint8Array;
  return { key: keyText(ts.key), attempt, worker, body, args, ...inputPositions(ts) };
}

/** Returns the keys of a task's inputs, and where each goes in the arguments. */
export function inputPositions({ references }: TaskState): { keys: Key[]; positions: InputPosition[] } {
  const indexes = new Map<Key, number>();
  const positions = references.map(([key, ...path]): InputPosition => [
    indexes.getOrInsertComputed(key, () => indexes.size),
    ...path,
  ]);
  return { keys: [...indexes.keys()], positions };
}

/** Whether a task's result exists, on a worker or as the scheduler's copy. */
export function hasValue(ts: TaskState): boolean {
  return ts.state === State.MEMORY || ts.hasOnlyCopy;
}

/**
 * Returns a task that is not pure, and has run after `ts`, so that `input` may no longer be the value that
 * `ts` had; undefined if there is none.
 */
export function changedSince(ts: TaskState, input: TaskState): TaskState | undefined {
  if (ts.runId < 0) return undefined;
  const origins = new Set([input]);
  for (const one of origins) { // also visits tasks added during the loop
    if (one.runId < ts.runId) continue;
    if (!one.isPure) return one;
    for (const origin of one.dependencies) origins.add(origin);
  }
  return undefined;
}

/**
 * Returns the existing results from which only pure tasks lead to the inputs of a task; or a refusal, if
 * another task would have to run again.
 */
export function sourcesOf(ts: TaskState): Set<TaskState> | CallRefusal {
  const sources = new Set<TaskState>();
  const missing = new Set([ts]);
  for (const one of missing) { // also visits tasks added during the loop
    if (one.lost !== null) return inputGone(ts, one.lost.key, "a scattered value can't be recomputed");
    for (const input of one.dependencies) {
      const changed = changedSince(ts, input);
      if (changed !== undefined) return inputGone(ts, changed.key, "its task is not pure, and has run again");
      if (hasValue(input)) sources.add(input);
      else if (input.state === State.ERRED) return inputGone(ts, input.key, "its task has failed");
      else if (input.isPure) missing.add(input);
      else return inputGone(ts, input.key, "its task is not pure, so it is not run again");
    }
  }
  return sources;
}

/** Returns the refusal for a task that needs the result of `input`, directly or not. */
export function inputGone(ts: TaskState, input: Key, why: string): CallRefusal {
  const reason = `the result of "${keyText(input)}" is gone, and ${why}. ${KEPT}`;
  return { code: "INPUTS_GONE", key: keyText(ts.key), reason };
}
