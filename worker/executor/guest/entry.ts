/**
 * Entry point of an executor thread. `threads/launch.ts` starts it, possibly from a remote URL, with the
 * worker's permissions.
 *
 * Tasks may do anything in this thread: replace globals, remove listeners, or leave timers running. So the
 * code in this folder captures the platform functions that it needs before the first task runs, uses a
 * private channel to the main thread, and relies on {@linkcode Builtins} to restore the language's built-ins.
 */

import process from "node:process";
import { clearInterval, setInterval } from "node:timers";
import { getHeapStatistics } from "node:v8";
import { workerData } from "node:worker_threads";
import { Ledger } from "../../../runtime/memory/ledger.ts";
import { hideWorkerGlobals } from "./program_globals.ts";
import { startTaskLoop } from "./setup.ts";
import { ThreadGovernor } from "./memory/thread_governor.ts";
import { ThreadChannel } from "../channel/thread_channel.ts";
import { MODULE_CHECKS, SHARED_MODULE_CHECKS } from "./guards/cancellation_checks.ts";
import { checkModulesWith } from "./modules/module_checks.ts";
import { noteProgram } from "./modules/lock_file_imports.ts";
import { movedWith, type ThreadCommand, type ThreadData, type ThreadReport } from "../channel/messages.ts";
import { shared, transferList } from "../channel/batch_format.ts";
import { Slots } from "../channel/slots.ts";
import type { TaskSettings } from "../task_settings.ts";

const data = workerData as ThreadData | null;
const port = data?.port;
const memory = data?.slots;
const mailboxes = data?.mailboxes;
const ledger = new Ledger(data?.ledger);
if (!data || port === undefined || memory === undefined || mailboxes === undefined) {
  throw new Error("This module can't be run directly: it is the entry point of a worker's executor threads");
}
const settings = await new Promise<TaskSettings>((resolve) => data.settings?.once("message", resolve));
data.settings?.close();
noteProgram(data.program ?? "");
delete data.program;
delete data.port;
delete data.slots;
delete data.settings;
delete data.mailboxes;
delete data.ledger;

const channel = new ThreadChannel<ThreadReport, ThreadCommand>(port, mailboxes, false);
const post = (report: ThreadReport): void => {
  if (report.op === "outcomes") channel.post(report, transferList(report.bytes));
  else channel.post(report, report.op === "proxy" ? movedWith(report.message) : []);
};

/** Milliseconds between checks for a heap overflow while asynchronous tasks are pending. */
const HEAP_CHECK_MS = 250;
const heapLimit = getHeapStatistics().heap_size_limit;
let heapTimer: ReturnType<typeof setInterval> | undefined;
let isAwaiting = false;

/**
 * Detects a heap overflow in a microtask. Such an overflow silently aborts the async function, whose promise
 * then never settles. The only sign of it is that Deno has raised the heap limit in order to continue.
 */
function checkHeap(): void {
  if (!isAwaiting) { // the timer is cleared lazily, so that short tasks don't each create one
    clearInterval(heapTimer);
    heapTimer = undefined;
  } else if (getHeapStatistics().heap_size_limit > heapLimit) {
    post({ op: "out-of-memory" });
    end();
  }
}

function onAwait(is: boolean): void {
  isAwaiting = is;
  if (is) heapTimer ??= setInterval(checkHeap, HEAP_CHECK_MS).unref();
}

/**
 * Converts a large frame of a result for sending. An actor's result has only one reader, so it is
 * transferred, not shared, which saves the reader a copy.
 */
const large = settings.keepsState ? (frame: Uint8Array) => frame.slice().buffer : shared;

hideWorkerGlobals();
// Define the global `self`: modules written for Web Workers use it, and Node's threads lack it.
Object.defineProperty(globalThis, "self", { value: globalThis, writable: true, configurable: true });

/**
 * Tasks must not change the working directory: the whole process shares it, and the worker's certificate
 * paths depend on it. Node also refuses `chdir` in threads.
 */
Deno.chdir = () => {
  throw new Deno.errors.NotSupported(
    "Cannot change the working directory in a task, as the worker and all other tasks share it: use absolute paths, " +
      'or processes ("distributed.worker.executor")',
  );
};

const close = globalThis.close.bind(globalThis);
const dispatch = globalThis.dispatchEvent.bind(globalThis);
const emit = process.emit.bind(process);

/**
 * Like `process.exit`, but without Deno's busy-wait for the thread to end. A thread that is terminated during
 * that wait spins forever, and keeps a core busy.
 */
function exit(): void {
  try {
    emit("exit", 0);
    dispatch(new Event("unload"));
  } finally { // listeners added by tasks may throw
    close();
  }
}

/**
 * Maximum milliseconds to busy-wait for V8 to stop an exiting thread. Without a limit, a thread that is
 * terminated during the wait would spin forever.
 */
const END_MS = 1000;
const now = performance.now.bind(performance);

/**
 * Wraps an exit function so that it busy-waits until V8 stops the thread. Deno only requests the stop, and
 * drops the request if a module being imported finishes first. The task would then continue as if it had not
 * exited.
 */
function waitingForStop<A extends unknown[], R>(end: (...args: A) => R): (...args: A) => R {
  return (...args) => {
    const result = end(...args);
    for (const until = now() + END_MS; now() < until;);
    return result;
  };
}

Deno.exit = waitingForStop(Deno.exit);
globalThis.close = waitingForStop(close);

if (settings.loopChecks) checkModulesWith(settings.tasksPerThread > 1 ? SHARED_MODULE_CHECKS : MODULE_CHECKS);

const slots = new Slots(memory);
const { handle, end } = startTaskLoop({
  slots,
  settings,
  governor: new ThreadGovernor(ledger, settings.nthreads, slots),
  post,
  sharesResults: !settings.keepsState,
  large,
  largeArgument: shared,
  exit,
  onAwait,
});
channel.listen(handle);
void slots.onClosing(end);
if (settings.sampling !== undefined) {
  const { sampleStacks } = await import("./profiling/stack_sampler.ts");
  sampleStacks(settings.sampling, (stacks) => post({ op: "stacks", stacks }));
}
post({ op: "ready", timeOrigin: performance.timeOrigin });
