/**
 * Benchmarks the scheduler's state machine without I/O: tasks per second with 10 and 1,000 workers, the cost
 * per task in a graph of a million, and the memory per task.
 *
 * `deno task bench core [--tasks N]`
 */

import { getHeapStatistics } from "node:v8";
import { wholeNumber } from "../cli/flags/flags.ts";
import { Config } from "../runtime/config/config.ts";
import {
  clientStreamParts,
  parseClientStreamMessage,
  type TaskRow,
  type UpdateGraph,
} from "../protocol/messages/streams/client_to_scheduler.ts";
import type {
  Address,
  ClientId,
  FunctionHash,
  Key,
  RawMessage,
} from "../protocol/messages/types/field_validators.ts";
import type { TaskFinished } from "../protocol/messages/streams/worker_to_scheduler.ts";
import { schedulerSettings } from "../scheduler/driver/options.ts";
import { standardState } from "../scheduler/driver/create_state_machine.ts";
import type { SchedulerState } from "../scheduler/state/scheduler_state.ts";
import type { ClientMessage, SchedulerStimulus, WorkerMessages } from "../scheduler/state/model/stimulus.ts";
import { toolFlags } from "../tools/common/flags.ts";
import { printLine } from "../tools/common/run.ts";

const CLIENT = "client" as ClientId;
/**
 * Time at which the workers join and the graphs arrive. With a gap between the two, the workers would time
 * out.
 */
const START = 2000;
const BYTES = new Uint8Array(16);

const [encoder, decoder, scratch] = [new TextEncoder(), new TextDecoder(), new Uint8Array(100)];

/**
 * Returns a key as a flat string, like one decoded from a message; V8 would copy a concatenated string on its
 * first lookup. All keys share one buffer, so that garbage collection of buffers is not counted as the
 * scheduler's time.
 */
function keyOf(name: string, i: number): Key {
  const { written } = encoder.encodeInto(`${name}-${i}`, scratch);
  return decoder.decode(scratch.subarray(0, written)) as Key;
}

/** Returns a graph of `count` tasks in chains of length `chain`. */
function graphOf(name: string, count: number, chain: number): UpdateGraph {
  const tasks: TaskRow[] = [];
  for (let i = 0; i < count; i++) {
    const inputs: TaskRow[2] = i % chain > 0 ? [[keyOf(name, i - 1), 0]] : [];
    tasks.push([keyOf(name, i), BYTES, inputs]);
  }
  return {
    op: "update-graph",
    groups: [{ function: "f" as FunctionHash, tasks }],
    functions: [["f" as FunctionHash, BYTES]],
    annotations: {},
    fifo_timeout: 0.1,
  };
}

function finished(key: Key, run_id: number): TaskFinished {
  return {
    op: "task-finished",
    status: "OK",
    key,
    run_id,
    nbytes: 28,
    type: BYTES,
    typename: "number",
    metadata: {},
    thread: 1,
    startstops: [{ action: "compute", start: 1, stop: 1.00001 }],
    stimulus_id: "task-finished-1",
  };
}

/** Returns a scheduler's state machine with the default settings and extensions, and `workers` workers. */
function schedulerWith(workers: number): SchedulerState {
  const scheduler = standardState({ ...schedulerSettings({}, new Config()).state, taskMemory: Infinity });
  const stimuli: SchedulerStimulus[] = [{ op: "add-client", ask: 0, client: CLIENT }];
  for (let i = 0; i < workers; i++) {
    const address = `tls://10.0.${i >> 8}.${i & 255}:8788` as Address;
    const worker = { address, status: "running", nthreads: 2, name: address, memory_limit: null } as const;
    stimuli.push({ op: "add-worker", ask: 1 + i, worker });
  }
  scheduler.handle(stimuli, START);
  return scheduler;
}

/**
 * Returns the CPU time of this thread in seconds, which other load on the machine does not affect. Falls back
 * to wall time outside Linux.
 */
function processorTime(): number {
  if (Deno.build.os !== "linux") return performance.now() / 1000;
  return Number(Deno.readTextFileSync("/proc/thread-self/schedstat").split(" ")[0]) / 1e9;
}

/** The scheduler's CPU time for a graph, in seconds. */
export interface Cost {
  /** Mean time per task. */
  readonly task: number;
  /** The longest time for which the event loop was blocked while the graph arrived. */
  readonly longestTurn: number;
}

/**
 * The tasks assigned to a simulated worker. It does not keep the messages, just as a real scheduler does not:
 * the garbage collector would copy them, and that would be measured.
 */
interface Assigned {
  readonly keys: Key[];
  readonly runs: number[];
}

/** Returns `task-finished` messages for the assigned tasks, worker by worker, until there are about 1,000. */
function answers(assigned: Map<Address, Assigned>): WorkerMessages[] {
  const stimuli: WorkerMessages[] = [];
  let count = 0;
  for (const [worker, { keys, runs }] of assigned) {
    if (count > 1000) break;
    const messages = keys.map((key, i) => finished(key, runs[i] ?? -1));
    count += messages.length;
    if (messages.length > 0) stimuli.push({ op: "worker-messages", worker, messages });
    assigned.delete(worker);
  }
  return stimuli;
}

/** Submits, runs and releases a graph. The time of the simulated workers is not counted. */
function live(scheduler: SchedulerState, name: string, count: number, chain: number): Cost {
  const assigned = new Map<Address, Assigned>();
  let [seconds, longestTurn, done, now] = [0, 0, 0, START];
  const handle = (stimuli: readonly SchedulerStimulus[]): void => {
    for (const [worker, commands] of scheduler.handle(stimuli, now += 1e-5).toWorker) {
      let tasks = assigned.get(worker);
      if (tasks === undefined) assigned.set(worker, tasks = { keys: [], runs: [] });
      for (const command of commands) {
        if (command.op !== "compute-task") continue;
        tasks.keys.push(command.key);
        tasks.runs.push(command.run_id);
      }
    }
  };
  /**
   * Passes a client's message to the state machine as the real scheduler does: split into parts and parsed.
   */
  const receive = (message: object): void => {
    const raw = message as RawMessage;
    let start = processorTime();
    for (const part of clientStreamParts(raw) ?? [raw]) {
      const parsed = part === undefined ? undefined : parseClientStreamMessage(part);
      if (parsed !== undefined) {
        handle([{ op: "client-messages", client: CLIENT, messages: [parsed as ClientMessage] }]);
      }
      const end = processorTime();
      longestTurn = Math.max(longestTurn, end - start);
      seconds += end - start;
      start = end;
    }
  };
  receive(graphOf(name, count, chain));
  const arrival = longestTurn;
  while (assigned.size > 0) {
    const stimuli = answers(assigned);
    for (const { messages } of stimuli) done += messages.length;
    const start = processorTime();
    for (const stimulus of stimuli) handle([stimulus]);
    seconds += processorTime() - start;
  }
  const keys = Array.from({ length: count }, (_, i) => keyOf(name, i));
  receive({ op: "client-releases-keys", keys });
  if (done !== count) throw new Error(`${done} of ${count} tasks ran`);
  return { task: seconds / count, longestTurn: arrival };
}

/** Returns the bytes that a task takes while it waits in the queue. */
function bytesOfTask(collectGarbage: () => void): number {
  const count = 100_000;
  const scheduler = schedulerWith(0);
  collectGarbage();
  const before = getHeapStatistics().used_heap_size;
  const messages = [graphOf("queued", count, 1)];
  scheduler.handle([{ op: "client-messages", client: CLIENT, messages }], START);
  messages.pop(); // leaves only the tasks in memory
  collectGarbage();
  const bytes = (getHeapStatistics().used_heap_size - before) / count;
  if (scheduler.view.tasks.queuedCount !== count) {
    throw new Error(`${scheduler.view.tasks.queuedCount} of ${count} tasks wait`);
  }
  return bytes;
}

/** A scheduler's state machine with simulated workers, warmed up so that V8 has optimized its code. */
export class WarmScheduler {
  readonly #state: SchedulerState;
  readonly #chain: number;
  #graphs = 0;

  /** Creates the state machine, and runs `warmUp` graphs with chains of length `chain`. */
  constructor(workers: number, chain: number, warmUp = 10) {
    this.#state = schedulerWith(workers);
    this.#chain = chain;
    this.small(warmUp);
  }

  /** Runs one graph, and returns its cost. */
  graph(tasks: number): Cost {
    return live(this.#state, `graph-${this.#graphs++}`, tasks, this.#chain);
  }

  /** Runs `graphs` graphs of 10,000 tasks, and returns the mean seconds per task. */
  small(graphs: number): number {
    let seconds = 0;
    for (let i = 0; i < graphs; i++) seconds += this.graph(10_000).task / graphs;
    return seconds;
  }
}

function main(): void {
  const { text } = toolFlags(Deno.args, {
    tasks: { type: "string", value: "N", help: "Tasks of the largest graph [1000000]" },
  });
  const most = wholeNumber("tasks", text["tasks"] ?? "1000000", 10_000, 10_000_000);
  for (const workers of [10, 1000]) {
    for (const [kind, chain] of [["independent tasks", 1], ["tasks in chains of ten", 10]] as const) {
      const scheduler = new WarmScheduler(workers, chain);
      // Run the same number of tasks in both cases, so that both pay their share of garbage collection.
      const small = scheduler.small(Math.max(Math.round(most / 10_000), 20));
      const large = scheduler.graph(most);
      printLine(
        `${workers} workers, ${kind}: ${Math.round(1 / small)} tasks/s in graphs of 10000, ` +
          `${Math.round(1 / large.task)} in one of ${most}; a task costs ${
            (large.task / small).toFixed(2)
          } ` +
          `times as much there, and the longest turn while it arrives is ${
            Math.round(1000 * large.longestTurn)
          } ms`,
      );
    }
  }
  const { gc } = globalThis as { gc?: () => void };
  if (gc !== undefined) printLine(`A queued task takes ${Math.round(bytesOfTask(gc))} bytes`);
}

if (import.meta.main) main();
