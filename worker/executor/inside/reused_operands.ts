/**
 * Operands that several tasks of a thread take. Decides whether they share a value, or each gets its own.
 *
 * - `kept_operands.ts` has the values for functions whose source was checked.
 * - `read_only_operands.ts` has those for functions that `readOnly` has marked.
 * - Both save values from the garbage collector by `held_operands.ts`.
 *
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import { getHeapStatistics } from "node:v8";
import type { Serialized } from "../../../protocol/serialized.ts";
import { deserializeValue, serializeValue } from "../../../protocol/values.ts";
import type { Job } from "./job.ts";
import { KeptOperands } from "./kept_operands.ts";
import { changesNothing, isReadOnly } from "./load_function.ts";
import type { LoadedFunction } from "./loaded_functions.ts";
import { ReadOnlyOperands } from "./read_only_operands.ts";
import { RepeatedDecoding } from "./repeated_decoding.ts";
import type { TaskRules } from "./task_rules.ts";

/** A copy, because tasks can replace the global one. */
const now = performance.now.bind(performance);

/** Those of one thread. */
export class ReusedOperands {
  /** Whether it is checked that tasks change nothing that others use. */
  readonly validates: boolean;
  readonly #kept: KeptOperands;
  readonly #readOnly: ReadOnlyOperands;
  readonly #repeated = new WeakMap<LoadedFunction, RepeatedDecoding>();
  readonly #warn: (text: string, slot: number) => void;

  /** @param warn Logs a line for the task in a slot. */
  constructor(
    rules: Pick<TaskRules, "garbageBytes" | "validate">,
    warn: (text: string, slot: number) => void,
  ) {
    const limits = [getHeapStatistics().heap_size_limit, rules.garbageBytes || Infinity] as const;
    this.validates = rules.validate;
    this.#kept = new KeptOperands(...limits);
    this.#readOnly = new ReadOnlyOperands(...limits);
    this.#warn = warn;
  }

  /** Leaves all to the next collection of garbage. */
  release(): void {
    this.#kept.releaseHeld();
    this.#readOnly.clear();
  }

  /**
   * Returns the value of an operand for a task whose function is loaded.
   *
   * @param number The operand's, from the executor; negative for a value with lent arrays.
   * @param decode Returns a value of it that nobody else has.
   * @param payload Returns a copy of what the worker keeps.
   * @throws {Error} If it validates, and an earlier task has changed the value.
   */
  get(job: Job, number: number, decode: () => unknown, payload: () => Serialized): unknown { // hot: per input
    const { task } = job;
    const loaded = job.fn as LoadedFunction;
    const isPromised = isReadOnly(loaded.get());
    const check = this.validates
      ? (value: unknown) => checkSame(job, value, payload(), isPromised)
      : undefined;
    const request = { number, task, decode: () => this.#timed(job, loaded, number, decode), check };
    if (isPromised) return this.#readOnly.get(request, () => numbersOf(job));
    return changesNothing(loaded.get()) ? this.#kept.get(request) : request.decode();
  }

  #timed(job: Job, fn: LoadedFunction, number: number, decode: () => unknown): unknown {
    const start = now();
    const value = decode();
    const repeated = this.#repeated.getOrInsertComputed(fn, () => new RepeatedDecoding());
    const isDue = repeated.note(job.task, number, now() - start, fn.longest);
    if (isDue) this.#warn(warningOf(isReadOnly(fn.get())), job.slot);
    return value;
  }
}

function warningOf(isPromised: boolean): string {
  const advice = isPromised
    ? "The thread could not keep these: submit the tasks of one operand together, or raise --memory-limit and " +
      "--thread-heap"
    : "If it changes none of its operands, submit readOnly(fn): then its tasks share them";
  return `Tasks of this function spend much of their time on copies of the same operands. ${advice}`;
}

/** Returns the numbers by which the operands of a task may be kept. */
function numbersOf({ task, batch }: Job): Set<number> {
  return new Set(task[6].flatMap((index) => batch.reused.at(index) ?? []).flatMap((one) => [one, -one]));
}

function checkSame({ key }: Job, value: unknown, payload: Serialized, isPromised: boolean): void {
  // Both take the same way, which makes usual arrays of lent ones.
  const copyOf = (one: unknown) => deserializeValue(serializeValue(one));
  if (isDeepStrictEqual(copyOf(value), copyOf(deserializeValue(payload)))) return;
  const advice = isPromised
    ? "use readOnly() only for functions that change no operand"
    : "please report this bug";
  throw new Error(`Task "${key}" would get a result that another task has changed: ${advice}`);
}
