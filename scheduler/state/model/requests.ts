/**
 * Requests that extensions answer: at once, or later, when something has happened or their time is over.
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import { Heap, type HeapItem } from "../../../internal/collections/heap.ts";
import type { Key } from "../../../protocol/messages/types/common.ts";
import type { CoordinationRequest } from "../../../protocol/messages/requests/coordination.ts";
import type { Grouping } from "../../../protocol/messages/requests/feed.ts";
import type { TaskFilter } from "../../../protocol/messages/types/picture.ts";

/**
 * Begins to count how many of some tasks, and of those that they need, are done. No peer sends this itself.
 */
export interface BeginProgress {
  /** Kind. */
  readonly op: "progress_begin";
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
  /** Whether tasks count that were done before. */
  readonly complete: boolean;
  /** How they are grouped; null: not at all. */
  readonly by: Grouping | null;
}

/** Asks for the numbers, or ends the counting. */
export interface AskProgress {
  /** Kind. */
  readonly op: "progress_read" | "progress_end";
  /** Answer to {@linkcode BeginProgress}. */
  readonly id: number;
}

/** Waits until the counted tasks are done, or one has failed. */
export interface AwaitProgress {
  /** Kind. */
  readonly op: "progress_wait";
  /** Answer to {@linkcode BeginProgress}. */
  readonly id: number;
  /** Maximum time to wait. */
  readonly seconds: number;
}

/** Asks for the runs of tasks that ended since the last time. */
export interface RunsSince {
  /** Kind. */
  readonly op: "runs_since";
  /** Number of the first run; null: only its number is wanted. */
  readonly from: number | null;
  /** Maximum number of runs; the latest ones are taken. Default: all that are remembered. */
  readonly most?: number;
}

/** Asks for the semaphores that monitors see. */
export interface AskSemaphores {
  /** Kind. */
  readonly op: "semaphore_facts";
}

/** Asks how long tasks took in all, by name. It is counted from the first such question on. */
export interface AskRunTotals {
  /** Kind. */
  readonly op: "run_totals";
}

/** Asks what the dashboard shows; see `protocol/messages/types/picture.ts`. */
export type AskPicture =
  | { readonly op: "picture"; /** Whether more is wanted than charts need. */ readonly isWhole: boolean }
  | { readonly op: "task_graph" }
  | { readonly op: "task_list"; readonly filter: TaskFilter }
  | { readonly op: "task_page" | "task_error"; readonly key: Key };

/** A request that an extension answers. */
export type ExtensionRequest =
  | AskPicture
  | AskProgress
  | AskRunTotals
  | AwaitProgress
  | BeginProgress
  | CoordinationRequest
  | RunsSince
  | AskSemaphores;

/** Returned by a handler that answers later. */
export const LATER: unique symbol = Symbol("later");

/** Why a request can't be answered. The name is that of one of Python's exceptions. */
export class RequestError extends Error {
  /** Says what is wrong with the request. */
  constructor(
    name: "CancelledError" | "KeyError" | "RuntimeError" | "TimeoutError" | "TypeError" | "ValueError",
    message: string,
  ) {
    super(message);
    this.name = name;
  }
}

/** Ends the wait of a request. Returns the answer, or throws a {@linkcode RequestError}. */
export type GiveUp = () => unknown;

interface OpenRequest extends HeapItem {
  readonly ask: number;
  deadline: number;
  readonly giveUp: GiveUp;
}

/** Requests that wait for their answer, by its number. */
export class OpenRequests {
  readonly #open = new Map<number, OpenRequest>();
  /** Those that have a deadline. */
  readonly #timed = new Heap<OpenRequest>((a, b) => (a.deadline - b.deadline || a.ask - b.ask) < 0);
  /** No deadline is earlier. It stays when its request is answered, so that the timer is not set anew. */
  #next = Infinity;

  /** Number of requests that wait. */
  get size(): number {
    return this.#open.size;
  }

  /**
   * Begins to wait.
   *
   * @param deadline Seconds since the epoch; `Infinity` for none.
   * @param giveUp Called when the time is over, or nobody waits for the answer any more.
   */
  add(ask: number, deadline: number, giveUp: GiveUp): void {
    assert(!this.#open.has(ask), () => `Two requests wait under the number ${ask}`);
    assert(!Number.isNaN(deadline), () => `Request ${ask} waits until no time`);
    const request = { heapIndex: -1, ask, deadline, giveUp };
    this.#open.set(ask, request);
    if (deadline < Infinity) this.#timed.push(request);
    this.#next = Math.min(this.#next, deadline);
  }

  /** The request is answered. */
  end(ask: number): void {
    const request = this.#open.get(ask);
    if (request === undefined) return;
    this.#open.delete(ask);
    this.#timed.remove(request);
  }

  /** The caller no longer waits for the answer. */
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

  /** Time of the next look at the deadlines, in seconds since the epoch; `Infinity` if there is none. */
  get deadline(): number {
    return this.#next;
  }

  /** Takes out the requests whose time is over, one by one: the end of one may get the next its answer. */
  *takeDue(now: number): Generator<readonly [ask: number, giveUp: GiveUp], void, undefined> {
    if (now < this.#next) return;
    for (let due = this.#timed.peek(); due !== undefined && now >= due.deadline; due = this.#timed.peek()) {
      this.end(due.ask);
      yield [due.ask, due.giveUp];
    }
    this.#next = this.#timed.peek()?.deadline ?? Infinity;
  }

  /** The clock was set back; ahead, if `seconds` is negative. */
  setBack(seconds: number): void {
    this.#next -= seconds;
    for (const request of this.#open.values()) request.deadline -= seconds;
  }
}
