/**
 * Assigns a worker's actors to threads. The first actors get a dedicated thread each. A thread costs 10 to 20
 * MB and 0.1 s to start, so further actors of one program share threads. A thread ends with its last actor,
 * because Deno can't tell whether an actor has left timers, listeners or open files in it.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import { onAbort } from "../../internal/async/abort.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { messageOf } from "../../internal/errors.ts";
import { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import { StringMap, StringSet } from "../../internal/collections/string_map.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { NO_PROGRAM, type ProgramId } from "../../protocol/messages/types/programs.ts";
import { PENDING_WORK_MS } from "../../protocol/messages/types/pending_work.ts";
import type { ExecutionOutcome, ExecutionRequest, Executor, ExecutorOptions } from "../executor/executor.ts";
import { SLOTS } from "../executor/channel/slots.ts";
import { extraThreadLimit } from "../memory/thread_limit.ts";

const logger = getLogger("distributed.worker");

/** Default cap on dedicated threads; starting more would take seconds. */
const OWN_THREADS_MAX = 16;
/** Maximum number of actors per shared thread. They share one heap, and are lost together. */
export const ACTORS_PER_THREAD = 500;
/**
 * Maximum number of actors that a thread constructs concurrently. Each construction needs memory, and its
 * timeout keeps running while other constructors use the thread.
 */
const CONSTRUCTIONS_MAX = 16;
/** Milliseconds that a thread gets to remove its last actor. A timer may be blocking it. */
const DROP_MS = 1000;
/** Milliseconds between two checks of whether an empty thread can end. */
const POLL_MS = 10;

/**
 * Returns the default number of actors that get a dedicated thread, given the worker's task executor.
 * `memoryLimit` is in bytes; 0 for no limit.
 */
export function defaultActorThreads({ nthreads, isSandbox }: Executor, memoryLimit = 0): number {
  if (isSandbox === true) return Infinity; // no sharing: the process executor is meant to isolate
  return Math.max(nthreads, Math.min(extraThreadLimit(memoryLimit), OWN_THREADS_MAX));
}

/** Dependencies of {@linkcode ActorThreads}. */
export interface ActorThreadsParts {
  readonly clock: Clock;
  /** Starts the executor of one thread. */
  readonly start: (
    options: Pick<
      ExecutorOptions,
      "nthreads" | "tasksPerThread" | "keepsState" | "isIrreplaceable" | "onOutcomes" | "onSecede"
    >,
  ) => Promise<Executor>;
  /** Maximum number of actors with a dedicated thread. */
  readonly ownThreads: number;
  /** Called when a request that has run for `seconds` secedes: it frees its slot to wait for other tasks. */
  readonly onSecede: (key: Key, seconds: number) => void;
}

/** Receives the outcome of a request. */
type OutcomeHandler = (outcome: ExecutionOutcome) => void;

/** A single-threaded executor that hosts actors, with its pending requests. */
export class ActorThread {
  /** Whether the thread hosts several actors. If so, one actor's calls run while another's are awaiting. */
  readonly isShared: boolean;
  /** Resolves to the executor; rejects if it cannot be started. */
  readonly starting: Promise<Executor>;
  /** The executor, once it has started. */
  executor: Executor | undefined;
  /** The program of all its actors. */
  readonly #program: ProgramId;
  #actors = 0;
  /** Number of dropped actors whose calls may still be blocking the thread. */
  #orphaning = 0;
  readonly #handlers = new StringMap<Key, OutcomeHandler>();
  /** Actor constructions that are running (`#making`) and queued (`#toMake`). */
  readonly #making = new StringSet<Key>();
  readonly #toMake = new StringMap<Key, readonly [ExecutionRequest, OutcomeHandler]>();
  #count = 0;

  constructor({ start, onSecede }: ActorThreadsParts, isShared: boolean, program: ProgramId) {
    this.#program = program;
    this.isShared = isShared;
    this.starting = start({
      nthreads: 1,
      tasksPerThread: isShared ? SLOTS : 1,
      keepsState: true,
      isIrreplaceable: isShared,
      onSecede: (key, seconds) => {
        this.endConstruction(key); // start the next constructor: this one may be waiting for it
        onSecede(key, seconds);
      },
      onOutcomes: (outcomes) => outcomes.forEach((outcome) => this.#take(outcome)),
    }).then((executor) => this.executor = executor);
  }

  /** Whether any request is pending. */
  get hasRequests(): boolean {
    return this.#handlers.size > 0;
  }

  /** Whether the thread hosts no actors. */
  get isEmpty(): boolean {
    return this.#actors === 0;
  }

  /** Whether the thread can accept an actor with this key. */
  takes(key: Key, program: ProgramId): boolean {
    return program === this.#program && this.#actors < ACTORS_PER_THREAD && this.#orphaning === 0 &&
      !this.#has(key);
  }

  /** Increments the actor count. */
  join(): void {
    this.#actors++;
  }

  /** Decrements the actor count. */
  leave(): void {
    this.#actors--;
  }

  #has(key: Key): boolean {
    return this.#handlers.has(key) || this.#toMake.has(key);
  }

  /** Whether the construction of this actor is still queued. */
  isWaiting(key: Key): boolean {
    return this.#toMake.has(key);
  }

  /** Returns a unique key for a call to an actor. It labels the method's console output in the log. */
  keyOfCall(actor: Key): Key { // hot: per call
    const key = `${actor}#${++this.#count}` as Key;
    return this.#has(key) ? this.keyOfCall(actor) : key; // retry if an actor happens to have this key
  }

  /** Sends requests to the executor, which must have started. `take` receives their outcomes. */
  execute(requests: readonly ExecutionRequest[], take: OutcomeHandler): void {
    for (const { key } of requests) this.#handlers.set(key, take);
    this.executor?.execute(requests);
  }

  /**
   * Sends a request that removes an actor, and calls `done` when it has finished. If the actor was busy, the
   * thread accepts no new actors until then.
   */
  drop(request: ExecutionRequest, wasBusy: boolean, done: OutcomeHandler): void {
    if (wasBusy) this.#orphaning++;
    this.execute([request], (outcome) => {
      if (wasBusy) this.#orphaning--;
      done(outcome);
    });
  }

  /**
   * Queues a request that constructs an actor. Once started, it counts towards the limit on concurrent
   * constructions until {@linkcode endConstruction} is called.
   */
  make(request: ExecutionRequest, take: OutcomeHandler): void {
    this.#toMake.set(request.key, [request, take]);
    this.#startConstructions();
  }

  /**
   * Lets the next queued construction start in place of this actor's, or cancels this one if it is still
   * queued.
   */
  endConstruction(key: Key): void {
    this.#toMake.delete(key);
    if (this.#making.delete(key)) this.#startConstructions();
  }

  #startConstructions(): void {
    for (const [key, [request, take]] of this.#toMake) {
      if (this.#making.size >= CONSTRUCTIONS_MAX) return;
      this.#toMake.delete(key);
      this.#making.add(key);
      this.execute([request], take);
    }
  }

  #take(outcome: ExecutionOutcome): void {
    const take = this.#handlers.get(outcome.key);
    this.#handlers.delete(outcome.key);
    take?.(outcome);
  }
}

/** Starts and stops the threads that host actors. */
export class ActorThreads {
  readonly #parts: ActorThreadsParts;
  readonly #own = new Set<ActorThread>();
  readonly #shared = new Set<ActorThread>();
  readonly #ending = new AsyncTaskGroup({
    onError: (error) => logger.error(`Failed to close an actor thread: ${messageOf(error)}`),
  });
  readonly #closed = new AbortController();
  #hasWarned = false;

  constructor(parts: ActorThreadsParts) {
    this.#parts = parts;
  }

  /** Assigns a thread to the actor that `request` constructs. */
  join({ key, permissions, program = NO_PROGRAM }: ExecutionRequest): ActorThread {
    // Permissions apply to a whole process, so an actor with its own permissions cannot share one.
    const isDedicated = permissions !== undefined || this.#own.size < this.#parts.ownThreads;
    const thread = isDedicated ? this.#start(this.#own, program) : this.#toShare(key, program);
    thread.join();
    return thread;
  }

  #toShare(key: Key, program: ProgramId): ActorThread {
    const { ownThreads } = this.#parts;
    if (!this.#hasWarned && ownThreads > 0) {
      this.#hasWarned = true;
      logger.warning(
        `This worker has ${ownThreads} actors with a thread each. "${key}" and further ones share threads, so ` +
          'a busy actor delays the others. "distributed.worker.actor-threads" sets the number',
      );
    }
    return this.#shared.values().find((thread) => thread.takes(key, program)) ??
      this.#start(this.#shared, program);
  }

  #start(among: Set<ActorThread>, program: ProgramId): ActorThread {
    const thread = new ActorThread(this.#parts, among === this.#shared, program);
    among.add(thread);
    thread.starting.catch(() => this.#end(thread)); // its actors report the error
    return thread;
  }

  /**
   * Removes an actor from its thread, and stops the thread if that was the last one.
   *
   * @param isDropping Whether the thread was asked to remove the actor's object. It then also gets
   * time to finish its reads and writes.
   */
  leave(thread: ActorThread, isDropping = false): void {
    thread.leave();
    if (thread.isEmpty) this.#end(thread, isDropping);
  }

  #end(thread: ActorThread, isDropping = false): void {
    if (!this.#own.delete(thread) && !this.#shared.delete(thread)) return;
    this.#ending.add(async () => {
      const executor = await thread.starting.catch(() => undefined);
      if (isDropping) {
        await this.#waitWhile(() => thread.hasRequests, DROP_MS);
        // Timers end with their actor, which may be the only way to stop them.
        await this.#waitWhile(() => (executor?.pendingWork?.kind ?? "timer") !== "timer", PENDING_WORK_MS);
      }
      await executor?.close();
    });
  }

  /** Waits until `holds` returns false, `limitMs` have passed, or the worker closes. */
  async #waitWhile(holds: () => boolean, limitMs: number): Promise<void> {
    const { clock } = this.#parts;
    const { signal } = this.#closed;
    for (const end = clock.now() + limitMs; holds() && clock.now() < end && !signal.aborted;) {
      const pause = Promise.withResolvers<void>();
      const cancel = clock.timer(POLL_MS, pause.resolve);
      const stop = onAbort(signal, pause.resolve);
      await pause.promise;
      stop();
      cancel();
    }
  }

  collectGarbage(isTight: boolean): void {
    for (const { executor } of [...this.#own, ...this.#shared]) executor?.collectGarbage(isTight);
  }

  /** Stops all threads. Idempotent. */
  async close(): Promise<void> {
    this.#closed.abort();
    for (const thread of [...this.#own, ...this.#shared]) this.#end(thread);
    await this.#ending.idle();
  }
}
