/**
 * What all callers of actors have in common: programs (`client/actors.ts`) and tasks
 * (`worker/executor/guest/task_actors.ts`). Each thread loads this, so it takes only types from its
 * neighbours.
 *
 * @module
 */

import { codeOf, DistributedError, messageOf } from "../../../internal/errors.ts";
import type { Fifo } from "../../../internal/collections/fifo.ts";
import { showAs } from "../../../internal/inspect.ts";
import type { ActorAddress } from "../../pickle/clone_format.ts";
import type { Serialized } from "../../msgpack/serialized.ts";
import { adviseAgainstSending } from "../../values/unsendable.ts";
import { deserializeInline, deserializeValue, serializeArguments } from "../../values/values.ts";
import type { ActorReplies } from "./actors.ts";
import type { Address, Key } from "../types/common.ts";
import type { TaskArguments } from "../types/run_spec.ts";

/** Number of the calls that are sent together. */
export const CALLS_MAX = 1000;
/** Their bytes. */
const BYTES_MAX = 2 ** 20;

/** The answer if the actor was lost before any call began. */
export const NONE_BEGUN: ActorReplies = { replies: [], hasMore: false };

/** Codes of what `isLinkFailure` in `comm/` takes: a task gets such an error without its class. */
const LINK_FAILURES = ["COMM_AUTH", "COMM_CLOSED", "TIMEOUT"];

/** A global symbol, as a task's module can import another copy of this package than its worker runs. */
const ADDRESS = Symbol.for("@dask/distributed/actorAddress");

/**
 * An actor is gone: its worker was lost, or its thread ended. Its state is gone with it. If a call saw why,
 * that is the `cause`. A call whose link breaks fails so, too, though the actor may still be there. So
 * does the call of a task when the program has disposed of the actor.
 *
 * ```ts
 * import { ActorLostError, Client } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * using actor = await client.actor(() => ({ stop: () => Deno.exit() }));
 * const error = await actor.stop().catch((reason: unknown) => reason);
 * console.log(error instanceof ActorLostError); // true
 * ```
 */
export class ActorLostError extends DistributedError {
  /** Key of the task that made the actor. */
  readonly key: Key;
  /** Address of the worker that had it; undefined if it was lost before the program heard of it. */
  readonly worker: Address | undefined;

  /** Made by whoever calls the actor. */
  constructor(key: Key, worker: Address | undefined, begun?: string, options?: ErrorOptions) {
    const call = begun === undefined ? "" : `. Whether it had begun "${begun}" is not known`;
    const place = worker === undefined ? "" : ` on ${worker}`;
    const why = options?.cause === undefined ? "" : ` (${messageOf(options.cause)})`;
    const hope = LINK_FAILURES.includes(codeOf(options?.cause))
      ? ". If only the link broke, later calls find it again"
      : "";
    super("ACTOR_LOST", `Actor "${key}"${place} is lost, and its state with it${why}${call}${hope}`, options);
    this.key = key;
    this.worker = worker;
  }
}

/** Does the work behind a handle. */
export interface ActorCaller {
  /** Task that made the actor. */
  readonly key: Key;
  /** Calls a method after all earlier calls. The arguments are taken as they are now. */
  call(method: string, args: readonly unknown[]): Promise<unknown>;
  /** Returns where the actor lives, and keeps it for those who get that. Throws if it was disposed of. */
  addressToSend(): ActorAddress;
  /** The handle was disposed of. */
  release(): void;
}

/** What `console.log` and serializers see of a handle. */
class Actor {
  readonly #key: Key;

  constructor(key: Key) {
    this.#key = key;
  }

  get key(): Key {
    return this.#key;
  }
}

showAs(Actor.prototype, ({ key }) => ({ key }));
adviseAgainstSending(
  Actor.prototype,
  "an actor can only be an argument of a task in TypeScript, or of an actor; others find it by getActor(key), " +
    "if client.with({ key }) made it",
);

/** Returns an object that has a method of any name, which calls that of the actor. */
export function handleOf(caller: ActorCaller): object {
  const methods = new Map<string | symbol, unknown>([
    [Symbol.dispose, () => caller.release()],
    [ADDRESS, () => caller.addressToSend()],
    // JavaScript calls these by itself, and nobody would await such a call of the actor.
    [Symbol.toPrimitive, () => `Actor "${caller.key}"`],
    ["toJSON", () => ({ key: caller.key })],
  ]);
  return new Proxy(new Actor(caller.key), {
    get: (target, name) => {
      if (typeof name !== "string") return methods.get(name) ?? Reflect.get(target, name, target);
      if (name === "then") return undefined; // it must not look like a promise
      let method = methods.get(name);
      if (method === undefined) {
        method = (...args: unknown[]) => caller.call(name, args);
        methods.set(name, method);
      }
      return method;
    },
    set: () => false,
  });
}

/** Calls {@linkcode ActorCaller.addressToSend} if an object is a handle. */
export function sendActor(object: object): ActorAddress | undefined {
  return (object as { readonly [ADDRESS]?: () => ActorAddress })[ADDRESS]?.();
}

/** Serializes a call. It may have the memory of typed arrays among `args`. */
export function serializeCall(method: string, args: readonly unknown[]): TaskArguments { // hot: per call
  try {
    return serializeArguments([method, ...args], sendActor);
  } catch (error) {
    serializeArguments(args, sendActor); // its error counts the arguments as the program does
    throw error;
  }
}

/** Removes and returns the first calls of a queue: as many as are sent together. */
export function takeCalls<Call extends { readonly args: TaskArguments }>(waiting: Fifo<Call>): Call[] {
  let count = 0;
  let bytes = 0;
  for (; count < Math.min(waiting.size, CALLS_MAX); count++) {
    bytes += sizeOf((waiting.at(count) as Call).args);
    if (count > 0 && bytes > BYTES_MAX) break;
  }
  const calls = waiting.slice(0, count);
  waiting.drop(count);
  return calls;
}

/** Returns what a call has returned. */
export function deserializeResult(result: Uint8Array | Serialized): unknown { // hot: per call
  return result instanceof Uint8Array ? deserializeInline(result) : deserializeValue(result);
}

/** Returns the bytes of the arguments of a call, or of its result. */
export function sizeOf(value: Uint8Array | Serialized): number {
  return value instanceof Uint8Array ? value.byteLength : value.nbytes;
}
