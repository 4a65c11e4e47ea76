/** Hosts actor objects in the thread that created them, and runs their method calls in order. */

import { isPromiseLike } from "../../../../internal/async/promise_like.ts";
import { type CallValues, takeCallValues } from "../../../../protocol/messages/functions/call_values.ts";
import { findTaskServices } from "../../../../runtime/task_client_interface.ts";

type TaskFunction = (...args: unknown[]) => unknown;

/** The state of one actor, from the start of its construction. */
interface HostedActor {
  /** The actor object; undefined until it is constructed, and after it is dropped. */
  object: object | undefined;
  /** Settles when the latest asynchronous call has finished; undefined if none is in progress. */
  last: Promise<unknown> | undefined;
  /** Rejects the call in progress, even if its method never settles. */
  giveUp: ((reason: unknown) => void) | undefined;
  /** Resolved when the actor is dropped. */
  readonly end: PromiseWithResolvers<void>;
  /** The outer variables of its class, which no call may change. */
  values?: Captured;
}

/** The outer variables of an actor's class. */
interface Captured {
  /** Applies the values of one call to its arguments. `verify` throws if a variable has changed since. */
  callWith(args: unknown[], own: CallValues | undefined): { verify(): void };
}

/** The actors of one thread, by actor id. */
export class ActorHost {
  readonly #actors = new Map<string, HostedActor>();
  /** The actors by the task that constructs each. */
  readonly #byTask = new WeakMap<object, HostedActor>();

  /** Returns a task function that constructs an actor by calling `make`, and stores it under `id`. */
  makerOf(id: string, make: TaskFunction): TaskFunction {
    return async (...args) => {
      const hosted: HostedActor = {
        object: undefined,
        last: undefined,
        giveUp: undefined,
        end: Promise.withResolvers(),
      };
      this.#actors.set(id, hosted);
      const task = findTaskServices()?.task();
      if (task !== undefined) this.#byTask.set(task, hosted);
      const made = await make(...args);
      if ((typeof made !== "object" && typeof made !== "function") || made === null) {
        throw new TypeError(
          `An actor must be an object, but the function that creates it returned ${
            made === null ? "null" : typeof made
          }`,
        );
      }
      hosted.object = made;
      return null; // the actor object never leaves this thread
    };
  }

  /**
   * Returns a task function that calls a method of an actor once the actor's earlier calls have finished. If
   * the method name is null, that function only returns whether the actor exists. It does not exist if its
   * thread has been replaced.
   */
  callerOf(id: string): TaskFunction {
    return (name, ...args) => { // hot: per call
      const hosted = this.#actors.get(id);
      if (name === null) return hosted?.object !== undefined;
      if (hosted === undefined) {
        throw new Error("the actor's thread ended between two calls; the worker's log says why");
      }
      const call = () => callMethod(hosted, String(name), args);
      const value = hosted.last === undefined ? call() : hosted.last.then(call, call);
      if (!(value instanceof Promise)) return value;
      const ended = () => void (hosted.last === value && (hosted.last = undefined));
      value.then(ended, ended);
      return hosted.last = value;
    };
  }

  /** If the calling task constructs an actor, has `values` verified after each of its calls. */
  verifyCallsWith(values: Captured): void { // hot: per task
    const task = this.#actors.size === 0 ? undefined : findTaskServices()?.task();
    const hosted = task && this.#byTask.get(task);
    if (hosted !== undefined) hosted.values = values;
  }

  /** Fails an actor's call in progress, so that its next call can start. Does nothing for an unknown id. */
  giveUp(id: string, reason: unknown): void {
    this.#actors.get(id)?.giveUp?.(reason);
  }

  /** Forgets an actor, so that no more of its calls begin. */
  drop(id: string): void {
    const hosted = this.#actors.get(id);
    if (hosted === undefined) return;
    this.#actors.delete(id);
    hosted.object = undefined;
    hosted.end.resolve();
  }

  /** Forgets all actors. */
  dropAll(): void {
    for (const id of this.#actors.keys()) this.drop(id);
  }

  /**
   * Returns a promise that resolves when the actor created by `task` is dropped; undefined if it creates
   * none.
   */
  endOfActorMadeBy(task: object | undefined): Promise<void> | undefined {
    return task && this.#byTask.get(task)?.end.promise;
  }
}

function callMethod(hosted: HostedActor, name: string, args: unknown[]): unknown { // hot: per call
  if (hosted.object === undefined) throw new Error("The actor has ended");
  const method = (hosted.object as Readonly<Record<string, unknown>>)[name];
  if (typeof method !== "function") throw new TypeError(`The actor has no method "${name}"`);
  const call = hosted.values?.callWith(args, takeCallValues(args));
  const value: unknown = Reflect.apply(method, hosted.object, args);
  const verified = (result: unknown) => (call?.verify(), result);
  if (!isPromiseLike(value)) return verified(value);
  return new Promise((resolve, reject) => {
    hosted.giveUp = reject;
    (hosted.values === undefined ? value : Promise.resolve(value).then(verified)).then(resolve, reject);
  }).finally(() => hosted.giveUp = undefined); // otherwise the callback would retain the result
}

/** The actors of this thread. A thread that hosts actors runs no ordinary tasks. */
export const THREAD: ActorHost = new ActorHost();
