/**
 * The arguments of a task: what its client gave, with the results of other tasks in their places.
 *
 * A task may change what it gets, so it gets a copy of memory that others use. Only for a function that reads
 * a typed array and does nothing else with it, the copy is left out (`internal/syntax/read_parameters.ts`).
 * Functions that change nothing at all can get an operand that was decoded for an earlier task.
 *
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import { crc32 } from "node:zlib";
import type { Serialized } from "../../../protocol/serialized.ts";
import { deserializeArguments, deserializeShared, deserializeValue } from "../../../protocol/values.ts";
import type { Batch, Job } from "./job.ts";
import { KEPT_BYTES_MIN, KeptOperands } from "./kept_operands.ts";
import { lend } from "./lent_arrays.ts";
import { changesNothing, FunctionLoadError, onlyReads, type TaskFunction } from "./load_function.ts";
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

const kept = new KeptOperands();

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
  const lent = row[0] === PLAIN ? undefined : lendDependency(job, position, row, validate);
  if (lent !== undefined) return lent;
  const isSmall = row.length === 4 && (row[3] as number) < KEPT_BYTES_MIN; // most have one frame
  if (isSmall || !changesNothing(functionOf(job))) return decodeOwn(batch, row, index);
  let value = kept.getByRow(job.task, row);
  if (value === undefined) {
    const payload = unpackPayload(batch.bytes, row[0], row, 2, Copied.small);
    value = kept.get(job.task, payload, () => decodeOwn(batch, row, index), row);
  }
  if (validate) checkKept(job, value, unpackPayload(batch.bytes, row[0], row, 2, Copied.all));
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

/** Returns a typed array in shared memory, if the function only reads it where it gets it. */
function lendDependency(job: Job, position: number, row: PackedValue, validate: boolean): unknown {
  const { bytes } = job.batch;
  const [header, , place = 0, length = 0] = row;
  if (row.length !== 4 || place >= 0 || !isShared(frameView(bytes, place, length).buffer)) return undefined;
  job.places ??= Map.groupBy(job.task[5], (reference) => reference[0]);
  const places = job.places.get(position) ?? [];
  const isRead = places.every(([, argument, ...path]) =>
    path.length === 0 && onlyReads(functionOf(job), argument)
  );
  if (!isRead) return undefined;
  const lent = deserializeShared(unpackPayload(bytes, header, row, 2, Copied.small));
  if (lent === undefined) return undefined;
  if (validate) {
    const all = new Uint8Array(lent.buffer);
    job.lent.push({ argument: Number(places[0]?.[1]), bytes: all, sum: crc32(all) });
  }
  return lend(lent);
}

/**
 * Checks that the results that a task was to read are as before.
 *
 * @throws {Error} If it has changed one: then its client was wrong about its function.
 */
export function checkLent({ key, lent }: Job): void {
  const changed = lent.find(({ bytes, sum }) => crc32(bytes) !== sum);
  if (changed === undefined) return;
  throw new Error(
    `Task "${key}" has changed the result in args[${changed.argument}], which others use: please report this bug`,
  );
}
