/**
 * The executor's side of the batch codec: packs tasks for a thread or process, and unpacks their outcomes.
 */

import { StringMap } from "../../../internal/collections/string_map.ts";
import { type FunctionHash, isSize, type Key } from "../../../protocol/messages/types/field_validators.ts";
import { NO_PROGRAM, type ProgramId } from "../../../protocol/messages/types/programs.ts";
import { FilePayload } from "../../../runtime/memory/file_frames.ts";
import { type PackedInputFrame, packInputFrame } from "./packed_files.ts";
import { Serialized } from "../../../protocol/msgpack/serialized.ts";
import type { ExecutionOutcome, ExecutionRequest } from "../executor.ts";
import type { RunTasks } from "./messages.ts";
import {
  Copied,
  isSuccess,
  OutcomeField,
  OutcomeKind,
  type PackedBytes,
  type PackedExtras,
  type PackedOutcome,
  type PackedReference,
  type PackedTask,
  type PackedTasks,
  type PackedValue,
  Packer,
  REUSED_BYTES_MIN,
  TaskField,
  unpackPayload,
  ValueField,
} from "./batch_format.ts";
import { taskKeyOf } from "../../../protocol/messages/types/part_ranges.ts";

const NONE: readonly never[] = [];

/** Values below 64 bytes are packed once per task, which is faster than deduplicating them. */
const TINY_BYTES = 64;

/** A request that has been assigned a slot: an index in the task table of a thread or process. */
export interface SlottedRequest {
  /** The request as the worker submitted it. */
  readonly request: ExecutionRequest;
  /** Body of the task's function; empty if the executor has none. */
  readonly body: Uint8Array;
  /** Index in the shared `Slots`, which also identifies the task in its outcome. */
  readonly slot: number;
  /** Whether the task must run alone, because it is suspected of a crash. */
  readonly isAlone?: boolean;
  /**
   * Number of threads that may start, or may have started, the task. Only the first of those threads is
   * offered spare buffers for the result.
   */
  readonly sendCount?: number;
}

/** Packs tasks for one thread or process, and remembers which functions it has. */
export class TaskPacker<Large> {
  readonly #known = new Set<FunctionHash>();
  #forgotten: FunctionHash[] = [];
  readonly #packer: Packer<Large>;
  /** An id for each large payload that was packed, by which the receiver caches decoded inputs. */
  readonly #numbers = new WeakMap<Serialized, number>();
  #lastNumber = 0;
  /** The program of the last task that was packed. */
  #program: ProgramId = NO_PROGRAM;

  /** `large` and `overflow` convert frames for sending; see {@linkcode Packer}. */
  constructor(large: (frame: Uint8Array) => Large, overflow?: (frame: Uint8Array) => Large) {
    this.#packer = new Packer(large, overflow);
  }

  /** Forgets functions; they are sent again if a task needs them. The next batch notifies the receiver. */
  forget(hashes: readonly FunctionHash[]): void {
    for (const hash of hashes) if (this.#known.delete(hash)) this.#forgotten.push(hash);
  }

  /** Whether the receiver has yet to be notified of forgotten functions. */
  get hasForgotten(): boolean {
    return this.#forgotten.length > 0;
  }

  /** Packs tasks, which run in this order. */
  pack(entries: readonly SlottedRequest[]): RunTasks<Large> {
    const packer = this.#packer;
    const functions: FunctionHash[] = [];
    const bodies: number[] = [];
    const values: PackedValue[] = [];
    const valueIndex = new Map<Serialized, number>();
    const tasks: PackedTask[] = [];
    const reused: number[] = [];
    let files: PackedInputFrame[][] | undefined;
    const pack = (payload: Serialized | FilePayload): number => {
      if (payload instanceof FilePayload) {
        const { frames } = payload;
        (files ??= [])[values.length] = frames.map(packInputFrame);
        return values.push([packer.header(payload), 1, ...frames.flatMap((one) => [0, one.byteLength])]) - 1;
      }
      const isTiny = payload.nbytes < TINY_BYTES;
      let index = isTiny ? undefined : valueIndex.get(payload);
      if (index === undefined) {
        const value: PackedValue = [0, 0];
        value[ValueField.header] = packer.payload(payload, value);
        index = values.push(value) - 1;
        if (!isTiny) valueIndex.set(payload, index);
      }
      (values[index] as PackedValue)[ValueField.uses]++;
      if (payload.nbytes >= REUSED_BYTES_MIN) {
        const number = this.#numbers.get(payload);
        if (number === undefined) this.#numbers.set(payload, ++this.#lastNumber);
        else reused[index] = number;
      }
      return index;
    };
    for (let i = 0; i < entries.length; i++) { // hot: per task
      const { request, slot, body, isAlone = false, sendCount } = entries[i] as SlottedRequest;
      const { functionHash, args } = request;
      let fn = functions.lastIndexOf(functionHash);
      if (fn < 0) {
        fn = functions.push(functionHash) - 1;
        if (body.byteLength > 0 && !this.#known.has(functionHash)) {
          this.#known.add(functionHash);
          bodies.push(fn, packer.frame(body), body.byteLength);
        }
      }
      const isFrame = args instanceof Uint8Array;
      const task: PackedTask = [
        slot,
        request.key,
        fn,
        isFrame ? packer.frame(args) : pack(args),
        isFrame ? args.byteLength : -1,
        request.references.length === 0 ? NONE : packReferences(request),
        request.dependencies.length === 0 ? NONE : request.dependencies.map((input) => pack(input[1])),
      ];
      const { attempt = 1, timeout = Infinity, traceparent, carried, after } = request;
      // Offer spare buffers only to the task's first run. If there was an earlier run, it may still write to
      // those buffers, or may have retained an input.
      const spares = sendCount === 1 ? request.spares : undefined;
      if (
        attempt > 1 || timeout < Infinity || isAlone || traceparent !== undefined || carried !== undefined ||
        after !== undefined || spares !== undefined ||
        request.skipRule !== undefined || request.rerun === false
      ) {
        task.push(extrasOf(request, isAlone, spares, packer));
      }
      const { program = NO_PROGRAM } = request;
      if (program !== this.#program) {
        this.#program = program;
        task[TaskField.extras] = { ...task[TaskField.extras], program };
      }
      tasks.push(task);
    }
    const forgotten = this.#forgotten;
    if (forgotten.length > 0) this.#forgotten = [];
    const batch: PackedTasks = { functions, values, tasks, reused, files, bodies, forgotten };
    return { op: "run", text: JSON.stringify(batch), bytes: packer.take() };
  }
}

function extrasOf<Large>(
  { attempt = 1, timeout = Infinity, traceparent, carried, after, skipRule, rerun }: ExecutionRequest,
  isAlone: boolean,
  spares: ExecutionRequest["spares"],
  packer: Packer<Large>,
): PackedExtras {
  return {
    ...attempt > 1 && { attempt },
    ...skipRule !== undefined && { skipRule },
    ...timeout < Infinity && { timeout },
    ...rerun === false && { rerun },
    ...isAlone && { alone: true },
    ...traceparent !== undefined && { traceparent },
    ...after !== undefined && { after },
    ...spares !== undefined && { spares: spares.map((spare) => packer.frame(spare)) },
    ...carried !== undefined && { carried: [packer.frame(carried[0]), carried[0].byteLength, carried[1]] },
  };
}

/** Replaces the key in each reference by its index in `dependencies`. Keys are slow to encode and look up. */
function packReferences({ references, dependencies }: ExecutionRequest): PackedReference[] { // hot: per task
  let positions: Map<Key, number> | undefined;
  return references.map((reference, i) => {
    const key = reference[0];
    const packed: (string | number)[] = reference.slice();
    // `references` and `dependencies` usually list the inputs in the same order.
    if (i < dependencies.length && dependencies[i]?.[0] === key) packed[0] = i;
    else {
      positions ??= new StringMap(dependencies.map(([name], position) => [taskKeyOf(name), position]));
      packed[0] = positions.get(key) ?? key;
    }
    return packed as unknown as PackedReference;
  });
}

/**
 * Unpacks the outcome of a request. `thread` is the number of the thread or process that ran the task, and
 * `timeOrigin` is its time origin, in milliseconds since the epoch. `files` is its result, if that is
 * in files.
 */
export function unpackOutcome(
  { key, runId }: ExecutionRequest,
  row: PackedOutcome,
  bytes: PackedBytes,
  timeOrigin: number,
  thread: number,
  files?: FilePayload,
): ExecutionOutcome { // hot: per task
  if (row[OutcomeField.kind] === OutcomeKind.rescheduled) {
    const skipped = row[OutcomeField.detail] === ""
      ? undefined
      : row[OutcomeField.detail].split(",").map(Number).filter(isSize);
    return { kind: "rescheduled", key, runId, ...skipped && { skipped } };
  }
  if (row[OutcomeField.kind] === OutcomeKind.declined || row[OutcomeField.kind] === OutcomeKind.foreign) {
    return { kind: "withdrawn", key, runId };
  }
  const payload = files
    ? new Serialized(files.header, [])
    : unpackPayload(bytes, row[OutcomeField.header], row, OutcomeField.firstPlace, Copied.small);
  const start = (timeOrigin + row[OutcomeField.start] / 1000) / 1000;
  const stop = (timeOrigin + row[OutcomeField.stop] / 1000) / 1000;
  if (isSuccess(row[OutcomeField.kind])) {
    return {
      kind: "success",
      key,
      runId,
      result: payload,
      files,
      isSelfContained: row[OutcomeField.kind] === OutcomeKind.selfContained,
      isCacheHit: row[OutcomeField.kind] === OutcomeKind.cacheHit,
      typename: row[OutcomeField.name],
      start,
      stop,
      deserialize: row[OutcomeField.deserialize] / 1e6,
      waited: row[OutcomeField.waited] / 1e6,
      serialize: row[OutcomeField.serialize] / 1e6,
      thread,
    };
  }
  return {
    kind: "failure",
    key,
    runId,
    error: payload,
    exceptionText: row[OutcomeField.name],
    tracebackText: row[OutcomeField.detail],
    start,
    stop,
    thread,
  };
}
