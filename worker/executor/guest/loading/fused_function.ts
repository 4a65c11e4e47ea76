/**
 * Runs the steps of a fused task.
 *
 * A step gets the result of the step before it without a copy, unless it could tell the difference:
 *
 * - A step that is not on the allow-list (`internal/syntax/plain_reads.ts`) may keep its result, as in a
 *   module's cache. A later such step might change that, so it gets a copy.
 * - A typed array that is only a part of its buffer fills its buffer when it comes from another task.
 *
 * @module
 */

import { isPromiseLike } from "../../../../internal/async/promise_like.ts";
import { decodeSteps, type FusedStep } from "../../../../protocol/messages/types/fused_steps.ts";
import { isolated } from "../../../../protocol/framing/payload_copies.ts";
import { SerializationError } from "../../../../protocol/msgpack/serialized.ts";
import { isStoredView } from "../../../../protocol/values/stored_views.ts";
import {
  deserializeArguments,
  deserializeValue,
  serializeValue,
} from "../../../../protocol/values/values.ts";
import { currentTask } from "../../current_task.ts";
import type { Job } from "./job.ts";
import { placeAt } from "./references.ts";
import type { Slots } from "../../channel/slots.ts";

/** The function of one or more steps. */
export interface StepFunction {
  /** Calls it. */
  readonly call: (...args: unknown[]) => unknown;
  /** Whether it is on the allow-list: it changes no argument, and keeps nothing. */
  readonly onlyReads: boolean;
}

/**
 * Returns a function that throws if the running task is to end. This default is for test clusters; threads
 * replace it.
 */
let findStopCheck = (): () => void => {
  const task = currentTask();
  return () => task.signal.throwIfAborted();
};

/**
 * Ties the fused runs in this thread to its tasks.
 *
 * @param caller Returns the running task.
 */
export function hostFusedRuns(slots: Slots, caller: () => Job | undefined): void {
  findStopCheck = () => {
    const job = caller() as Job;
    return () => { // unlike a loop, the next step gets no grace period
      if (job.isEnded || slots.isToEnd(job.slot)) throw job.stopError(slots.orderFor(job.slot));
    };
  };
}

/** Returns the function of a fused task. `functions` has each once, beginning with the first step's. */
export function fusedFunction(functions: readonly StepFunction[]): StepFunction["call"] {
  return (args, steps) => new Run(functions, decodeSteps(steps)).begin(args as unknown[]);
}

/** One run of a chain. It refers only to the last result. */
class Run {
  readonly #checkStop = findStopCheck();
  readonly #functions: readonly StepFunction[];
  readonly #steps: readonly FusedStep[];
  #next = 0;
  #result: unknown = undefined;
  /** Whether a step may still refer to a part of the result. */
  #mayBeKept = false;

  constructor(functions: readonly StepFunction[], steps: readonly FusedStep[]) {
    this.#functions = functions;
    this.#steps = steps;
  }

  /** @param args Those of the first step. The caller's frame keeps that list, so it is emptied. */
  begin(args: unknown[]): unknown {
    this.#call(this.#functionAt(0), args);
    args.length = 0;
    return this.#proceed();
  }

  /** Returns the result of the last step, or a promise of it. */
  #proceed(): unknown {
    while (this.#next < this.#steps.length) { // hot: per step
      if (isPromiseLike(this.#result)) return this.#proceedLater();
      this.#checkStop();
      this.#step(this.#steps[this.#next++] as FusedStep);
    }
    return this.#result;
  }

  /** In two callbacks, as the one that gets a result keeps it until it returns. */
  #proceedLater(): Promise<unknown> {
    const keep = (result: unknown) => void (this.#result = result);
    return Promise.resolve(this.#result).then(keep).then(() => this.#proceed());
  }

  #step([index, encoded, places]: FusedStep): void {
    const fn = this.#functionAt(index);
    if ((this.#mayBeKept && !fn.onlyReads) || isPartOfBuffer(this.#result)) this.#copyResult();
    const args = deserializeArguments(encoded);
    for (const path of places) placeAt(args, path, this.#result);
    this.#call(fn, args);
  }

  #call({ call, onlyReads }: StepFunction, args: unknown[]): void {
    this.#result = call(...args);
    const isObject = typeof this.#result === "object" && this.#result !== null;
    this.#mayBeKept = isObject && (this.#mayBeKept || !onlyReads);
  }

  /** A result that can't be serialized, such as an instance of a class, is passed on as in a local call. */
  #copyResult(): void {
    try {
      this.#result = deserializeValue(isolated(serializeValue(this.#result)));
      this.#mayBeKept = false;
    } catch (error) {
      if (!(error instanceof SerializationError)) throw error;
    }
  }

  #functionAt(index: number): StepFunction {
    const fn = this.#functions[index];
    if (fn === undefined) throw new RangeError(`Cannot run a fused task: it has no function ${index}`);
    return fn;
  }
}

/** Steps that get views of stored results can't read `buffer`, so only the offset of such a view shows. */
function isPartOfBuffer(value: unknown): boolean {
  if (!ArrayBuffer.isView(value)) return false;
  return value.byteOffset > 0 || (value.byteLength < value.buffer.byteLength && !isStoredView(value));
}
