/**
 * What the scheduler keeps of a task, and what is the same for most tasks of a graph: how it is to run, and
 * what went wrong.
 *
 * @module
 */

import { type Address, type ClientId, EMPTY, type Key } from "../../../protocol/messages/types/common.ts";
import type { RetryPolicy } from "../../../protocol/messages/types/retry_policy.ts";
import type { ClientTaskErred } from "../../../protocol/messages/streams/scheduler_client.ts";
import type { LostValue } from "./losses.ts";

/** The error of a failed task, as sent to clients. */
export type ErrorPayload = ClientTaskErred["exception"];

/**
 * Why a task failed. Dask stores the error in the task that raised it, and other failed tasks refer to that
 * task; a retry clears it while others still refer to it. Here all tasks that failed because of an error
 * share one record.
 */
export interface TaskFailure {
  /** The task that raised it. */
  readonly culprit: Key;
  /** The error. */
  readonly exception: ErrorPayload;
  /** Python's traceback, or null. */
  readonly traceback: unknown;
  /** Worker on which it was raised; absent if the scheduler raised it. */
  readonly worker?: Address;
  /** Number of the culprit's runs so far. */
  readonly attempt?: number;
}

/** The fields of {@linkcode DetailedTask}, which explains them. */
export class TaskDetails {
  readonly submitter: ClientId | null;
  annotations: Readonly<Record<string, unknown>>;
  retries = 0;
  retryPolicy: RetryPolicy | null = null;
  restrictions: readonly string[] | null = null;
  looseRestrictions = false;
  resources: Readonly<Record<string, number>> | null = null;
  isQueueable = true;
  producesData = false;
  isActor = false;
  mayCarry = true;
  failures = 0;
  suspicious = 0;
  failure: TaskFailure | null = null;
  erredOn: Address[] | null = null;
  lost: LostValue | null = null;
  shunned: Set<Address> | null = null;

  /** Whether several tasks have this record, which must not change then. */
  isShared = true;

  constructor(submitter: ClientId | null = null, annotations: Readonly<Record<string, unknown>> = EMPTY) {
    this.submitter = submitter;
    this.annotations = annotations;
  }
}

/** The details of tasks of which nothing special is known. */
export const NO_DETAILS: TaskDetails = new TaskDetails();

/**
 * A task with details. Tasks begin with those of their graph, all with the same record, as there can be
 * millions of them. A task gets a copy of its own when one of its details changes.
 */
export class DetailedTask {
  #details: TaskDetails;

  constructor(details: TaskDetails) {
    this.#details = details;
  }

  /** Returns the details, to change them. */
  #own(): TaskDetails {
    if (this.#details.isShared) {
      this.#details = Object.assign(new TaskDetails(), this.#details, { isShared: false });
    }
    return this.#details;
  }

  /** The client whose graph made the task; null for a value. */
  get submitter(): ClientId | null {
    return this.#details.submitter;
  }

  /** Sent along with the task. */
  get annotations(): Readonly<Record<string, unknown>> {
    return this.#details.annotations;
  }
  set annotations(value: Readonly<Record<string, unknown>>) {
    if (value !== this.#details.annotations) this.#own().annotations = value;
  }

  /** Number of times that it may still fail and run again. */
  get retries(): number {
    return this.#details.retries;
  }
  set retries(value: number) {
    if (value !== this.#details.retries) this.#own().retries = value;
  }

  /** When it does so; null: at once, whatever the error. */
  get retryPolicy(): RetryPolicy | null {
    return this.#details.retryPolicy;
  }
  set retryPolicy(value: RetryPolicy | null) {
    if (value !== this.#details.retryPolicy) this.#own().retryPolicy = value;
  }

  /** Addresses, names or hosts of workers that may run it; `null` for all. */
  get restrictions(): readonly string[] | null {
    return this.#details.restrictions;
  }
  set restrictions(value: readonly string[] | null) {
    if (value !== this.#details.restrictions) this.#own().restrictions = value;
  }

  /** Whether `restrictions` are only a preference. */
  get looseRestrictions(): boolean {
    return this.#details.looseRestrictions;
  }
  set looseRestrictions(value: boolean) {
    if (value !== this.#details.looseRestrictions) this.#own().looseRestrictions = value;
  }

  /** Amounts of abstract resources that it needs while it runs; null for none. */
  get resources(): Readonly<Record<string, number>> | null {
    return this.#details.resources;
  }
  set resources(value: Readonly<Record<string, number>> | null) {
    if (value !== this.#details.resources) this.#own().resources = value;
  }

  /** Whether it may wait until a worker has room, as one of many alike. */
  get isQueueable(): boolean {
    return this.#details.isQueueable;
  }
  set isQueueable(value: boolean) {
    if (value !== this.#details.isQueueable) this.#own().isQueueable = value;
  }

  /** Whether it loads or makes data, as Dask says, and is queued even without many siblings. */
  get producesData(): boolean {
    return this.#details.producesData;
  }
  set producesData(value: boolean) {
    if (value !== this.#details.producesData) this.#own().producesData = value;
  }

  /** Whether the result is an actor. */
  get isActor(): boolean {
    return this.#details.isActor;
  }
  set isActor(value: boolean) {
    if (value !== this.#details.isActor) this.#own().isActor = value;
  }

  /** Whether inputs may be sent with it: not after it was too large for a message. */
  get mayCarry(): boolean {
    return this.#details.mayCarry;
  }
  set mayCarry(value: boolean) {
    if (value !== this.#details.mayCarry) this.#own().mayCarry = value;
  }

  /** Number of runs that failed. */
  get failures(): number {
    return this.#details.failures;
  }
  set failures(value: number) {
    if (value !== this.#details.failures) this.#own().failures = value;
  }

  /** Number of workers that died while they ran it. */
  get suspicious(): number {
    return this.#details.suspicious;
  }
  set suspicious(value: number) {
    if (value !== this.#details.suspicious) this.#own().suspicious = value;
  }

  /** Why it failed; null unless its state is `erred`. */
  get failure(): TaskFailure | null {
    return this.#details.failure;
  }
  set failure(value: TaskFailure | null) {
    if (value !== this.#details.failure) this.#own().failure = value;
  }

  /** Workers on which it failed; they may still have data of it. */
  get erredOn(): Address[] | null {
    return this.#details.erredOn;
  }
  set erredOn(value: Address[] | null) {
    if (value !== this.#details.erredOn) this.#own().erredOn = value;
  }

  /** The scattered value whose loss makes it impossible to run: this one, or one that it needs. */
  get lost(): LostValue | null {
    return this.#details.lost;
  }
  set lost(value: LostValue | null) {
    if (value !== this.#details.lost) this.#own().lost = value;
  }

  /** Workers that had the result, and from which others could not fetch it; `null` for none. */
  get shunned(): Set<Address> | null {
    return this.#details.shunned;
  }
  set shunned(value: Set<Address> | null) {
    if (value !== this.#details.shunned) this.#own().shunned = value;
  }
}
