/**
 * The object of an actor, which stays where it was made.
 *
 * @module
 */

import type { TaskFunction } from "./load_function.ts";

/** Has the object, once it was made. */
export class ActorPlace {
  #actor: object | undefined = undefined;

  /** Returns a function that makes the actor by `make`, and keeps it. */
  makerOf(make: TaskFunction): TaskFunction {
    return async (...args) => {
      const made = await make(...args);
      if ((typeof made !== "object" && typeof made !== "function") || made === null) {
        throw new TypeError(
          `An actor must be an object, and its function returned ${made === null ? "null" : typeof made}`,
        );
      }
      this.#actor = made;
      return null; // the object stays here
    };
  }

  /** Calls a method of the actor. Without a name, returns whether there is one: a new thread has none. */
  readonly call: TaskFunction = (name, ...args) => {
    const actor = this.#actor;
    if (name === null) return actor !== undefined;
    if (actor === undefined) throw new Error("its thread ended between two calls; the worker's log says why");
    const method = (actor as Readonly<Record<string, unknown>>)[String(name)];
    if (typeof method !== "function") throw new TypeError(`The actor has no method "${String(name)}"`);
    return Reflect.apply(method, actor, args);
  };
}

/** That of this thread, which runs nothing else if it has an actor. */
export const THREAD: ActorPlace = new ActorPlace();
