/** The interface through which the client's other folders create tasks and Futures. */

import type { GraphAnnotations, TaskRow } from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { KeyState, Siblings } from "../state/key_state.ts";
import type { Announce, FunctionBody } from "../state/stimulus.ts";
import type { Future, FutureOwner } from "./future.ts";

/** The keys that one client holds. `session/session_tasks.ts` implements it. */
export interface TaskRegistry extends FutureOwner {
  /** Returns the state of a key that the client holds a Future of. */
  get(key: Key): KeyState | undefined;
  /**
   * Registers a Future of a task that takes the results of `inputs`, and that `canceller` may cancel. The
   * message is sent at the end of the event-loop turn.
   */
  submit(
    fn: FunctionBody,
    row: TaskRow,
    annotations: GraphAnnotations,
    inputs?: readonly KeyState[],
    canceller?: AbortSignal,
  ): KeyState;
  /**
   * Registers a Future of a key that may already be on the cluster; {@linkcode KeyState.ended} shows whether
   * its task has ended.
   */
  desire(key: Key, canceller?: AbortSignal): KeyState;
  /** Registers a Future of a value that is being uploaded to the scheduler. */
  expect(key: Key): KeyState;
  /** Registers a Future of a value that was stored on workers, and informs the scheduler. */
  announce(value: Omit<Announce, "op">): KeyState;
  /**
   * Returns a Future of `state`. With `siblings`, the task runs to its end unless the program waits for it.
   */
  future<T>(state: KeyState, siblings?: Siblings): Future<T>;
  /** Releases one reference to each of `states`, for which no Future was created. */
  release(states: readonly KeyState[]): void;
  /** Cancels the given Futures, each with its own reason, but not other Futures of the same keys. */
  abort(keyRefs: ReadonlyMap<KeyState, string>): void;
}
