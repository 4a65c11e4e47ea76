/**
 * What the state machine of a client is made with.
 *
 * @module
 */

import type { ClientId } from "../../protocol/messages/types/common.ts";

/** Options of a machine. */
export interface ClientStateOptions {
  /** The name under which the client is registered with the scheduler. */
  readonly client: ClientId;
  /**
   * Time between two heartbeats, in the unit of `now`. With a heartbeat, unused function bodies are released.
   */
  readonly heartbeat: number;
  /** Start of the first interval. */
  readonly now: number;
  /**
   * Whether the scheduler says which messages it has handled (`docs/wire.md`). Python's does not: then news
   * of a task that was given up can be taken for news of the same task that was submitted again, unless it
   * is that of a cancellation. Default: true.
   */
  readonly tellsNumbers?: boolean;
  /**
   * Whether the scheduler keeps what this client wants if the link breaks: then messages are remembered until
   * they were handled. Default: false.
   */
  readonly mayResume?: boolean;
  /** Whether invariants are checked after each call of `ClientState.handle`. Default: false. */
  readonly validate?: boolean;
}
