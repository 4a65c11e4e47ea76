/**
 * Entry of a process that runs tasks. Started by `task_process.ts`, also from a remote URL, with the
 * permissions of the tasks and no others.
 *
 * Tasks run in the main thread, or in that of `sandbox_entry.ts`. The process speaks over stdin and stdout;
 * what tasks read there is empty, and what they write goes to stderr.
 *
 * @module
 */

import process from "node:process";
import { beginTasks } from "../guest/begin.ts";
import { Slots } from "../channel/slots.ts";
import { KeptFrames } from "./kept_frames.ts";
import type { EntryArguments } from "./launch.ts";
import { commandFrom, reportParcel } from "./messages.ts";
import { writeParcel } from "./parcel.ts";
import { PipedGarbage } from "./piped_garbage.ts";
import { startRelay } from "./relay.ts";
import { giveUp } from "./start_permissions.ts";

const { stdin, stdout, stderr } = Deno;
const writeSync = stdout.writeSync.bind(stdout);
stdin.close();
stdout.write = stderr.write.bind(stderr);
stdout.writeSync = stderr.writeSync.bind(stderr);
Object.defineProperty(stdout, "writable", { get: () => stderr.writable });
Object.defineProperty(process, "stdout", { get: () => process.stderr });

// Deno keeps these on disk, and asks for no permission.
for (const name of ["localStorage", "sessionStorage", "caches", "location"]) {
  Reflect.deleteProperty(globalThis, name);
}

// A terminal or a supervisor sends these to all processes. The worker gets them, too, and says what to do.
Deno.addSignalListener("SIGINT", () => {});
if (Deno.build.os !== "windows") {
  Deno.addSignalListener("SIGTERM", () => {});
  Deno.addSignalListener("SIGHUP", () => {});
}

const { rules, memoryBytes, ...forStart } = JSON.parse(Deno.args[0] ?? "") as EntryArguments;
giveUp(forStart);
const slots = new Slots();
const frames = new KeptFrames();
const garbage = new PipedGarbage(memoryBytes);
const lock = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
const post = (report: Parameters<typeof reportParcel>[0]): void => {
  writeParcel(writeSync, lock, reportParcel(report));
  if (report.op === "outcomes") garbage.afterTasks();
};

const exit = process.exit.bind(process, 0);
const { handle } = beginTasks({ slots, rules, post, large: (frame) => frame, exit });
startRelay({ states: slots.states, stops: slots.stops, lock, memoryBytes }, (data) => {
  // Not sooner: the worker would take the start of the relay for the time of a task.
  if (data === "reading") return post({ op: "ready", timeOrigin: performance.timeOrigin });
  try {
    garbage.add(data);
    handle(commandFrom(data, frames));
  } catch (error) { // else its tasks would be forgotten
    post({ op: "unusable", reason: `its own code failed: ${String(error)}`, functionHash: undefined });
  }
});
