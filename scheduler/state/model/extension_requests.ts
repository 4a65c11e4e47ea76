/** Requests that extensions answer: immediately, or later, when a condition is met or a timeout expires. */

import type { Position } from "../../../protocol/messages/functions/task_frames.ts";
import { assert } from "../../../internal/assert.ts";
import { Heap, type HeapItem } from "../../../internal/collections/heap.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { CoordinationRequest } from "../../../protocol/messages/requests/coordination.ts";
import type { Grouping } from "../../../protocol/messages/requests/feed.ts";
import type { JOB_REQUESTS } from "../../../protocol/messages/requests/jobs.ts";
import type { TaskSearch } from "../../../protocol/messages/monitoring/dashboard_data.ts";
import type { DetachedJobRequest } from "./jobs/detached_job.ts";
import type { Caller } from "./ownership.ts";

/**
 * Starts tracking the progress of some tasks and their dependencies. Only the scheduler's own I/O layer sends
 * this request, never a peer.
 */
export interface BeginProgress {
  /** Operation name. */
  readonly op: "progress_begin";
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
  /** Whether to include tasks that had already finished. */
  readonly complete: boolean;
  /** How to group the tasks; null for no grouping. */
  readonly by: Grouping | null;
  /** Whether to go on after a failure, until all of `keys` have ended. Default: false. */
  readonly toTheEnd?: boolean;
  /** Who reads the reports. Default: the scheduler itself. */
  readonly caller?: Caller;
}

/** Reads the progress counts, or stops tracking them. */
export interface AskProgress {
  /** Operation name. */
  readonly op: "progress_read" | "progress_end";
  /** The id that {@linkcode BeginProgress} returned. */
  readonly id: number;
}

/** Waits until the tracked tasks are done, or one has failed. */
export interface AwaitProgress {
  /** Operation name. */
  readonly op: "progress_wait";
  /** The id that {@linkcode BeginProgress} returned. */
  readonly id: number;
  /** Maximum number of seconds to wait. */
  readonly seconds: number;
}

/** Asks for the task runs that ended since the previous request. */
export interface RunsSince {
  /** Operation name. */
  readonly op: "runs_since";
  /** Index of the first run to return; null to get only the current index. */
  readonly from: number | null;
  /** Maximum number of runs; the latest ones are taken. Default: all that are remembered. */
  readonly most?: number;
}

/** Asks the clients of running jobs for the place of each position. One that none of them knows gets null. */
export interface AskPlaces {
  /** Operation name. */
  readonly op: "locate_positions";
  readonly positions: readonly Position[];
}

/** Asks for the state of all semaphores, for monitoring. */
export interface AskSemaphores {
  /** Operation name. */
  readonly op: "semaphore_stats";
}

/**
 * A request about jobs. `job_owner` answers with a job's `id`, `owner` and `owners`, for the check of
 * access. `by` is the name in the caller's certificate; empty without TLS.
 */
export type JobRequest =
  | ReturnType<typeof JOB_REQUESTS["list_jobs" | "get_job" | "get_job_output" | "report_exit"]["request"]>
  | { readonly op: "job_owner"; readonly job: string }
  | { readonly op: "cancel_job"; readonly job: string; readonly by: string };

/** Asks for the data that the dashboard shows; see `protocol/messages/monitoring/dashboard_data.ts`. */
export type DashboardRequest =
  | { readonly op: "picture" }
  | { readonly op: "cluster_summary" }
  | { readonly op: "task_graph" }
  | { readonly op: "job_workers"; readonly job: string }
  | { readonly op: "task_list"; readonly search: TaskSearch }
  | { readonly op: "task_page" | "task_error"; readonly key: Key };

/** Asks for the call of a task, and keeps its inputs in memory until {@linkcode ReturnCall}. */
export interface BorrowCall {
  /** Operation name. */
  readonly op: "borrow_call";
  /** Key of the task, or of a dependent that has inherited its error. */
  readonly key: Key;
  /** Whether the caller will run the function. */
  readonly toRun: boolean;
}

/** Ends what {@linkcode BorrowCall} began. */
export interface ReturnCall {
  /** Operation name. */
  readonly op: "return_call";
  /** The id in its answer. */
  readonly id: number;
}

/** Asks for the error of a task, and for how to get a preview of its input. */
export interface AskFailure extends Pick<BorrowCall, "key"> {
  /** Operation name. */
  readonly op: "failure_facts";
}

/** A request that an extension answers. */
export type ExtensionRequest = OwnRequest & {
  /** The peer that asks, if the outcome depends on who owns a task. Default: the scheduler. */
  readonly caller?: Caller;
};

type OwnRequest =
  | AskFailure
  | BorrowCall
  | ReturnCall
  | DashboardRequest
  | AskPlaces
  | AskProgress
  | JobRequest
  | DetachedJobRequest
  | AwaitProgress
  | BeginProgress
  | CoordinationRequest
  | RunsSince
  | AskSemaphores;

/** Returned by a handler that answers later. */
export const LATER: unique symbol = Symbol("later");

/** Why a request can't be answered. The name is that of one of Python's exceptions. */
export class RequestError extends Error {
  /** @param message What is wrong with the request. */
  constructor(
    name:
      | "CancelledError"
      | "KeyError"
      | "OSError"
      | "PermissionError"
      | "RuntimeError"
      | "TimeoutError"
      | "TypeError"
      | "ValueError",
    message: string,
  ) {
    super(message);
    this.name = name;
  }
}

/** Called when a request stops waiting. Returns the answer, or throws a {@linkcode RequestError}. */
export type GiveUp = () => unknown;

interface OpenRequest extends HeapItem {
  readonly ask: number;
  deadline: number;
  readonly giveUp: GiveUp;
}

/** Requests that are waiting for their answer, by `ask` id. */
export class OpenRequests {
  readonly #open = new Map<number, OpenRequest>();
  /** The requests that have a deadline, earliest first. */
  readonly #timed = new Heap<OpenRequest>((a, b) => (a.deadline - b.deadline || a.ask - b.ask) < 0);
  /** Lower bound of all deadlines. Not raised when a request is answered, to avoid resetting the timer. */
  #next = Infinity;

  /** Number of requests that wait. */
  get size(): number {
    return this.#open.size;
  }

  /**
   * Adds a waiting request.
   *
   * @param deadline Seconds since the epoch; `Infinity` for none.
   * @param giveUp Called when the deadline passes, or the caller stops waiting.
   */
  add(ask: number, deadline: number, giveUp: GiveUp): void {
    assert(!this.#open.has(ask), () => `Two waiting requests have the id ${ask}`);
    assert(!Number.isNaN(deadline), () => `The deadline of request ${ask} is NaN`);
    const request = { heapIndex: -1, ask, deadline, giveUp };
    this.#open.set(ask, request);
    if (deadline < Infinity) this.#timed.push(request);
    this.#next = Math.min(this.#next, deadline);
  }

  /** Removes a request that was answered. */
  end(ask: number): void {
    const request = this.#open.get(ask);
    if (request === undefined) return;
    this.#open.delete(ask);
    this.#timed.remove(request);
  }

  /** Removes a request whose caller no longer waits for the answer. */
  forget(ask: number): void {
    const request = this.#open.get(ask);
    if (request === undefined) return;
    this.end(ask);
    try {
      request.giveUp();
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
    }
  }

  /** Time of the next check for expired requests, in seconds since the epoch; `Infinity` if none is due. */
  get deadline(): number {
    return this.#next;
  }

  /**
   * Removes and yields the expired requests. They are taken one by one, because handling the timeout of one
   * request may answer the next.
   */
  *takeDue(now: number): Generator<readonly [ask: number, giveUp: GiveUp], void, undefined> {
    if (now < this.#next) return;
    for (let due = this.#timed.peek(); due !== undefined && now >= due.deadline; due = this.#timed.peek()) {
      this.end(due.ask);
      yield [due.ask, due.giveUp];
    }
    this.#next = this.#timed.peek()?.deadline ?? Infinity;
  }

  /** Shifts deadlines after the clock was set back by `seconds` (forward, if negative). */
  setBack(seconds: number): void {
    this.#next -= seconds;
    for (const request of this.#open.values()) request.deadline -= seconds;
  }
}
