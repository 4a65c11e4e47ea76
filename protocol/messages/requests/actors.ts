/**
 * Calls of actors: objects with a state on a worker.
 *
 * @module
 */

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
} from "../types/common.ts";
import { isTaskArguments, type TaskArguments } from "../types/run_spec.ts";

/** Client → worker: calls methods of an actor, one after the other. */
export interface ActorExecute {
  /** Operation. */
  readonly op: "actor_execute";
  /** Task that made the actor. */
  readonly actor: Key;
  /** Not in Dask, which sends one pickle: for each call the method's name and its arguments, serialized. */
  readonly calls: readonly TaskArguments[];
  /** Not in Dask: the answer ends soon after its results have so many bytes. Default: no limit. */
  readonly result_bytes?: number;
}

/** Client → scheduler, not in Dask: passes calls on to the worker. The answer is the worker's. */
export interface RelayedCalls extends ActorExecute {
  /** Worker that has the actor. */
  readonly worker: Address;
}

/** Name of the error by which a scheduler says that it has no link to that worker, or lost it. */
export const OUT_OF_REACH = "WorkerOutOfReach";

/**
 * What came of a call: the serialized result or error, or that the worker has no such actor (any more). If
 * its thread ended under this call, `exception` says why. A small result is an inline value.
 */
export type ActorReply =
  | { readonly status: "OK"; readonly result: Uint8Array | Serialized }
  | { readonly status: "error"; readonly exception: Serialized }
  | { readonly status: "lost"; readonly exception?: Serialized };

/**
 * What came of the next calls. If the actor is lost, each call that may have begun is answered with "lost".
 * The remaining calls get no reply, and did not begin.
 */
export interface ActorReplies {
  /** In the order of the calls. */
  readonly replies: readonly ActorReply[];
  /** Whether another part follows. */
  readonly hasMore: boolean;
}

/** Checks a request. Throws {@linkcode MessageError}. */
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
    "a list of serialized calls (Python's clients can call actors of Python's workers)",
  );
}

/** Checks a request to a scheduler. Throws {@linkcode MessageError}. */
export function parseRelayedCalls(message: RawMessage): RelayedCalls {
  return { ...parseActorExecute(message), worker: checkAddress(message, "worker") };
}

/** Whether a message is an answer to {@linkcode ActorExecute}, or a part of it. */
export function isActorReplies(value: unknown): value is ActorReplies {
  return isRecord(value) && Array.isArray(value["replies"]) && value["replies"].every(isRecord) &&
    typeof value["hasMore"] === "boolean";
}
