/**
 * Gets the values of tasks: waits for the tasks, fetches their results with `result_fetcher.ts`, and starts
 * over if a result is lost.
 */

import { CommClosed } from "../../comm/core/errors.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import type { DeadlineOptions } from "../../internal/async/deadline.ts";
import type { PrefetchWindow } from "../futures/prefetch_window.ts";
import { describeTasks, type KeyState } from "../state/key_state.ts";
import type { ClientStimulus } from "../state/stimulus.ts";
import type { Fetched } from "./fetch_batcher.ts";
import { areFetched, type ResultFetcher, valuesOf } from "./result_fetcher.ts";
import { isFailedDial } from "./worker_routes.ts";
import { FetchRetries } from "./fetch_retries.ts";
import type { Lifecycle } from "../connection/lifecycle.ts";
import type { SchedulerClient } from "../connection/scheduler_client.ts";
import type { FutureOwner } from "../futures/future.ts";

/** What {@linkcode TaskValues} needs from its session. */
interface Host {
  readonly platform: Pick<Platform, "clock">;
  readonly lifecycle: Lifecycle;
  readonly scheduler: SchedulerClient;
  readonly tasks: Pick<FutureOwner, "waitFor" | "errorOf">;
}

/** What {@linkcode TaskValues} needs from the driver of the client's state machine. */
interface Machine {
  readonly discards: number;
  has(state: KeyState): boolean;
  handle(stimuli: readonly ClientStimulus[]): unknown;
}

/** Gets the values of one client's tasks. */
export class TaskValues {
  readonly #host: Host;
  readonly #machine: Machine;
  readonly #fetcher: ResultFetcher;

  constructor(host: Host, machine: Machine, fetcher: ResultFetcher) {
    this.#host = host;
    this.#machine = machine;
    this.#fetcher = fetcher;
  }

  async fetch(
    states: readonly KeyState[],
    wait?: DeadlineOptions,
    ahead?: PrefetchWindow,
  ): Promise<unknown[]> {
    using deadline = this.#host.lifecycle.deadline(wait, describeTasks(states));
    const fetched: Fetched = new Map();
    const retries = new FetchRetries();
    let { discards } = this.#machine;
    const hasAll = () => {
      // The scheduler was told that some results are unread, and may have replaced them.
      if (discards !== this.#machine.discards) fetched.clear();
      discards = this.#machine.discards;
      return areFetched(states, fetched);
    };
    let isRead = false;
    this.#machine.handle([{ op: "begin-read", keyRefs: states }]);
    try {
      for (;;) {
        await this.#host.tasks.waitFor(states, deadline);
        for (const state of states) {
          if (!this.#isAvailable(state, fetched)) throw this.#host.tasks.errorOf(state);
        }
        // Skip the fetch if all results are here already: small ones arrive inside the scheduler's reports.
        if (hasAll()) break;
        const missing = await this.#fetchOnce(states, fetched, retries, deadline.signal, ahead);
        const [first] = missing;
        if (first === undefined) {
          if (hasAll()) break;
          // A result that had arrived inside a report was lost during the fetch, so wait for its task again.
          continue;
        }
        const pause = retries.failed(first, (worker) => this.#fetcher.failureOf(worker));
        await this.#host.platform.clock.sleep(pause, deadline.signal);
        this.#machine.handle([{ op: "lacking", keyRefs: missing }]);
      }
      isRead = true;
      return valuesOf(states, fetched);
    } finally {
      this.#machine.handle([{ op: "end-read", keyRefs: states, isRead }]);
    }
  }

  /** See {@linkcode FutureOwner.partsOf}. */
  partsOf(state: KeyState, isRead: boolean): KeyState["parts"] {
    const { parts } = state;
    if (parts === undefined || !isRead) return parts;
    this.#machine.handle([
      { op: "begin-read", keyRefs: [state] },
      { op: "end-read", keyRefs: [state], isRead },
    ]);
    return parts;
  }

  /** Whether the result of an ended task is available: it was fetched, or this client still holds its key. */
  #isAvailable(state: KeyState, fetched: Fetched): boolean {
    if (state.ended && state.status !== "finished") return false;
    return state.result !== undefined || fetched.has(state) || this.#machine.has(state);
  }

  async #fetchOnce(
    states: readonly KeyState[],
    fetched: Fetched,
    retries: FetchRetries,
    signal: AbortSignal | undefined,
    ahead: PrefetchWindow | undefined,
  ): Promise<KeyState[]> {
    try {
      return await this.#fetcher.fetch(states, fetched, signal, ahead);
    } catch (error) {
      // A scheduler with a journal may be away for longer than a dial lasts.
      if (!(error instanceof CommClosed || (this.#host.scheduler.isJournaled && isFailedDial(error)))) {
        throw error;
      }
      // If the connection closed because the client did, throw the tasks' cancellation error instead.
      for (const state of states) if (state.status === "cancelled") throw this.#host.tasks.errorOf(state);
      this.#host.lifecycle.checkOpen();
      // Pause, then wait for any reconnect: the scheduler connection may have broken too, without being
      // noticed yet.
      await this.#host.platform.clock.sleep(retries.broke(error), signal);
      await this.#host.scheduler.whenReconnected(signal);
      return [];
    }
  }
}
