/**
 * What a client's state machine shows of itself.
 *
 * @module
 */

import type { FunctionHash, Key } from "../../protocol/messages/types/common.ts";
import type { FutureStatus } from "./key_state.ts";

/** A copy of a machine's state. */
export interface ClientSnapshot {
  /** Wanted keys, in the order of their requests. */
  readonly keys: readonly { readonly key: Key; readonly status: FutureStatus; readonly futures: number }[];
  /**
   * Function bodies that the scheduler keeps for this client, with the number of wanted keys that need each.
   */
  readonly functions: ReadonlyMap<FunctionHash, number>;
  /** Number of messages that wait for a `flush`. */
  readonly waiting: number;
}
