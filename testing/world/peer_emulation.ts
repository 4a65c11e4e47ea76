/** Lets a simulated role emulate another implementation, such as Python's, by translating its messages. */

import type { VirtualComm } from "./virtual_comm.ts";

/** Translates the messages that a simulated process sends and receives. */
export interface PeerEmulation {
  /** Returns the message to send in place of `message`; undefined drops it. */
  onSend(comm: VirtualComm, message: unknown): unknown;
  /** Returns the message that the simulated process gets in place of the received one; undefined drops it. */
  onReceive(comm: VirtualComm, message: unknown): unknown;
}
