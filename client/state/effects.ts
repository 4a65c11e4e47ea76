/** The effects of the client's state machine. */

import type { ClientStreamMessage } from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { KeyState } from "./key_state.ts";

/** The result of a call of `handle`. */
export interface ClientEffects {
  /** The key reference of the last stimulus that created a Future; undefined if none did. */
  readonly wanted: KeyState | undefined;
  /** Messages to the scheduler, in order. Empty unless there was a `flush`. */
  readonly messages: readonly ClientStreamMessage[];
  /** Whether messages wait for a `flush`. */
  readonly isFlushDue: boolean;
  /** Keys whose task ended, in order; a key can occur twice. */
  readonly ended: readonly KeyState[];
  /** Keys whose result was lost or may have different holders now; a key can occur twice. */
  readonly changed: readonly KeyState[];
  /**
   * Failed tasks that the session must ask the scheduler to retry; the reply comes back as `retry-answer`.
   */
  readonly retrying: readonly KeyState[];
  /** Sequence number of the last message that was created. */
  readonly last: number;
  /**
   * Sequence number of the last acknowledged message; `Infinity` if the scheduler sends no acknowledgements.
   */
  readonly acked: number;
  /**
   * Sequence number of the last message that the scheduler is known to have handled. It equals `acked`,
   * except with Dask's scheduler, where it is the last message sent before a heartbeat that was answered, and
   * with a journal, where it is the last message whose commit has ended.
   */
  readonly answered: number;
  /** Time at which a `tick` is due, on the clock of `now`; `Infinity` if never. */
  readonly nextDeadline: number;
}
