/** Messages that call methods of actors, which are stateful objects on a worker. */

import type { Serialized } from "../../msgpack/serialized.ts";
import {
  type Address,
  checkAddress,
  checkKey,
  isRecord,
  isSize,
  type Key,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";
import { isTaskArguments, type TaskArguments } from "../types/run_spec.ts";

/** Client → worker: calls methods of an actor, one after the other. */
export interface ActorExecute {
  /** Operation name. */
  readonly op: "actor_execute";
  /** Key of the task that created the actor. */
  readonly actor: Key;
  /** Not in Dask, which sends one pickle: the serialized method name and arguments of each call. */
  readonly calls: readonly TaskArguments[];
  /**
   * Not in Dask: the worker ends its response soon after the results in it exceed this many bytes. Default:
   * no limit.
   */
  readonly result_bytes?: number;
}

/** Client → scheduler, not in Dask: relays calls to the worker, and relays its response back. */
export interface RelayedCalls extends ActorExecute {
  /** Worker that has the actor. */
  readonly worker: Address;
}

/** Name of the error with which a scheduler reports that it can't connect to the worker, or lost it. */
export const WORKER_UNREACHABLE = "WorkerOutOfReach";

/**
 * The outcome of one call: the serialized result or error, or `"lost"` if the worker has no such actor. If
 * the actor's thread exited during the call, `exception` says why. A small result is sent as bytes in the
 * message body.
 */
export type ActorReply =
  | { readonly status: "OK"; readonly result: Uint8Array | Serialized }
  | { readonly status: "error"; readonly exception: Serialized }
  | { readonly status: "lost"; readonly exception?: Serialized };

/**
 * One part of the response, with the outcomes of the next calls. If the actor is lost, each call that may
 * have started gets `"lost"`. The remaining calls did not start, and get no reply.
 */
export interface ActorReplies {
  /** One reply per call, in order. */
  readonly replies: readonly ActorReply[];
  /** Whether another part follows. */
  readonly hasMore: boolean;
}

/** Parses an `actor_execute` request to a worker. Throws {@linkcode MessageError}. */
export function parseActorExecute(message: RawMessage): ActorExecute {
  const actor = checkKey(message, "actor");
  const { calls, result_bytes: bytes } = message;
  if (Array.isArray(calls) && calls.every(isTaskArguments)) {
    if (bytes === undefined || bytes === null) return { op: "actor_execute", actor, calls };
    if (!isSize(bytes) || bytes < 0) return refuse(message, "result_bytes", "a number of bytes");
    return { op: "actor_execute", actor, calls, result_bytes: bytes };
  }
  return refuse(
    message,
    "calls",
    "a list of serialized calls (Python clients can only call actors on Python workers)",
  );
}

/** Parses an `actor_execute` request to a scheduler. Throws {@linkcode MessageError}. */
export function parseRelayedCalls(message: RawMessage): RelayedCalls {
  return { ...parseActorExecute(message), worker: checkAddress(message, "worker") };
}

/** Whether a message is a response to {@linkcode ActorExecute}, or a part of it. */
export function isActorReplies(value: unknown): value is ActorReplies {
  return isRecord(value) && Array.isArray(value["replies"]) && value["replies"].every(isRecord) &&
    typeof value["hasMore"] === "boolean";
}
