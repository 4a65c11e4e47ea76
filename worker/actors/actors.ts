/**
 * Hosts actors: stateful objects that live on this worker and whose methods clients call. Their threads
 * (`actor_threads.ts`) run no tasks, so a busy or crashed actor does not affect tasks.
 */

import { orAborted } from "../../internal/async/deadline.ts";
import { processLedger } from "../../runtime/memory/ledger.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import type { FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import { sizeOf } from "../../protocol/messages/requests/actor_handles.ts";
import type { ActorReplies, ActorReply } from "../../protocol/messages/requests/actors.ts";
import type { TaskArguments } from "../../protocol/messages/types/run_spec.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { toInline } from "../../protocol/values/payload_kinds.ts";
import { deserializeFrame, serializeArguments } from "../../protocol/values/serialize.ts";
import { type ActorThread, ActorThreads, type ActorThreadsParts } from "./actor_threads.ts";
import type { ExecutionOutcome, ExecutionRequest, Executor, StopReason } from "../executor/executor.ts";
import { failureOf } from "../executor/failure_and_output_reports.ts";
import { timeoutError } from "../executor/stopped_task_errors.ts";

/** ID of the built-in function that removes an actor. */
const DROP = "drop-actor" as FunctionHash;
const DROP_BODY = encodeMsgpack({ kind: "actor-drop" });

const LOST: ActorReply = { status: "lost" };
const UNKNOWN = { kind: "unknown" } as const;

/**
 * Milliseconds for which finished replies are held back, so that the next call's reply can be sent with them.
 */
const LINGER_MS = 2;
/** A partial reply is sent once it holds this many bytes of results. */
const PART_BYTES = 2 ** 20;
/**
 * Calls are sent to an actor's thread in series: batches that run in order. These are the number of calls in
 * a request's first series, and the maximum number in any series. The maximum is chosen so that all outcomes
 * of a series fit in the buffer of the thread's channel. The executor also limits a series by time and bytes.
 */
const SERIES_FIRST = 32;
const SERIES_MAX = 256;

/** Dependencies of {@linkcode Actors}. */
export interface ActorsParts extends ActorThreadsParts {
  /** Called when an actor's construction has succeeded or failed. */
  readonly onOutcome: (outcome: ExecutionOutcome) => void;
  /** Called when an actor is lost because its thread died. */
  readonly onLost: (key: Key) => void;
  /** Whether the worker stores a result under this key. False for a lost actor. */
  readonly hasResult: (key: Key) => boolean;
}

/** The actors of one worker. */
export class Actors implements AsyncDisposable {
  readonly #parts: ActorsParts;
  readonly #actors = new StringMap<Key, Actor>();
  readonly #threads: ActorThreads;
  /** Number of actors created so far, for unique IDs. */
  #count = 0;
  #isClosed = false;

  constructor(parts: ActorsParts) {
    this.#parts = parts;
    this.#threads = new ActorThreads({ ...parts, onSecede: (key, seconds) => this.#secede(key, seconds) });
  }

  /** Constructs the actor of a task. `body` is the serialized function that returns the actor. */
  make(request: ExecutionRequest, body: Uint8Array | undefined): void {
    const { key, runId } = request;
    const thread = this.#threads.join(request);
    // If the thread is busy, secede: give up the construction's place among the worker's running tasks.
    // Another actor on this thread may compute for hours, and other tasks should not wait for that.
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

  /**
   * Stops counting an actor's construction as a running task. Does nothing for method calls, which never
   * count.
   */
  #secede(key: Key, seconds: number): void {
    if (this.#actors.get(key)?.making !== undefined) this.#parts.onSecede(key, seconds);
  }

  /** Seconds since an actor's construction started; `undefined` if it is not being constructed. */
  runningFor(key: Key): number | undefined {
    const actor = this.#actors.get(key);
    return actor?.making === undefined ? undefined : actor.thread.executor?.runningFor(key);
  }

  /** Asks an actor's construction to stop. */
  interrupt(key: Key, reason: StopReason): void {
    const actor = this.#actors.get(key);
    if (actor?.making === undefined) return;
    actor.stopReason = reason;
    if (actor.thread.isWaiting(key)) this.abandon(key); // a queued construction can't be interrupted
    else actor.thread.executor?.interrupt(key, reason);
  }

  /** Abandons an actor's construction. Returns false if no such actor is being constructed. */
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

  /** Destroys the actor with this key, if there is one. */
  drop(key: Key): void { // hot: per result
    if (this.#actors.size > 0 && this.#actors.has(key)) this.#end(key);
  }

  /**
   * Runs method calls in order, and yields their replies. Replies are normally yielded together at the end,
   * but earlier if a call is slow. Stops if the actor turns out to be lost. No new batch (series) of calls is
   * started once the results exceed `resultBytes`.
   */
  async *call(
    key: Key,
    calls: readonly TaskArguments[],
    signal: AbortSignal,
    resultBytes = Infinity,
  ): AsyncGenerator<ActorReplies> {
    const actor = this.#actors.get(key);
    // Throw if the key belongs to an ordinary result. Skip this check while the worker closes, because its
    // actors are then destroyed before their keys are dropped.
    if (actor === undefined && !this.#isClosed && this.#parts.hasResult(key)) {
      throw new TypeError(
        `"${key}" is the key of a result, not of an actor. Create actors with client.actor()`,
      );
    }
    if (actor === undefined || actor.making !== undefined) return yield { replies: [LOST], hasMore: false };
    let replies: ActorReply[] = [];
    let bytes = 0;
    let answered = 0;
    /**
     * The unanswered calls of the current batch (series), and the index in `calls` at which that batch
     * starts.
     */
    let series: Call[] = [];
    let first = 0;
    while (answered < calls.length && replies.at(-1)?.status !== "lost") {
      signal.throwIfAborted();
      if (series.length === 0) {
        if (bytes > resultBytes) break;
        // The executor may end a series early, and serializing the remaining calls is then wasted work. So
        // submit at most twice as many calls as the previous series completed.
        const count = answered === 0 ? SERIES_FIRST : Math.min(2 * (answered - first), SERIES_MAX);
        first = answered;
        series = actor.call(calls.slice(first, first + Math.max(count, 1)));
      }
      const next = orAborted(this.#takeReplies(key, actor, series), signal);
      if (replies.length > 0 && (bytes >= PART_BYTES || !await this.#settlesSoon(next))) {
        next.catch(() => {}); // awaited below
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

  /** Returns whether `call` settles within `LINGER_MS`. */
  async #settlesSoon(call: Promise<unknown>): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const cancel = this.#parts.clock.timer(LINGER_MS, () => resolve(false));
    const ended = () => resolve(true);
    call.then(ended, ended);
    try {
      return await promise;
    } finally {
      cancel();
    }
  }

  /**
   * Waits for the first call of a batch (`series`), then removes the finished calls and returns their
   * replies.
   */
  async #takeReplies(key: Key, actor: Actor, series: Call[]): Promise<ActorReply[]> {
    await series[0]?.ended();
    const replies: ActorReply[] = [];
    for (const { outcome } of series) { // hot: per call
      if (outcome?.kind !== "success") break;
      replies.push({ status: "OK", result: toInline(outcome.result) ?? outcome.result });
      processLedger.noteDropped(outcome.result.nbytes); // the worker does not store method results
    }
    series.splice(0, replies.length);
    return replies.length > 0 ? replies : await this.#endSeries(key, actor, series.splice(0));
  }

  /**
   * Returns the replies for the rest of a batch of calls, starting at the first call that did not succeed.
   */
  async #endSeries(key: Key, actor: Actor, rest: readonly Call[]): Promise<ActorReply[]> {
    for (const call of rest) await call.ended();
    // Treat every call up to the last one that was not withdrawn as started. If the actor was lost, so were
    // the outcomes of its calls, and more than one of them may have run.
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
    this.#threads.leave(actor.thread, actor.close());
  }

  collectGarbage(isTight: boolean): void {
    this.#threads.collectGarbage(isTight);
  }

  /** Destroys all actors. Idempotent. */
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

/** A method call that was submitted to an actor's executor. */
class Call {
  /** The outcome. `"withdrawn"`: the call never started. `"unknown"`: the actor was closed first. */
  outcome: ExecutionOutcome | typeof UNKNOWN | undefined = undefined;
  #wake: (() => void) | undefined = undefined;

  /**
   * Waits for the outcome; supports one waiter. Returns undefined if it is already known, as it usually is.
   */
  ended(): Promise<void> | undefined {
    return this.outcome === undefined ? new Promise((resolve) => this.#wake = resolve) : undefined;
  }

  end(outcome: ExecutionOutcome | typeof UNKNOWN): void {
    this.outcome = outcome;
    this.#wake?.();
  }
}

/** One actor and its pending calls. */
class Actor {
  /** The thread that hosts the actor's object. */
  readonly thread: ActorThread;
  /** The construction request; undefined once it has finished. */
  making: ExecutionRequest | undefined;
  /** Why the construction was interrupted, if it was. */
  stopReason: StopReason | undefined;
  readonly #key: Key;
  /** The program that created the actor. Calls run as part of it, whoever makes them. */
  readonly #program: ExecutionRequest["program"];
  /** ID of the function that constructs the actor. */
  readonly #maker: FunctionHash;
  /**
   * ID of the function that calls the actor. The thread also uses this ID to identify the actor, because the
   * actor's key can be reused.
   */
  readonly #caller: FunctionHash;
  readonly #calls = new StringMap<Key, Call>();
  readonly #onMade: (outcome: ExecutionOutcome) => void;
  #isClosed = false;

  constructor(
    id: number,
    making: ExecutionRequest,
    thread: ActorThread,
    onMade: (outcome: ExecutionOutcome) => void,
  ) {
    this.#key = making.key;
    this.#program = making.program;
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
      this.thread.endConstruction(this.#key);
      this.making = undefined;
      this.#onMade(outcome);
    });
  }

  /**
   * Submits calls as a series (a batch that runs in order), or only the first call if the executor can't run
   * series.
   */
  call(calls: readonly TaskArguments[]): Call[] {
    if (this.#isClosed) {
      const call = new Call();
      call.end(UNKNOWN);
      return [call];
    }
    const requests: ExecutionRequest[] = [];
    const submitted = this.thread.executor?.runsSeries ? calls : calls.slice(0, 1);
    const series = submitted.map((args) => { // hot: per call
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
    return {
      key,
      runId: 1,
      functionHash,
      args,
      references: [],
      dependencies: [],
      after,
      program: this.#program,
    };
  }

  readonly #take = (outcome: ExecutionOutcome): void => {
    this.#calls.get(outcome.key)?.end(outcome);
    this.#calls.delete(outcome.key);
  };

  /** Whether the actor's object still exists. If its thread died, the replacement thread does not have it. */
  async isAlive(): Promise<boolean> {
    const [call] = this.call([serializeArguments([null])]);
    await call?.ended();
    const outcome = call?.outcome;
    return outcome?.kind === "success" && deserializeFrame(outcome.result.frames[0] as Uint8Array) === true;
  }

  /**
   * Ends the pending calls, and rejects new ones. Returns whether the thread was asked to remove the actor's
   * object, which closes the actor's client in good order. Otherwise only the end of the thread removes it.
   */
  close(): boolean {
    this.#isClosed = true;
    this.thread.endConstruction(this.#key);
    const { executor, isShared } = this.thread;
    if (executor === undefined) return false;
    // Withdraw the calls that have not started, so that clients can safely resend them. The executor reports
    // the withdrawals in the next microtask, so the remaining calls are ended only after that.
    if (executor.runsSeries) executor.withdraw([...this.#calls.keys()]);
    const busy = this.making === undefined ? [...this.#calls.keys()] : [this.#key];
    // A dedicated thread ends at once with a busy actor, which stops its work for sure.
    const isDropping = isShared || busy.length === 0;
    if (isDropping) this.#drop(executor, busy);
    queueMicrotask(() => {
      for (const call of this.#calls.values()) call.end(UNKNOWN);
      this.#calls.clear();
    });
    return isDropping;
  }

  /** Interrupts the actor's `busy` requests, and removes its object. */
  #drop(executor: Executor, busy: readonly Key[]): void {
    for (const key of busy) executor.interrupt(key, "cancelled");
    executor.addFunction(DROP, DROP_BODY);
    const request = this.#request(DROP, serializeArguments([this.#caller]));
    this.thread.drop(request, busy.length > 0, () => executor.removeFunctions([this.#maker, this.#caller]));
  }
}
