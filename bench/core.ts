/**
 * The scheduler's state machine alone: how many tasks a second, with few and many workers, whether a task
 * costs more among a million, and what memory it takes.
 *
 * `deno task bench core [--tasks N]`
 *
 * @module
 */

import { getHeapStatistics } from "node:v8";
import { wholeNumber } from "../cli/flags.ts";
import { Config } from "../runtime/config/config.ts";
import {
  clientStreamParts,
  parseClientStreamMessage,
  type TaskRow,
  type UpdateGraph,
} from "../protocol/messages/streams/client_scheduler.ts";
import type { Address, ClientId, FunctionHash, Key, RawMessage } from "../protocol/messages/types/common.ts";
import type { TaskFinished } from "../protocol/messages/streams/worker_scheduler.ts";
import { schedulerSettings } from "../scheduler/driver/options.ts";
import { standardState } from "../scheduler/driver/standard_state.ts";
import type { SchedulerState } from "../scheduler/state/scheduler_state.ts";
import type { ClientMessage, SchedulerStimulus, WorkerMessages } from "../scheduler/state/model/stimulus.ts";
import { toolFlags } from "../tools/flags.ts";
import { say } from "../tools/run.ts";

const CLIENT = "client" as ClientId;
/** Time at which workers join and graphs begin. If they lay apart, the workers would count as silent. */
const START = 2000;
const BYTES = new Uint8Array(16);

const [encoder, decoder, scratch] = [new TextEncoder(), new TextDecoder(), new Uint8Array(100)];

/**
 * A key as messages bring it. One that was just put together would be copied when it is first looked up. One
 * buffer serves for all, so that collecting buffers does not count as the scheduler's time.
 */
function keyOf(name: string, i: number): Key {
  const { written } = encoder.encodeInto(`${name}-${i}`, scratch);
  return decoder.decode(scratch.subarray(0, written)) as Key;
}

/** Tasks of one submit, in chains: each task needs the one before it in its chain. */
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

/** Returns the machine of a scheduler with all defaults, and with its extensions. */
function schedulerWith(workers: number): SchedulerState {
  const scheduler = standardState(schedulerSettings({}, new Config()).state);
  const stimuli: SchedulerStimulus[] = [{ op: "add-client", ask: 0, client: CLIENT }];
  for (let i = 0; i < workers; i++) {
    const address = `tls://10.0.${i >> 8}.${i & 255}:8788` as Address;
    const worker = { address, status: "running", nthreads: 2, name: address, memory_limit: null } as const;
    stimuli.push({ op: "add-worker", ask: 1 + i, worker });
  }
  scheduler.handle(stimuli, START);
  return scheduler;
}

/** Seconds of processor time that this thread had so far; other work on the machine does not count. */
function processorTime(): number {
  if (Deno.build.os !== "linux") return performance.now() / 1000;
  return Number(Deno.readTextFileSync("/proc/thread-self/schedstat").split(" ")[0]) / 1e9;
}

/** What the scheduler took for the tasks of a graph, in seconds. */
export interface Cost {
  /** For one task. */
  readonly task: number;
  /** The longest time without a pause for others, while the graph arrived. */
  readonly longestTurn: number;
}

/**
 * What a simulated worker was told to run. It keeps no messages, as a scheduler keeps none that it has sent:
 * the collector would have to copy them, and that would count.
 */
interface Told {
  readonly keys: Key[];
  readonly runs: number[];
}

/** Lets workers end their tasks, one worker after the other, until there are a thousand messages. */
function answers(told: Map<Address, Told>): WorkerMessages[] {
  const stimuli: WorkerMessages[] = [];
  let count = 0;
  for (const [worker, { keys, runs }] of told) {
    if (count > 1000) break;
    const messages = keys.map((key, i) => finished(key, runs[i] ?? -1));
    count += messages.length;
    if (messages.length > 0) stimuli.push({ op: "worker-messages", worker, messages });
    told.delete(worker);
  }
  return stimuli;
}

/** Takes tasks through their whole life. What the simulated workers do does not count. */
function live(scheduler: SchedulerState, name: string, count: number, chain: number): Cost {
  const told = new Map<Address, Told>();
  let [seconds, longestTurn, done, now] = [0, 0, 0, START];
  const handle = (stimuli: readonly SchedulerStimulus[]): void => {
    for (const [worker, commands] of scheduler.handle(stimuli, now += 1e-5).toWorker) {
      let tasks = told.get(worker);
      if (tasks === undefined) told.set(worker, tasks = { keys: [], runs: [] });
      for (const command of commands) {
        if (command.op !== "compute-task") continue;
        tasks.keys.push(command.key);
        tasks.runs.push(command.run_id);
      }
    }
  };
  /** Hands over a message as the shell does: in parts, each parsed. */
  const hear = (message: object): void => {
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
  hear(graphOf(name, count, chain));
  const arrival = longestTurn;
  while (told.size > 0) {
    const stimuli = answers(told);
    for (const { messages } of stimuli) done += messages.length;
    const start = processorTime();
    for (const stimulus of stimuli) handle([stimulus]);
    seconds += processorTime() - start;
  }
  const keys = Array.from({ length: count }, (_, i) => keyOf(name, i));
  hear({ op: "client-releases-keys", keys });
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
  messages.pop(); // the tasks alone remain
  collectGarbage();
  const bytes = (getHeapStatistics().used_heap_size - before) / count;
  if (scheduler.queuedCount !== count) throw new Error(`${scheduler.queuedCount} of ${count} tasks wait`);
  return bytes;
}

/** A scheduler whose code is compiled, with simulated workers. */
export class WarmScheduler {
  readonly #state: SchedulerState;
  readonly #chain: number;
  #graphs = 0;

  /** Takes graphs with chains of this length through a new scheduler. */
  constructor(workers: number, chain: number, warmUp = 10) {
    this.#state = schedulerWith(workers);
    this.#chain = chain;
    this.small(warmUp);
  }

  /** Returns what one graph costs. */
  graph(tasks: number): Cost {
    return live(this.#state, `graph-${this.#graphs++}`, tasks, this.#chain);
  }

  /** Returns the mean seconds of a task in so many graphs of 10,000. */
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
      // As many tasks either way, so that both pay their share of garbage collection.
      const small = scheduler.small(Math.max(Math.round(most / 10_000), 20));
      const large = scheduler.graph(most);
      say(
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
  if (gc !== undefined) say(`A queued task takes ${Math.round(bytesOfTask(gc))} bytes`);
}

if (import.meta.main) main();
