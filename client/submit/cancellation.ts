/**
 * Implements the task option `signal`. An abort cancels the pending Futures that were submitted with the
 * signal, and their dependents. The client finds these itself: the scheduler would cancel by key, and so also
 * affect other callers on this client that submitted the same task.
 */

import { onAbort } from "../../internal/async/abort.ts";
import { messageOf } from "../../internal/errors.ts";
import { reasonByInput } from "../state/cancellations.ts";
import type { KeyState } from "../state/key_state.ts";
import type { TaskRegistry } from "../futures/task_registry.ts";

/** Maximum length of an abort reason; longer ones are truncated. */
const REASON_MAX = 1000;

/** A task that a signal may cancel. */
interface Exposed {
  /** One of the signals that may cancel the task. */
  readonly signal: AbortSignal;
  /** The tasks that take this task's result. */
  readonly dependents: KeyState[];
}

const exposed = new WeakMap<KeyState, Exposed>();

/** Returns a signal that may cancel one of the inputs of a task; undefined if there is none. */
export function inheritedSignal(inputs: readonly KeyState[]): AbortSignal | undefined {
  for (const input of inputs) { // hot: per input
    const signal = exposed.get(input)?.signal;
    if (signal !== undefined && !input.ended) return signal;
  }
  return undefined;
}

/**
 * Links a task to its inputs, so that it is cancelled with them. `signal` is their
 * {@linkcode inheritedSignal}.
 */
export function noteInputs(state: KeyState, inputs: readonly KeyState[], signal: AbortSignal): void {
  for (const input of inputs) if (!input.ended) exposed.get(input)?.dependents.push(state);
  expose(state, signal);
}

function expose(state: KeyState, signal: AbortSignal): void {
  if (!exposed.has(state)) exposed.set(state, { signal, dependents: [] });
}

/** Cancels pending tasks when a signal is aborted. It listens to the signal only while tasks are pending. */
export class Cancellation {
  /** The signal that cancels the tasks. */
  readonly signal: AbortSignal;
  readonly #tasks: Pick<TaskRegistry, "watch" | "abort">;
  readonly #pending = new Set<KeyState>();
  #stopListening: (() => void) | undefined;

  constructor(tasks: Pick<TaskRegistry, "watch" | "abort">, signal: AbortSignal) {
    this.#tasks = tasks;
    this.signal = signal;
  }

  /** Adds a task that was submitted with the signal. */
  add(state: KeyState): void {
    if (state.ended || this.#pending.has(state)) return;
    if (this.#pending.size === 0) this.#stopListening = onAbort(this.signal, this.#onAbort);
    this.#pending.add(state);
    expose(state, this.signal);
    this.#tasks.watch(state, () => {
      this.#pending.delete(state);
      // Keep a cancelled task in `exposed`: it may only have been released, and may still run for other
      // callers.
      if (state.status !== "cancelled") exposed.delete(state);
      if (this.#pending.size === 0) this.#stopListening?.();
    });
  }

  readonly #onAbort = (): void => {
    const why = messageOf(this.signal.reason).slice(0, REASON_MAX).toWellFormed();
    const reasons = new Map(Array.from(this.#pending, (state) => [state, `its signal was aborted: ${why}`]));
    for (const [state, reason] of reasons) { // also visits the entries that the loop adds
      for (const dependent of exposed.get(state)?.dependents ?? []) {
        const hasRun = dependent.ended && dependent.status !== "cancelled";
        if (!hasRun && !reasons.has(dependent)) reasons.set(dependent, reasonByInput(state.key, reason));
      }
      exposed.delete(state); // so that other signals upstream don't visit this task again
    }
    this.#tasks.abort(reasons);
  };
}
