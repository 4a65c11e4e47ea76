/**
 * The objects of actors, which stay where they were made.
 *
 * @module
 */

import { isPromiseLike } from "../../../../internal/async/promise_like.ts";
import { findPlace } from "../../../../internal/task_place.ts";
import type { TaskFunction } from "./load_function.ts";

/** An actor from the begin of its making. */
interface Kept {
  /** Its object, once that is made. */
  object: object | undefined;
  /** Settles when its last asynchronous call has ended; undefined if none is under way. */
  last: Promise<unknown> | undefined;
  /** Ends the call that is awaited, whatever its method does. */
  giveUp: ((reason: unknown) => void) | undefined;
  /** Resolved when it is dropped. */
  readonly end: PromiseWithResolvers<void>;
}

/** Has the objects of one thread, by the names of the functions that call them. */
export class ActorPlace {
  readonly #actors = new Map<string, Kept>();
  /** The ends of actors, by the tasks that make them. */
  readonly #ends = new WeakMap<object, Promise<void>>();

  /** Returns a function that makes an actor by `make`, and keeps it. */
  makerOf(id: string, make: TaskFunction): TaskFunction {
    return async (...args) => {
      const kept: Kept = {
        object: undefined,
        last: undefined,
        giveUp: undefined,
        end: Promise.withResolvers(),
      };
      this.#actors.set(id, kept);
      const task = findPlace()?.task();
      if (task !== undefined) this.#ends.set(task, kept.end.promise);
      const made = await make(...args);
      if ((typeof made !== "object" && typeof made !== "function") || made === null) {
        throw new TypeError(
          `An actor must be an object, and its function returned ${made === null ? "null" : typeof made}`,
        );
      }
      kept.object = made;
      return null; // the object stays here
    };
  }

  /**
   * Returns a function that calls a method of an actor, when its earlier calls have ended. Without a name,
   * that returns whether the actor is there: a new thread has none.
   */
  callerOf(id: string): TaskFunction {
    return (name, ...args) => { // hot: per call
      const kept = this.#actors.get(id);
      if (name === null) return kept?.object !== undefined;
      if (kept === undefined) {
        throw new Error("its thread ended between two calls; the worker's log says why");
      }
      const call = () => callMethod(kept, String(name), args);
      const value = kept.last === undefined ? call() : kept.last.then(call, call);
      if (!(value instanceof Promise)) return value;
      const ended = () => void (kept.last === value && (kept.last = undefined));
      value.then(ended, ended);
      return kept.last = value;
    };
  }

  /** Lets the next call of an actor begin, if there is such an actor: the one under way has failed. */
  giveUp(id: string, reason: unknown): void {
    this.#actors.get(id)?.giveUp?.(reason);
  }

  /** Forgets an actor, so that no more of its calls begin. */
  drop(id: string): void {
    const kept = this.#actors.get(id);
    if (kept === undefined) return;
    this.#actors.delete(id);
    kept.object = undefined;
    kept.end.resolve();
  }

  /** Forgets all actors. */
  dropAll(): void {
    for (const id of this.#actors.keys()) this.drop(id);
  }

  /** Resolves when the actor is dropped that `task` makes; undefined if it makes none. */
  endOfActorMadeBy(task: object | undefined): Promise<void> | undefined {
    return task && this.#ends.get(task);
  }
}

function callMethod(kept: Kept, name: string, args: readonly unknown[]): unknown { // hot: per call
  if (kept.object === undefined) throw new Error("The actor has ended");
  const method = (kept.object as Readonly<Record<string, unknown>>)[name];
  if (typeof method !== "function") throw new TypeError(`The actor has no method "${name}"`);
  const value: unknown = Reflect.apply(method, kept.object, args);
  if (!isPromiseLike(value)) return value;
  return new Promise((resolve, reject) => {
    kept.giveUp = reject;
    value.then(resolve, reject);
  }).finally(() => kept.giveUp = undefined); // it would keep the result
}

/** That of this thread, which runs no tasks if it has actors. */
export const THREAD: ActorPlace = new ActorPlace();
