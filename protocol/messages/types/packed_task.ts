/**
 * Tasks for workers of this package that Python has in its hands: written by its clients, or kept by its
 * scheduler. There they are bytes, which only workers of this package read. The Python code here finds such
 * tasks in graphs, and keeps Dask's optimiser off them.
 *
 * @module
 */

import { rawKey } from "../../msgpack/keys.ts";
import { decodeMsgpack } from "../../msgpack/msgpack_decode.ts";
import { encodeMsgpack } from "../../msgpack/msgpack_encode.ts";
import { Serialized, type SerializedHeader } from "../../msgpack/serialized.ts";
import { isRecord, isText, type Key, MessageError } from "./common.ts";
import { keyFromWire } from "./keys.ts";
import type { Reference, TaskArguments } from "./run_spec.ts";

/** The annotation that says which workers run a task, and its value for workers of this package. */
export const RUNTIME_ANNOTATION: Readonly<{ runtime: "deno" }> = { runtime: "deno" };

/**
 * Replaces `allow_other_workers` in TypeScript tasks on Dask's scheduler. Only the workers' plugin reads it:
 * without the plugin, Dask would give such a task to a Python worker.
 */
export const LOOSE_ANNOTATION = "allow_other_deno_workers";

/**
 * Python's function `deno_task`, which describes a task that calls `eval` with the source of a JavaScript
 * function: the source, the other arguments without the results of tasks in them, and their places.
 */
export const DENO_TASK = `
def deno_task(task):
    import msgpack
    from dask._task_spec import Alias, DataNode, Dict, GraphNode, List, TaskRef, Tuple
    if task.func is not eval or task.kwargs or not task.args or not isinstance(task.args[0], str):
        raise TypeError('With the annotation runtime="deno", call client.submit(eval, "(x) => x + 1", x)')
    references = []
    needs_pickle = False
    def without_results(value, path):
        nonlocal needs_pickle
        if isinstance(value, (Alias, TaskRef)):
            if any(isinstance(step, str) and step.startswith(chr(1)) for step in path):
                raise TypeError("JavaScript can't have a result under a name that begins with U+0001")
            references.append((value.target if isinstance(value, Alias) else value.key, *path))
            return None
        if isinstance(value, DataNode):
            value = value.value
        if isinstance(value, Dict):
            value = dict(zip(value.args[::2], value.args[1::2]))
        elif isinstance(value, (List, Tuple)):
            value = value.args
        if isinstance(value, dict):
            # With other keys than texts it becomes a Map, where a step is the index of the entry.
            steps = value if all(isinstance(name, str) for name in value) else range(len(value))
            # The reader of MessagePack begins a Map as an object, where texts of integers come first.
            if steps is not value and any(isinstance(name, str) and name.isdigit() for name in value):
                needs_pickle = True
            entries = zip(steps, value.items())
            return {name: without_results(item, (*path, step)) for step, (name, item) in entries}
        if isinstance(value, (list, tuple)):
            return [without_results(item, (*path, index)) for index, item in enumerate(value)]
        if isinstance(value, GraphNode):
            raise TypeError("JavaScript can have the results of other tasks in lists and dicts, not in other objects")
        if getattr(value, "shape", None) != ():
            return value
        # Of numpy's times and masked values, "item" makes numbers that mean something else.
        is_time = getattr(getattr(value, "dtype", None), "kind", None) in ("m", "M")
        return value if is_time or getattr(value, "mask", False) else value.item()
    args = [without_results(value, (index,)) for index, value in enumerate(task.args[1:])]
    try:
        packed = None if needs_pickle else msgpack.dumps(args)
    except (TypeError, OverflowError, UnicodeError):  # arrays, sets and dates are pickled in results, too
        packed = None
    if packed is None:
        from distributed.protocol import serialize
        header, frames = serialize(args, serializers=("pickle",))
        packed = [header, [bytes(frame) for frame in frames]]
    return {"source": task.args[0], "arguments": packed, "references": references}
`;

/**
 * Python's function `keeping_deno_tasks`, which wraps Dask's `_materialize_graph`. Dask's collections drop
 * annotations, and fuse tasks with their neighbours. So a graph with JavaScript tasks is only culled,
 * and these tasks get their annotations back. Other graphs stay as they are.
 */
export const KEEPING_DENO_TASKS = `
def keeping_deno_tasks(materialize):
    from dask._expr import HLGExpr
    from dask.core import flatten
    from dask.delayed import Delayed
    from dask.highlevelgraph import HighLevelGraph

    def layers_of(node):
        for operand in node.operands:
            graph = operand.dask if isinstance(operand, Delayed) else operand
            if isinstance(graph, HighLevelGraph):
                yield from graph.layers.values()

    def cull(graph, keys):
        return graph.cull(set(flatten(keys)))

    def own_materialize(expr, **options):
        nodes = list(expr.walk())
        found = {
            key: layer.annotations
            for node in nodes
            for layer in layers_of(node) if (layer.annotations or {}).get("runtime") == "deno"
            for key, task in layer.items() if getattr(task, "func", None) is eval
        }
        for node in nodes:
            if found and isinstance(node, HLGExpr):
                node.operands[node._parameters.index("low_level_optimizer")] = cull
        made = materialize(expr=expr, **options)
        tasks, *_, by_type = made
        for key, annotations in found.items():
            if getattr(tasks.get(key), "func", None) is eval:
                for name, value in annotations.items():
                    by_type[name][key] = value(key) if callable(value) else value
        return made

    return own_materialize
`;

/** A task with the body of its function. */
export interface PackedTask {
  /** The function (`docs/wire.md`). */
  readonly body: Uint8Array;
  /** Its arguments. */
  readonly args: TaskArguments;
  /** Places of other tasks' results in them. */
  readonly references: readonly Reference[];
}

/** Returns the body of a function that a program of Python wrote. */
export function bodyOfSource(source: string): Uint8Array {
  return encodeMsgpack({ kind: "source", name: "eval", source, for_python: true });
}

/** Returns references as `deno_task` writes them, with the canonical forms of their keys. */
export function referencesOf(references: readonly (readonly unknown[])[]): Reference[] {
  return references.map(([raw, ...path]) => {
    const key: Key | undefined = keyFromWire(raw);
    if (key === undefined) throw new MessageError("Cannot read a task: it refers to something without a key");
    return [key, ...path as (string | number)[]];
  });
}

/** Writes a task. */
export function packTask({ body, args, references }: PackedTask): Uint8Array<ArrayBuffer> {
  const packed = args instanceof Serialized ? [args.header, args.frames] : args;
  const places = references.map(([key, ...path]) => [rawKey(key), ...path]);
  return encodeMsgpack({ body, arguments: packed, references: places });
}

/**
 * Reads a task that {@linkcode packTask} or `deno_task` wrote.
 *
 * @throws {MessageError} If it is no such task; the message of `deno_task` if that could not write it.
 */
export function unpackTask(bytes: Uint8Array): PackedTask {
  const packed = decodeMsgpack(bytes);
  if (!isRecord(packed)) throw new MessageError("Cannot read a task: it is no map");
  const { body, source, arguments: args, references, error } = packed;
  if (isText(error)) throw new MessageError(error);
  const found = isText(source) ? bodyOfSource(source) : body;
  if (!(found instanceof Uint8Array) || !Array.isArray(references)) {
    throw new MessageError("Cannot read a task: it has no function, or no references");
  }
  return { body: found, args: argumentsOf(args), references: referencesOf(references as unknown[][]) };
}

/**
 * Returns arguments as `deno_task` writes them, as payload.
 *
 * @throws {MessageError} If they are none.
 */
export function argumentsOf(args: unknown): TaskArguments {
  if (args instanceof Uint8Array) return args;
  const [header, frames] = Array.isArray(args) ? args as readonly unknown[] : [];
  if (isRecord(header) && Array.isArray(frames) && frames.every((frame) => frame instanceof Uint8Array)) {
    return new Serialized(header as SerializedHeader, frames);
  }
  throw new MessageError("Cannot read a task: its arguments are no payload");
}
