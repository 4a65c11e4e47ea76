/**
 * Ends this process after the one that started it, even if the main thread hangs and does not see the end of
 * its stdin.
 *
 * @module
 */

import { moduleUrl } from "../../internal/modules/import_module.ts";

/** Milliseconds between two looks, and until a main thread that sees nothing is taken for hanging. */
const [LOOK_MS, GRACE_MS] = [1000, 5000];

/**
 * What runs in the thread. It is a text, so that the thread needs no permission to read a module. To import
 * `node:process` takes as long as to start the thread, so that is left until it is needed.
 */
const SOURCE = `
const parent = Deno.ppid;
setInterval(async () => {
  if (Deno.ppid === parent) return;
  const { kill, pid } = await import("node:process");
  setTimeout(() => kill(pid, "SIGKILL"), ${GRACE_MS});
}, ${LOOK_MS});`;

/** Starts the thread that watches. Windows does not tell when a parent ends. */
export function endWithParent(): void {
  if (Deno.build.os === "windows") return;
  const thread = new Worker(moduleUrl(SOURCE), { type: "module" });
  thread.addEventListener("error", (event) => event.preventDefault()); // else this process would end
}
