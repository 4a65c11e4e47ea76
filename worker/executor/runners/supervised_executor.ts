/**
 * The base class of the thread and process executors: tracks requests and function bodies, and reports
 * outcomes.
 */

import { getLogger } from "../../../runtime/config/logging.ts";
import { KeyTable } from "../../../internal/collections/string_hash_table.ts";
import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { ExecutionOutcome, ExecutionRequest, ExecutorOptions } from "../executor.ts";
import { failureOf } from "../failure_and_output_reports.ts";
import { Programs } from "../programs.ts";

const logger = getLogger("distributed.worker.executor");

/**
 * Milliseconds after which spent threads or processes are replaced, unless a request needs them sooner. A
 * local cluster closes just after its program has left, and should not wait for threads to start.
 */
const REPLACE_MS = 100;

/** An executor's record of a request. */
export interface Requested {
  /** The request as the worker submitted it. */
  readonly request: ExecutionRequest;
}

/** The bookkeeping common to all executors. Subclasses provide the threads or processes. */
export abstract class BaseExecutor<Entry extends Requested> implements AsyncDisposable {
  /** Number of tasks that run in parallel. */
  readonly nthreads: number;
  readonly programs: Programs = new Programs(() => this.replaceSpentSoon());
  /** Requests that have no outcome yet. */
  protected readonly entries: KeyTable<Key, Entry> = new KeyTable();
  readonly #onOutcomes: ExecutorOptions["onOutcomes"];
  readonly #bodies = new Map<FunctionHash, Uint8Array>();
  /** Functions for which a crash of a thread or process was already logged. */
  readonly #blamed = new Set<FunctionHash>();
  /** Outcomes that will be reported in the next microtask. */
  #pending: ExecutionOutcome[] = [];
  #closing: Promise<void> | undefined = undefined;
  #replaceTimer: ReturnType<typeof setTimeout> | undefined = undefined;

  /** Creates an executor without requests. */
  protected constructor(options: ExecutorOptions) {
    this.nthreads = options.nthreads;
    this.#onOutcomes = options.onOutcomes;
  }

  /** Whether `close` was called. No outcomes are reported after that. */
  protected get isClosing(): boolean {
    return this.#closing !== undefined;
  }

  /** Removes functions from all threads or processes. */
  protected abstract forget(hashes: readonly FunctionHash[]): void;

  /** Replaces each spent thread or process (see `Tenancy`) that could otherwise start a task now. */
  protected abstract replaceSpent(): void;

  /** Calls {@linkcode replaceSpent} after a short delay. */
  protected replaceSpentSoon(): void {
    if (this.isClosing) return;
    this.#replaceTimer ??= setTimeout(() => {
      this.#replaceTimer = undefined;
      this.replaceSpent();
    }, REPLACE_MS);
  }

  /** Stops all threads or processes. */
  protected abstract end(): Promise<void>;

  functionBody(hash: FunctionHash): Uint8Array | undefined {
    return this.#bodies.get(hash);
  }

  addFunction(hash: FunctionHash, body: Uint8Array): void {
    this.#bodies.set(hash, body);
  }

  removeFunctions(hashes: readonly FunctionHash[]): void {
    for (const hash of hashes) {
      this.#bodies.delete(hash);
      this.#blamed.delete(hash);
    }
    this.forget(hashes);
  }

  close(): Promise<void> {
    // Deferred to a microtask, so that `isClosing` is already true when threads or processes stop.
    return this.#closing ??= Promise.resolve().then(() => {
      clearTimeout(this.#replaceTimer);
      this.entries.clear();
      return this.end();
    });
  }

  /** Same as {@linkcode BaseExecutor.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Forgets the requests of these outcomes, and reports the outcomes to the worker. */
  protected report(outcomes: readonly ExecutionOutcome[]): void { // hot: per task
    if (this.isClosing || outcomes.length === 0) return;
    for (let i = 0; i < outcomes.length; i++) this.entries.delete((outcomes[i] as ExecutionOutcome).key);
    this.#onOutcomes(outcomes);
  }

  /** Forgets a request now, and reports its outcome in the next microtask. */
  protected reportSoon(outcome: ExecutionOutcome): void {
    this.entries.delete(outcome.key);
    if (this.#pending.length === 0) queueMicrotask(() => this.#flushPending());
    this.#pending.push(outcome);
  }

  #flushPending(): void {
    const outcomes = this.#pending;
    this.#pending = [];
    // Call the callback directly, not through `report`, which deletes entries by key. These entries are
    // already deleted, and a new request may have the same key by now.
    if (!this.isClosing) this.#onOutcomes(outcomes);
  }

  /** Reports a request as withdrawn, in the next microtask. */
  protected reportWithdrawn({ request: { key, runId } }: Entry): void {
    this.reportSoon({ kind: "withdrawn", key, runId });
  }

  /**
   * Forgets a request, and returns its failure outcome, for an error that the executor itself raised.
   * `thread` identifies the thread that ran the task.
   */
  protected failure({ request }: Entry, error: Error, thread: number, seconds: number): ExecutionOutcome {
    this.entries.delete(request.key);
    return failureOf(request, error, thread, seconds);
  }

  /** Logs that `place`, such as `"Process 1"`, has crashed. Logs only once per `culprit` function. */
  protected logEnd(
    place: string,
    key: Key | undefined,
    reason: string,
    culprit: FunctionHash | undefined,
  ): void {
    if (culprit !== undefined && this.#blamed.has(culprit)) return;
    if (culprit !== undefined) this.#blamed.add(culprit);
    const task = key === undefined ? "" : ` while running task "${key}"`;
    logger.warning(`${place} ended${task}, and is replaced: ${reason}`);
  }
}
