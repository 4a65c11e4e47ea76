/**
 * Roles that speak otherwise than those of this package, such as Python's.
 *
 * @module
 */

import type { VirtualComm } from "./virtual_comm.ts";

/** What such a role says and hears in place of one of this package. */
export interface Speech {
  /** What leaves instead of a message; nothing if undefined. */
  says(comm: VirtualComm, message: unknown): unknown;
  /** What the shell gets instead of a message that arrived; nothing if undefined. */
  hears(comm: VirtualComm, message: unknown): unknown;
}
