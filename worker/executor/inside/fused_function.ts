/**
 * Runs the steps of a fused task (`docs/decisions/0160-chains-are-fused-on-request.md`).
 *
 * Steps that keep nothing are as quick with arrays as tasks of their own: they are lent their input, and its
 * memory is used again. Such arrays are not quite usual ones, so any other step gets a copy.
 *
 * @module
 */

import { nameOn } from "../../../internal/named_properties.ts";
import { isPromiseLike } from "../../../internal/promise_like.ts";
import { RECYCLED_BYTES_MIN } from "../../../internal/shared_memory.ts";
import { decodeSteps, type FusedStep } from "../../../messages/fused_steps.ts";
import { isLent, lend, memoryOf } from "../../../protocol/lent_arrays.ts";
import { isolated } from "../../../protocol/payload_copies.ts";
import { isBuiltinView } from "../../../protocol/structured_clone.ts";
import { deserializeArguments, deserializeValue, serializeValue } from "../../../protocol/values.ts";
import { currentTask } from "../current_task.ts";
import type { Job } from "./job.ts";
import { arraysMade, takeBack } from "./new_arrays.ts";
import { placeAt } from "./references.ts";
import type { Slots } from "./slots.ts";
import type { TaskRules } from "./task_rules.ts";

/** The function of one or more steps. */
export interface StepFunction {
  readonly call: (...args: unknown[]) => unknown;
  /** Whether it is known to change no argument, and to be done with them when it returns. */
  readonly keepsNothing: boolean;
}

/** What the steps need to know of the task that they belong to. */
interface StepWatch {
  /** Throws if the task is to end. */
  checkStop(): void;
  /** Takes memory that no step refers to any more. */
  takeBack(frame: Uint8Array): void;
}

/** The first one is for test clusters, which have no threads. */
let watch: StepWatch = { checkStop: () => currentTask().signal.throwIfAborted(), takeBack() {} };

/**
 * Has the steps in this thread follow its tasks.
 *
 * @param findJob Returns the task that the calling code belongs to, also if it has ended.
 */
export function watchSteps(slots: Slots, rules: TaskRules, findJob: () => Job | undefined): void {
  watch = {
    checkStop() { // unlike a loop, the next step gets no grace
      const job = findJob();
      if (job?.isEnded === true || (job !== undefined && slots.isToEnd(job.slot))) {
        throw job.stopError(slots.orderFor(job.slot));
      }
    },
    takeBack(frame) {
      const mayBeAtActor = findJob()?.clientEnd !== undefined;
      if (!mayBeAtActor) takeBack([frame], rules.garbageBytes || Infinity);
    },
  };
}

/** Returns the function of a fused task. The first of `functions` is that of its first step. */
export function fusedFunction(functions: readonly StepFunction[]): StepFunction["call"] {
  return (...args) => new Run(functions, decodeSteps(args.pop())).begin(args);
}

/** One run of a chain. It refers only to the last result. */
class Run {
  readonly #functions: readonly StepFunction[];
  readonly #steps: readonly FusedStep[];
  #next = 0;
  #result: unknown = undefined;
  /** Whether an array may be in the result that is lent, or has memory that is used again. */
  #isUnusual = false;

  constructor(functions: readonly StepFunction[], steps: readonly FusedStep[]) {
    this.#functions = functions;
    this.#steps = steps;
  }

  begin(args: unknown[]): unknown {
    this.#call(this.#functionAt(0), args);
    return this.#proceed();
  }

  /** Returns the result of the last step, or a promise of it. */
  #proceed(): unknown {
    while (this.#next < this.#steps.length) { // hot: per step
      if (isPromiseLike(this.#result)) return this.#proceedLater();
      watch.checkStop();
      this.#step(this.#steps[this.#next++] as FusedStep);
    }
    return this.#result;
  }

  async #proceedLater(): Promise<unknown> {
    this.#result = await this.#result;
    return this.#proceed();
  }

  #step([index, encoded, places]: FusedStep): void {
    const fn = this.#functionAt(index);
    const array = fn.keepsNothing && isLargeArray(this.#result) ? this.#result : undefined;
    if (array !== undefined) this.#lend(array);
    else if (this.#isUnusual && !fn.keepsNothing) this.#copyResult();
    const args = deserializeArguments(encoded);
    for (const path of places) placeAt(args, path, this.#result);
    this.#call(fn, args);
    if (array === undefined || mayReferTo(this.#result, memoryOf(array))) return;
    watch.takeBack(new Uint8Array(memoryOf(array), array.byteOffset, array.byteLength));
  }

  #call({ call }: StepFunction, args: unknown[]): void {
    const before = arraysMade();
    this.#result = call(...args);
    this.#isUnusual = isObject(this.#result) && (this.#isUnusual || arraysMade() > before);
  }

  #lend(array: ArrayBufferView): void {
    if (isLent(array)) return;
    this.#result = lend(array);
    this.#isUnusual = true;
  }

  #copyResult(): void {
    this.#result = deserializeValue(isolated(serializeValue(this.#result, "result")));
    this.#isUnusual = false;
  }

  #functionAt(index: number): StepFunction {
    const fn = this.#functions[index];
    if (fn === undefined) throw new RangeError(`Cannot run a fused task: it has no function ${index}`);
    return fn;
  }
}

/** Not one in shared memory: that is lent already, or others may change it. */
function isLargeArray(value: unknown): value is ArrayBufferView {
  return ArrayBuffer.isView(value) && value.byteLength >= RECYCLED_BYTES_MIN && isBareArray(value) &&
    memoryOf(value) instanceof ArrayBuffer;
}

/** Whether a view is a typed array with nothing but its elements. */
function isBareArray(view: ArrayBufferView): boolean {
  return (isLent(view) || isBuiltinView(view)) && !(view instanceof DataView) && nameOn(view) === undefined;
}

function mayReferTo(value: unknown, memory: ArrayBufferLike): boolean {
  return ArrayBuffer.isView(value) ? !isBareArray(value) || memoryOf(value) === memory : isObject(value);
}

function isObject(value: unknown): boolean {
  return (typeof value === "object" && value !== null) || typeof value === "function";
}
