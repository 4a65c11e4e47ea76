/**
 * Makes the global object of a task thread look like that of a program. Libraries test for the globals of a
 * Web Worker, and take their browser code path if they find them.
 */

import process from "node:process";

/** Globals that Deno defines in threads, but not in programs. */
const WORKER_GLOBALS = [
  "DedicatedWorkerGlobalScope",
  "WorkerGlobalScope",
  "WorkerLocation",
  "WorkerNavigator",
  "importScripts",
  "onmessage",
  "postMessage",
];

/** Removes the signs of a Web Worker from this thread. Call it before the first task runs. */
export function hideWorkerGlobals(): void {
  for (const name of WORKER_GLOBALS) Reflect.deleteProperty(globalThis, name);
  // In a program, `location` is declared but undefined. In a thread it is the URL of the entry module. The
  // main thread of a task process keeps its `--location`, which Deno does not let code remove.
  Reflect.defineProperty(globalThis, "location", {
    value: undefined,
    writable: true,
    enumerable: false,
    configurable: true,
  });
  // Libraries also test `self.constructor.name`.
  if (!("Window" in globalThis)) Object.setPrototypeOf(globalThis, EventTarget.prototype);
  // `process.send` tells a library that it has a parent process. In a thread it only throws.
  for (const name of ["send", "disconnect"]) Reflect.deleteProperty(process, name);
}

/** Removes the storage APIs, because Deno lets code keep data on disk through them without any permission. */
export function hideStorage(): void {
  for (const name of ["localStorage", "sessionStorage", "caches"]) Reflect.deleteProperty(globalThis, name);
}
