/**
 * What the state machine of a client is made with.
 *
 * @module
 */

import type { ClientId } from "../../protocol/messages/types/common.ts";

/** Options of the client's state machine. */
export interface ClientStateOptions {
  /** The id under which the client is registered with the scheduler. */
  readonly client: ClientId;
  /** Time between two heartbeats, in the unit of `now`. Each heartbeat also releases unused functions. */
  readonly heartbeat: number;
  /** Start time of the first heartbeat interval. */
  readonly now: number;
  /**
   * Whether the scheduler acknowledges messages by sequence number (`docs/wire.md`). Dask's does not: a
   * report about a released task, other than a cancellation, can then be mistaken for one about its
   * resubmission. Default: true.
   */
  readonly tellsNumbers?: boolean;
  /**
   * Whether the scheduler keeps this client's keys if the connection breaks. Messages are then retained until
   * they are acknowledged. Default: false.
   */
  readonly mayResume?: boolean;
  /** Whether invariants are checked after each call of `ClientState.handle`. Default: false. */
  readonly validate?: boolean;
}
