/**
 * Actors: stateful objects that live on a worker, and whose methods are called remotely. Source:
 * https://distributed.dask.org/en/stable/actors.html
 */

import { CommClosed, isConnectionFailure } from "../comm/core/errors.ts";
import { type DeadlineOptions, orAborted } from "../internal/async/deadline.ts";
import { DistributedError, wrongArgument } from "../internal/errors.ts";
import { Fifo } from "../internal/collections/fifo.ts";
import type { WaitOptions } from "../runtime/options/wait_options.ts";
import {
  type ActorCaller,
  ActorLostError,
  deserializeResult,
  handleOf,
  serializeCall,
  takeCalls,
} from "../protocol/messages/requests/actor_handles.ts";
import {
  type ActorReplies,
  type ActorReply,
  type RelayedCalls,
  WORKER_UNREACHABLE,
} from "../protocol/messages/requests/actors.ts";
import type { Address, Key } from "../protocol/messages/types/field_validators.ts";
import type { FieldsOf } from "../protocol/messages/types/operation_table.ts";
import type { TaskArguments } from "../protocol/messages/types/run_spec.ts";
import { SCHEDULER_OPERATIONS } from "../protocol/messages/requests/scheduler_operations.ts";
import { WORKER_OPERATIONS } from "../protocol/messages/requests/worker_operations.ts";
import type { ActorAddress } from "../protocol/values/clone/format.ts";
import { decodeError } from "../protocol/values/errors/remote_error.ts";
import { serializeArguments } from "../protocol/values/serialize.ts";
import { RpcError } from "../comm/rpc/errors.ts";
import { isFailedDial, SHORT_DIAL } from "./fetch/worker_routes.ts";
import { CancelledError } from "./futures/errors.ts";
import { taskError } from "./futures/task_error.ts";
import { type Future, isReleased, keyOfFuture, stateOf } from "./futures/future.ts";
import { callValuesOf, checkBesideClasses } from "./functions/function_source.ts";
import type { CapturedObjects } from "./functions/bodies/shared_objects.ts";
import type { Session } from "./session/session.ts";
import { extractFutures } from "./submit/arguments.ts";
import { argumentsToSend } from "./connection/inproc_payload_copies.ts";

/**
 * Milliseconds for which replies to calls are still accepted after the scheduler reports an actor as lost.
 * The replies arrive on another connection, so they may be later than the report. They show which calls
 * finished and which never started.
 */
const LAST_REPLIES_MS = 50;
/** Milliseconds before an unreachable worker is tried again. */
const RETRY_MS = 50;

/** A call without a method name, which every actor answers. It checks that the actor is alive. */
const PROBE = serializeArguments([null]);

/**
 * Keeps alive the actors that were passed as arguments: tasks may call them after user code has dropped them.
 */
const sentActors = new WeakMap<Session, Set<RemoteActor>>();

/** The constructor of an actor: a class, or a factory function that returns the object. */
export type ActorMaker<P extends readonly unknown[], T extends object> =
  | (new (...args: P) => T)
  | ((...args: P) => T | Promise<T>);

/**
 * A proxy for an object that lives on a worker, created by {@linkcode Client.actor}. Every method returns a
 * promise. A `toJSON` method is left out: `JSON.stringify` shows the actor's key. The proxy can be passed to
 * tasks and to other actors, which call it in the same way.
 *
 * ```ts
 * import { type Actor, Client } from "jsr:@dask/distributed";
 *
 * class Counter {
 *   #count = 0;
 *   add(by: number) {
 *     return this.#count += by;
 *   }
 * }
 * await using client = await Client.connect();
 * using counter: Actor<Counter> = await client.actor(Counter);
 * console.log(await counter.add(2), await counter.add(3)); // 2 5
 * ```
 */
export type Actor<T> =
  & {
    readonly [M in keyof T as T[M] extends (...args: never[]) => unknown ? Exclude<M, "toJSON"> : never]:
      T[M] extends (...args: infer A) => infer R ? (...args: A) => Promise<Awaited<R>> : never;
  }
  & Disposable;

/** Returns a proxy for an actor that already exists on a worker; see {@linkcode Client.getActor}. */
export async function existingActor<T>(session: Session, key: Key, wait: WaitOptions): Promise<Actor<T>> {
  session.lifecycle.checkOpen();
  const future = session.tasks.future(session.tasks.desire(key));
  try {
    const worker = await workerOf(session, future, wait);
    if (worker !== undefined) return handleOf(new RemoteActor(session, future, 0, {}, worker)) as Actor<T>;
    const advice = "create it first with client.with({ key }).actor(…), and keep a reference to it";
    throw new DistributedError("NO_ACTOR", `No worker has an actor "${key}": ${advice}`);
  } catch (error) {
    future.release();
    throw error;
  }
}

async function workerOf(
  session: Session,
  future: Future<unknown>,
  wait: WaitOptions,
): Promise<Address | undefined> {
  if (session.scheduler.isPython) {
    // Dask's scheduler does not reply to `client-desires-keys` for an unknown key.
    const key = keyOfFuture(future);
    const holders = await session.scheduler.ask(
      SCHEDULER_OPERATIONS.who_has,
      { keys: [key] },
      wait,
      `actor "${key}"`,
    );
    return Object.values(holders).flat()[0];
  }
  // Wait for the scheduler's report on the key. Asking with `who_has` would need another connection.
  await session.scheduler.caughtUp(wait);
  session.lifecycle.checkOpen();
  return future.status === "finished" ? stateOf(future).workers[0] : undefined;
}

/** Waits until an actor has been created, and returns its proxy. */
export async function actorOf<T>(
  session: Session,
  future: Future<unknown>,
  remakes: number,
  limits: DeadlineOptions,
  captured?: CapturedObjects,
  findChangedField?: () => string | undefined,
): Promise<Actor<T>> {
  const actor = new RemoteActor(session, future, remakes, limits);
  actor.captured = captured;
  actor.findChangedField = findChangedField;
  try {
    await actor.place();
  } catch (error) {
    future.release();
    throw error;
  }
  return handleOf(actor) as Actor<T>;
}

/** A method call that has no reply yet. */
interface Call {
  readonly method: string;
  readonly args: TaskArguments;
  /** Aborted when the caller stops waiting for the reply. */
  readonly signal: AbortSignal | undefined;
  resolve(value: unknown): void;
  reject(reason: unknown): void;
}

/** Calls the methods of one actor, in order. */
export class RemoteActor implements ActorCaller {
  /** The objects in the outer variables of its class, if this program has created it. */
  captured: CapturedObjects | undefined = undefined;
  /**
   * Names a static field of its class that the program has changed since, if its class has a copy of them.
   */
  findChangedField: (() => string | undefined) | undefined = undefined;
  readonly #session: Session;
  readonly #future: Future<unknown>;
  /** Timeout and signal for each call. */
  readonly #limits: DeadlineOptions;
  /** Number of times that the actor may still be recreated after a loss. */
  #remakes: number;
  /** Calls that have not been sent yet, in order. */
  readonly #waiting = new Fifo<Call>();
  #isSending = false;
  /** The worker that last held the actor. */
  #worker: Address | undefined;
  /**
   * The last `who_has` reply from Dask's scheduler. It is valid until the actor's task ends again, which
   * increments the task's `ends` count.
   */
  #asked: { readonly ends: number; readonly holders: readonly Address[] } | undefined;
  /**
   * Whether a call ended without a reply. If the cause is that the actor was lost, the scheduler will soon
   * report the loss.
   */
  #isLost = false;
  /** The error that terminated the actor's thread. */
  #end: Error | undefined;

  constructor(
    session: Session,
    future: Future<unknown>,
    remakes: number,
    limits: DeadlineOptions,
    worker?: Address,
  ) {
    this.#session = session;
    this.#future = future;
    this.#remakes = remakes;
    this.#limits = limits;
    this.#worker = worker;
  }

  get key(): Key {
    return keyOfFuture(this.#future);
  }

  addressToSend(): ActorAddress {
    const { key } = this;
    if (isReleased(this.#future)) throw wrongArgument(`Cannot send actor "${key}": it was disposed of`);
    sentActors.set(this.#session, (sentActors.get(this.#session) ?? new Set<RemoteActor>()).add(this));
    // Prefer the worker that the scheduler last reported: another client may have recreated the actor
    // elsewhere.
    return { key, worker: stateOf(this.#future).workers[0] ?? this.#worker as Address };
  }

  /** Releases the actor. Pending calls fail. */
  release(): void {
    sentActors.get(this.#session)?.delete(this);
    this.#future.release();
    // Notify the watchers here, because the state machine does not notify them when this client releases a
    // key.
    this.#session.tasks.changes.notify([stateOf(this.#future)]);
  }

  /** Calls a method after all earlier calls. The arguments are serialized immediately. */
  call(method: string, given: readonly unknown[]): Promise<unknown> {
    this.#session.lifecycle.checkAcceptsTasks();
    extractFutures(
      given,
      () => "actors take values, not Futures; pass the result of await future.result() instead",
    );
    const changed = this.findChangedField?.();
    if (changed !== undefined) {
      throw wrongArgument(
        `Cannot call "${method}" of actor "${this.key}": the program has changed "${changed}" since it created ` +
          "the actor, which has the old value; pass the value to a method, or create a new actor",
      );
    }
    const sent = this.captured === undefined ? given : [...given, ...callValuesOf(given, this.captured)];
    checkBesideClasses({ name: method, objects: this.captured }, given);
    const args = argumentsToSend(serializeCall(method, sent), this.#session.sharesMemory);
    const { signal, timeout } = this.#limits;
    const answer = signal === undefined && timeout === undefined
      ? this.#enqueue(method, args, undefined)
      : this.#callWithinLimits(method, args);
    return this.#session.actorCalls.add(this.key, method, answer);
  }

  async #callWithinLimits(method: string, args: TaskArguments): Promise<unknown> {
    this.#limits.signal?.throwIfAborted();
    using deadline = this.#session.lifecycle.deadline(this.#limits, `"${method}" of actor "${this.key}"`);
    this.#dropAbandoned(); // abandoned calls would pile up behind a method that hangs
    return await orAborted(this.#enqueue(method, args, deadline.signal), deadline.signal);
  }

  /**
   * Drops the queued calls whose callers have stopped waiting. All calls have the same timeout, so these
   * calls are always at the front of the queue.
   */
  #dropAbandoned(): void {
    while (this.#waiting.at(0)?.signal?.aborted === true) this.#waiting.drop();
  }

  #enqueue(method: string, args: TaskArguments, signal: AbortSignal | undefined): Promise<unknown> {
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    this.#waiting.push({ method, args, signal, resolve, reject });
    if (!this.#isSending) void this.#sendAll();
    return promise;
  }

  /** Sends the queued calls. Calls that are made while a request is in flight form the next batch. */
  async #sendAll(): Promise<void> {
    this.#isSending = true;
    while (this.#waiting.size > 0) {
      try {
        const worker = await this.place();
        this.#dropAbandoned();
        if (this.#waiting.size > 0) await this.#send(worker, takeCalls(this.#waiting));
      } catch (cause) {
        const reason = isReleased(this.#future) ? this.#disposed() : cause;
        // Fail only the first queued call, because the next one may find the actor recreated.
        this.#waiting.shift()?.reject(reason);
      }
    }
    this.#isSending = false;
  }

  /** Sends calls, and settles and removes each one when its reply arrives. Never rejects. */
  async #send(worker: Address, calls: Call[]): Promise<void> {
    const settle = ({ replies }: ActorReplies) => {
      // Remove the answered calls from `calls`, so that their results can be garbage collected.
      const answered = calls.splice(0, replies.length);
      replies.forEach((reply, i) => this.#settle(worker, answered[i], reply));
    };
    try {
      settle(await this.#ask(worker, calls.map(({ args }) => args), LAST_REPLIES_MS, settle));
    } catch (cause) {
      for (const { method, reject } of calls) {
        reject(isConnectionFailure(cause) ? this.#lost(worker, method, cause) : cause);
      }
      return;
    }
    // The remaining calls never started, because the actor was lost first. Queue them again.
    if (calls.length === 0) return;
    const all = [...calls, ...this.#waiting];
    this.#waiting.drop(Infinity);
    for (const call of all) this.#waiting.push(call);
  }

  #settle(worker: Address, call: Call | undefined, reply: ActorReply): void {
    if (call === undefined) return;
    const { method, resolve, reject } = call;
    try {
      if (reply.status === "OK") return resolve(deserializeResult(reply.result));
      if (reply.exception === undefined) return reject(this.#lost(worker, method));
      const path = [`${this.key}.${method}` as Key];
      const error = taskError(this.key, decodeError(reply.exception), { path, worker, attempt: 1 });
      reject(reply.status === "lost" ? this.#lost(worker, method, this.#end = error) : error);
    } catch (cause) {
      reject(cause); // the reply can't be decoded
    }
  }

  /**
   * Sends one batch of calls to the worker.
   *
   * @param graceMs Milliseconds to keep waiting for replies after the actor is reported lost.
   */
  async #ask(
    worker: Address,
    calls: readonly TaskArguments[],
    graceMs: number,
    onPart?: (part: ActorReplies) => void,
  ): Promise<ActorReplies> {
    const { lifecycle: { activity }, platform: { clock } } = this.#session;
    using _wait = activity.wait();
    // Abort the request when the scheduler reports the actor as lost. A dead machine never replies, and the
    // report arrives before the request would time out.
    const gone = new AbortController();
    let cancelGrace: (() => void) | undefined;
    const unwatch = this.#whenGone(() => {
      const giveUp = () => gone.abort(new CommClosed(worker, `Worker "${worker}" is lost`));
      cancelGrace = clock.timer(graceMs, giveUp);
    });
    try {
      return await callActor(this.#session, { worker, actor: this.key, calls }, gone.signal, onPart);
    } catch (cause) {
      this.#session.lifecycle.checkOpen();
      throw cause;
    } finally {
      unwatch();
      cancelGrace?.();
    }
  }

  /** Calls `act` once when the actor is lost or released. The returned function unsubscribes. */
  #whenGone(act: () => void): () => void {
    const { changes } = this.#session.tasks;
    const state = stateOf(this.#future);
    const check = () => this.#future.status === "finished" ? changes.add(state, check) : act();
    check();
    return () => changes.remove(state, check);
  }

  /** Waits at most `limitMs` until the actor is lost or released. */
  async #untilGone(limitMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const unwatch = this.#whenGone(resolve);
    const cancel = limitMs === Infinity ? undefined : this.#session.platform.clock.timer(limitMs, resolve);
    await promise;
    unwatch();
    cancel?.();
  }

  /** Checks whether the actor still exists after a failed call: perhaps only the connection broke. */
  async #probe(worker: Address): Promise<"there" | "lost" | "unreachable"> {
    try {
      const { replies: [reply] } = await this.#ask(worker, [PROBE], 0);
      return reply?.status === "OK" ? "there" : "lost";
    } catch (cause) {
      if (isConnectionFailure(cause)) return "unreachable";
      throw cause;
    }
  }

  #lost(worker: Address, method: string, cause?: Error): Error {
    if (isReleased(this.#future)) return this.#disposed();
    // Closing the client releases the actor, which is a cancellation and not a loss.
    const isClosing = this.#session.status === "closed" && this.#future.status === "cancelled";
    if (isClosing) return this.#session.tasks.errorOf(stateOf(this.#future));
    this.#isLost = true;
    return new ActorLostError(this.key, worker, method, cause && { cause });
  }

  #disposed(): CancelledError {
    return new CancelledError(
      this.key,
      "the program disposed of this actor; await all calls of an actor before disposing of it",
    );
  }

  /**
   * Asks Dask's scheduler which worker holds the actor, because its task reports do not name the worker.
   * Actors never move, so the reply is cached.
   */
  async #holders(): Promise<readonly Address[]> {
    const { ends } = stateOf(this.#future);
    if (this.#asked?.ends === ends && !this.#isLost) return this.#asked.holders;
    const { who_has: operation } = SCHEDULER_OPERATIONS;
    const found = await this.#session.scheduler.ask(operation, { keys: [this.key] }, undefined, "who_has");
    const holders = found[this.key] ?? [];
    this.#asked = holders.length > 0 ? { ends, holders } : undefined;
    return holders;
  }

  /** Returns the worker that holds the actor. Recreates a lost actor if retries are left. */
  async place(): Promise<Address> {
    using _wait = this.#session.lifecycle.activity.wait();
    const state = stateOf(this.#future);
    for (;;) {
      const error = await this.#future.exception();
      if (error === undefined) {
        const [worker] = this.#session.scheduler.isPython ? await this.#holders() : state.workers;
        const isDoubtful = this.#isLost && worker !== undefined && worker === this.#worker;
        const found = isDoubtful ? await this.#probe(worker) : "there";
        if (worker !== undefined && found === "there") {
          this.#isLost = false;
          return this.#worker = worker;
        }
        // If the actor is lost, wait for the scheduler to report the loss. If its worker is only unreachable,
        // poll, because no message says when a worker is reachable again.
        await this.#untilGone(found === "lost" ? Infinity : RETRY_MS);
        continue;
      }
      if (!isLoss(error)) throw error;
      if (this.#remakes === 0) {
        throw new ActorLostError(this.key, this.#worker, undefined, this.#end && { cause: this.#end });
      }
      this.#remakes--;
      this.#end = undefined;
      this.#isLost = false;
      await this.#future.retry();
    }
  }
}

/** Sends calls to the worker, or through the scheduler if this client can't reach workers. */
async function callActor(
  session: Session,
  { worker, ...request }: FieldsOf<RelayedCalls>,
  signal: AbortSignal,
  onPart: ((part: ActorReplies) => void) | undefined,
): Promise<ActorReplies> {
  const { routes, pool, scheduler: { isPython, address: schedulerAddress } } = session;
  const mayRelay = !isPython && (routes.isCutOff || routes.isInDoubt);
  if (!mayRelay || routes.shouldDial(worker)) {
    try {
      const dial = mayRelay ? SHORT_DIAL : undefined;
      return await routes.call(worker, WORKER_OPERATIONS.actor_execute, request, signal, dial, onPart);
    } catch (error) {
      // Fall back to the scheduler only after a failed dial, because then no call has started.
      if (!mayRelay || !isFailedDial(error)) throw error;
    }
  }
  const { actor_execute: operation } = SCHEDULER_OPERATIONS;
  for (;;) {
    if (session.scheduler.isJournaled) await session.scheduler.whenReconnected(signal);
    try {
      return await pool.call(schedulerAddress, operation, { worker, ...request }, signal, undefined, onPart);
    } catch (cause) {
      if (session.scheduler.isJournaled && isFailedDial(cause)) continue; // no call has started
      if (!(cause instanceof RpcError) || cause.remote.name !== WORKER_UNREACHABLE) throw cause;
      throw new CommClosed(worker, cause.remote.message, { cause });
    }
  }
}

/** Whether `error` is the scheduler's report that the actor's worker was lost. */
function isLoss(error: Error): boolean {
  return error.message.startsWith("Worker holding Actor was lost");
}
