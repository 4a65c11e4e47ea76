/**
 * Keeps Deno from crashing at a breakpoint. Its `require` of an ES module can leave a wake-up pending for the
 * thread. Its inspector does not expect that, and panics the next time that it pauses the thread.
 */

import process from "node:process";
import { runtime } from "../js_runtime_compat.ts";

/**
 * Uses up such a wake-up, if a debugger may be attached. Starting a thread does that, because the caller
 * sleeps until the thread exists; it takes about 30 ms.
 */
export function guardDebugger(): void {
  if (runtime.name !== "Deno" || !runtime.may({ name: "sys", kind: "inspector" })) return;
  if (process.getBuiltinModule("node:inspector").url() === undefined) return;
  new Worker("data:text/javascript,", { type: "module" }).terminate();
}
