/** The failure of a task for which its worker's disk has no room. The scheduler moves such a task. */

import { DistributedError, messageOf } from "../../../internal/errors.ts";

const MESSAGE_START = "The disk of worker";

/** A task's temporary files or its result do not fit in the local directory of its worker. */
export class DiskFullError extends DistributedError {
  /** @param reason What did not fit. */
  constructor(worker: string, reason: string, options?: ErrorOptions) {
    super(
      "DISK_FULL",
      `${MESSAGE_START} ${worker} is full: ${reason}. Free space in its --local-directory, raise ` +
        `distributed.worker.memory.max-spill, or add workers`,
      options,
    );
  }
}

/** Matches ENOSPC and EDQUOT, as Deno, Node's API and native libraries word them on Unix and Windows. */
const NO_SPACE = /no space left on device|quota exceeded|not enough space on the disk/i;

/** Explains the error of a write to the worker's local directory; undefined if that is not full. */
export function diskFullFrom(cause: unknown, worker: string): DiskFullError | undefined {
  if (cause instanceof DiskFullError) return cause;
  const reason = messageOf(cause);
  return NO_SPACE.test(reason) ? new DiskFullError(worker, reason, { cause }) : undefined;
}

/** Whether the `exception_text` of a failed task is that of a {@linkcode DiskFullError}. */
export function isDiskFull(exceptionText: unknown): boolean {
  // The name alone would also match a class of the user.
  return typeof exceptionText === "string" && exceptionText.startsWith(`DiskFullError("${MESSAGE_START} `);
}
