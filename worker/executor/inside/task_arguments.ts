/**
 * The arguments of a task: what its client gave, with the results of other tasks in their places.
 *
 * A task may change what it gets, so it gets a copy of memory that others use, unless its source shows more
 * (`read_parameters.ts` and `changes_nothing.ts` in `internal/syntax/`):
 *
 * - It only reads a parameter: a typed array there is lent.
 * - It changes no typed array: those at any depth are lent.
 * - It changes nothing at all: it may also get an operand that was decoded for an earlier task. So may a
 *   function whose program promises that. See `reused_operands.ts`.
 *
 * @module
 */

import { crc32 } from "node:zlib";
import type { ActorAt } from "../../../protocol/clone_format.ts";
import { decodeColumns } from "../../../protocol/columns_decode.ts";
import { isColumns } from "../../../protocol/columns_format.ts";
import { isArrayKind } from "../../../protocol/payload_kinds.ts";
import {
  deserializeArguments,
  deserializeFrame,
  deserializeLent,
  deserializeValue,
  isTypedArray,
} from "../../../protocol/values.ts";
import type { Batch, Job } from "./job.ts";
import { largeAsciiIn } from "./large_texts.ts";
import { borrowsTypedArrays, FunctionLoadError, onlyReads, type TaskFunction } from "./load_function.ts";
import {
  Copied,
  frameView,
  isShared,
  JAVASCRIPT,
  largeFramesOf,
  type PackedReference,
  type PackedValue,
  PLAIN,
  REUSED_BYTES_MIN,
  unpackPayload,
} from "./packing.ts";
import { takeText } from "./recent_texts.ts";
import { placeAt, placeCarried } from "./references.ts";
import type { ReusedOperands } from "./reused_operands.ts";

/** What a thread gives for the arguments of its tasks. */
export interface ArgumentParts {
  /** Operands that several tasks take. */
  readonly operands: ReusedOperands;
  /** Returns the handle of an actor. Default: tasks take none. */
  readonly actorAt?: ActorAt;
}

/**
 * Returns the function of a task.
 *
 * @throws {FunctionLoadError} If it did not come, or can't be loaded.
 */
export function functionOf(job: Job): TaskFunction {
  if (job.fn !== undefined) return job.fn.get();
  throw new FunctionLoadError(
    `Cannot run task "${job.key}": this worker was not given its function ${job.hash}`,
  );
}

/** The arguments of a task, with the results of other tasks in their places. */
export function decodeArguments(job: Job, parts: ArgumentParts): unknown[] { // hot: per task
  const [, , , place, length, references, dependencies, extras] = job.task;
  const { bytes } = job.batch;
  const given = length < 0 ? unpackValue(job.batch, place) : frameView(bytes, place, length);
  const args = deserializeArguments(given, parts.actorAt);
  const carried = extras?.carried;
  if (carried !== undefined) placeCarried(args, [frameView(bytes, carried[0], carried[1]), carried[2]]);
  if (references.length === 0) return args;
  const results = dependencies.map((index, position) => decodeDependency(job, position, index, parts));
  for (let i = 0; i < references.length; i++) {
    const reference = references[i] as PackedReference;
    const position = reference[0];
    if (typeof position !== "number") {
      throw new ReferenceError(
        `Cannot run task "${job.key}": the result of task "${position}" was not given`,
      );
    }
    placeAt(args, reference.slice(1), results[position]);
  }
  return args;
}

/**
 * Tasks may change what they are given, so that no two share memory: shared memory is copied, and all but the
 * last user of a payload copy it.
 */
function unpackValue(batch: Batch, index: number): ReturnType<typeof unpackPayload> {
  const row = batch.values[index];
  if (row === undefined) throw noValue(index);
  return unpackPayload(batch.bytes, row[0], row, 2, --row[1] > 0 ? Copied.all : Copied.shared);
}

function decodeDependency(job: Job, position: number, index: number, parts: ArgumentParts): unknown {
  const { batch } = job;
  const row = batch.values[index];
  if (row === undefined) throw noValue(index);
  const isSmall = row.length === 4 && (row[3] as number) < REUSED_BYTES_MIN; // most have one frame
  return isSmall ? decodeOwn(batch, row, index) : decodeLarge(job, position, row, index, parts);
}

/** Returns an operand with as little copying and decoding as its function allows. */
function decodeLarge(
  job: Job,
  position: number,
  row: PackedValue,
  index: number,
  { operands }: ArgumentParts,
): unknown {
  const { batch } = job;
  const textId = batch.textIds.at(index) ?? undefined;
  const text = textId === undefined ? undefined : takeText(textId);
  if (text !== undefined) return text;
  const unpack = (copied: Parameters<typeof unpackPayload>[4]) =>
    unpackPayload(batch.bytes, row[0], row, 2, copied);
  const isLent = borrow(job, position, row, operands.validates);
  const decode = isLent ? () => deserializeLent(unpack(Copied.small)) : () => decodeOwn(batch, row, index);
  const number = batch.reused.at(index) ?? undefined;
  if (number === undefined) return decode();
  // A value with lent arrays is kept apart from one with copies.
  return operands.get(job, isLent ? -number : number, decode, () => unpack(Copied.all));
}

/** Returns a value that no other task has. */
function decodeOwn(batch: Batch, row: PackedValue, index: number): unknown { // hot: per input
  if (!isPlainOrColumns(batch, row)) return deserializeValue(unpackValue(batch, index));
  const frame = firstFrame(batch, row);
  if (row[0] !== PLAIN) return batch.lists.decode(row, frame, decodeColumns);
  return largeAsciiIn(frame) ?? batch.lists.decode(row, frame, deserializeFrame);
}

/** Decoding copies all of such a value, so its frame is read where it is. */
function isPlainOrColumns(batch: Batch, row: PackedValue): boolean { // hot: per input
  return row[0] === PLAIN || (row[0] === JAVASCRIPT && isColumns(firstFrame(batch, row)));
}

function firstFrame({ bytes }: Batch, row: PackedValue): Uint8Array { // hot: per input
  return frameView(bytes, row[2] as number, row[3] as number);
}

function noValue(index: number): RangeError {
  return new RangeError(`A batch has no value ${index}`);
}

/** Returns whether the task can be lent the large typed arrays of an operand, and notes that it is. */
function borrow(job: Job, position: number, row: PackedValue, validate: boolean): boolean {
  if (isPlainOrColumns(job.batch, row)) return false;
  const buffers = largeFramesOf(job.batch.bytes, row);
  // Two operands in one memory would be one array in a result that has both.
  if (buffers.length === 0 || buffers.some((one) => !isShared(one) || job.lent?.has(one))) return false;
  if (!borrowsTypedArrays(functionOf(job)) && !isReadArray(job, position, row)) return false;
  job.lent ??= new Map();
  for (const buffer of buffers) job.lent.set(buffer, { position, sum: validate ? sumOf(buffer) : 0 });
  return true;
}

/** Whether an operand is itself a typed array, and is only read wherever the function gets it. */
function isReadArray(job: Job, position: number, row: PackedValue): boolean {
  const header = job.batch.bytes.headers[row[0]];
  if (!(header === undefined ? isArrayKind(-1 - row[0]) : isTypedArray(header))) return false;
  job.places ??= Map.groupBy(job.task[5], (reference) => reference[0]);
  const places = job.places.get(position) ?? [];
  return places.every(([, ...path]) => onlyReads(functionOf(job), path));
}

function sumOf(buffer: ArrayBufferLike): number {
  return crc32(new Uint8Array(buffer));
}

/**
 * Checks that the results that a task was to read are as before.
 *
 * @throws {Error} If it has changed one: then its client was wrong about its function.
 */
export function checkLent({ key, lent, task }: Job): void {
  for (const [buffer, { position, sum }] of lent ?? []) {
    if (sumOf(buffer) === sum) continue;
    const [, argument] = task[5].find((reference) => reference[0] === position) ?? [];
    throw new Error(
      `Task "${key}" has changed the result in args[${argument}], which others use: please report this bug`,
    );
  }
}
