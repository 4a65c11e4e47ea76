/**
 * Logs task failures that user code never observed. One bug can fail thousands of tasks, so only the first
 * few of each kind are logged, and the rest are counted.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { StringSet } from "../../internal/collections/string_map.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { keySplit } from "../../protocol/messages/types/key_split.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import { decodeError } from "../../protocol/values/errors/remote_error.ts";
import type { KeyState } from "../state/key_state.ts";
import { taskError } from "./task_error.ts";

const logger = getLogger("distributed.client");

/** Maximum number of failures of one kind that are logged per period. */
const LOGGED_MAX = 5;
/**
 * Maximum number of distinct stack traces that are tracked per period. A recursive function can have a
 * different stack trace for each failure.
 */
const PLACES_MAX = 20;
/**
 * Length of a rate-limiting period in milliseconds. Logging resumes in the next period, because later
 * failures may have another cause.
 */
const PERIOD_MS = 60_000;
/** Maximum number of tasks for which the log remembers that their errors need no further line. */
const CAUSES_MAX = 10_000;
/** Matches a frame of a JavaScript or Python stack trace. */
const FRAME = /^ +(?:at|File) .*/gm;

/** The unobserved failures of one client. It uses no timer, which could keep the process alive. */
export class UnobservedFailureLog {
  readonly #clock: Pick<Clock, "now">;
  /** Failure counts in this period, by error name and stack. The first failure provides the title. */
  readonly #kinds = new Map<string, { readonly title: string; count: number }>();
  #periodEnd = -Infinity;
  /** The errors that the program has received, and the number of unobserved failures that repeat one. */
  readonly #received = new Set<string>();
  #repeats = 0;
  /** Keys of the tasks whose errors were logged or received. Their dependents fail with the same errors. */
  readonly #causes = new StringSet<Key>();

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** Records that the program has received the error of a task. Equal errors are then only counted. */
  noteReceived({ exception }: Pick<KeyState, "exception">): void {
    this.#received.add(textOf(decodeError(exception)));
  }

  /** Records that a task has just failed. If it raised the error itself, the error is a new one. */
  noteFailure(state: Pick<KeyState, "key" | "blame">): void {
    if (causeOf(state) === state.key) this.#causes.delete(state.key);
  }

  /** Logs no more tasks that fail with the error of this task. */
  skipCause(state: Pick<KeyState, "key" | "blame">): void {
    if (this.#causes.size >= CAUSES_MAX) this.#causes.clear();
    this.#causes.add(causeOf(state));
  }

  /** Logs a failed task, or counts it, once for all tasks with the same cause. */
  add(
    { key, exception, blame, mapIndex }: Pick<KeyState, "key" | "exception" | "blame"> & {
      readonly mapIndex?: number;
    },
  ): void {
    const cause = causeOf({ key, blame });
    if (this.#causes.has(cause)) return;
    this.skipCause({ key, blame });
    const now = this.#clock.now();
    if (now >= this.#periodEnd) {
      this.flush();
      this.#periodEnd = now + PERIOD_MS;
    }
    const info = decodeError(exception);
    if (this.#received.has(textOf(info))) {
      this.#repeats++;
      return;
    }
    const title = `"${keySplit(keyText(cause))}" with ${info.name}`;
    // Group by stack, not by task name: all anonymous functions are named "lambda".
    const place = `${info.name} ${info.stack?.match(FRAME)?.join() ?? title}`;
    const id = this.#kinds.size < PLACES_MAX || this.#kinds.has(place) ? place : title;
    const kind = this.#kinds.get(id) ?? { title, count: 0 };
    this.#kinds.set(id, kind);
    const count = ++kind.count;
    if (count <= LOGGED_MAX) {
      const { stack } = taskError(key, info, blame, mapIndex);
      logger.error(`Task "${keyText(key)}" failed, and the program never checked its Future: ${stack}`);
    } else if (count === LOGGED_MAX + 1) {
      logger.error(
        `Further unobserved failures of ${kind.title} are counted instead of logged, for up to a minute`,
      );
    }
  }

  /** Logs the counts, and resets them. */
  flush(): void {
    for (const { title, count } of this.#kinds.values()) {
      if (count <= LOGGED_MAX) continue;
      logger.error(`Unobserved failures that were not logged: ${count - LOGGED_MAX} of ${title}`);
    }
    this.#kinds.clear();
    if (this.#repeats === 0) return;
    logger.warning(
      `Further tasks failed with an error that the program has already received: ${this.#repeats}`,
    );
    this.#repeats = 0;
  }
}

/** Returns the key of the task that raised a task's error. */
function causeOf({ key, blame }: Pick<KeyState, "key" | "blame">): Key {
  return blame?.path[0] ?? key;
}

function textOf({ name, message }: { readonly name: string; readonly message: string }): string {
  return `${name}: ${message}`;
}
