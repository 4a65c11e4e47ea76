/**
 * Lets a simulated role emulate another implementation, such as Python's, by translating its messages.
 *
 * @module
 */

import type { VirtualComm } from "./virtual_comm.ts";

/** Translates the messages that a role sends and receives. */
export interface Speech {
  /** Returns the message to send in place of `message`; undefined drops it. */
  says(comm: VirtualComm, message: unknown): unknown;
  /** Returns the message to pass to the shell in place of the received one; undefined drops it. */
  hears(comm: VirtualComm, message: unknown): unknown;
}
