/**
 * The arguments of a task: what its client gave, with the results of other tasks in their places.
 *
 * A task may change what it gets, so it gets a copy of memory that others use, unless its source shows more
 * (`read_parameters.ts` and `changes_nothing.ts` in `internal/syntax/`):
 *
 * - It only reads a parameter: a typed array there is lent.
 * - It changes no typed array: those at any depth are lent.
 * - It changes nothing at all: it may also get an operand that was decoded for an earlier task.
 *
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import { crc32 } from "node:zlib";
import type { Serialized } from "../../../protocol/serialized.ts";
import { deserializeArguments, deserializeLent, deserializeValue } from "../../../protocol/values.ts";
import type { Batch, Job } from "./job.ts";
import { KEPT_BYTES_MIN, keptOperands } from "./kept_operands.ts";
import {
  changesNothing,
  changesNoTypedArray,
  FunctionLoadError,
  onlyReads,
  type TaskFunction,
} from "./load_function.ts";
import {
  Copied,
  frameView,
  isShared,
  type PackedReference,
  type PackedValue,
  PLAIN,
  unpackPayload,
} from "./packing.ts";
import { placeAt, placeCarried } from "./references.ts";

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
export function decodeArguments(job: Job, validate: boolean): unknown[] { // hot: per task
  const [, , , place, length, references, dependencies, extras] = job.task;
  const { bytes } = job.batch;
  const args = length < 0
    ? deserializeArguments(unpackValue(job.batch, place))
    : deserializeArguments(frameView(bytes, place, length));
  const carried = extras?.carried;
  if (carried !== undefined) placeCarried(args, [frameView(bytes, carried[0], carried[1]), carried[2]]);
  if (references.length === 0) return args;
  const results = dependencies.map((index, position) => decodeDependency(job, position, index, validate));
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

function decodeDependency(job: Job, position: number, index: number, validate: boolean): unknown {
  const { batch } = job;
  const row = batch.values[index];
  if (row === undefined) throw noValue(index);
  if (row.length === 4 && (row[3] as number) < KEPT_BYTES_MIN) return decodeOwn(batch, row, index);
  return decodeLarge(job, position, row, index, validate);
}

function decodeLarge(
  job: Job,
  position: number,
  row: PackedValue,
  index: number,
  validate: boolean,
): unknown {
  const { batch } = job;
  const own = () => decodeOwn(batch, row, index);
  const lent = () => lendDependency(job, position, row, validate);
  const fn = functionOf(job);
  if (!changesNothing(fn)) {
    return (changesNoTypedArray(fn) || isReadArray(job, position, row) ? lent() : undefined) ?? own();
  }
  let value = hasLittleToDecode(row) ? lent() : undefined;
  if (value !== undefined) return value;
  value = keptOperands.getByRow(job.task, row);
  if (value === undefined) {
    const payload = unpackPayload(batch.bytes, row[0], row, 2, Copied.small);
    // What is kept stands for any operand with equal bytes, so it must not be in the memory of one.
    value = keptOperands.get(job.task, payload, (isKept) => (isKept ? undefined : lent()) ?? own(), row);
  }
  if (validate && !isLentTo(job, position)) {
    checkKept(job, value, unpackPayload(batch.bytes, row[0], row, 2, Copied.all));
  }
  return value;
}

/** Returns a value that no other task has. */
function decodeOwn(batch: Batch, row: PackedValue, index: number): unknown { // hot: per input
  if (row[0] !== PLAIN) return deserializeValue(unpackValue(batch, index));
  // Plain data: decoding copies.
  return batch.lists.decode(row, frameView(batch.bytes, row[2] as number, row[3] as number));
}

/** @throws {Error} If an earlier task has changed `value`: then its client was wrong about its function. */
function checkKept({ key }: Job, value: unknown, payload: Serialized): void {
  if (isDeepStrictEqual(value, deserializeValue(payload))) return;
  throw new Error(`Task "${key}" would get a result that another task has changed: please report this bug`);
}

function noValue(index: number): RangeError {
  return new RangeError(`A batch has no value ${index}`);
}

/** Whether an operand may be a large typed array, and is only read wherever the function gets it. */
function isReadArray(job: Job, position: number, row: PackedValue): boolean {
  if (row[0] === PLAIN || row.length !== 4 || (row[2] as number) >= 0) return false;
  job.places ??= Map.groupBy(job.task[5], (reference) => reference[0]);
  const places = job.places.get(position) ?? [];
  return places.every(([, argument, ...path]) => path.length === 0 && onlyReads(functionOf(job), argument));
}

/** Whether an operand is one frame, or its first is short: that describes the objects around its arrays. */
function hasLittleToDecode(row: PackedValue): boolean {
  return row.length === 4 || (row[3] as number) < KEPT_BYTES_MIN;
}

/** Returns an operand whose large typed arrays are lent; undefined if it has none that can be. */
function lendDependency(job: Job, position: number, row: PackedValue, validate: boolean): unknown {
  if (row[0] === PLAIN) return undefined;
  const { bytes } = job.batch;
  const buffers: ArrayBufferLike[] = [];
  for (let i = 2; i < row.length; i += 2) {
    if ((row[i] as number) < 0) buffers.push(frameView(bytes, row[i] as number, 0).buffer);
  }
  // Two operands in one memory would be one array in a result that has both.
  if (buffers.length === 0 || buffers.some((one) => !isShared(one) || job.lent?.has(one))) return undefined;
  const value = deserializeLent(unpackPayload(bytes, row[0], row, 2, Copied.small));
  if (value === undefined) return undefined;
  job.lent ??= new Map();
  for (const buffer of buffers) job.lent.set(buffer, { position, sum: validate ? sumOf(buffer) : 0 });
  return value;
}

function isLentTo({ lent }: Job, position: number): boolean {
  return lent?.values().some((one) => one.position === position) === true;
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
