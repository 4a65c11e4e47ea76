/**
 * Assembles the Python programs in this folder, with which a Python worker turns graphs into task rows. The
 * worker receives them through Dask's `run` operation, so nothing has to be installed there, and the
 * scheduler executes no pickle.
 */

import { createHash } from "node:crypto";
import { DENO_TASK_PY } from "../../../protocol/messages/types/embedded.generated.ts";
import { pythonConstants } from "../../../protocol/pickle/function_from_source.ts";
import {
  LINEAR_CULL_PY,
  LOAD_READER_POOL_PY,
  MATERIALISE_PY,
  PICKLE_HEADS_PY,
  READER_POOL_PY,
  READER_PROCESS_PY,
  SIMILAR_PICKLES_PY,
  TASK_PICKLER_PY,
} from "./embedded.generated.ts";

/**
 * Buffers of at least this many bytes are sent as separate frames. If they were inlined, each enclosing
 * MessagePack layer would copy them.
 */
export const APART_BYTES = 2 ** 16;

/**
 * Requests and replies of up to this many bytes are accepted without checking the worker's free memory. For a
 * larger message, the worker needs twice the message's size free, because it copies the message once.
 */
export const ALWAYS_FITS_BYTES = 16 * 2 ** 20;

/** Exit code of a reader process in which an allocation failed. */
const OUT_OF_MEMORY = 12;

/** `materialise.py`, preceded by the code that it uses. Defines `answer_all`. */
export const MATERIALISE: string = [
  pythonConstants({ APART_BYTES }),
  DENO_TASK_PY,
  LINEAR_CULL_PY,
  PICKLE_HEADS_PY,
  SIMILAR_PICKLES_PY,
  TASK_PICKLER_PY,
  MATERIALISE_PY,
].join("");

const READER = pythonConstants({ OUT_OF_MEMORY }) + READER_PROCESS_PY;
const WORKER = pythonConstants({ ALWAYS_FITS_BYTES, OUT_OF_MEMORY }) + READER_POOL_PY;

/**
 * Name under which the worker caches the module in `sys.modules`. It includes a hash of the source, because
 * schedulers of different releases may send different code.
 */
const KEY = `dask_graphs_${
  createHash("sha256").update(WORKER + READER + MATERIALISE).digest("hex").slice(0, 16)
}`;

/**
 * Arguments of Python's `eval` that return the function `make_tasks_of_graphs`. The source is compiled once
 * per process, because that takes longer than reading a small graph.
 */
export const READ_GRAPHS: readonly [expression: string, names: Readonly<Record<string, string>>] = [
  '(__import__("sys").modules.get(key) or exec(load) or module).make_tasks_of_graphs',
  { key: KEY, load: LOAD_READER_POOL_PY, worker: WORKER, reader: READER, materialise: MATERIALISE },
];
