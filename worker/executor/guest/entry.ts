/**
 * Entry of an executor thread. Started by `threads/launch.ts`, also from a remote URL, with no permissions
 * but the worker's.
 *
 * Tasks may do anything in here: replace globals, remove listeners, leave timers behind. So this folder holds
 * on to the functions of the platform that it needs before the first task runs, speaks to the main thread
 * over a channel of its own, and leaves the built-ins of the language to {@linkcode Builtins}.
 *
 * @module
 */

import process from "node:process";
import { clearInterval, setInterval } from "node:timers";
import { getHeapStatistics } from "node:v8";
import { parentPort, workerData } from "node:worker_threads";
import { noteDropped } from "../../../internal/v8/shared_memory.ts";
import { beginTasks } from "./begin.ts";
import { Line } from "../channel/line.ts";
import { noteProgram } from "./loading/locked_ranges.ts";
import {
  movedWith,
  shared,
  type ThreadCommand,
  type ThreadData,
  type ThreadReport,
  transferList,
} from "../channel/packing.ts";
import { Slots } from "../channel/slots.ts";
import type { TaskRules } from "../channel/task_rules.ts";

const data = workerData as ThreadData | null;
const port = data?.port;
const memory = data?.slots;
const mail = data?.mail;
const processLimit = data?.processLimit;
if (!data || port === undefined || memory === undefined || mail === undefined) {
  throw new Error("Cannot start an executor thread by itself: a worker starts it");
}
const rules = data.rules ?? await new Promise<TaskRules>((resolve) => parentPort?.once("message", resolve));
noteProgram(data.program ?? "");
delete data.program;
delete data.port;
delete data.slots;
delete data.rules;
delete data.mail;
delete data.processLimit;

const line = new Line<ThreadReport, ThreadCommand>(port, mail, false);
const post = (report: ThreadReport): void => {
  if (report.op === "outcomes") line.post(report, transferList(report.bytes));
  else line.post(report, report.op === "link" ? movedWith(report.message) : []);
};

/** How often a thread that waits for a promise looks whether its heap was full. */
const HEAP_CHECK_MS = 250;
const heapLimit = getHeapStatistics().heap_size_limit;
let heapTimer: ReturnType<typeof setInterval> | undefined;
let isAwaiting = false;

/**
 * A full heap in a microtask ends the asynchronous function at once, without an error: its promise never
 * settles. But Deno has raised the limit to get so far, and that shows.
 */
function checkHeap(): void {
  if (!isAwaiting) { // cleared here, so that short tasks do not make a timer each
    clearInterval(heapTimer);
    heapTimer = undefined;
  } else if (getHeapStatistics().heap_size_limit > heapLimit) {
    post({ op: "out-of-memory" });
    end();
  }
}

function onAwait(is: boolean): void {
  isAwaiting = is;
  if (is) heapTimer ??= setInterval(checkHeap, HEAP_CHECK_MS);
}

/** A frame is the worker's as soon as it is reported. */
function toShared(frame: Uint8Array): ArrayBufferLike {
  const buffer = shared(frame);
  if (buffer !== frame.buffer) noteDropped(frame.byteLength); // else it was counted when it came
  return buffer;
}

/** What an actor returns has one reader. So it is moved, and that reader needs no copy. */
const large = rules.keepsState ? (frame: Uint8Array) => frame.slice().buffer : toShared;

// Threads of Node have no such name, which modules for Web Workers use.
Object.defineProperty(globalThis, "self", { value: globalThis, writable: true, configurable: true });

/** The folder is the whole worker's: it finds its certificates there. Node refuses this in threads, too. */
Deno.chdir = () => {
  throw new Deno.errors.NotSupported(
    "Cannot change the current folder in a task, as it is that of its worker and of all other tasks: use absolute paths, " +
      'or processes ("distributed.worker.executor")',
  );
};

const close = globalThis.close.bind(globalThis);
const dispatch = globalThis.dispatchEvent.bind(globalThis);
const emit = process.emit.bind(process);

/**
 * Does what `process.exit` does, except that Deno waits in there, in a loop, for the end of the thread. If
 * the thread is terminated at that moment, it stays in that loop for ever, and keeps a core busy.
 */
function exit(): void {
  try {
    emit("exit", 0);
    dispatch(new Event("unload"));
  } finally { // listeners of tasks may throw
    close();
  }
}

/** Milliseconds for V8 to stop a thread that has ended. `exit` says why there must be a limit. */
const END_MS = 1000;
const now = performance.now.bind(performance);

/**
 * Returns `end` as a function that waits until V8 stops the thread. Deno only asks for that, and forgets it
 * if the module that is being imported gets to its end before: the task would go on as if nothing happened.
 */
function final<A extends unknown[], R>(end: (...args: A) => R): (...args: A) => R {
  return (...args) => {
    const result = end(...args);
    for (const until = now() + END_MS; now() < until;);
    return result;
  };
}

Deno.exit = final(Deno.exit);
globalThis.close = final(close);

const slots = new Slots(memory);
const { handle, end } = beginTasks({
  slots,
  rules,
  processLimit,
  post,
  sharesResults: !rules.keepsState,
  large,
  largeArgument: toShared,
  exit,
  onAwait,
});
line.listen(handle);
void slots.onClosing(end);
if (rules.sampling !== undefined) {
  const { sampleStacks } = await import("./guards/stack_sampler.ts"); // most threads never need the inspector
  sampleStacks(rules.sampling, (stacks) => post({ op: "stacks", stacks }));
}
post({ op: "ready", timeOrigin: performance.timeOrigin });
