/**
 * Warnings about what a submit asks for and does not get, because its key is known already.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { GraphAnnotations } from "../../protocol/messages/streams/client_scheduler.ts";
import type { FunctionHash } from "../../protocol/messages/types/common.ts";
import type { NamedFunctionBody } from "../functions/function_source.ts";
import type { KeyState } from "../state/key_state.ts";
import { isSameData } from "../state/same_data.ts";

const logger = getLogger("distributed.client");

/** Function, arguments and options of a task. */
export interface Definition {
  /** Its function. */
  readonly hash: FunctionHash;
  /** Token of its arguments, if the program chose the key; else the key has it. */
  readonly token: string | undefined;
  /** Its options. */
  readonly annotations: GraphAnnotations;
}

/** The tasks of a client that have options, or a key that the program chose. */
export class KnownTasks {
  readonly #definitions = new WeakMap<KeyState, Definition>();
  /** Whether there are none, so that nothing needs to be compared. */
  isEmpty = true;
  /** Kinds of warnings that were given, by function. */
  readonly #told = new Set<string>();

  /**
   * Notes what a key was submitted with, and warns if it was known with something else: the first submit
   * counts as long as a client needs the key.
   *
   * @param before State of the key before this submit, if it was known.
   * @param hasOptions Whether the task has options, or a key that the program chose.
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
    if (this.#told.has(kind)) return;
    this.#told.add(kind);
    const cure = status === "error" ? "run it again by retry(), release them" : "release them";
    logger.warning(
      `Task "${key}" was submitted before with ${what}, which count while its Futures are held: ${cure}, or ` +
        `use another key, or client.with({ pure: false }), for a task of its own`,
    );
  }
}
