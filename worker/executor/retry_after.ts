/** Implements `currentTask().retryAfter`: checks the wait that a server asks for, and tells the scheduler. */

import { outOfRange, wrongArgument } from "../../internal/errors.ts";
import { requestedWaitMs, retryAfterMs } from "../../internal/retry_after.ts";
import { RETRY_AFTER_SECONDS_MAX } from "../../protocol/messages/types/task_limit.ts";
import type { TaskChannel } from "../../runtime/task_client_interface.ts";
import type { CurrentTask } from "./current_task.ts";

/** Maximum number of characters of a malformed value in the warning. */
const SHOWN_MAX = 100;

/**
 * Passes a wait on, and returns it in milliseconds.
 *
 * @param channel Undefined for a task that the program replays.
 * @throws {TypeError | RangeError} See {@linkcode CurrentTask.retryAfter}.
 */
export function passOnWait(
  given: Parameters<CurrentTask["retryAfter"]>[0],
  channel: TaskChannel | undefined,
): number {
  const milliseconds = waitOf(given ?? "");
  const seconds = milliseconds / 1000;
  if (seconds > RETRY_AFTER_SECONDS_MAX) {
    throw outOfRange(
      `The server asks to wait ${Math.ceil(seconds)} s, and retryAfter waits at most ` +
        `${RETRY_AFTER_SECONDS_MAX} s. Run the job again later; with the option "cache" it resumes`,
    );
  }
  if (seconds > 0) channel?.send({ op: "retry-after", seconds });
  return milliseconds;
}

function waitOf(given: Pick<Response, "headers"> | string): number {
  if (given === "") return 0;
  if (typeof given !== "string" && typeof given.headers?.get !== "function") {
    throw wrongArgument(
      'retryAfter takes a Response, or the value of its header Retry-After as a string, such as "30" for ' +
        `30 seconds. It got a value of the type ${typeof given}`,
    );
  }
  const milliseconds = typeof given === "string"
    ? retryAfterMs(given.trim())
    : requestedWaitMs(given.headers);
  if (!Number.isNaN(milliseconds)) return milliseconds;
  const value = typeof given === "string" ? given : given.headers.get("retry-after") ?? "";
  const shown = JSON.stringify(value.slice(0, SHOWN_MAX));
  // deno-lint-ignore no-console -- the console of a task writes to the worker's log and the job's record
  console.warn(`The Retry-After value ${shown} is ignored, because it is neither seconds nor an HTTP date`);
  return 0;
}
