/**
 * Stacks without the frames of this package, which say nothing to the author of a task.
 *
 * @module
 */

import { PACKAGE } from "../modules/package_files.ts";

/** Frames from here on belong to what runs tasks. */
const INSIDE: readonly string[] = ["worker/executor/guest/", "testing/"].map((folder) =>
  new URL(folder, PACKAGE).href
);
/** What runs beside tasks in a worker. */
const OWN: readonly string[] = ["internal/", "protocol/", "worker/"].map((folder) =>
  new URL(folder, PACKAGE).href
);

/** Leaves out frames of this package, and all that called it to run the task. */
export function withoutOwnFrames(stack: string): string {
  const lines = stack.split("\n");
  const end = lines.findIndex((line) => isFrame(line) && INSIDE.some((folder) => line.includes(folder)));
  return lines.slice(0, end < 0 ? lines.length : end)
    .filter((line) => !isFrame(line) || !OWN.some((folder) => line.includes(folder)))
    .join("\n");
}

/**
 * Leaves out all frames: of errors that this package raises itself, which no line of the task is to blame
 * for.
 */
export function withoutFrames(stack: string): string {
  return stack.split("\n").filter((line) => !isFrame(line)).join("\n");
}

function isFrame(line: string): boolean {
  return /^\s+at /.test(line);
}
