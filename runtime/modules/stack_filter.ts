/** Removes this package's frames from stack traces, as they are of no use to the author of a task. */

import { PACKAGE } from "./package_files.ts";

/** Paths of the code that calls tasks. A stack trace is cut at the first frame in one of them. */
const CALLERS: readonly string[] = ["worker/executor/guest/", "testing/", "launcher/replay."].map((path) =>
  new URL(path, PACKAGE).href
);
/** Folders of this package's code that tasks may call. Their frames are filtered out. */
const OWN_FOLDERS: readonly string[] = ["internal/", "protocol/", "runtime/", "worker/"].map((folder) =>
  new URL(folder, PACKAGE).href
);

/** Removes this package's frames, and all frames below the call of the task. */
export function withoutOwnFrames(stack: string): string {
  const lines = stack.split("\n");
  const end = lines.findIndex((line) => isFrame(line) && CALLERS.some((path) => line.includes(path)));
  return lines.slice(0, end < 0 ? lines.length : end)
    .filter((line) => !isFrame(line) || !OWN_FOLDERS.some((folder) => line.includes(folder)))
    .join("\n");
}

/** Removes all frames. For errors that this package raises itself, which no line of the task caused. */
export function withoutFrames(stack: string): string {
  return stack.split("\n").filter((line) => !isFrame(line)).join("\n");
}

function isFrame(line: string): boolean {
  return /^\s+at /.test(line);
}
