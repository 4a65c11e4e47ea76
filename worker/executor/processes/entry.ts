/**
 * Entry point of a task process. `task_process.ts` starts it, possibly from a remote URL, with only the
 * tasks' permissions.
 *
 * Tasks run in the main thread, or in the thread that `sandbox_entry.ts` starts. The process communicates
 * with the worker over stdin and stdout. So tasks see an empty stdin, and their stdout is redirected to
 * stderr.
 */

import process from "node:process";
import { processLedger } from "../../../runtime/memory/ledger.ts";
import { hideStorage, hideWorkerGlobals } from "../guest/program_globals.ts";
import { startTaskLoop } from "../guest/setup.ts";
import { ThreadGovernor } from "../guest/memory/thread_governor.ts";
import { Slots } from "../channel/slots.ts";
import { KeptFrames } from "./frame_cache.ts";
import type { EntryArguments } from "./launch.ts";
import { commandFrom, encodeReport } from "./ipc_messages.ts";
import { type Piece, writeIpcMessage } from "./ipc_framing.ts";
import { startRelay } from "./control_thread.ts";
import { revokeStartPermissions } from "./start_permissions.ts";

const { stdin, stdout, stderr } = Deno;
const writeSync = stdout.writeSync.bind(stdout);
stdin.close();
stdout.write = stderr.write.bind(stderr);
stdout.writeSync = stderr.writeSync.bind(stderr);
Object.defineProperty(stdout, "writable", { get: () => stderr.writable });
Object.defineProperty(process, "stdout", { get: () => process.stderr });

hideStorage();
hideWorkerGlobals();

// Ignore termination signals. A terminal or supervisor signals the whole process group, so the worker gets
// the signal too, and decides what to do.
Deno.addSignalListener("SIGINT", () => {});
if (Deno.build.os !== "windows") {
  Deno.addSignalListener("SIGTERM", () => {});
  Deno.addSignalListener("SIGHUP", () => {});
}

const { settings, memoryBytes, ...forStart } = JSON.parse(Deno.args[0] ?? "") as EntryArguments;
revokeStartPermissions(forStart);
const slots = new Slots();
const frames = new KeptFrames();
const limit = memoryBytes || Infinity;
processLedger.publish({ limit, pauseBytes: limit, killBytes: limit });
const governor = new ThreadGovernor(processLedger, 1, slots);
const lock = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
const post = (report: Parameters<typeof encodeReport>[0]): void => {
  writeIpcMessage(writeSync, lock, encodeReport(report));
};

const asIs = (frame: Piece) => frame;
const exit = process.exit.bind(process, 0);
const { handle } = startTaskLoop<Piece>({ slots, settings, governor, post, large: asIs, sliced: asIs, exit });
startRelay({ states: slots.states, stops: slots.stops, lock, memoryBytes }, (data) => {
  // Report readiness only once the relay thread reads the worker's messages. Otherwise the worker would count
  // the relay's start-up as a task's run time.
  if (data === "reading") return post({ op: "ready", timeOrigin: performance.timeOrigin });
  try {
    handle(commandFrom(data, frames));
  } catch (error) { // otherwise the command's tasks would be lost silently
    post({
      op: "unusable",
      reason: `internal error in the task loop: ${String(error)}`,
      functionHash: undefined,
    });
  }
});
