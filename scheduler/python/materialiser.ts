/**
 * Materializes the pickled graphs of Python clients: sends them to a Python worker, which returns one row per
 * task (see `graph_reader/`).
 */

import { createHash } from "node:crypto";
import type { Address, FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import { keyFromWire, keysFromWire } from "../../protocol/messages/types/keys.ts";
import {
  type FailedGraph,
  isPlace,
  type PickledGraph,
  type PythonGraph,
  type PythonRow,
  RUN,
} from "../../protocol/messages/types/python_graph.ts";
import { argumentsOf, bodyOfSource, referencesOf } from "../../protocol/messages/types/opaque_deno_task.ts";
import type { NativeSpec, TaskArguments } from "../../protocol/messages/types/run_spec.ts";
import { schedulerFull } from "../../protocol/messages/types/scheduler_full.ts";
import { decodeMsgpack, Decoder } from "../../protocol/msgpack/decode.ts";
import { NO_LIMITS } from "../../protocol/msgpack/decode_limits.ts";
import { messageOf } from "../../internal/errors.ts";
import { sum } from "../../internal/sum.ts";
import { encodeMsgpack } from "../../protocol/msgpack/encode.ts";
import { joinFrames, ownBytes } from "../../protocol/framing/payload_shards.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { PyObject } from "../../protocol/pickle/decode.ts";
import { EVAL } from "../../protocol/pickle/function_from_source.ts";
import { encodePickle, pickleBytesTuple } from "../../protocol/pickle/encode.ts";
import { canonicalForm, rawKey } from "../../protocol/msgpack/canonical_keys.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { ALWAYS_FITS_BYTES, APART_BYTES, READ_GRAPHS } from "./graph_reader/python_source.ts";

/** The pickled function for the `run` operation. */
const FUNCTION = encodePickle(new PyObject(EVAL, READ_GRAPHS));

const decoder = new Decoder();

/** A pickle that consists of one out-of-band buffer: PROTO 5, NEXT_BUFFER, STOP. */
const ONE_BUFFER = Uint8Array.of(0x80, 5, 0x97, 0x2e);

/**
 * Either the bytes themselves, or an index into the list of large frames. That list has the request's frames
 * first, then the reply's.
 */
type Piece = Uint8Array | number;

/** The result for one graph, in the format that the Python worker returns. */
interface RawAnswer {
  readonly rows?: readonly (readonly unknown[])[];
  readonly annotations?: readonly Uint8Array[];
  /** Out-of-band buffers of the pickled tasks. Several tasks can share a buffer. */
  readonly buffers?: readonly Piece[];
  /** The client's span metadata about its collections; null if no task is in a span. */
  readonly metadata?: Uint8Array | null;
  readonly exception?: Uint8Array;
  readonly traceback?: Uint8Array | null;
  readonly try_workers?: readonly unknown[];
}

/**
 * Asks a Python worker for the rows of graphs, all in one request.
 *
 * @param freeBytes Memory that the worker has left under its limit; `Infinity` if it has no limit.
 * @param maxValues Number of values in the reply above which the graphs are refused without decoding it.
 * @returns The rows of each graph, or the reason why it has none.
 * @throws If the worker can't be reached, has too little memory to receive the graphs, or did not run the
 * function.
 */
export async function materialise(
  graphs: readonly PickledGraph[],
  worker: Address,
  freeBytes: number,
  maxValues: number,
  pool: Pick<ConnectionPool, "call">,
  signal: AbortSignal,
): Promise<(PythonGraph | FailedGraph)[]> {
  const bytes = sum(graphs, ({ expression }) => expression.nbytes);
  if (bytes > ALWAYS_FITS_BYTES && 2 * bytes > freeBytes) {
    throw new Error(
      `Worker ${worker} has too little free memory to receive a graph of ${
        Math.ceil(bytes / 2 ** 20)
      } MiB. ` +
        "Scatter large data first, load it in tasks, or give the workers more memory (--memory-limit).",
    );
  }
  const given: Uint8Array[] = [];
  const entries = encodeMsgpack(graphs.map((graph) => encodeMsgpack(requestEntryOf(graph, given))));
  const request = {
    function: FUNCTION,
    args: asOneBuffer(pickleBytesTuple([entries, ...given])),
    kwargs: null,
    wait: true,
  };
  const reply = await pool.call(worker, RUN, request, signal);
  if (reply.status === "error") {
    throw new Error(`Worker ${worker} failed to materialize graphs: ${reply.exception_text}`);
  }
  const [packed = new Uint8Array(), ...made] = joinFrames(reply.result);
  const answers = decodeAnswers(packed, maxValues);
  if (answers === undefined) {
    const exception = `This graph was refused: ${schedulerFull("it has too many tasks or dependencies")}`;
    return graphs.map(({ keys }) => ({ op: "failed-graph", keys, exception, traceback: null }));
  }
  const large = [...given, ...made];
  // Copy into separate buffers, so that a task does not retain the whole message.
  const bytesOf = (piece: Piece) => {
    if (typeof piece !== "number") return piece.slice();
    const bytes = large[piece];
    if (bytes === undefined) {
      throw new Error(`The graph that worker ${worker} returned refers to missing frame ${piece}`);
    }
    return large[piece] = ownBytes(bytes);
  };
  return graphs.map((graph, i) => resultOf(graph, answers[i] ?? {}, bytesOf));
}

/** Returns the answers in a worker's reply; undefined if it has more than `values` values. */
function decodeAnswers(packed: Uint8Array, values: number): readonly RawAnswer[] | undefined {
  try {
    return decoder.decode(packed, undefined, { ...NO_LIMITS, values }) as readonly RawAnswer[];
  } catch (error) {
    if (messageOf(error).endsWith(`more than ${values} values`)) return undefined;
    throw error;
  }
}

/**
 * Returns a payload that Python deserializes as a single buffer: the concatenation of `parts`. The parts are
 * not copied.
 */
function asOneBuffer(parts: readonly Uint8Array[]): Serialized {
  const split = { "split-num-sub-frames": [1, parts.length], "split-offsets": [0, 1] };
  return new Serialized({ serializer: "pickle", writeable: [false], ...split }, [ONE_BUFFER, ...parts]);
}

/** Returns the request entry for a graph, and appends its large frames to `given`. */
function requestEntryOf(
  { expression, keys, order, annotations, metadata }: PickledGraph,
  given: Uint8Array[],
): unknown {
  const { "num-sub-frames": _, ...header } = expression.header;
  return {
    header,
    frames: expression.frames.map((frame) => frame.byteLength < APART_BYTES ? frame : given.push(frame) - 1),
    keys: keys.map(rawKey),
    order: order === null ? null : new Map(Object.entries(order).map(([key, rank]) => [rawKey(key), rank])),
    annotations,
    metadata,
  };
}

function resultOf(
  graph: PickledGraph,
  answer: RawAnswer,
  bytesOf: (piece: Piece) => Uint8Array,
): PythonGraph | FailedGraph {
  const { keys, submittingTask, fifoTimeout, actors } = graph;
  if (answer.rows === undefined) {
    const { exception = "The worker returned no result for this graph", traceback = null } = answer;
    const tryWorkers = answer.try_workers?.flatMap((name) => canonicalForm(name) ?? []);
    return { op: "failed-graph", keys, exception, traceback, ...tryWorkers && { tryWorkers } };
  }
  const annotations = (answer.annotations ?? []).map((packed) => decodeMsgpack(packed)) as Record<
    string,
    unknown
  >[];
  const functions: Record<FunctionHash, Uint8Array> = {};
  const buffers = (answer.buffers ?? []).map(bytesOf);
  const rows = answer.rows.map((row) => rowOf(row, annotations, buffers, functions, bytesOf));
  return {
    op: "python-graph",
    keys,
    rows,
    functions,
    submittingTask,
    fifoTimeout,
    actors,
    ...answer.metadata instanceof Uint8Array && { collections: collectionsIn(answer.metadata) },
  };
}

/** Returns the `collections` of a packed `SpanMetadata`. */
function collectionsIn(packed: Uint8Array): readonly unknown[] {
  const metadata = decodeMsgpack(packed) as { readonly collections?: unknown } | null;
  return Array.isArray(metadata?.collections) ? metadata.collections : [];
}

function rowOf(
  [key, dependencies, order, task, annotations, indexes, isDataProducer]: readonly unknown[],
  table: readonly Readonly<Record<string, unknown>>[],
  buffers: readonly Uint8Array[],
  functions: Record<FunctionHash, Uint8Array>,
  bytesOf: (piece: Piece) => Uint8Array,
): PythonRow {
  const own = Array.isArray(indexes) ? indexes.flatMap((index) => buffers[index] ?? []) : [];
  return {
    key: keyFromWire(key) as Key,
    dependencies: keysFromWire(dependencies as readonly unknown[]) ?? [],
    order: isPlace(order) ? order : 0,
    task: task instanceof Uint8Array || typeof task === "number"
      ? bytesOf(task)
      : nativeSpec(task as RawNativeTask, functions),
    annotations: table[annotations as number] ?? null,
    isDataProducer: isDataProducer === true,
    ...own.length > 0 && { buffers: own },
  };
}

/** A JavaScript task, as `deno_task` in `deno_task.py` writes it. */
interface RawNativeTask {
  readonly source: string;
  readonly arguments: unknown;
  readonly references: readonly (readonly [key: unknown, ...path: (string | number)[]])[];
}

/** Returns a run spec, and adds the body of its function to `functions`. */
function nativeSpec(
  { source, arguments: args, references }: RawNativeTask,
  functions: Record<FunctionHash, Uint8Array>,
): NativeSpec {
  const body = bodyOfSource(source);
  const hash = createHash("sha256").update(body).digest("hex") as FunctionHash;
  functions[hash] = body;
  return [hash, ownCopy(argumentsOf(args)), referencesOf(references)];
}

/** Copies arguments, so that they don't retain the whole reply. */
function ownCopy(args: TaskArguments): TaskArguments {
  if (args instanceof Uint8Array) return args.slice();
  return new Serialized(args.header, args.frames.map((frame) => frame.slice()));
}
