/**
 * How a worker of Python's differs from those of this package: it runs Dask's tasks, turns graphs into rows,
 * and is asked for its tasks one by one.
 */

import type { FunctionHash, Key } from "../../../../protocol/messages/types/field_validators.ts";
import { isRecord } from "../../../../protocol/messages/types/field_validators.ts";
import { Pickled } from "../../../../protocol/msgpack/serialized.ts";
import type { Serialized } from "../../../../protocol/msgpack/serialized.ts";
import type { StateName } from "../../../../worker/state/task_state.ts";
import { readTask, rowsOfGraphs } from "./python_graphs.ts";
import { isBatch } from "../../../../testing/world/trace_format.ts";
import type { Setting } from "../setting.ts";
import { checkFields, readByPython, type StreamMessage } from "./python_emulation.ts";
import type { VirtualComm } from "../../../../testing/world/virtual_comm.ts";
import { check } from "../../../../testing/world/world.ts";
import type { PeerEmulation } from "../../../../testing/world/simulated_process.ts";

/** Messages that Python's workers do not have. */
const OURS: readonly string[] = ["keep-alive", "worker-threads", "fetch-failed", "check-data"];
/** Stands for the function of a Python task, of which its shell is told nothing. */
const FUNCTION = "python" as FunctionHash;
/** Mean seconds in which a worker turns graphs into rows. */
const GRAPH_SECONDS = 0.02;

/** Translates the messages that a Python worker sends and receives. */
export class PythonWorkerEmulation implements PeerEmulation {
  readonly #setting: Setting;
  /** State of a task in its machine. */
  readonly #stateOf: (key: Key) => StateName | undefined;

  constructor(setting: Setting, stateOf: (key: Key) => StateName | undefined) {
    this.#setting = setting;
    this.#stateOf = stateOf;
  }

  onSend(_comm: VirtualComm, message: unknown): unknown {
    if (isBatch(message)) {
      const batch = (message as readonly StreamMessage[]).flatMap(toScheduler);
      return batch.length > 0 ? batch : undefined;
    }
    if (!isRecord(message) || message["op"] !== "register-worker") return readByPython(message);
    const versions = { host: {}, packages: { distributed: "2026.8.0" } };
    return { ...message, extra: {}, versions };
  }

  onReceive(comm: VirtualComm, message: unknown): unknown {
    if (isBatch(message)) {
      return (message as readonly StreamMessage[]).flatMap((one) => this.#fromScheduler(comm, one));
    }
    if (!isRecord(message) || message["op"] !== "run") return readByPython(message);
    this.#run(comm, message["args"] as Serialized);
    return undefined;
  }

  #fromScheduler(comm: VirtualComm, message: StreamMessage): readonly StreamMessage[] {
    checkFields("worker", message);
    if (message.op === "compute-task") return [withOurSpec(message)];
    if (message.op !== "steal-request") return [message];
    const { key, stimulus_id } = message as unknown as { readonly key: Key; readonly stimulus_id: string };
    const state = this.#stateOf(key);
    if (state !== "executing") return [{ op: "recall-tasks", keys: [key], stimulus_id }];
    this.#setting.world.schedule(0, () => {
      comm.write([{ op: "steal-response", key, state, stimulus_id }]).catch(() => {});
    });
    return [];
  }

  /** Turns graphs into rows; fails now and then. */
  #run(comm: VirtualComm, args: Serialized): void {
    const { world, profile, catalogue, isPeaceful } = this.#setting;
    const fails = !isPeaceful && world.random.chance(profile.graphFailures);
    world.schedule(world.delay(GRAPH_SECONDS), () => {
      if (comm.closed || comm.role.isDead) return;
      const reply = fails
        ? { status: "error", exception_text: "RuntimeError('out of memory')" }
        : { status: "OK", result: rowsOfGraphs(args, catalogue) };
      comm.write(reply).catch(() => {});
    });
  }
}

/** Returns the message that a Python worker sends in place of one from its shell. */
function toScheduler(message: StreamMessage): readonly StreamMessage[] {
  const { op } = message;
  if (OURS.includes(op)) return [];
  if (op === "task-finished") {
    const { result: _, ...finished } = message;
    return [finished as StreamMessage];
  }
  if (op !== "reschedule" || message["run_id"] === undefined) return [message];
  return [{ op: "steal-response", key: message["key"], state: "ready", stimulus_id: message["stimulus_id"] }];
}

/** A task that the shell understands, in place of a pickle. */
function withOurSpec(message: StreamMessage): StreamMessage {
  const { key, run_spec: spec, who_has: whoHas } = message as { [name: string]: unknown };
  check(spec instanceof Pickled, () => `A Python worker is to run "${key}", which is no task of Python`);
  const task = readTask(spec.header["pickled-obj"]);
  check(task.key === key, () => `A Python worker is to run "${task.key}" as "${key}"`);
  const known = Object.keys(whoHas as object).sort();
  check(task.dependencies.toSorted().join() === known.join(), () => {
    return `"${key}" takes ${task.dependencies.join()}, and a Python worker is told where ${known.join()} are`;
  });
  const references = task.dependencies.map((dependency, i) => [dependency, i]);
  return { ...message, run_spec: [FUNCTION, new Uint8Array(), references] } as StreamMessage;
}
