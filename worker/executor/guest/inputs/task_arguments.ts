/**
 * Decodes the arguments of a task, and puts the results of other tasks in their places.
 *
 * A task may change what it gets, so it gets copies. `shared_inputs.ts` has the exceptions.
 */

import { crc32 } from "node:zlib";
import { sum } from "../../../../internal/sum.ts";
import { bytesText } from "../../../../internal/units.ts";
import type { InputUse } from "../../../../protocol/messages/functions/input_access_mode.ts";
import type { ActorAt } from "../../../../protocol/values/clone/format.ts";
import { decodeColumns } from "../../../../protocol/values/columns/decode.ts";
import { isColumns } from "../../../../protocol/values/columns/format.ts";
import type { Serialized } from "../../../../protocol/msgpack/serialized.ts";
import {
  deserializeArguments,
  deserializeFrame,
  deserializeValue,
  deserializeWithViews,
} from "../../../../protocol/values/serialize.ts";
import type { Batch, TaskRun } from "../task/task_run.ts";
import { largeAsciiIn } from "./large_strings.ts";
import { type PackedInputFrame, unpackInputFrame } from "../../channel/packed_files.ts";
import { PARTS_SERIALIZER, partsFromFrames } from "../../../../protocol/values/parts.ts";
import { FunctionLoadError, inputUseOfFunction, type TaskFunction } from "../functions/load_function.ts";
import {
  Copied,
  frameView,
  isShared,
  JAVASCRIPT,
  largeFramesOf,
  type PackedValue,
  PLAIN,
  REUSED_BYTES_MIN,
  TaskField,
  unpackPayload,
  ValueField,
} from "../../channel/batch_format.ts";
import { placeCarried, placeInputs } from "../../substitute_dependencies.ts";
import type { ThreadGovernor } from "../memory/thread_governor.ts";
import type { SharedInputs } from "./shared_inputs.ts";

/** What a thread provides for the arguments of its tasks. */
export interface ArgumentParts {
  /** Inputs that several tasks take. */
  readonly inputs: SharedInputs;
  /** Makes room for copies. */
  readonly governor: ThreadGovernor;
  /** Returns the handle of an actor. Default: tasks take no actors. */
  readonly actorAt?: ActorAt;
}

/**
 * Returns the function of a task.
 *
 * @throws {FunctionLoadError} If this thread never received the function's body, or can't load it.
 */
export function functionOf(run: TaskRun): TaskFunction {
  if (run.fn !== undefined) return run.fn.get();
  throw new FunctionLoadError(
    `Cannot run task "${run.key}": this worker was not given its function ${run.hash}`,
  );
}

/**
 * Returns the arguments of a task, with the results of other tasks in their places.
 *
 * @throws {SerializationError} If an argument or a result can't be decoded.
 * @throws {ReferenceError} If a result is missing.
 * @throws {RangeError} If the copies do not fit in memory.
 */
export function decodeArguments(run: TaskRun, parts: ArgumentParts): unknown[] { // hot: per task
  const { inputs, actorAt, governor } = parts;
  const [, , , place, length, references, dependencies, extras] = run.task;
  const { batch } = run;
  if (length < 0) makeRoomFor(run, valueAt(batch, place), governor);
  const given = length < 0 ? unpackOwn(batch, valueAt(batch, place)) : frameView(batch.bytes, place, length);
  let hasActor = false;
  const args = deserializeArguments(given, actorAt && ((address) => (hasActor = true, actorAt(address))));
  const carried = extras?.carried;
  if (carried !== undefined) {
    const [place, length, paths] = carried;
    placeCarried(args, [frameView(batch.bytes, place, length), paths]);
  }
  let use: InputUse | undefined; // only large inputs and results need it
  if (extras?.spares !== undefined) {
    use = inputs.useFor(inputUseOfFunction(functionOf(run)), hasActor);
    run.ownsResult = use.sharing !== "none";
  }
  if (references.length === 0) return args;
  placeInputs(args, references, (position, isRepeat) => {
    if (typeof position !== "number") {
      throw new ReferenceError(
        `Cannot run task "${run.key}": the result of task "${position}" was not given`,
      );
    }
    const index = dependencies[position] as number;
    const row = valueAt(batch, index);
    const inFiles = batch.files?.at(index);
    if (inFiles) return decodeFromFiles(run, row, inFiles, governor);
    const isSmall = row.length === ValueField.firstLength + 1 && // most have one frame
      (row[ValueField.firstLength] as number) < REUSED_BYTES_MIN;
    if (isSmall) return decodeOwn(batch, row, isRepeat);
    use ??= inputs.useFor(inputUseOfFunction(functionOf(run)), hasActor);
    const hasViews = use.sharing === "memory" && claimViews(run, position, row, inputs.validates);
    const decode = () => {
      if (hasViews) return deserializeWithViews(unpack(batch, row, Copied.small));
      makeRoomFor(run, row, governor);
      return decodeOwn(batch, row, isRepeat);
    };
    const number = batch.reused.at(index) ?? undefined;
    if (number === undefined) return decode();
    return inputs.get(run, use, { number, hasViews, decode, payload: () => unpack(batch, row, Copied.all) });
  });
  return args;
}

/** Decodes an input that is in the worker's files. Parts stay there, until the task asks for their bytes. */
function decodeFromFiles(
  run: TaskRun,
  row: PackedValue,
  packed: readonly PackedInputFrame[],
  governor: ThreadGovernor,
): unknown {
  const { batch, task } = run;
  const frames = packed.map(unpackInputFrame);
  const header = batch.bytes.headers[row[ValueField.header]];
  if (header?.["serializer"] === PARTS_SERIALIZER) return partsFromFrames(header, frames);
  governor.makeRoom(run, sizeOf(row), () => {
    const totalBytes = sum(task[TaskField.dependencies], (index) => sizeOf(valueAt(batch, index)));
    return { text: `it needs its own copy of ${bytesText(totalBytes)} of inputs`, totalBytes };
  });
  const buffers = frames.map((frame) => frame.readInto(new Uint8Array(frame.byteLength)).buffer);
  const own: PackedValue = [
    row[ValueField.header],
    1,
    ...frames.flatMap(({ byteLength }, i) => [-1 - i, byteLength]),
  ];
  return decodeOwn({ ...batch, bytes: { ...batch.bytes, buffers } }, own, false);
}

/** Waits for room for a task's own copy of a payload. */
function makeRoomFor(run: TaskRun, row: PackedValue, governor: ThreadGovernor): void {
  const { batch, task } = run;
  // The last task that uses a payload takes the buffers that the thread owns, without a copy.
  const header = row[ValueField.header];
  const isTaken = row[ValueField.uses] === 1 && header !== PLAIN && header !== JAVASCRIPT &&
    !largeFramesOf(batch.bytes, row).some(isShared);
  governor.makeRoom(run, isTaken ? 0 : sizeOf(row), () => {
    const args = task[TaskField.length] < 0 ? [task[TaskField.place]] : [];
    const nbytes = sum([...task[TaskField.dependencies], ...args], (index) => sizeOf(valueAt(batch, index)));
    const text = `it needs its own copy of ${bytesText(nbytes)} of inputs and arguments`;
    return { text, totalBytes: 2 * nbytes };
  });
}

function sizeOf(row: PackedValue): number {
  let nbytes = 0;
  for (let i = ValueField.firstLength; i < row.length; i += 2) nbytes += row[i] as number;
  return nbytes;
}

function valueAt(batch: Batch, index: number): PackedValue {
  const row = batch.values[index];
  if (row === undefined) throw new RangeError(`Malformed batch: value ${index} is missing`);
  return row;
}

function unpack(batch: Batch, row: PackedValue, copied: typeof Copied[keyof typeof Copied]): Serialized {
  return unpackPayload(batch.bytes, row[ValueField.header], row, ValueField.firstPlace, copied);
}

/**
 * Returns a payload whose frames no other task has. The last task in a batch that uses the payload can take
 * its frames; earlier ones get copies.
 */
function unpackOwn(batch: Batch, row: PackedValue): Serialized {
  return unpack(batch, row, --row[ValueField.uses] === 0 ? Copied.shared : Copied.all);
}

/**
 * Decodes a private copy of an input. `isRepeat` is true if this task has already decoded the same input, in
 * which case it is not counted again as a user of the payload.
 */
function decodeOwn(batch: Batch, row: PackedValue, isRepeat: boolean): unknown { // hot: per input
  if (!isPlainOrColumns(batch, row)) {
    return deserializeValue(isRepeat ? unpack(batch, row, Copied.all) : unpackOwn(batch, row));
  }
  const frame = firstFrame(batch, row);
  return row[ValueField.header] === PLAIN
    ? largeAsciiIn(frame) ?? deserializeFrame(frame)
    : decodeColumns(frame);
}

/**
 * Whether a payload is plain data or in the columnar encoding. Decoding such a value copies all of its data,
 * so its frame can be read in place, without a copy.
 */
function isPlainOrColumns(batch: Batch, row: PackedValue): boolean { // hot: per input
  return row[ValueField.header] === PLAIN ||
    (row[ValueField.header] === JAVASCRIPT && isColumns(firstFrame(batch, row)));
}

function firstFrame({ bytes }: Batch, row: PackedValue): Uint8Array { // hot: per input
  return frameView(bytes, row[ValueField.firstPlace] as number, row[ValueField.firstLength] as number);
}

/**
 * Returns whether the task can get an input's large typed arrays as views of the stored result. If so,
 * records their buffers in `run.viewed`.
 */
function claimViews(run: TaskRun, position: number, row: PackedValue, validate: boolean): boolean {
  if (isPlainOrColumns(run.batch, row)) return false;
  const buffers = largeFramesOf(run.batch.bytes, row);
  // Allow no views of a buffer that the task already has views of: the two inputs would overlap in a result
  // that contains both.
  if (buffers.length === 0 || buffers.some((one) => !isShared(one) || run.viewed?.has(one))) return false;
  run.viewed ??= new Map();
  for (const buffer of buffers) {
    run.viewed.set(buffer, { position, checksum: validate ? checksumOf(buffer) : 0 });
  }
  return true;
}

function checksumOf(buffer: ArrayBufferLike): number {
  return crc32(new Uint8Array(buffer));
}

/**
 * Checks that the stored results of which a task had views are unchanged.
 *
 * @throws {Error} If the task has changed one: then the allow-list is wrong about its function.
 */
export function checkViewed({ key, viewed, task }: TaskRun): void {
  for (const [buffer, { position, checksum }] of viewed ?? []) {
    if (checksumOf(buffer) === checksum) continue;
    const [, argument] = task[TaskField.references].find(([dependency]) => dependency === position) ?? [];
    throw new Error(
      `Task "${key}" has changed its input in args[${argument}], which is shared with other tasks: ` +
        `please report this bug`,
    );
  }
}
