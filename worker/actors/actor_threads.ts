/**
 * The threads of a worker's actors. The first actors have one each. A thread costs 10 to 20 MB and 0.1 s, so
 * further ones share threads (`docs/decisions/0126-many-actors-share-threads.md`).
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { messageOf } from "../../internal/errors.ts";
import { Scope } from "../../internal/async/scope.ts";
import { TextMap, TextSet } from "../../internal/collections/text_map.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import type { ExecutionOutcome, ExecutionRequest, Executor, ExecutorOptions } from "../executor/executor.ts";
import { SLOTS } from "../executor/channel/packing.ts";
import { threadsThatFit } from "../memory/thread_room.ts";

const logger = getLogger("distributed.worker");

/** To start more threads than these would take seconds. */
const OWN_THREADS_MAX = 16;
/** Actors that share a thread. They are lost together, and have one heap. */
export const ACTORS_PER_THREAD = 500;
/** Actors that a thread makes at once. Each needs memory, and its time-out runs while the others compute. */
const MAKINGS_MAX = 16;
/** Milliseconds for which a shared thread without actors waits for new ones. */
const IDLE_MS = 1000;

/**
 * Returns how many actors get a thread of their own by default, on a worker with this executor of tasks.
 * `memoryLimit` is in bytes; 0 is none.
 */
export function ownThreadsBeside({ nthreads, isSandbox }: Executor, memoryLimit = 0): number {
  if (isSandbox === true) return Infinity; // processes are chosen to keep things apart
  return Math.max(nthreads, Math.min(threadsThatFit(memoryLimit), OWN_THREADS_MAX));
}

/** Parts of {@linkcode ActorThreads}. */
export interface ActorThreadsParts {
  /** Time. */
  readonly clock: Clock;
  /** Starts the executor of one thread. */
  readonly start: (
    options: Pick<
      ExecutorOptions,
      "nthreads" | "tasksPerThread" | "keepsState" | "isIrreplaceable" | "onOutcomes" | "onSecede"
    >,
  ) => Promise<Executor>;
  /** Number of actors that may have a thread of their own at a time. */
  readonly ownThreads: number;
  /** Called when a request waits for others; `seconds`: how long it ran. */
  readonly onSecede: (key: Key, seconds: number) => void;
}

/** Takes the outcome of a request. */
type Taker = (outcome: ExecutionOutcome) => void;

/** One executor for actors, with the requests that it has. */
export class ActorThread {
  /** Whether it takes several actors. Then the calls of one run while those of another are awaited. */
  readonly isShared: boolean;
  /** Rejects if it can't be started. */
  readonly starting: Promise<Executor>;
  /** The executor, once it has started. */
  executor: Executor | undefined;
  #actors = 0;
  /** Number of ended actors whose calls may still block it. */
  #orphaning = 0;
  readonly #takers = new TextMap<Key, Taker>();
  /** Requests that make actors: those that have their turn, and those that wait for it. */
  readonly #making = new TextSet<Key>();
  readonly #toMake = new TextMap<Key, readonly [ExecutionRequest, Taker]>();
  #count = 0;

  constructor({ start, onSecede }: ActorThreadsParts, isShared: boolean) {
    this.isShared = isShared;
    this.starting = start({
      nthreads: 1,
      tasksPerThread: isShared ? SLOTS : 1,
      keepsState: true,
      isIrreplaceable: isShared,
      onSecede: (key, seconds) => {
        this.endTurn(key); // it may wait for one that is made after it
        onSecede(key, seconds);
      },
      onOutcomes: (outcomes) => outcomes.forEach((outcome) => this.#take(outcome)),
    }).then((executor) => this.executor = executor);
  }

  /** Whether it has requests without an outcome. */
  get hasRequests(): boolean {
    return this.#takers.size > 0;
  }

  /** Whether it has no actors. */
  get isEmpty(): boolean {
    return this.#actors === 0;
  }

  /** Whether it has room for the actor with this key. */
  takes(key: Key): boolean {
    return this.#actors < ACTORS_PER_THREAD && this.#orphaning === 0 && !this.#has(key);
  }

  /** Counts one more actor. */
  join(): void {
    this.#actors++;
  }

  /** Counts one actor less. */
  leave(): void {
    this.#actors--;
  }

  #has(key: Key): boolean {
    return this.#takers.has(key) || this.#toMake.has(key);
  }

  /** Whether the request that makes this actor waits for its turn. */
  isWaiting(key: Key): boolean {
    return this.#toMake.has(key);
  }

  /** Returns a key for a call of an actor. It is seen in the log beside what the method writes. */
  keyOfCall(actor: Key): Key { // hot: per call
    const key = `${actor}#${++this.#count}` as Key;
    return this.#has(key) ? this.keyOfCall(actor) : key; // another actor may have any name
  }

  /** Hands requests to the executor, which must have started. `take` gets their outcomes. */
  execute(requests: readonly ExecutionRequest[], take: Taker): void {
    for (const { key } of requests) this.#takers.set(key, take);
    this.executor?.execute(requests);
  }

  /** Hands over a request that removes an actor. If that was busy, no new one comes until `done`. */
  drop(request: ExecutionRequest, wasBusy: boolean, done: () => void): void {
    if (wasBusy) this.#orphaning++;
    this.execute([request], () => {
      if (wasBusy) this.#orphaning--;
      done();
    });
  }

  /** Hands over a request that makes an actor, in its turn. That lasts until {@linkcode endTurn}. */
  make(request: ExecutionRequest, take: Taker): void {
    this.#toMake.set(request.key, [request, take]);
    this.#beginTurns();
  }

  /** Lets another actor be made in place of this one. If it still waits, it is not made. */
  endTurn(key: Key): void {
    this.#toMake.delete(key);
    if (this.#making.delete(key)) this.#beginTurns();
  }

  #beginTurns(): void {
    for (const [key, [request, take]] of this.#toMake) {
      if (this.#making.size >= MAKINGS_MAX) return;
      this.#toMake.delete(key);
      this.#making.add(key);
      this.execute([request], take);
    }
  }

  #take(outcome: ExecutionOutcome): void {
    const take = this.#takers.get(outcome.key);
    this.#takers.delete(outcome.key);
    take?.(outcome);
  }
}

/** Starts and ends the threads of actors. */
export class ActorThreads {
  readonly #parts: ActorThreadsParts;
  readonly #own = new Set<ActorThread>();
  readonly #shared = new Set<ActorThread>();
  /** Shared threads without actors, each with what ends the timer that closes it. */
  readonly #idle = new Map<ActorThread, () => void>();
  readonly #ending = new Scope({
    onError: (error) => logger.error(`A thread of actors did not close: ${messageOf(error)}`),
  });
  #hasWarned = false;

  constructor(parts: ActorThreadsParts) {
    this.#parts = parts;
  }

  /** Returns the thread for the actor that a request makes. */
  join({ key, permissions }: ExecutionRequest): ActorThread {
    const { ownThreads } = this.#parts;
    // Permissions are those of a whole process.
    const isAlone = this.#own.size < ownThreads || permissions !== undefined;
    const thread = isAlone ? this.#start(this.#own) : this.#toShare(key);
    this.#cancelClose(thread);
    thread.join();
    return thread;
  }

  #toShare(key: Key): ActorThread {
    const { ownThreads } = this.#parts;
    if (!this.#hasWarned && ownThreads > 0) {
      this.#hasWarned = true;
      logger.warning(
        `This worker has ${ownThreads} actors with a thread each. "${key}" and further ones share threads, so ` +
          'one that computes holds up others. "distributed.worker.actor-threads" sets the number',
      );
    }
    return this.#shared.values().find((thread) => thread.takes(key)) ?? this.#start(this.#shared);
  }

  #start(among: Set<ActorThread>): ActorThread {
    const thread = new ActorThread(this.#parts, among === this.#shared);
    among.add(thread);
    thread.starting.catch(() => this.#end(thread)); // its actors tell the error
    return thread;
  }

  /** An actor has ended. */
  leave(thread: ActorThread): void {
    thread.leave();
    if (!thread.isEmpty) return;
    if (!this.#shared.has(thread)) return this.#end(thread);
    this.#idle.set(thread, this.#parts.clock.timer(IDLE_MS, () => this.#end(thread)));
  }

  #cancelClose(thread: ActorThread): void {
    this.#idle.get(thread)?.();
    this.#idle.delete(thread);
  }

  #end(thread: ActorThread): void {
    if (!this.#own.delete(thread) && !this.#shared.delete(thread)) return;
    this.#cancelClose(thread);
    this.#ending.add(() => thread.starting.then((executor) => executor.close(), () => {}));
  }

  /** Has them free what calls have left. */
  collectGarbage(): void {
    for (const { executor } of [...this.#own, ...this.#shared]) executor?.collectGarbage();
  }

  /** Ends all threads. Idempotent. */
  async close(): Promise<void> {
    for (const thread of [...this.#own, ...this.#shared]) this.#end(thread);
    await this.#ending.idle();
  }
}
