/**
 * Translates client messages for Dask's Python scheduler, which takes pickled expressions instead of graphs
 * (`distributed/client.py`, `_graph_to_futures`).
 */

import type { Ids } from "../../internal/ids.ts";
import type {
  ClientStreamMessage,
  GraphAnnotations,
  UpdateGraph,
} from "../../protocol/messages/streams/client_to_scheduler.ts";
import {
  type FunctionHash,
  isRecord,
  type Key,
  MessageError,
  type RawMessage,
} from "../../protocol/messages/types/field_validators.ts";
import {
  LOOSE_ANNOTATION,
  packTask,
  RUNTIME_ANNOTATION,
} from "../../protocol/messages/types/opaque_deno_task.ts";
import type { Reference, TaskArguments } from "../../protocol/messages/types/run_spec.ts";
import { PyGlobal, PyObject, PyTuple } from "../../protocol/pickle/decode.ts";
import { encodePickle } from "../../protocol/pickle/encode.ts";
import { EVAL } from "../../protocol/pickle/function_from_source.ts";
import { pythonKey } from "../../protocol/values/python/convert.ts";
import { Pickled, Serialized } from "../../protocol/msgpack/serialized.ts";
import { aliasOf, pickleOf, TASK } from "./python_task.ts";
import { PythonSchedulerMirror } from "./python_scheduler_mirror.ts";

const LOADS = new PyGlobal("pickle", "loads");
const EXPRESSION = new PyGlobal("dask._expr", "LLGExpr");
/**
 * The Python function that builds a Dask expression with a given token. Without a token, the scheduler would
 * compute one by hashing all tasks and arguments.
 */
const RECONSTRUCT = new PyGlobal("dask._expr", "Expr._reconstruct");
/**
 * A resource that only this package's workers have, and that every TypeScript task requires. Dask's scheduler
 * only honours the runtime annotation once such a worker has joined. Until then, this resource keeps the
 * tasks from being sent to Python workers.
 */
const NEEDED = { deno: 1 };
/**
 * The header of a pickled graph. Its `compression` field prevents the frame from being split or compressed,
 * because Dask's scheduler neither joins nor decompresses the frames of a graph.
 */
const WHOLE_PICKLE = { "serializer": "pickle", "writeable": [], "compression": [null], "num-sub-frames": 1 };

function pickled(value: unknown): Pickled {
  return new Pickled({ "pickled-obj": encodePickle(value), "compression": [] }, []);
}

/** Translates one client's messages for Dask's scheduler. */
export class DaskMessages {
  /** The client's serialized functions. Dask's scheduler stores none, so each task carries its own copy. */
  readonly #bodies = new Map<FunctionHash, Uint8Array>();
  #sent = new PythonSchedulerMirror();
  readonly #ids: Ids;
  readonly #task: Key | undefined;

  /** @param task Key of the task that opened the client, if any. */
  constructor(ids: Ids, task?: Key) {
    this.#ids = ids;
    this.#task = task;
  }

  /** Resets the state for a new connection, on which the scheduler has no tasks of this client. */
  begin(): void {
    this.#sent = new PythonSchedulerMirror();
  }

  /** Returns the messages, possibly none, to send to Dask's scheduler in place of `message`. */
  translate(message: ClientStreamMessage): readonly RawMessage[] {
    switch (message.op) {
      case "client-releases-functions":
        for (const hash of message.functions) this.#bodies.delete(hash);
        return [];
      case "update-graph":
        return this.#graphs(message);
      case "update-data": {
        // Omit the client's id, because it may have changed in a reconnect.
        const { client: _, ...data } = message;
        return [data as unknown as RawMessage];
      }
      case "client-desires-keys":
        if (message.client === undefined) { for (const key of message.keys) this.#sent.want(key); }
        return [message as unknown as RawMessage];
      case "client-releases-keys":
        for (const key of message.keys) this.#sent.release(key);
        return [message as unknown as RawMessage];
      case "cancel-keys": {
        // Dask's scheduler drops the connection if a cancellation reaches a dependent task that no client
        // wants. So request such dependents before the cancellation, and release them again afterwards.
        const keys = this.#sent.releasedDependents(message.keys);
        const cancel = message as unknown as RawMessage;
        if (keys.length === 0) return [cancel];
        return [{ op: "client-desires-keys", keys }, cancel, { op: "client-releases-keys", keys }];
      }
      default:
        return [message as unknown as RawMessage];
    }
  }

  /** Splits a graph into TypeScript and Python graphs, because annotations apply to all tasks of a graph. */
  #graphs({ groups, functions, annotations, fifo_timeout }: UpdateGraph): RawMessage[] {
    for (const [hash, body] of functions) this.#bodies.set(hash, body);
    const graphs: RawMessage[] = [];
    let tasks = new Map<unknown, PyObject>();
    let isNative = false;
    const submitting_task = this.#task === undefined ? null : pythonKey(this.#task);
    const end = () => {
      if (tasks.size > 0) {
        const token = this.#ids.token();
        graphs.push({ ...graphOf(tasks, token, annotations, fifo_timeout, isNative), submitting_task });
      }
      tasks = new Map();
    };
    for (const { function: hash, tasks: rows } of groups) {
      for (const [key, task, references] of rows) {
        if (isNative === task instanceof Pickled) end();
        isNative = !(task instanceof Pickled);
        const node = task instanceof Pickled
          ? new PyObject(LOADS, [pickleOf(task)])
          : this.#nativeTask(key, hash, task, references);
        tasks.set(pythonKey(key), node);
        this.#sent.add(key, references);
      }
    }
    end();
    return graphs;
  }

  #nativeTask(
    key: string,
    hash: FunctionHash,
    args: TaskArguments,
    references: readonly Reference[],
  ): PyObject {
    const body = this.#bodies.get(hash);
    if (body === undefined) throw new MessageError(`Cannot send task "${key}": its function was released`);
    const inputs = new Set(references.map(([input]) => input));
    const packed = packTask({ body, args, references });
    return new PyObject(TASK, [pythonKey(key), EVAL, packed, ...Array.from(inputs, aliasOf)]);
  }
}

/** Converts a span's names and ids to tuples, which Dask needs to look the span up. */
function withTuples(own: GraphAnnotations["own"]): GraphAnnotations["own"] {
  const span = own?.["span"];
  if (!isRecord(span) || !Array.isArray(span["name"]) || !Array.isArray(span["ids"])) return own;
  return { ...own, span: { name: new PyTuple(span["name"]), ids: new PyTuple(span["ids"]) } };
}

/** Returns the annotations that restrict a task to this package's workers. */
function nativeOptions({ allow_other_workers: isLoose, ...options }: GraphAnnotations): object {
  return {
    ...options,
    ...RUNTIME_ANNOTATION,
    ...isLoose === true && { [LOOSE_ANNOTATION]: true },
    resources: { ...options.resources, ...NEEDED },
  };
}

function graphOf(
  tasks: ReadonlyMap<unknown, PyObject>,
  token: string,
  { own, actor = false, pure: _, named: __, ...options }: GraphAnnotations,
  fifo_timeout: number,
  isNative: boolean,
): RawMessage {
  const expression = encodePickle(new PyObject(RECONSTRUCT, [EXPRESSION, tasks, token, {}]));
  return {
    op: "update-graph",
    expr_ser: new Serialized(WHOLE_PICKLE, [expression]),
    keys: new Set(tasks.keys()),
    internal_priority: null,
    fifo_timeout,
    actors: actor,
    code: pickled(new PyTuple([])),
    annotations: pickled({
      ...withTuples(own),
      ...isNative ? nativeOptions(options) : options,
    }),
    span_metadata: pickled({ collections: [] }),
  };
}
