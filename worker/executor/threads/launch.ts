/**
 * Starts executor threads. A process that will run one worker can start them ahead: they load their modules
 * while it looks for its scheduler, and get their rules, which have its address in them, when they are taken.
 *
 * @module
 */

import { MessageChannel, type MessagePort, SHARE_ENV, Worker } from "node:worker_threads";
import { threadUrl } from "../../../internal/modules/import_module.ts";
import { mayLoadPackage, PACKAGE } from "../../../internal/modules/package_files.ts";
import { processMemoryLimit } from "../../../internal/process_limit.ts";
import { runtime } from "../../../internal/runtime.ts";
import type {} from "../guest/entry.ts"; // for `deno install`: see `internal/modules/package_files.ts`
import { LINE_BYTES } from "../channel/line.ts";
import type { ThreadData } from "../channel/packing.ts";
import { Slots } from "../channel/slots.ts";
import { heapMibOf, type TaskRules } from "../channel/task_rules.ts";

/** URL of the module that threads run. */
export const ENTRY: string = new URL("worker/executor/guest/entry.ts", PACKAGE).href;

/** A thread that was started, and what it shares with this one. */
export interface LaunchedThread {
  /** The thread. */
  readonly worker: Worker;
  /** This end of its channel. */
  readonly port: MessagePort;
  /** Memory of its `Line`. */
  readonly mail: SharedArrayBuffer;
  /** Where its tasks are. */
  readonly slots: Slots;
  /** Limit of its JavaScript heap in MiB. */
  readonly heapMib: number;
  /** `performance.now()` when it was started. */
  readonly startedAt: number;
}

/** Threads that were started ahead, and wait for their rules. */
const waiting = new Set<LaunchedThread>();

/** Returns a thread that runs tasks by these rules: one that waits, if it fits, or a new one. */
export function launchThread(entry: string, heapMib: number, rules: TaskRules): LaunchedThread {
  const [thread] = waiting;
  if (thread === undefined || entry !== ENTRY || thread.heapMib !== heapMib) {
    return start(entry, heapMib, rules);
  }
  waiting.delete(thread);
  thread.worker.postMessage(rules);
  return thread;
}

/** Starts threads for executors that follow. Disposing ends those that were not taken. */
export function startThreadsAhead(count: number, heapBytes: number): AsyncDisposable {
  const possible = mayLoadPackage() ? count : 0; // else the worker says what is missing
  for (let i = 0; i < possible; i++) {
    const thread = start(ENTRY, heapMibOf({ heapBytes }), undefined);
    waiting.add(thread);
    // One that can't load is left out. The thread in its place tells why.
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

function start(entry: string, heapMib: number, rules: TaskRules | undefined): LaunchedThread {
  const startedAt = performance.now();
  const { port1, port2 } = new MessageChannel();
  const slots = new Slots();
  const mail = new SharedArrayBuffer(LINE_BYTES);
  const workerData: ThreadData = {
    slots: slots.memory,
    port: port2,
    mail,
    processLimit: processMemoryLimit,
    program: runtime.mainModule,
    ...rules !== undefined && { rules },
  };
  const worker = new Worker(threadUrl(entry), {
    workerData,
    transferList: [port2],
    env: SHARE_ENV, // a copy would be made now, for which Deno asks on a terminal
    resourceLimits: { maxOldGenerationSizeMb: heapMib },
  });
  return { worker, port: port1, mail, slots, heapMib, startedAt };
}
