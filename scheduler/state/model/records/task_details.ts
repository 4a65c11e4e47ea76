/**
 * The fields of a task that most tasks of a graph share, copy-on-write: its options and its failure history.
 */

import {
  type Address,
  type ClientId,
  EMPTY,
  type Key,
} from "../../../../protocol/messages/types/field_validators.ts";
import type { SkipRule } from "../../../../protocol/messages/functions/cached_tasks.ts";
import type { RetryPolicy } from "../../../../protocol/messages/types/retry_policy.ts";
import type { ClientTaskErred } from "../../../../protocol/messages/streams/scheduler_to_client.ts";
import {
  CALL_LIMIT,
  isTaskLimit,
  type Rate,
  type TaskLimit,
} from "../../../../protocol/messages/types/task_limit.ts";
import type { ReportedPart } from "../../../../protocol/messages/types/part_ranges.ts";
import type { PartRange } from "../../../../protocol/values/parts.ts";

/** The error of a failed task, as sent to clients. */
export type ErrorPayload = ClientTaskErred["exception"];

/** A scattered value that is gone. */
export interface LostValue {
  /** Key of the value. */
  readonly key: Key;
  /** The worker that held the last replica; null if the value was freed because nothing needed it. */
  readonly worker: Address | null;
}

/**
 * Why a task failed. All tasks that failed because of one error share this record. In Dask, only the task
 * that raised the error stores it, and the other failed tasks refer to that task. Retrying that task then
 * clears the error while the others still need it.
 */
export interface TaskFailure {
  /** Key of the task that raised the error. */
  readonly culprit: Key;
  /** The error. */
  readonly exception: ErrorPayload;
  /** Python's traceback, or null. */
  readonly traceback: unknown;
  /** Worker on which the error was raised; absent if the scheduler raised it. */
  readonly worker?: Address;
  /** Number of times that the task `culprit` has run so far. */
  readonly attempt?: number;
}

/** The limit on the starts of a task. */
export interface LimitSpec {
  /** Tasks with the same id share a limiter. */
  readonly id: string;
  /** The name that the client gave the limit. */
  readonly name: string | undefined;
  /** How often the tasks may start. */
  readonly rate: Rate | undefined;
  /** Maximum number of the tasks that run at once. */
  readonly concurrency: number | undefined;
  /** `rate` and `concurrency` as one string, for comparisons. */
  readonly numbers: string;
}

/** Returns the scheduler's form of a limit that `client` gave. Journals store the `id`: keep its form. */
export function limitSpecOf(limit: TaskLimit, client: ClientId): LimitSpec {
  const { name, rate, concurrency } = limit;
  const numbers = `${rate?.join("/") ?? ""} ${concurrency ?? ""}`;
  return {
    name,
    rate,
    concurrency,
    numbers,
    id: name === undefined ? `own ${numbers} ${client}` : `named ${name}`,
  };
}

/** Returns the limit on the calls of a task, from its annotation and its own limit; undefined for none. */
export function callLimitOf(
  { annotations, limit, submitter }: Pick<DetailedTask, "annotations" | "limit" | "submitter">,
): LimitSpec | undefined {
  const calls = annotations[CALL_LIMIT];
  if (limit === null || submitter === null || !isTaskLimit(calls)) return undefined;
  const spec = limitSpecOf(calls, submitter);
  return calls.name === undefined ? { ...spec, id: `calls ${spec.numbers} ${limit.id}` } : spec;
}

/** Storage for the fields of {@linkcode DetailedTask}. Each field is documented there. */
export class TaskDetails {
  readonly submitter: ClientId | null;
  submitterIdentity: string | null = null;
  annotations: Readonly<Record<string, unknown>>;
  retries = 0;
  retryPolicy: RetryPolicy | null = null;
  limit: LimitSpec | null = null;
  restrictions: readonly string[] | null = null;
  looseRestrictions = false;
  resources: Readonly<Record<string, number>> | null = null;
  isQueueable = true;
  producesData = false;
  isActor = false;
  isPure = false;
  mayInline = true;
  isDeferred = false;
  hasChanged = false;
  mayHaveStarted = false;
  waitsForCopies = false;
  skipRule: SkipRule | null = null;
  failures = 0;
  suspicious = 0;
  failure: TaskFailure | null = null;
  erredOn: Address[] | null = null;
  lost: LostValue | null = null;
  unreachableHolders: Set<Address> | null = null;
  ranges: ReadonlyMap<Key, PartRange> | null = null;
  parts: readonly ReportedPart[] | null = null;

  /** Whether several tasks share this record. If so, it must not be modified. */
  isShared = true;

  constructor(submitter: ClientId | null = null, annotations: Readonly<Record<string, unknown>> = EMPTY) {
    this.submitter = submitter;
    this.annotations = annotations;
  }
}

/** The default details, for tasks without options. */
export const NO_DETAILS: TaskDetails = new TaskDetails();

/**
 * Base class that gives a task copy-on-write details. The tasks of a graph start with one shared record,
 * because there can be millions of them. A task gets its own copy when one of its details changes.
 */
export class DetailedTask {
  #details: TaskDetails;

  constructor(details: TaskDetails) {
    this.#details = details;
  }

  /** Returns the details for writing, copying them first if they are shared. */
  #own(): TaskDetails {
    if (this.#details.isShared) {
      this.#details = Object.assign(new TaskDetails(), this.#details, { isShared: false });
    }
    return this.#details;
  }

  /** The client that submitted the task or scattered the value; null if it is not known. */
  get submitter(): ClientId | null {
    return this.#details.submitter;
  }

  /**
   * Identity of the certificate whose holder chose the task's code; empty without TLS. Null if others could
   * have chosen it, or that is not known. Unlike the name of a client, nobody else can take it later.
   */
  get submitterIdentity(): string | null {
    return this.#details.submitterIdentity;
  }

  /** Annotations that are sent to the worker with the task. */
  get annotations(): Readonly<Record<string, unknown>> {
    return this.#details.annotations;
  }
  set annotations(value: Readonly<Record<string, unknown>>) {
    if (value !== this.#details.annotations) this.#own().annotations = value;
  }

  /** Number of retries left. */
  get retries(): number {
    return this.#details.retries;
  }
  set retries(value: number) {
    if (value !== this.#details.retries) this.#own().retries = value;
  }

  /** Which errors are retried, and after what delay; null to retry any error immediately. */
  get retryPolicy(): RetryPolicy | null {
    return this.#details.retryPolicy;
  }
  set retryPolicy(value: RetryPolicy | null) {
    if (value !== this.#details.retryPolicy) this.#own().retryPolicy = value;
  }

  /** Whether the task may start more than once; false with the option `rerun: false`. */
  get mayRerun(): boolean { // hot: per task
    return this.#details.annotations["rerun"] !== false;
  }

  /**
   * Whether the task has used up its only start: it may not rerun, was sent to a worker, and was not given
   * back. It then fails instead of returning to the state `waiting`. Always false for other tasks.
   */
  get mayHaveStarted(): boolean {
    return this.#details.mayHaveStarted;
  }
  set mayHaveStarted(value: boolean) {
    if (value !== this.#details.mayHaveStarted) this.#own().mayHaveStarted = value;
  }

  /** The limit on the task's starts; null for none. */
  get limit(): LimitSpec | null {
    return this.#details.limit;
  }

  /** Addresses, names or hosts of the workers that may run the task; `null` for all. */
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

  /** Amounts of abstract resources that the task needs while it runs; null for none. */
  get resources(): Readonly<Record<string, number>> | null {
    return this.#details.resources;
  }
  set resources(value: Readonly<Record<string, number>> | null) {
    if (value !== this.#details.resources) this.#own().resources = value;
  }

  /** Whether the task may count as root-ish, and so be queued until a worker has room. */
  get isQueueable(): boolean {
    return this.#details.isQueueable;
  }
  set isQueueable(value: boolean) {
    if (value !== this.#details.isQueueable) this.#own().isQueueable = value;
  }

  /** Whether Dask marked the task as a data producer, which is queued even without many siblings. */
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

  /** Whether the task was submitted with `pure: true`. */
  get isPure(): boolean {
    return this.#details.isPure;
  }

  /**
   * Whether the result was lost, and is recomputed only if a dependent or a fetch needs it. For its clients,
   * the task is still finished (`transitions/lost_results.ts`).
   */
  get isDeferred(): boolean {
    return this.#details.isDeferred;
  }
  set isDeferred(value: boolean) {
    if (value !== this.#details.isDeferred) this.#own().isDeferred = value;
  }

  /** Whether the task has failed because its result changed. A retry then accepts any result. */
  get hasChanged(): boolean {
    return this.#details.hasChanged;
  }
  set hasChanged(value: boolean) {
    if (value !== this.#details.hasChanged) this.#own().hasChanged = value;
  }

  /** Whether the task has ever waited for an input of which only the scheduler had a copy. */
  get waitsForCopies(): boolean {
    return this.#details.waitsForCopies;
  }
  set waitsForCopies(value: boolean) {
    if (value !== this.#details.waitsForCopies) this.#own().waitsForCopies = value;
  }

  /** Restricts the skipping of a cached task (`handlers/skipped_inputs.ts`); null for no restriction. */
  get skipRule(): SkipRule | null {
    return this.#details.skipRule;
  }
  set skipRule(value: SkipRule | null) {
    if (value !== this.#details.skipRule) this.#own().skipRule = value;
  }

  /** Whether inputs may be inlined into the task's message; false once that message was too large. */
  get mayInline(): boolean {
    return this.#details.mayInline;
  }
  set mayInline(value: boolean) {
    if (value !== this.#details.mayInline) this.#own().mayInline = value;
  }

  /** Number of runs that failed. */
  get failures(): number {
    return this.#details.failures;
  }
  set failures(value: number) {
    if (value !== this.#details.failures) this.#own().failures = value;
  }

  /** Number of workers that died while running the task. */
  get suspicious(): number {
    return this.#details.suspicious;
  }
  set suspicious(value: number) {
    if (value !== this.#details.suspicious) this.#own().suspicious = value;
  }

  /** Why the task failed; null unless its state is `erred`. */
  get failure(): TaskFailure | null {
    return this.#details.failure;
  }
  set failure(value: TaskFailure | null) {
    if (value !== this.#details.failure) this.#own().failure = value;
  }

  /** Workers on which the task failed; they may still have state for it. */
  get erredOn(): Address[] | null {
    return this.#details.erredOn;
  }
  set erredOn(value: Address[] | null) {
    if (value !== this.#details.erredOn) this.#own().erredOn = value;
  }

  /** The lost scattered value that makes the task impossible to compute: the task itself, or an input. */
  get lost(): LostValue | null {
    return this.#details.lost;
  }
  set lost(value: LostValue | null) {
    if (value !== this.#details.lost) this.#own().lost = value;
  }

  /** Former holders from which others could not fetch the result; `null` for none. */
  get unreachableHolders(): Set<Address> | null {
    return this.#details.unreachableHolders;
  }
  set unreachableHolders(value: Set<Address> | null) {
    if (value !== this.#details.unreachableHolders) this.#own().unreachableHolders = value;
  }

  /** The inputs of which the task takes only a range of parts, by key; null for none. */
  get ranges(): ReadonlyMap<Key, PartRange> | null {
    return this.#details.ranges;
  }
  set ranges(value: ReadonlyMap<Key, PartRange> | null) {
    if (value !== this.#details.ranges) this.#own().ranges = value;
  }

  /** The sizes of the result's parts; null unless it is in parts. */
  get parts(): readonly ReportedPart[] | null {
    return this.#details.parts;
  }
  set parts(value: readonly ReportedPart[] | null) {
    if (value !== this.#details.parts) this.#own().parts = value;
  }
}
