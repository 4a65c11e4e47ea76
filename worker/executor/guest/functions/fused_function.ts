/**
 * Runs the steps of a fused task.
 *
 * A step gets the previous step's result without a copy, except where user code could observe the difference:
 *
 * - A step that is not on the allow-list (`analysis/functions/sharing_allow_list.ts`) may retain its result,
 *   as in a module's cache. A later such step might modify that result, so it gets a copy.
 * - A typed array that covers only part of its buffer is copied, because an input from another task always
 *   covers its whole buffer.
 */

import { isPromiseLike } from "../../../../internal/async/promise_like.ts";
import { decodeSteps, type FusedStep } from "../../../../protocol/messages/functions/fused_steps.ts";
import { isolated } from "../../../../protocol/framing/payload_copies.ts";
import { SerializationError } from "../../../../protocol/msgpack/serialized.ts";
import { isStoredView } from "../../../../protocol/values/clone/shared_result_views.ts";
import {
  deserializeArguments,
  deserializeValue,
  serializeValue,
} from "../../../../protocol/values/serialize.ts";
import { currentTask } from "../../current_task.ts";
import { placeAt } from "../../substitute_dependencies.ts";
import type { Slots } from "../../channel/slots.ts";

/** The function of one or more steps. */
export interface StepFunction {
  /** Calls the step's function. */
  readonly call: (...args: unknown[]) => unknown;
  /** Whether static analysis has shown that the function modifies no argument, and retains nothing. */
  readonly onlyReads: boolean;
}

/** The parts of a `TaskRun` that the stop check between two steps needs. */
interface RunningTask {
  readonly slot: number;
  readonly isEnded: boolean;
  stopError(request: number): Error;
}

/**
 * Returns a function that throws if the running task must stop. This default is for test clusters; executor
 * threads replace it.
 */
export let findStopCheck = (): () => void => {
  const task = currentTask();
  return () => task.signal.throwIfAborted();
};

/**
 * Makes fused tasks in this thread check the thread's slots for stop requests between steps.
 *
 * @param caller Returns the running task.
 */
export function hostFusedRuns(slots: Slots, caller: () => RunningTask | undefined): void {
  findStopCheck = () => {
    const run = caller() as RunningTask;
    return () => { // unlike a loop, the next step gets no grace period
      if (run.isEnded || slots.mustStop(run.slot)) throw run.stopError(slots.stopRequestFor(run.slot));
    };
  };
}

/**
 * Returns the function of a fused task. `functions` lists each distinct function of the steps once, starting
 * with the function of the first step.
 */
export function fusedFunction(functions: readonly StepFunction[]): StepFunction["call"] {
  return (args, steps) => new Run(functions, decodeSteps(steps)).begin(args as unknown[]);
}

/** One run of a fused chain. It retains only the latest step's result. */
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

  /**
   * Runs all steps, and returns the result of the last one, or a promise of it.
   *
   * @param args Arguments of the first step. The array is emptied after that step, because the caller's stack
   * frame would otherwise keep the arguments in memory.
   */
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

  /**
   * Continues after an asynchronous step. One callback stores the step's result, and a second one runs the
   * next steps. A single callback would keep the result, its argument, in memory while those steps run.
   */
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

  /**
   * Replaces the latest result by a copy. A result that can't be serialized, such as an instance of a class,
   * is passed on without a copy, as in a local call.
   */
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

/**
 * Whether the next step could see that a typed array covers only part of its buffer. If the array is a view
 * of a result in the worker's shared memory, only its offset is checked, because steps that get such views
 * never read `buffer`.
 */
function isPartOfBuffer(value: unknown): boolean {
  if (!ArrayBuffer.isView(value)) return false;
  return value.byteOffset > 0 || (value.byteLength < value.buffer.byteLength && !isStoredView(value));
}
