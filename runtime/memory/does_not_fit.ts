/** The error of a task or value that would get its worker killed for lack of memory. */

import { marked } from "../../internal/errors.ts";
import { bytesText } from "../../internal/units.ts";

/**
 * Returns a `RangeError` with the code `"INPUTS_TOO_LARGE"`.
 *
 * @param subject Names the task or value.
 * @param need A clause that gives the sizes.
 * @param limit The worker's memory limit in bytes.
 */
export function doesNotFit(subject: string, need: string, limit: number): RangeError {
  const message = `${subject} does not fit in a worker with a memory limit of ${bytesText(limit)}: ` +
    `${need}. Split the data into smaller parts, or start workers with a higher --memory-limit`;
  return marked(new RangeError(message), "INPUTS_TOO_LARGE");
}
