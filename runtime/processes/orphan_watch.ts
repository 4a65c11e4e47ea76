/**
 * Kills this process after its parent has exited, even if the main thread hangs and does not notice that
 * stdin has closed.
 */

import { moduleUrl } from "../modules/import_module.ts";

/**
 * `POLL_MS` is the time between checks of the parent. `GRACE_MS` is the time that the main thread then gets
 * to exit by itself before SIGKILL. Both are in milliseconds.
 */
const [POLL_MS, GRACE_MS] = [1000, 5000];

/**
 * Source of the watchdog thread. It is a string, so that the thread needs no read permission. `node:process`
 * is imported lazily, because that takes as long as starting the thread.
 */
const SOURCE = `
const parent = Deno.ppid;
setInterval(async () => {
  if (Deno.ppid === parent) return;
  const { kill, pid } = await import("node:process");
  setTimeout(() => kill(pid, "SIGKILL"), ${GRACE_MS});
}, ${POLL_MS});`;

/**
 * Starts the watchdog thread. Does nothing on Windows, where the parent's exit can't be detected this way.
 */
export function endWithParent(): void {
  if (Deno.build.os === "windows") return;
  const thread = new Worker(moduleUrl(SOURCE), { type: "module" });
  // Ignore errors in the watchdog thread. Left unhandled, they would end this process.
  thread.addEventListener("error", (event) => event.preventDefault());
}
