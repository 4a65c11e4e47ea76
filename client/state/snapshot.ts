/**
 * What a client's state machine shows of itself.
 *
 * @module
 */

import type { FunctionHash, Key } from "../../protocol/messages/types/common.ts";
import type { FutureStatus } from "./key_state.ts";

/** A copy of the client's state, for inspection. */
export interface ClientSnapshot {
  /** The keys that the client holds, in the order of their requests. */
  readonly keys: readonly { readonly key: Key; readonly status: FutureStatus; readonly futures: number }[];
  /**
   * The functions that the scheduler stores for this client, with the number of key references that use each.
   */
  readonly functions: ReadonlyMap<FunctionHash, number>;
  /** Number of messages that wait for a `flush`. */
  readonly waiting: number;
}
