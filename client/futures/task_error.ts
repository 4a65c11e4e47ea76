/** Rebuilds the errors of failed tasks as `Error` objects on the client. */

import { DISTRIBUTED, DistributedError } from "../../internal/errors.ts";
import { isRecord, type Key } from "../../protocol/messages/types/field_validators.ts";
import type { Blame } from "../../protocol/messages/streams/scheduler_to_client.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import type { RemoteErrorInfo } from "../../protocol/values/errors/remote_error.ts";
import { clusterErrorClass } from "./cluster_errors.ts";
import { CLIENT_ERRORS, type ErrorClass } from "./error_class_registry.ts";
import { OF_TASK, type RemoteTask, TaskError } from "./errors.ts";

/**
 * Rebuilds the error of the task `key`. `blame` names the dependency that raised it, if known.
 *
 * @param mapIndex The index that this client gave the task `key`, or -1. The scheduler has none for a task
 * that several calls share.
 */
export function taskError(key: Key, info: RemoteErrorInfo, blame?: Blame, mapIndex = -1): Error {
  const culprit = blame?.path[0] ?? key;
  const index = culprit === key && mapIndex >= 0 ? mapIndex : blame?.index;
  const options = CLIENT_ERRORS.causeOf(info);
  const nearest = CLIENT_ERRORS.classOf(info);
  // Ignore `TaskError` and `DistributedError`: every task error is an instance of both anyway.
  const known = nearest === TaskError || nearest === DistributedError ? undefined : nearest;
  const ours = known === undefined ? clusterErrorClass(info.name) : undefined;
  const error = ours !== undefined
    ? new ours(culprit, info.message, options)
    : known === undefined
    ? new TaskError(culprit, info.name, info.message, options)
    : Object.setPrototypeOf(new Error(info.message, options), taskPrototype(known)) as Error;
  const task: RemoteTask = {
    key: keyText(culprit) as Key,
    path: (blame?.path ?? [key]).map(keyText) as Key[],
    ...typeof blame?.worker === "string" && { worker: blame.worker },
    ...blame?.attempt !== undefined && { attempt: blame.attempt },
    ...index !== undefined && { index },
  };
  const own = ownFields(info);
  /**
   * Returns the remote error's own field `name` if it has one, and otherwise that field of `task`. Fields
   * that hold errors are left to `withRemoteFields`.
   */
  const field = (name: keyof RemoteTask): unknown => {
    if (info.errorFields?.[name] !== undefined) return undefined;
    return own[name] === undefined ? task[name] : own[name];
  };
  const named = CLIENT_ERRORS.withRemoteFields(error, info, {
    code: error instanceof DistributedError && ours !== undefined ? error.code : "TASK_ERROR",
    ...info.fields,
    // If the error's own `key` is the failed task's key in wire form, as in errors from the scheduler, show
    // it in the form that user code sees.
    key: own["key"] === culprit ? task.key : field("key"),
    remoteName: info.name,
    path: field("path"),
    worker: field("worker"),
    attempt: field("attempt"),
    index: field("index"),
  });
  named.stack += `\n    at task "${keyText(culprit)}"${
    index === undefined ? "" : `, index ${index} of its map`
  }`;
  return Object.defineProperties(named, {
    remoteFields: { value: own, enumerable: false },
    remoteTask: { value: task, enumerable: false },
  });
}

/** Returns an error's own fields, without those that `taskError` added before a task rethrew the error. */
function ownFields({ fields = {} }: RemoteErrorInfo): Readonly<Record<string, unknown>> {
  const { remoteTask: task, remoteFields: first, remoteName: _, ...rest } = fields;
  if (!isRecord(task) || !isRecord(first)) return fields;
  const { key, path, worker, attempt, index } = task;
  const added = new Map(Object.entries({ code: "TASK_ERROR", key, path, worker, attempt, index }));
  const isAdded = (name: string, value: unknown): boolean =>
    added.has(name) && first[name] === undefined && isSame(value, added.get(name));
  return Object.fromEntries(Object.entries(rest).filter(([name, value]) => !isAdded(name, value)));
}

/** Compares plain values, and lists of them. */
function isSame(left: unknown, right: unknown): boolean {
  if (!Array.isArray(left) || !Array.isArray(right)) return left === right;
  return left.length === right.length && left.every((item, i) => item === right[i]);
}

const prototypes = new Map<ErrorClass, object>();

/** Returns a prototype for errors that are instances of both `known` and {@linkcode TaskError}. */
function taskPrototype(known: ErrorClass): object {
  let made = prototypes.get(known);
  if (made === undefined) {
    made = Object.create(known.prototype, { [OF_TASK]: { value: true }, [DISTRIBUTED]: { value: true } });
    prototypes.set(known, made as object);
  }
  return made as object;
}
