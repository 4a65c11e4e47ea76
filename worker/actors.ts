/**
 * Objects with a state that live on this worker, and whose methods clients call. Each has an executor of one
 * thread for itself, so neither its work nor its end affects tasks and other actors.
 *
 * @module
 */

import type { Clock } from "../internal/clock.ts";
import { orAborted } from "../internal/deadline.ts";
import { TextMap } from "../internal/text_map.ts";
import type { FunctionHash, Key } from "../messages/common.ts";
import { type ActorReplies, type ActorReply, sizeOf } from "../messages/actors.ts";
import type { TaskArguments } from "../messages/run_spec.ts";
import { encodeMsgpack } from "../protocol/msgpack.ts";
import { toInline } from "../protocol/payload_kinds.ts";
import { deserializeFrame, serializeArguments } from "../protocol/values.ts";
import type {
  ExecutionOutcome,
  ExecutionRequest,
  Executor,
  ExecutorOptions,
  StopReason,
} from "./executor/executor.ts";
import { failureOf } from "./executor/reports.ts";
import { timeoutError } from "./executor/stop_errors.ts";

/** Names of the two functions in an actor's thread. */
const MAKE = "make-actor" as FunctionHash;
const CALL = "call-actor" as FunctionHash;
const CALL_BODY = encodeMsgpack({ kind: "actor-call" });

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
export interface ActorsParts {
  /** Time. */
  readonly clock: Clock;
  /** Starts the executor of one actor. */
  readonly start: (
    options: Pick<ExecutorOptions, "nthreads" | "keepsState" | "onOutcomes">,
  ) => Promise<Executor>;
  /** Called when an actor was made, or could not be made. */
  readonly onOutcome: (outcome: ExecutionOutcome) => void;
  /** Called when the thread of an actor has ended, and its state with it. */
  readonly onLost: (key: Key) => void;
}

/** The actors of one worker. */
export class Actors implements AsyncDisposable {
  readonly #parts: ActorsParts;
  readonly #actors = new TextMap<Key, Actor>();
  readonly #ending = new Set<Promise<void>>();

  constructor(parts: ActorsParts) {
    this.#parts = parts;
  }

  /** Makes the actor of a task; `body` has the function that returns it. */
  make(request: ExecutionRequest, body: Uint8Array | undefined): void {
    const { key, runId } = request;
    const actor = new Actor(this.#parts.start, (outcome) => {
      if (this.#actors.get(key) !== actor) return;
      if (outcome.kind !== "success") this.#end(key);
      this.#parts.onOutcome(outcome);
    });
    this.#actors.set(key, actor);
    actor.make(request, body).catch((error) => {
      if (this.#actors.get(key) !== actor) return;
      this.#end(key);
      this.#parts.onOutcome(failureOf({ key, runId }, error, 1, 0));
    });
  }

  /** Seconds since an actor began to be made; `undefined` if none is. */
  runningFor(key: Key): number | undefined {
    const actor = this.#actors.get(key);
    return actor?.making === undefined ? undefined : actor.started?.runningFor(key);
  }

  /** Asks the making of an actor to end. */
  interrupt(key: Key, reason: StopReason): void {
    const actor = this.#actors.get(key);
    if (actor?.making === undefined) return;
    actor.stopReason = reason;
    actor.started?.interrupt(key, reason);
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
   * its time. None begins after one that finds the actor lost.
   */
  async *call(key: Key, calls: readonly TaskArguments[], signal: AbortSignal): AsyncGenerator<ActorReplies> {
    const actor = this.#actors.get(key);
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
        // Calls that a series does not reach are packed in vain, so its length follows that of the last one.
        const count = answered === 0 ? SERIES_FIRST : Math.min(2 * (answered - first), SERIES_MAX);
        first = answered;
        series = actor.call(key, calls.slice(first, first + Math.max(count, 1)));
      }
      const next = orAborted(this.#takeReplies(key, actor, series), signal);
      if (replies.length > 0 && (bytes >= PART_BYTES || !await this.#isSoon(next))) {
        next.catch(() => {}); // it is looked at below
        yield { replies, hasMore: true };
        replies = [];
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
    if (exception !== undefined && await actor.isAlive(key)) return [{ status: "error", exception }];
    if (this.#actors.get(key) !== actor) return begun.map(() => LOST);
    this.#end(key);
    this.#parts.onLost(key);
    return begun.map(() => exception === undefined ? LOST : { status: "lost", exception });
  }

  #end(key: Key): void {
    const actor = this.#actors.get(key);
    this.#actors.delete(key);
    if (actor === undefined) return;
    const end = actor.close().finally(() => this.#ending.delete(end));
    this.#ending.add(end);
  }

  /** Ends all actors. Idempotent. */
  async close(): Promise<void> {
    for (const key of this.#actors.keys()) this.#end(key);
    await Promise.all(this.#ending);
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
  /** Request that makes it, as long as it is not made. */
  making: ExecutionRequest | undefined;
  /** Why that is to end, if it is. */
  stopReason: StopReason | undefined;
  /** Its executor, once that has started. */
  started: Executor | undefined;
  readonly #calls = new TextMap<Key, Call>();
  readonly #onMade: (outcome: ExecutionOutcome) => void;
  readonly #executor: Promise<Executor>;
  #count = 0;
  #isClosed = false;

  constructor(start: ActorsParts["start"], onMade: (outcome: ExecutionOutcome) => void) {
    this.#onMade = onMade;
    this.#executor = start({
      nthreads: 1,
      keepsState: true,
      onOutcomes: (outcomes) => outcomes.forEach((one) => this.#take(one)),
    });
  }

  async make(request: ExecutionRequest, body: Uint8Array | undefined): Promise<void> {
    this.making = request;
    const executor = this.started = await this.#executor;
    if (this.#isClosed) return;
    executor.addFunction(MAKE, encodeMsgpack({ kind: "actor", body: body ?? new Uint8Array(0) }));
    executor.addFunction(CALL, CALL_BODY);
    executor.execute([{ ...request, functionHash: MAKE }]);
  }

  #take(outcome: ExecutionOutcome): void {
    const call = this.#calls.get(outcome.key);
    if (call !== undefined) {
      this.#calls.delete(outcome.key);
      return call.end(outcome);
    }
    this.making = undefined;
    this.#onMade(outcome);
  }

  /** Hands over calls as a series, or only the first one if its executor runs no series. */
  call(actor: Key, calls: readonly TaskArguments[]): Call[] {
    if (this.#isClosed) {
      const call = new Call();
      call.end(UNKNOWN);
      return [call];
    }
    const requests: ExecutionRequest[] = [];
    const handed = this.started?.runsSeries ? calls : calls.slice(0, 1);
    const series = handed.map((args) => { // hot: per call
      const key = `${actor}#${++this.#count}` as Key; // is seen in the log beside what the method writes
      const after = requests.at(-1)?.key;
      requests.push({ key, runId: 1, functionHash: CALL, args, references: [], dependencies: [], after });
      const call = new Call();
      this.#calls.set(key, call);
      return call;
    });
    this.started?.execute(requests);
    return series;
  }

  /** Whether its thread still has it. A thread that ended was replaced by one without it. */
  async isAlive(key: Key): Promise<boolean> {
    const [call] = this.call(key, [serializeArguments([null])]);
    await call?.ended();
    const outcome = call?.outcome;
    return outcome?.kind === "success" && deserializeFrame(outcome.result.frames[0] as Uint8Array) === true;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    // Clients may send again what did not begin. The executor tells that in the next microtask.
    if (this.started?.runsSeries) this.started.withdraw([...this.#calls.keys()]);
    const executor = await this.#executor.catch(() => undefined);
    for (const call of this.#calls.values()) call.end(UNKNOWN);
    this.#calls.clear();
    await executor?.close();
  }
}
