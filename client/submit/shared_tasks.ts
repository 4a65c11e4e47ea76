/**
 * Checks calls that may share a task with an earlier call, because they are pure or have a user-chosen key.
 * The scheduler checks against the tasks that this client holds no Future of
 * (`scheduler/state/handlers/graph.ts` and `ignored_options.ts`).
 */

import { StringMap } from "../../internal/collections/string_map.ts";
import { DistributedError } from "../../internal/errors.ts";
import type { GraphAnnotations } from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { keyInUse } from "../../protocol/messages/types/keys.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { NamedFunctionBody } from "../functions/function_source.ts";
import { isSameData } from "../state/deep_equal.ts";
import type { KeyState } from "../state/key_state.ts";

const logger = getLogger("distributed.client");

/** What a client remembers of the tasks that later calls may share. */
export class SharedTasks {
  /** The options of the tasks that have any. */
  readonly #options = new WeakMap<KeyState, GraphAnnotations>();
  /** Hashes of the functions whose options were reported as ignored. */
  readonly #warned = new Set<string>();
  /** The definition of each key that was chosen on Dask's scheduler, also after its release. */
  readonly #onDask = new StringMap<Key, string>();

  /**
   * Refuses a call under a user-chosen key, if it could get the result of a different call.
   *
   * @param definition See {@linkcode KeyState.definition}.
   * @param held The client's state of the key, if it holds a Future of it.
   * @param isOnDask Whether the scheduler is Dask's. That one keeps a released task while others depend on
   * it, refuses nothing, and does not say which task a report is about. So a key can never change its call.
   * @throws {DistributedError} With code `"KEY_IN_USE"`.
   */
  claimKey(key: Key, definition: string, held: KeyState | undefined, isOnDask: boolean): void {
    if (held !== undefined && held.definition === undefined) {
      throw refusal(
        `this client holds a Future of the key "${key}" that it did not submit, so it can't compare the ` +
          "calls. Use that Future, or release it first",
      );
    }
    if (held !== undefined && held.definition !== definition) throw refusal(keyInUse(key));
    if (!isOnDask) return;
    if ((this.#onDask.get(key) ?? definition) !== definition) {
      throw refusal(
        `the key "${key}" was used for a different call, whose result Dask's Python scheduler could ` +
          "return for this one. Choose another key",
      );
    }
    this.#onDask.set(key, definition);
  }

  /**
   * Records the options of a task. Warns once for each function if they differ from those of the task that
   * the call shares, which stay in effect.
   *
   * @param before State of the key before this submit, if the client held it.
   * @param options Undefined if the call has none.
   */
  // hot: per pure task
  checkOptions(
    state: KeyState,
    before: KeyState | undefined,
    fn: NamedFunctionBody,
    options: GraphAnnotations | undefined,
  ): void {
    const first = before === undefined ? options : this.#options.get(before);
    if (first !== undefined) this.#options.set(state, first);
    if (first === options || this.#warned.has(fn.hash) || isSameData(first, options)) return;
    this.#warned.add(fn.hash);
    const retry = state.status === "error" ? "call retry() to run it again, or " : "";
    logger.warning(
      `Task "${state.key}" was submitted before with other options, which apply while Futures of the task ` +
        `are held. Either ${retry}release them, or make a separate task: without "pure", or with another key`,
    );
  }
}

function refusal(why: string): DistributedError {
  return new DistributedError("KEY_IN_USE", `Cannot submit the task: ${why}`);
}
