/**
 * Starts executor threads. A worker's process or a local cluster can pre-start them, so that they load their
 * modules while the worker connects to its scheduler. They get their settings, which include the worker's
 * address, when an executor claims them.
 */

import { MessageChannel, type MessagePort, SHARE_ENV, Worker } from "node:worker_threads";
import { threadUrl } from "../../../runtime/modules/import_module.ts";
import { mayLoadPackage, packageModule } from "../../../runtime/modules/package_files.ts";
import { processLedger } from "../../../runtime/memory/ledger.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import type {} from "../guest/entry.ts"; // for `deno install`: see `runtime/modules/package_files.ts`
import { CHANNEL_BYTES } from "../channel/thread_channel.ts";
import type { ThreadData } from "../channel/messages.ts";
import { Slots } from "../channel/slots.ts";
import { heapMibOf, type TaskSettings } from "../task_settings.ts";

/** URL of the module that threads run. */
export const ENTRY: string = packageModule("worker/executor/guest/entry.ts");

/** A started thread, with its communication channels. */
export interface LaunchedThread {
  /** The thread. */
  readonly worker: Worker;
  /** The main thread's port to the thread. */
  readonly port: MessagePort;
  /** The port on which the thread waits for its settings. */
  readonly settings: MessagePort;
  /** Shared memory of the thread's `ThreadChannel`. */
  readonly mailboxes: SharedArrayBuffer;
  /** The thread's shared task table. */
  readonly slots: Slots;
  /** Limit of its JavaScript heap in MiB. */
  readonly heapMib: number;
  /** `performance.now()` when it was started. */
  readonly startedAt: number;
}

/** Pre-started threads that wait for their settings. */
const waiting = new Set<LaunchedThread>();

/** Returns a thread that runs tasks with these settings: a matching pre-started thread, or else a new one. */
export function launchThread(entry: string, heapMib: number, settings: TaskSettings): LaunchedThread {
  const [first] = waiting;
  const thread = entry === ENTRY && first?.heapMib === heapMib ? first : start(entry, heapMib);
  waiting.delete(thread);
  thread.settings.postMessage(settings);
  return thread;
}

/** Pre-starts threads for later executors. Disposing terminates those that were not claimed. */
export function startThreadsAhead(count: number, heapBytes: number): AsyncDisposable {
  const possible = mayLoadPackage() ? count : 0; // otherwise the worker reports the missing permission
  for (let i = 0; i < possible; i++) {
    const thread = start(ENTRY, heapMibOf({ heapBytes }));
    waiting.add(thread);
    // Drop a thread that fails to load. The thread started in its place will report the error.
    const forget = () => waiting.delete(thread) && thread.port.close();
    thread.worker.on("error", forget).on("exit", forget);
  }
  return { [Symbol.asyncDispose]: endWaiting };
}

async function endWaiting(): Promise<void> {
  const unused = [...waiting];
  waiting.clear();
  for (const { port } of unused) port.close();
  await Promise.all(unused.map(({ worker }) => worker.terminate()));
}

function start(entry: string, heapMib: number): LaunchedThread {
  const startedAt = performance.now();
  const { port1, port2 } = new MessageChannel();
  const settings = new MessageChannel();
  const slots = new Slots();
  const mailboxes = new SharedArrayBuffer(CHANNEL_BYTES);
  const ledger = processLedger.forThread();
  const workerData: ThreadData = {
    slots: slots.memory,
    port: port2,
    mailboxes,
    ledger,
    program: runtime.mainModule,
    settings: settings.port2,
  };
  const worker = new Worker(threadUrl(entry), {
    workerData,
    transferList: [port2, settings.port2],
    env: SHARE_ENV, // copying the environment would make Deno prompt for permission
    resourceLimits: { maxOldGenerationSizeMb: heapMib, maxYoungGenerationSizeMb: youngMibOf(heapMib) },
  });
  worker.on("exit", () => {
    settings.port1.close();
    processLedger.settle(ledger);
  });
  return { worker, port: port1, settings: settings.port1, mailboxes, slots, heapMib, startedAt };
}

/** V8's default of 96 MiB suits a large heap, but beside a small one it would be a third of all garbage. */
function youngMibOf(heapMib: number): number {
  return heapMib < 512 ? 24 : heapMib < 1024 ? 48 : 96;
}
