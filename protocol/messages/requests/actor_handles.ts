/**
 * Actor handles and call batching, shared by all callers of actors: clients (`client/actors.ts`) and tasks
 * (`worker/executor/guest/actors/task_actors.ts`). Every task thread loads this module, so it imports only
 * types from the other message modules.
 */

import { codeOf, DistributedError, messageOf } from "../../../internal/errors.ts";
import type { Fifo } from "../../../internal/collections/fifo.ts";
import { showAs } from "../../../internal/inspect.ts";
import type { ActorAddress } from "../../values/clone/format.ts";
import type { Serialized } from "../../msgpack/serialized.ts";
import { adviseAgainstSending } from "../../values/clone/error_hints.ts";
import { deserializeInline, deserializeValue, serializeArguments } from "../../values/serialize.ts";
import type { ActorReplies } from "./actors.ts";
import type { Address, Key } from "../types/field_validators.ts";
import type { TaskArguments } from "../types/run_spec.ts";

/** Maximum number of calls sent in one request. */
export const CALLS_MAX = 1000;
/** Maximum total bytes of the arguments in one request. A single call may exceed it. */
const BYTES_MAX = 2 ** 20;

/** The response when the actor was lost before any call started. */
export const NONE_STARTED: ActorReplies = { replies: [], hasMore: false };

/**
 * The error codes that `isConnectionFailure` in `comm/` matches. Codes are compared instead of classes,
 * because such errors lose their class on the way into a task's thread.
 */
const CONNECTION_FAILURES = ["COMM_AUTH", "COMM_CLOSED", "TIMEOUT"];

/**
 * Key of the method that returns the actor address of a handle. It is a registered symbol, because a task's
 * module may import a different copy of this package than its worker.
 */
const ADDRESS = Symbol.for("@dask/distributed/actorAddress");

/**
 * An actor and its state are gone, because its worker was lost or its thread exited. If the reason is known,
 * it is the `cause`. A call also fails with this error if its connection breaks, although the actor may still
 * exist. A call from a task also fails with it if the client has disposed of the actor.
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
  /** Key of the task that created the actor. */
  readonly key: Key;
  /** Address of the actor's worker; undefined if the actor was lost before the client learned it. */
  readonly worker: Address | undefined;

  /** Creates the error. `started` is the name of the called method, if the call may already have started. */
  constructor(key: Key, worker: Address | undefined, started?: string, options?: ErrorOptions) {
    const call = started === undefined ? "" : `. The call of "${started}" may or may not have started`;
    const place = worker === undefined ? "" : ` on ${worker}`;
    const why = options?.cause === undefined ? "" : ` (${messageOf(options.cause)})`;
    const hint = CONNECTION_FAILURES.includes(codeOf(options?.cause))
      ? ". If only the connection broke, later calls will reach it again"
      : "";
    super("ACTOR_LOST", `Actor "${key}"${place} is lost, and its state with it${why}${call}${hint}`, options);
    this.key = key;
    this.worker = worker;
  }
}

/** The implementation behind an actor handle, which sends its calls. */
export interface ActorCaller {
  /** Key of the task that created the actor. */
  readonly key: Key;
  /** Calls a method after all earlier calls. The arguments are captured immediately. */
  call(method: string, args: readonly unknown[]): Promise<unknown>;
  /**
   * Returns the actor's address for sending to another process, and keeps the actor alive for the recipients.
   * Throws if the handle has been disposed of.
   */
  addressToSend(): ActorAddress;
  /** Called when the handle is disposed of. */
  release(): void;
}

/** The proxy target of a handle, which is what `console.log` and serializers see. */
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
  "an actor handle can only be an argument of a TypeScript task or of an actor. Other code can " +
    "find the actor with getActor(key), if it was created with client.with({ key })",
);

/** Creates an actor handle: a proxy that forwards a call of any method to the actor. */
export function handleOf(caller: ActorCaller): object {
  const methods = new Map<string | symbol, unknown>([
    [Symbol.dispose, () => caller.release()],
    [ADDRESS, () => caller.addressToSend()],
    // Handle these two methods locally. JavaScript calls them implicitly, so as remote calls nobody would
    // await them.
    [Symbol.toPrimitive, () => `Actor "${caller.key}"`],
    ["toJSON", () => ({ key: caller.key })],
  ]);
  return new Proxy(new Actor(caller.key), {
    get: (target, name) => {
      if (typeof name !== "string") return methods.get(name) ?? Reflect.get(target, name, target);
      if (name === "then") return undefined; // otherwise `await` would take it for a promise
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

/** Whether an object is an actor handle. */
export function isActor(object: object): boolean {
  return typeof (object as { readonly [ADDRESS]?: unknown })[ADDRESS] === "function";
}

/** Returns the result of {@linkcode ActorCaller.addressToSend} if an object is an actor handle. */
export function sendActor(object: object): ActorAddress | undefined {
  return (object as { readonly [ADDRESS]?: () => ActorAddress })[ADDRESS]?.();
}

/** Serializes a call. The result may alias the memory of typed arrays in `args`. */
export function serializeCall(method: string, args: readonly unknown[]): TaskArguments { // hot: per call
  try {
    return serializeArguments([method, ...args], sendActor);
  } catch (error) {
    serializeArguments(args, sendActor); // throws again, with the argument indexes that the user sees
    throw error;
  }
}

/** Removes and returns as many calls from the front of a queue as fit in one request. */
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

/** Deserializes the return value of a call. */
export function deserializeResult(result: Uint8Array | Serialized): unknown { // hot: per call
  return result instanceof Uint8Array ? deserializeInline(result) : deserializeValue(result);
}

/** Returns the size in bytes of serialized arguments or a serialized result. */
export function sizeOf(value: Uint8Array | Serialized): number {
  return value instanceof Uint8Array ? value.byteLength : value.nbytes;
}
