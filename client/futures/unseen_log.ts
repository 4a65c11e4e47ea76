/**
 * Logs failures that the program never looked at. One mistake can fail thousands of tasks, so only the first
 * few of a kind are logged, and the others are counted.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { keySplit } from "../../protocol/messages/types/key_split.ts";
import { keyText } from "../../protocol/msgpack/keys.ts";
import { decodeError } from "../../protocol/values/remote_error.ts";
import type { KeyState } from "../state/key_state.ts";
import { taskError } from "./task_error.ts";

const logger = getLogger("distributed.client");

/** Failures of one kind that are logged in a period. */
const LOGGED_MAX = 5;
/** Stacks that are told apart in a period. A recursive function can have another one for each failure. */
const PLACES_MAX = 20;
/** Milliseconds after which failures are logged again: in a long run, later ones may have another cause. */
const PERIOD_MS = 60_000;
/** A frame in a stack of JavaScript or of Python. */
const FRAME = /^ +(?:at|File) .*/gm;

/** The unseen failures of one client. It has no timer, which could keep the program running. */
export class UnseenLog {
  readonly #clock: Pick<Clock, "now">;
  /** Failures in this period by the name and the place of their error. The first one gives the title. */
  readonly #kinds = new Map<string, { readonly title: string; count: number }>();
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
    const title = `"${keySplit(keyText(blame?.path[0] ?? key))}" with ${info.name}`;
    // The name of a task says little: all functions without a name are "lambda".
    const place = `${info.name} ${info.stack?.match(FRAME)?.join() ?? title}`;
    const id = this.#kinds.size < PLACES_MAX || this.#kinds.has(place) ? place : title;
    const kind = this.#kinds.get(id) ?? { title, count: 0 };
    this.#kinds.set(id, kind);
    const count = ++kind.count;
    if (count <= LOGGED_MAX) {
      const { stack } = taskError(key, info, blame);
      logger.error(`Task "${keyText(key)}" failed, and the program never looked at its Future: ${stack}`);
    } else if (count === LOGGED_MAX + 1) {
      logger.error(`Further unseen failures of ${kind.title} are only counted for up to a minute`);
    }
  }

  /** Logs the counts, and resets them. */
  flush(): void {
    for (const { title, count } of this.#kinds.values()) {
      if (count <= LOGGED_MAX) continue;
      logger.error(`Unseen failures that were not logged: ${count - LOGGED_MAX} of ${title}`);
    }
    this.#kinds.clear();
  }
}
