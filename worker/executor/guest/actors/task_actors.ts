/**
 * Handles for the actors that tasks get as arguments. Their calls need no client, because the worker forwards
 * them.
 */

import { DistributedError } from "../../../../internal/errors.ts";
import { Fifo } from "../../../../internal/collections/fifo.ts";
import {
  ActorLostError,
  deserializeResult,
  handleOf,
  serializeCall,
  takeCalls,
} from "../../../../protocol/messages/requests/actor_handles.ts";
import { UnawaitedCalls } from "../../../../protocol/messages/requests/unawaited_calls.ts";
import type { ClientTask } from "../../../../runtime/task_client_interface.ts";
import type { ActorReplies, ActorReply } from "../../../../protocol/messages/requests/actors.ts";
import type { Address, Key } from "../../../../protocol/messages/types/field_validators.ts";
import type { TaskArguments } from "../../../../protocol/messages/types/run_spec.ts";
import type { ActorAt } from "../../../../protocol/values/clone/format.ts";
import { ErrorBuilder } from "../../../../protocol/values/errors/error_builder.ts";
import { isBorrowed, isolated } from "../../../../protocol/framing/payload_copies.ts";
import { decodeError } from "../../../../protocol/values/errors/remote_error.ts";
import { Serialized } from "../../../../protocol/msgpack/serialized.ts";
import type { TaskCalls } from "../../executor.ts";

const ERRORS = new ErrorBuilder();

/** The cause given for a lost actor if the worker reports none. */
const WHY_LOST = "the actor failed, or its client disposed of it before the calling tasks had finished";

/** Dependencies of {@linkcode TaskActors}. */
export interface TaskActorsParts {
  /**
   * Sends calls, copying their arguments at once. `onPart` is called asynchronously with each part of the
   * reply, until it returns false.
   */
  readonly send: (request: TaskCalls, onPart: (part: ActorReplies) => boolean) => void;
  /** Returns the calling task, whose `stopped` is the same promise on each call; undefined outside a task. */
  readonly caller: () => Caller | undefined;
  /** Counts a call as pending work until the returned function is called, with any error. */
  readonly begin?: (name: string) => (error?: unknown) => void;
}

/** A task that calls actors. */
type Caller = Pick<ClientTask, "stopped" | "beforeEnd" | "secede">;

/** The calls of one task. */
interface CallsOfTask {
  /** The calls that were not answered yet. */
  readonly open: Set<Call>;
  /** Undefined if the task does not wait for its unawaited calls, or has finished waiting. */
  unawaited: UnawaitedCalls | undefined;
}

/** The actor that calls are for. */
type Target = Omit<TaskCalls, "calls">;

/** A call that was not answered yet. */
interface Call {
  readonly method: string;
  readonly args: TaskArguments;
  readonly answer: PromiseWithResolvers<unknown>;
  /** Ends the call's time as pending work. */
  readonly end: ((error?: unknown) => void) | undefined;
  /** All pending calls of the calling task; undefined if no task made this call. */
  readonly awaited: Set<Call> | undefined;
}

/** Calls actors for the tasks of one thread. */
export class TaskActors {
  readonly #parts: TaskActorsParts;
  /**
   * For each actor with calls in flight, the further calls that are held back until the reply arrives. This
   * keeps the calls in order.
   */
  readonly #queues = new Map<string, Fifo<Call>>();
  /** The calls of each task. The key is the promise that resolves when that task must stop. */
  readonly #ofTasks = new WeakMap<Promise<void>, CallsOfTask>();
  /** One handle per actor, so that handles can be compared by identity, as in a `Set`. */
  readonly #handles = new Map<string, WeakRef<object>>();
  readonly #collected = new FinalizationRegistry((name: string) => {
    if (this.#handles.get(name)?.deref() === undefined) this.#handles.delete(name);
  });

  constructor(parts: TaskActorsParts) {
    this.#parts = parts;
  }

  /** Whether any calls are in flight. */
  get isBusy(): boolean {
    return this.#queues.size > 0;
  }

  /** Returns the handle of an actor. The handle does not own the actor, so disposing of it does nothing. */
  readonly at: ActorAt = (address) => {
    const target = { worker: address.worker as Address, actor: address.key as Key };
    const name = `${target.worker} ${target.actor}`;
    const known = this.#handles.get(name)?.deref();
    if (known !== undefined) return known;
    const handle = handleOf({
      key: target.actor,
      call: (method, args) => this.#call(name, target, method, args),
      addressToSend: () => address,
      release: () => {},
    });
    this.#handles.set(name, new WeakRef(handle));
    this.#collected.register(handle, name);
    return handle;
  };

  #call(name: string, target: Target, method: string, given: readonly unknown[]): Promise<unknown> {
    const args = serializeCall(method, given);
    const queue = this.#queues.get(name);
    const ofTask = this.#ofCaller();
    const call: Call = {
      method,
      args: queue === undefined ? args : snapshotOf(args),
      answer: Promise.withResolvers(),
      end: this.#parts.begin?.(`the actor call "${method}"`),
      awaited: ofTask?.open,
    };
    call.awaited?.add(call);
    if (queue !== undefined) queue.push(call);
    else {
      this.#send(name, target, [call]);
      this.#queues.set(name, new Fifo());
    }
    return ofTask?.unawaited?.add(target.actor, method, call.answer.promise) ?? call.answer.promise;
  }

  /**
   * Returns the calling task's calls. They are rejected if the task is stopped, so that its thread need not
   * be replaced.
   */
  #ofCaller(): CallsOfTask | undefined {
    const task = this.#parts.caller();
    if (task === undefined) return undefined;
    const known = this.#ofTasks.get(task.stopped);
    if (known !== undefined) return known;
    const calls: CallsOfTask = { open: new Set(), unawaited: task.beforeEnd && new UnawaitedCalls() };
    this.#ofTasks.set(task.stopped, calls);
    void task.stopped.then(() => giveUp(calls.open));
    task.beforeEnd?.(() => finish(task, calls));
    return calls;
  }

  #send(name: string, target: Target, calls: Call[]): void {
    let isAlive = false;
    this.#parts.send({ ...target, calls: calls.map(({ args }) => args) }, ({ replies, hasMore }) => {
      if (replies.length > 0) isAlive = replies.at(-1)?.status !== "lost";
      const ended = calls.splice(0, hasMore || isAlive ? replies.length : Infinity);
      ended.forEach((call, i) => settle(target, call, replies[i]));
      if (!calls.some(isWanted)) this.#sendNext(name, target);
      else if (hasMore) return true;
      else this.#send(name, target, calls.filter(isWanted)); // the reply hit its size limit; resend the rest
      return false;
    });
  }

  #sendNext(name: string, target: Target): void {
    const queue = this.#queues.get(name) as Fifo<Call>;
    while (queue.size > 0) {
      const calls = takeCalls(queue).filter(isWanted);
      if (calls.length > 0) return this.#send(name, target, calls);
    }
    this.#queues.delete(name);
  }
}

/** Waits for the calls that a task has not awaited, and throws if one has failed without a handler. */
async function finish(task: Caller, calls: CallsOfTask): Promise<void> {
  const { unawaited } = calls;
  if (unawaited === undefined) return;
  for (let pending = unawaited.pending(); pending.length > 0; pending = unawaited.pending()) {
    try {
      task.secede(); // the actor may wait for tasks that need this one's slot
    } catch {
      // Too many tasks wait already, so this one keeps its slot.
    }
    await unawaited.ended(pending);
  }
  calls.unawaited = undefined;
  const error = unawaited.takeError();
  if (error !== undefined) throw error;
}

/** Copies arguments that alias the task's arrays, which the task may modify while the call is queued. */
function snapshotOf(args: TaskArguments): TaskArguments {
  return args instanceof Serialized && isBorrowed(args) ? isolated(args) : args;
}

function isWanted(call: Call): boolean {
  return call.awaited === undefined || call.awaited.has(call);
}

function giveUp(calls: Set<Call>): void {
  for (const { method, answer, end } of calls) {
    end?.();
    answer.promise.catch(() => {}); // the task may end without awaiting this call
    answer.reject(new DistributedError("CANCELLED", `Gave up waiting for "${method}": the task was stopped`));
  }
  calls.clear();
}

/** Settles a call's promise. `reply` is undefined if the actor was lost before the call started. */
function settle({ actor, worker }: Target, call: Call, reply: ActorReply | undefined): void { // hot: per call
  const { method, answer, awaited, end } = call;
  if (!isWanted(call)) return;
  awaited?.delete(call);
  try {
    if (reply?.status !== "OK") {
      const cause = reply?.exception && ERRORS.buildForForwarding(decodeError(reply.exception));
      if (reply?.status === "error") throw cause;
      throw new ActorLostError(actor, worker, reply && method, { cause: cause ?? new Error(WHY_LOST) });
    }
    answer.resolve(deserializeResult(reply.result)); // throws if the reply can't be decoded
    end?.();
  } catch (error) {
    answer.reject(error);
    end?.(error);
  }
}
