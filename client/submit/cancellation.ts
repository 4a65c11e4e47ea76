/**
 * What the option `signal` cancels: the Futures that were submitted with it and have not ended, and those
 * that take their results. The client finds these itself. The scheduler would cancel by key, and so also for
 * other callers of this client that have asked for the same task.
 *
 * @module
 */

import { onAbort } from "../../internal/async/abort.ts";
import { messageOf } from "../../internal/errors.ts";
import { reasonByInput } from "../state/cancellations.ts";
import type { KeyState } from "../state/key_state.ts";

/** Longer reasons of an abort are cut. */
const REASON_MAX = 1000;

/** What a {@linkcode Cancellation} needs from its client. */
export interface CancellationHost {
  /** Calls `watcher` once, when the task ends. The task must not have ended yet. */
  watch(state: KeyState, watcher: () => void): void;
  /** Cancels some Futures, and no others of their keys; each for its reason. */
  abort(wants: ReadonlyMap<KeyState, string>): void;
}

/** A task that a signal may cancel. */
interface Exposed {
  /** One such signal. */
  readonly signal: AbortSignal;
  /** Tasks that take its result. */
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

/** Has a task be cancelled with its inputs. `signal` is their {@linkcode inheritedSignal}. */
export function noteInputs(state: KeyState, inputs: readonly KeyState[], signal: AbortSignal): void {
  for (const input of inputs) if (!input.ended) exposed.get(input)?.dependents.push(state);
  expose(state, signal);
}

function expose(state: KeyState, signal: AbortSignal): void {
  if (!exposed.has(state)) exposed.set(state, { signal, dependents: [] });
}

/** Cancels tasks that have not ended when a signal is aborted. It listens only while there are such tasks. */
export class Cancellation {
  /** The signal. */
  readonly signal: AbortSignal;
  readonly #host: CancellationHost;
  readonly #pending = new Set<KeyState>();
  #stopListening: (() => void) | undefined;

  constructor(host: CancellationHost, signal: AbortSignal) {
    this.#host = host;
    this.signal = signal;
  }

  /** Adds a task that was submitted with the signal. */
  add(state: KeyState): void {
    if (state.ended || this.#pending.has(state)) return;
    if (this.#pending.size === 0) this.#stopListening = onAbort(this.signal, this.#onAbort);
    this.#pending.add(state);
    expose(state, this.signal);
    this.#host.watch(state, () => {
      this.#pending.delete(state);
      if (state.status !== "cancelled") exposed.delete(state); // a released one may still run for others
      if (this.#pending.size === 0) this.#stopListening?.();
    });
  }

  readonly #onAbort = (): void => {
    const why = messageOf(this.signal.reason).slice(0, REASON_MAX).toWellFormed();
    const reasons = new Map(Array.from(this.#pending, (state) => [state, `its signal was aborted: ${why}`]));
    for (const [state, reason] of reasons) { // also over those that are added meanwhile
      for (const dependent of exposed.get(state)?.dependents ?? []) {
        const hasRun = dependent.ended && dependent.status !== "cancelled";
        if (!hasRun && !reasons.has(dependent)) reasons.set(dependent, reasonByInput(state.key, reason));
      }
      exposed.delete(state); // other signals that lead here find nothing left to cancel
    }
    this.#host.abort(reasons);
  };
}
