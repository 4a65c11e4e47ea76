/**
 * Packs Deno tasks that pass through Python, because a Python client submits them or Dask's scheduler stores
 * them. Python treats them as opaque bytes, which only Deno workers read. `deno_task.py` finds such tasks in
 * graphs, and keeps Dask's optimizer from changing them.
 */

import { rawKey } from "../../msgpack/canonical_keys.ts";
import { decodeMsgpack } from "../../msgpack/decode.ts";
import { encodeMsgpack } from "../../msgpack/encode.ts";
import { Serialized, type SerializedHeader } from "../../msgpack/serialized.ts";
import { isRecord, isString, type Key, MessageError } from "./field_validators.ts";
import { keyFromWire } from "./keys.ts";
import type { Reference, TaskArguments } from "./run_spec.ts";

/** The annotation that restricts a task to Deno workers. */
export const RUNTIME_ANNOTATION: Readonly<{ runtime: "deno" }> = { runtime: "deno" };

/**
 * The annotation that replaces `allow_other_workers` for TypeScript tasks on Dask's scheduler. It is read
 * only by a scheduler plugin that Deno workers install. With `allow_other_workers` itself, a scheduler
 * without the plugin could give the task to a Python worker.
 */
export const LOOSE_ANNOTATION = "allow_other_deno_workers";

/** A task with the body of its function. */
export interface PackedTask {
  /** The function (`docs/internals/wire.md`). */
  readonly body: Uint8Array;
  /** The serialized arguments. */
  readonly args: TaskArguments;
  /** Positions in the arguments where other tasks' results go. */
  readonly references: readonly Reference[];
}

/** Builds a function body from JavaScript source that a Python client submitted. */
export function bodyOfSource(source: string): Uint8Array {
  return encodeMsgpack({ kind: "source", name: "eval", source, for_python: true });
}

/** Converts references that `deno_task` wrote, giving their keys the canonical form. */
export function referencesOf(references: readonly (readonly unknown[])[]): Reference[] {
  return references.map(([raw, ...path]) => {
    const key: Key | undefined = keyFromWire(raw);
    if (key === undefined) {
      throw new MessageError("Cannot read a task: one of its references to other tasks has no valid key");
    }
    return [key, ...path as (string | number)[]];
  });
}

/** Encodes a task as bytes. */
export function packTask({ body, args, references }: PackedTask): Uint8Array<ArrayBuffer> {
  const packed = args instanceof Serialized ? [args.header, args.frames] : args;
  const places = references.map(([key, ...path]) => [rawKey(key), ...path]);
  return encodeMsgpack({ body, arguments: packed, references: places });
}

/**
 * Decodes a task that {@linkcode packTask} or `deno_task` wrote.
 *
 * @throws {MessageError} If the bytes are not such a task, or hold an error that `deno_task` raised.
 */
export function unpackTask(bytes: Uint8Array): PackedTask {
  const packed = decodeMsgpack(bytes);
  if (!isRecord(packed)) throw new MessageError("Cannot read a task: it is not a map");
  const { body, source, arguments: args, references, error } = packed;
  if (isString(error)) throw new MessageError(error);
  const found = isString(source) ? bodyOfSource(source) : body;
  if (!(found instanceof Uint8Array) || !Array.isArray(references)) {
    throw new MessageError("Cannot read a task: its function body or its list of references is missing");
  }
  return { body: found, args: argumentsOf(args), references: referencesOf(references as unknown[][]) };
}

/**
 * Converts arguments that `deno_task` wrote to {@linkcode TaskArguments}.
 *
 * @throws {MessageError} If they are malformed.
 */
export function argumentsOf(args: unknown): TaskArguments {
  if (args instanceof Uint8Array) return args;
  const [header, frames] = Array.isArray(args) ? args as readonly unknown[] : [];
  if (isRecord(header) && Array.isArray(frames) && frames.every((frame) => frame instanceof Uint8Array)) {
    return new Serialized(header as SerializedHeader, frames);
  }
  throw new MessageError("Cannot read a task: its arguments are neither bytes nor a header with frames");
}
