/**
 * Warns if a task is submitted under an existing key with a different function, arguments or options, which
 * are then ignored.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { GraphAnnotations } from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { FunctionHash } from "../../protocol/messages/types/field_validators.ts";
import type { NamedFunctionBody } from "../functions/function_source.ts";
import type { KeyState } from "../state/key_state.ts";
import { isSameData } from "../state/deep_equal.ts";

const logger = getLogger("distributed.client");

/** Function, arguments and options of a task. */
export interface Definition {
  /** Hash of the task's function. */
  readonly hash: FunctionHash;
  /** Hash of the arguments, if the user chose the key. Otherwise the key itself contains that hash. */
  readonly token: string | undefined;
  /** The task's options. */
  readonly annotations: GraphAnnotations;
}

/** The definitions of a client's tasks that have options or a user-chosen key. */
export class KnownTasks {
  readonly #definitions = new WeakMap<KeyState, Definition>();
  /** Whether no definition was recorded, so that nothing needs to be compared. */
  isEmpty = true;
  /** The warnings already logged, by function and kind. */
  readonly #warned = new Set<string>();

  /**
   * Records the definition of a key, and warns if it differs from an earlier one: the first definition
   * applies as long as a client needs the key.
   *
   * @param before State of the key before this submit, if it was known.
   * @param hasOptions Whether the task has options or a user-chosen key.
   */
  check(
    state: KeyState,
    before: KeyState | undefined,
    fn: NamedFunctionBody,
    definition: Definition,
    hasOptions: boolean,
  ): void { // hot: per task
    if (before === undefined) {
      if (hasOptions) this.#definitions.set(state, definition);
      this.isEmpty &&= !hasOptions;
      return;
    }
    const known = this.#definitions.get(before);
    if (known === undefined && !hasOptions) return;
    if (known !== undefined) this.#definitions.set(state, known);
    if (known !== undefined && (known.token !== definition.token || known.hash !== definition.hash)) {
      this.#warn(fn, state, "another function or other arguments");
    } else if (!isSameData(known?.annotations ?? {}, definition.annotations)) {
      this.#warn(fn, state, "other options");
    }
  }

  #warn(fn: NamedFunctionBody, { key, status }: KeyState, what: string): void {
    const kind = `${fn.hash} ${what}`;
    if (this.#warned.has(kind)) return;
    this.#warned.add(kind);
    const cure = status === "error" ? "call retry() to run it again, or release them" : "release them";
    logger.warning(
      `Task "${key}" was submitted before with ${what}, and that earlier definition applies while ` +
        `Futures of the task are held. Either ${cure}, or ` +
        `make a separate task with another key or client.with({ pure: false })`,
    );
  }
}
