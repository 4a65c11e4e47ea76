/** The error of tasks with the option `rerun: false`, which schedulers and workers both raise. */

import { keyText } from "../../msgpack/canonical_keys.ts";
import type { Key } from "./field_validators.ts";

/** The error's code. */
export const NOT_RERUN_CODE = "NOT_RERUN";

/** A task that may not rerun would have to start a second time. */
export class NotRerun extends Error {
  /** Class name. */
  override readonly name = "NotRerun";
  /** Stable error code. */
  readonly code = NOT_RERUN_CODE;
  /** Key of the task. */
  readonly key: Key;

  /** @param what What is known about the first start, as a clause. */
  constructor(key: Key, what: string) {
    super(
      `Task "${keyText(key)}" is not started again, because it has the option "rerun: false": ${what}. ` +
        "Check whether it took effect before you submit it anew",
    );
    this.stack = `${this.name}: ${this.message}`; // the frames would say nothing about the task
    this.key = key;
  }
}
