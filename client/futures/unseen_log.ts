/**
 * Logs failures that the program never looked at. One mistake can fail thousands of tasks, so only the first
 * few of a kind are logged, and the others are counted.
 *
 * @module
 */

import { getLogger } from "../../config/logging.ts";
import type { Clock } from "../../internal/clock.ts";
import { keySplit } from "../../messages/key_split.ts";
import { keyText } from "../../protocol/keys.ts";
import { decodeError } from "../../protocol/remote_error.ts";
import type { KeyState } from "../state/key_state.ts";
import { taskError } from "./task_error.ts";

const logger = getLogger("distributed.client");

/** Failures of one kind that are logged in a period. */
const LOGGED_MAX = 5;
/** Milliseconds after which failures are logged again: in a long run, later ones may have another cause. */
const PERIOD_MS = 60_000;

/** The unseen failures of one client. It has no timer, which could keep the program running. */
export class UnseenLog {
  readonly #clock: Pick<Clock, "now">;
  /** Failures in this period by kind: the names of the task that raised the error, and of the error. */
  readonly #counts = new Map<string, number>();
  #periodEnd = -Infinity;

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** Logs a failed task, or counts it. */
  add({ key, exception, blame }: Pick<KeyState, "key" | "exception" | "blame">): void {
    const now = this.#clock.now();
    if (now >= this.#periodEnd) {
      this.flush();
      this.#periodEnd = now + PERIOD_MS;
    }
    const info = decodeError(exception);
    const kind = `"${keySplit(keyText(blame?.path[0] ?? key))}" with ${info.name}`;
    const count = (this.#counts.get(kind) ?? 0) + 1;
    this.#counts.set(kind, count);
    if (count <= LOGGED_MAX) {
      const { stack } = taskError(key, info, blame);
      logger.error(`Task "${keyText(key)}" failed, and the program never looked at its Future: ${stack}`);
    } else if (count === LOGGED_MAX + 1) {
      logger.error(`Further unseen failures of ${kind} are only counted for up to a minute`);
    }
  }

  /** Logs the counts, and resets them. */
  flush(): void {
    for (const [kind, count] of this.#counts) {
      if (count <= LOGGED_MAX) continue;
      logger.error(`Unseen failures that were not logged: ${count - LOGGED_MAX} of ${kind}`);
    }
    this.#counts.clear();
  }
}
