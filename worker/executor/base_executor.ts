/**
 * What executors have in common, wherever their tasks run: requests, functions, and outcomes that are told
 * later.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { KeyTable } from "../../internal/collections/key_table.ts";
import type { FunctionHash, Key } from "../../protocol/messages/types/common.ts";
import type { ExecutionOutcome, ExecutionRequest, ExecutorOptions } from "./executor.ts";
import { failureOf } from "./reports.ts";

const logger = getLogger("distributed.worker.executor");

/** A request that an executor has. */
export interface Requested {
  /** As it was given. */
  readonly request: ExecutionRequest;
}

/** An executor without a place to run tasks. */
export abstract class BaseExecutor<Entry extends Requested> implements AsyncDisposable {
  /** Tasks that run at the same time. */
  readonly nthreads: number;
  /** Requests that have no outcome yet. */
  protected readonly entries: KeyTable<Key, Entry> = new KeyTable();
  readonly #onOutcomes: ExecutorOptions["onOutcomes"];
  readonly #bodies = new Map<FunctionHash, Uint8Array>();
  #wasFull = false;
  /** Functions that ended the place where they ran. */
  readonly #blamed = new Set<FunctionHash>();
  /** Outcomes that are told at the end of the turn. */
  #soon: ExecutionOutcome[] = [];
  #closing: Promise<void> | undefined = undefined;

  /** Has no requests. */
  protected constructor(options: ExecutorOptions) {
    this.nthreads = options.nthreads;
    this.#onOutcomes = options.onOutcomes;
  }

  /** Whether it was told to close, and tells no more outcomes. */
  protected get isClosing(): boolean {
    return this.#closing !== undefined;
  }

  /** Removes functions from where tasks run. */
  protected abstract forget(hashes: readonly FunctionHash[]): void;

  /** Ends the places where tasks run. */
  protected abstract end(): Promise<void>;

  /** See `Executor.functionBody`. */
  functionBody(hash: FunctionHash): Uint8Array | undefined {
    return this.#bodies.get(hash);
  }

  /** See `Executor.addFunction`. */
  addFunction(hash: FunctionHash, body: Uint8Array): void {
    this.#bodies.set(hash, body);
  }

  /** See `Executor.removeFunctions`. */
  removeFunctions(hashes: readonly FunctionHash[]): void {
    for (const hash of hashes) {
      this.#bodies.delete(hash);
      this.#blamed.delete(hash);
    }
    this.forget(hashes);
  }

  /** See `Executor.close`. */
  close(): Promise<void> {
    // In a microtask, so that what ends meanwhile finds it closing.
    return this.#closing ??= Promise.resolve().then(() => {
      this.entries.clear();
      return this.end();
    });
  }

  /** Same as {@linkcode BaseExecutor.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Tells outcomes. */
  protected tell(outcomes: readonly ExecutionOutcome[]): void { // hot: per task
    if (this.isClosing || outcomes.length === 0) return;
    for (let i = 0; i < outcomes.length; i++) this.entries.delete((outcomes[i] as ExecutionOutcome).key);
    this.#onOutcomes(outcomes);
  }

  /** Ends a request; that is told at the end of the turn. */
  protected tellSoon(outcome: ExecutionOutcome): void {
    this.entries.delete(outcome.key);
    if (this.#soon.length === 0) queueMicrotask(() => this.#tellSoon());
    this.#soon.push(outcome);
  }

  #tellSoon(): void {
    const outcomes = this.#soon;
    this.#soon = [];
    if (!this.isClosing) this.#onOutcomes(outcomes); // a key may have a new request already
  }

  /** Ends a request as withdrawn; that is told at the end of the turn. */
  protected giveBack({ request: { key, runId } }: Entry): void {
    this.tellSoon({ kind: "withdrawn", key, runId });
  }

  /** Returns the outcome of a request that did not throw `error` itself. `thread`: where it ran. */
  protected failure({ request }: Entry, error: Error, thread: number, seconds: number): ExecutionOutcome {
    this.entries.delete(request.key);
    return failureOf(request, error, thread, seconds);
  }

  /** Logs, once, that a place such as `Thread 1` has no room for a task, as `count` others wait in it. */
  protected logFull(place: string, count: number): void {
    if (this.#wasFull) return;
    this.#wasFull = true;
    logger.warning(
      `${place} has ${count} tasks that wait with a client, and begins no other until one ends. If they wait ` +
        "for a task that has not begun, give that one a higher priority, or add threads or workers",
    );
  }

  /** Logs that a place has ended, such as `Process 1`; once for each function that is to blame. */
  protected logEnd(
    place: string,
    key: Key | undefined,
    reason: string,
    culprit: FunctionHash | undefined,
  ): void {
    if (culprit !== undefined && this.#blamed.has(culprit)) return;
    if (culprit !== undefined) this.#blamed.add(culprit);
    const task = key === undefined ? "" : ` under task "${key}"`;
    logger.warning(`${place} ended${task}, and is replaced: ${reason}`);
  }
}
