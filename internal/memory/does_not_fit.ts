/**
 * The error of a task that would get its worker killed for lack of memory.
 *
 * @module
 */

import { marked } from "../errors.ts";
import { bytesText } from "../units.ts";

/**
 * Returns a `RangeError` with the code `"INPUTS_TOO_LARGE"`.
 *
 * @param need A clause that gives the sizes.
 * @param limit The worker's memory limit in bytes.
 */
export function doesNotFit(key: string, need: string, limit: number): RangeError {
  const message = `Task "${key}" does not fit in a worker with a memory limit of ${bytesText(limit)}: ` +
    `${need}. Split the data among more tasks, or start workers with a higher --memory-limit`;
  return marked(new RangeError(message), "INPUTS_TOO_LARGE");
}
