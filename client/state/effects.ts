/**
 * Effects of a client's machine.
 *
 * @module
 */

import type { ClientStreamMessage } from "../../protocol/messages/streams/client_scheduler.ts";
import type { KeyState } from "./key_state.ts";

/** The result of a call of `handle`. */
export interface ClientEffects {
  /** The want of the last stimulus that made a Future; undefined if none did. */
  readonly wanted: KeyState | undefined;
  /** Messages to the scheduler, in order. Empty unless there was a `flush`. */
  readonly messages: readonly ClientStreamMessage[];
  /** Whether messages wait for a `flush`. */
  readonly isFlushDue: boolean;
  /** Keys whose task ended, in order; a key can occur twice. */
  readonly ended: readonly KeyState[];
  /** Keys that had a result, which is gone now or may have other holders; a key can occur twice. */
  readonly changed: readonly KeyState[];
  /** Failed tasks that the shell asks the scheduler to run again; the answer is a `retry-answer`. */
  readonly retrying: readonly KeyState[];
  /** Number of the last message that was made. */
  readonly last: number;
  /** Number of the last message that the scheduler has handled; `Infinity` if it tells no numbers. */
  readonly heard: number;
  /** As `heard`, but with Dask's own scheduler, the last message before a heartbeat that it has answered. */
  readonly answered: number;
  /** Time at which a `tick` is due, on the clock of `now`; `Infinity` if never. */
  readonly nextDeadline: number;
}
