/**
 * Objects with a state that live on this worker, and whose methods clients call. Their threads
 * (`actor_threads.ts`) run no tasks, so neither their work nor their end affects those.
 *
 * @module
 */

import { orAborted } from "../../internal/async/deadline.ts";
import { noteDropped } from "../../internal/v8/shared_memory.ts";
import { TextMap } from "../../internal/collections/text_map.ts";
import type { FunctionHash, Key } from "../../protocol/messages/types/common.ts";
import { sizeOf } from "../../protocol/messages/requests/actor_handles.ts";
import type { ActorReplies, ActorReply } from "../../protocol/messages/requests/actors.ts";
import type { TaskArguments } from "../../protocol/messages/types/run_spec.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { toInline } from "../../protocol/values/payload_kinds.ts";
import { deserializeFrame, serializeArguments } from "../../protocol/values/values.ts";
import { type ActorThread, ActorThreads, type ActorThreadsParts } from "./actor_threads.ts";
import type { ExecutionOutcome, ExecutionRequest, Executor, StopReason } from "../executor/executor.ts";
import { failureOf } from "../executor/reports.ts";
import { timeoutError } from "../executor/stop_errors.ts";

/** The function that removes an actor from a shared thread. */
const DROP = "drop-actor" as FunctionHash;
const DROP_BODY = encodeMsgpack({ kind: "actor-drop" });

const LOST: ActorReply = { status: "lost" };
const UNKNOWN = { kind: "unknown" } as const;

/** Milliseconds that answers wait for the next call to end. */
const PATIENCE_MS = 2;
/** Bytes of results that are sent as one part of an answer. */
const PART_BYTES = 2 ** 20;
/**
 * Calls in the first series of a request, and in any series. Their outcomes fit the memory of
 * `executor/inside/line.ts`. Time and bytes of a series are limited in `series.ts` beside it.
 */
const SERIES_FIRST = 32;
const SERIES_MAX = 256;

/** Parts of {@linkcode Actors}. */
export interface ActorsParts extends ActorThreadsParts {
  /** Called when an actor was made, or could not be made. */
  readonly onOutcome: (outcome: ExecutionOutcome) => void;
  /** Called when the thread of an actor has ended, and its state with it. */
  readonly onLost: (key: Key) => void;
  /** Whether the worker has a result with this key. A lost actor leaves none. */
  readonly hasResult: (key: Key) => boolean;
}

/** The actors of one worker. */
export class Actors implements AsyncDisposable {
  readonly #parts: ActorsParts;
  readonly #actors = new TextMap<Key, Actor>();
  readonly #threads: ActorThreads;
  /** Number of actors so far. */
  #count = 0;
  #isClosed = false;

  constructor(parts: ActorsParts) {
    this.#parts = parts;
    this.#threads = new ActorThreads({ ...parts, onSecede: (key, seconds) => this.#secede(key, seconds) });
  }

  /** Makes the actor of a task; `body` has the function that returns it. */
  make(request: ExecutionRequest, body: Uint8Array | undefined): void {
    const { key, runId } = request;
    const thread = this.#threads.join(request);
    // A neighbour may compute for hours, and no task is to wait for that.
    if (thread.hasRequests) queueMicrotask(() => this.#secede(key, 0));
    const actor = new Actor(++this.#count, request, thread, (outcome) => {
      if (this.#actors.get(key) !== actor) return;
      if (outcome.kind !== "success") this.#end(key);
      this.#parts.onOutcome(outcome);
    });
    this.#actors.set(key, actor);
    actor.make(body).catch((error) => {
      if (this.#actors.get(key) !== actor) return;
      this.#end(key);
      this.#parts.onOutcome(failureOf({ key, runId }, error, 1, 0));
    });
  }

  /** Gives the place of a task that makes an actor to other tasks. Calls have no such place. */
  #secede(key: Key, seconds: number): void {
    if (this.#actors.get(key)?.making !== undefined) this.#parts.onSecede(key, seconds);
  }

  /** Seconds since an actor began to be made; `undefined` if none is. */
  runningFor(key: Key): number | undefined {
    const actor = this.#actors.get(key);
    return actor?.making === undefined ? undefined : actor.thread.executor?.runningFor(key);
  }

  /** Asks the making of an actor to end. */
  interrupt(key: Key, reason: StopReason): void {
    const actor = this.#actors.get(key);
    if (actor?.making === undefined) return;
    actor.stopReason = reason;
    if (actor.thread.isWaiting(key)) this.abandon(key); // else it would begin in its turn, and not be told
    else actor.thread.executor?.interrupt(key, reason);
  }

  /** Gives up on an actor that is being made. Returns whether there is one. */
  abandon(key: Key): boolean {
    const actor = this.#actors.get(key);
    if (actor?.making === undefined) return false;
    const { runId, timeout = Infinity } = actor.making;
    this.#end(key);
    this.#parts.onOutcome(
      actor.stopReason === "timeout"
        ? failureOf({ key, runId }, timeoutError(key, timeout), 1, 0)
        : { kind: "withdrawn", key, runId },
    );
    return true;
  }

  /** Ends an actor that is not needed any more, if there is one. */
  drop(key: Key): void { // hot: per result
    if (this.#actors.size > 0 && this.#actors.has(key)) this.#end(key);
  }

  /**
   * Calls methods one after the other, and yields what came of them: at the end, and earlier if a call takes
   * its time. None begins after one that finds the actor lost, and no series after `resultBytes`.
   */
  async *call(
    key: Key,
    calls: readonly TaskArguments[],
    signal: AbortSignal,
    resultBytes = Infinity,
  ): AsyncGenerator<ActorReplies> {
    const actor = this.#actors.get(key);
    // A worker that closes ends its actors before it drops their keys.
    if (actor === undefined && !this.#isClosed && this.#parts.hasResult(key)) {
      throw new TypeError(`"${key}" is the key of a result, not of an actor: client.actor() makes those`);
    }
    if (actor === undefined || actor.making !== undefined) return yield { replies: [LOST], hasMore: false };
    let replies: ActorReply[] = [];
    let bytes = 0;
    let answered = 0;
    /** Calls that were handed over and are not answered, and the index at which their series began. */
    let series: Call[] = [];
    let first = 0;
    while (answered < calls.length && replies.at(-1)?.status !== "lost") {
      signal.throwIfAborted();
      if (series.length === 0) {
        if (bytes > resultBytes) break;
        // Calls that a series does not reach are packed in vain, so its length follows that of the last one.
        const count = answered === 0 ? SERIES_FIRST : Math.min(2 * (answered - first), SERIES_MAX);
        first = answered;
        series = actor.call(calls.slice(first, first + Math.max(count, 1)));
      }
      const next = orAborted(this.#takeReplies(key, actor, series), signal);
      if (replies.length > 0 && (bytes >= PART_BYTES || !await this.#isSoon(next))) {
        next.catch(() => {}); // it is looked at below
        yield { replies, hasMore: true };
        replies = [];
        resultBytes -= bytes;
        bytes = 0;
      }
      for (const reply of await next) {
        replies.push(reply);
        answered++;
        bytes += reply.status === "OK" ? sizeOf(reply.result) : 0;
      }
    }
    yield { replies, hasMore: false };
  }

  /** Waits a moment for a call. Returns whether it has ended. */
  async #isSoon(call: Promise<unknown>): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const cancel = this.#parts.clock.timer(PATIENCE_MS, () => resolve(false));
    const ended = () => resolve(true);
    call.then(ended, ended);
    try {
      return await promise;
    } finally {
      cancel();
    }
  }

  /** Waits for the first call of a series. Removes the calls that are over, and returns their replies. */
  async #takeReplies(key: Key, actor: Actor, series: Call[]): Promise<ActorReply[]> {
    await series[0]?.ended();
    const replies: ActorReply[] = [];
    for (const { outcome } of series) { // hot: per call
      if (outcome?.kind !== "success") break;
      replies.push({ status: "OK", result: toInline(outcome.result) ?? outcome.result });
      noteDropped(outcome.result.nbytes); // the worker does not keep it
    }
    series.splice(0, replies.length);
    return replies.length > 0 ? replies : await this.#endSeries(key, actor, series.splice(0));
  }

  /** Returns the replies to the rest of a series, from the first call that did not return. */
  async #endSeries(key: Key, actor: Actor, rest: readonly Call[]): Promise<ActorReply[]> {
    for (const call of rest) await call.ended();
    // More than one may have begun if outcomes were lost with the actor.
    const begun = rest.slice(0, rest.findLastIndex(({ outcome }) => outcome?.kind !== "withdrawn") + 1);
    if (begun.length === 0) return [];
    const outcome = begun[0]?.outcome;
    const exception = outcome?.kind === "failure" ? outcome.error : undefined;
    if (exception !== undefined && await actor.isAlive()) return [{ status: "error", exception }];
    if (this.#actors.get(key) !== actor) return begun.map(() => LOST);
    this.#end(key);
    this.#parts.onLost(key);
    return begun.map(() => exception === undefined ? LOST : { status: "lost", exception });
  }

  #end(key: Key): void {
    const actor = this.#actors.get(key);
    this.#actors.delete(key);
    if (actor === undefined) return;
    actor.close();
    this.#threads.leave(actor.thread);
  }

  /** Frees what calls have left, as memory is scarce. */
  collectGarbage(): void {
    this.#threads.collectGarbage();
  }

  /** Ends all actors. Idempotent. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const key of this.#actors.keys()) this.#end(key);
    await this.#threads.close();
  }

  /** Same as {@linkcode Actors.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** A call that was handed to the executor of an actor. */
class Call {
  /** What came of it. `"withdrawn"`: it did not begin. `"unknown"`: the actor was closed first. */
  outcome: ExecutionOutcome | typeof UNKNOWN | undefined = undefined;
  #wake: (() => void) | undefined = undefined;

  /** Lets one caller wait for the outcome. Most calls have it before they are looked at. */
  ended(): Promise<void> | undefined {
    return this.outcome === undefined ? new Promise((resolve) => this.#wake = resolve) : undefined;
  }

  end(outcome: ExecutionOutcome | typeof UNKNOWN): void {
    this.outcome = outcome;
    this.#wake?.();
  }
}

/** One actor, and the calls that it has not answered. */
class Actor {
  /** Where its object is. */
  readonly thread: ActorThread;
  /** Request that makes it, as long as it is not made. */
  making: ExecutionRequest | undefined;
  /** Why that is to end, if it is. */
  stopReason: StopReason | undefined;
  readonly #key: Key;
  /** Name of the function that makes it. */
  readonly #maker: FunctionHash;
  /** Name of that which calls it. The thread knows it by this, as its key may be that of an earlier actor. */
  readonly #caller: FunctionHash;
  readonly #calls = new TextMap<Key, Call>();
  readonly #onMade: (outcome: ExecutionOutcome) => void;
  #isClosed = false;

  constructor(
    id: number,
    making: ExecutionRequest,
    thread: ActorThread,
    onMade: (outcome: ExecutionOutcome) => void,
  ) {
    this.#key = making.key;
    this.#maker = `make-actor-${id}` as FunctionHash;
    this.#caller = `call-actor-${id}` as FunctionHash;
    this.making = { ...making, functionHash: this.#maker };
    this.thread = thread;
    this.#onMade = onMade;
  }

  async make(body: Uint8Array = new Uint8Array(0)): Promise<void> {
    const executor = this.thread.executor ?? await this.thread.starting;
    if (this.#isClosed || this.making === undefined) return;
    executor.addFunction(this.#maker, encodeMsgpack({ kind: "actor", id: this.#caller, body }));
    executor.addFunction(this.#caller, encodeMsgpack({ kind: "actor-call", id: this.#caller }));
    this.thread.make(this.making, (outcome) => {
      this.thread.endTurn(this.#key);
      this.making = undefined;
      this.#onMade(outcome);
    });
  }

  /** Hands over calls as a series, or only the first one if its executor runs no series. */
  call(calls: readonly TaskArguments[]): Call[] {
    if (this.#isClosed) {
      const call = new Call();
      call.end(UNKNOWN);
      return [call];
    }
    const requests: ExecutionRequest[] = [];
    const handed = this.thread.executor?.runsSeries ? calls : calls.slice(0, 1);
    const series = handed.map((args) => { // hot: per call
      const request = this.#request(this.#caller, args, requests.at(-1)?.key);
      requests.push(request);
      const call = new Call();
      this.#calls.set(request.key, call);
      return call;
    });
    this.thread.execute(requests, this.#take);
    return series;
  }

  #request(functionHash: FunctionHash, args: TaskArguments, after?: Key): ExecutionRequest { // hot: per call
    const key = this.thread.keyOfCall(this.#key);
    return { key, runId: 1, functionHash, args, references: [], dependencies: [], after };
  }

  readonly #take = (outcome: ExecutionOutcome): void => {
    this.#calls.get(outcome.key)?.end(outcome);
    this.#calls.delete(outcome.key);
  };

  /** Whether its thread still has it. A thread that ended was replaced by one without it. */
  async isAlive(): Promise<boolean> {
    const [call] = this.call([serializeArguments([null])]);
    await call?.ended();
    const outcome = call?.outcome;
    return outcome?.kind === "success" && deserializeFrame(outcome.result.frames[0] as Uint8Array) === true;
  }

  /** Ends its calls, and takes no more. */
  close(): void {
    this.#isClosed = true;
    this.thread.endTurn(this.#key);
    const { executor, isShared } = this.thread;
    if (executor === undefined) return;
    // Clients may send again what did not begin. The executor tells that in the next microtask.
    if (executor.runsSeries) executor.withdraw([...this.#calls.keys()]);
    if (isShared) this.#drop(executor);
    queueMicrotask(() => {
      for (const call of this.#calls.values()) call.end(UNKNOWN);
      this.#calls.clear();
    });
  }

  /** Stops what it does in a thread that goes on, and has its object forgotten. */
  #drop(executor: Executor): void {
    const busy = this.making === undefined ? [...this.#calls.keys()] : [this.#key];
    for (const key of busy) executor.interrupt(key, "cancelled");
    executor.addFunction(DROP, DROP_BODY);
    const request = this.#request(DROP, serializeArguments([this.#caller]));
    this.thread.drop(request, busy.length > 0, () => executor.removeFunctions([this.#maker, this.#caller]));
  }
}
