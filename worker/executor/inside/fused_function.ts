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

/** What a run needs from the task that it belongs to. */
interface RunHost {
  /** Throws if the task is to end. */
  checkStop(): void;
  /** Takes memory that no step refers to any more. */
  reuse(frame: Uint8Array): void;
}

/** Returns the host of the task that runs. This default is for test clusters; threads replace it. */
let findHost = (): RunHost => {
  const task = currentTask();
  return { checkStop: () => task.signal.throwIfAborted(), reuse() {} };
};

/**
 * Ties the runs in this thread to its tasks.
 *
 * @param caller Returns the task that runs.
 */
export function hostFusedRuns(
  slots: Slots,
  rules: Pick<TaskRules, "garbageBytes">,
  caller: () => Job | undefined,
): void {
  findHost = () => {
    const job = caller() as Job; // now: after an `await`, a function that counts as immediate has no context
    return {
      checkStop() { // unlike a loop, the next step gets no grace
        if (job.isEnded || slots.isToEnd(job.slot)) throw job.stopError(slots.orderFor(job.slot));
      },
      reuse(frame) {
        const mayBeAtActor = job.clientEnd !== undefined;
        if (!mayBeAtActor) takeBack([frame], rules.garbageBytes || Infinity);
      },
    };
  };
}

/** Returns the function of a fused task. `functions` has each once, beginning with the first step's. */
export function fusedFunction(functions: readonly StepFunction[]): StepFunction["call"] {
  return (args, steps) => new Run(functions, decodeSteps(steps)).begin(args as unknown[]);
}

/** One run of a chain. It refers only to the last result. */
class Run {
  readonly #host = findHost();
  readonly #functions: readonly StepFunction[];
  readonly #steps: readonly FusedStep[];
  #next = 0;
  #result: unknown = undefined;
  /** Whether the result may have an array that is lent, or whose memory is used again. */
  #mayHaveManagedArray = false;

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
      this.#host.checkStop();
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
    if (this.#needsCopyFor(fn)) this.#copyResult();
    const array = fn.keepsNothing && isLargeArray(this.#result) ? this.#result : undefined;
    if (array !== undefined) this.#lend(array);
    const args = deserializeArguments(encoded);
    for (const path of places) placeAt(args, path, this.#result);
    this.#call(fn, args);
    if (array === undefined || mayReferTo(this.#result, memoryOf(array))) return;
    this.#host.reuse(new Uint8Array(memoryOf(array), array.byteOffset, array.byteLength));
  }

  #call({ call }: StepFunction, args: unknown[]): void {
    const before = arraysMade();
    this.#result = call(...args);
    this.#mayHaveManagedArray = isObject(this.#result) &&
      (this.#mayHaveManagedArray || arraysMade() > before);
  }

  #lend(array: ArrayBufferView): void {
    if (isLent(array)) return;
    this.#result = lend(array);
    this.#mayHaveManagedArray = true;
  }

  /** Unfused, a typed array fills its buffer. A step that keeps nothing sees only its offset. */
  #needsCopyFor({ keepsNothing }: StepFunction): boolean {
    const view = ArrayBuffer.isView(this.#result) ? this.#result : undefined;
    if (view !== undefined && view.byteOffset > 0) return true;
    return !keepsNothing && (this.#mayHaveManagedArray || (view !== undefined && !isWholeBuffer(view)));
  }

  #copyResult(): void {
    const payload = serializeValue(this.#result, `(result of step ${this.#next})`);
    this.#result = deserializeValue(isolated(payload));
    this.#mayHaveManagedArray = false;
  }

  #functionAt(index: number): StepFunction {
    const fn = this.#functions[index];
    if (fn === undefined) throw new RangeError(`Cannot run a fused task: it has no function ${index}`);
    return fn;
  }
}

function isWholeBuffer(view: ArrayBufferView): boolean {
  return view.byteLength === (isLent(view) ? memoryOf(view) : view.buffer).byteLength;
}

/** Not one in shared memory: that is lent already, or others may change it. */
function isLargeArray(value: unknown): value is ArrayBufferView {
  return ArrayBuffer.isView(value) && value.byteLength >= RECYCLED_BYTES_MIN && isBareTypedArray(value) &&
    memoryOf(value) instanceof ArrayBuffer;
}

/** Whether a view is a typed array with nothing but its elements. */
function isBareTypedArray(view: ArrayBufferView): boolean {
  return (isLent(view) || isBuiltinView(view)) && !(view instanceof DataView) && nameOn(view) === undefined;
}

function mayReferTo(value: unknown, memory: ArrayBufferLike): boolean {
  return ArrayBuffer.isView(value) ? !isBareTypedArray(value) || memoryOf(value) === memory : isObject(value);
}

function isObject(value: unknown): boolean {
  return (typeof value === "object" && value !== null) || typeof value === "function";
}
