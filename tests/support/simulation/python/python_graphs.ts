/**
 * What a Python worker does with the function that a scheduler of this package sends it
 * (`scheduler/python/graph_reader/materialise.py`): it turns pickled graphs into rows.
 */

import { isRecord, type Key } from "../../../../protocol/messages/types/field_validators.ts";
import { decodeMsgpack } from "../../../../protocol/msgpack/decode.ts";
import { encodeMsgpack } from "../../../../protocol/msgpack/encode.ts";
import { joinBytes, joinFrames } from "../../../../protocol/framing/payload_shards.ts";
import { decodePickle, PyObject, PyTuple } from "../../../../protocol/pickle/decode.ts";
import { Serialized } from "../../../../protocol/msgpack/serialized.ts";
import type { Catalogue } from "../workload.ts";
import { check } from "../../../../testing/world/world.ts";

/** A graph, as the scheduler passes it on. */
interface CommandTarget {
  readonly frames: readonly (Uint8Array | number)[];
  readonly keys: readonly Key[];
  readonly annotations: Uint8Array | null;
}

/** Returns the answer to a request with these pickled arguments. */
export function rowsOfGraphs(args: Serialized, catalogue: Catalogue): Serialized {
  const [pickle = new Uint8Array(), ...buffers] = joinFrames(args);
  const given = decodePickle(decodePickle(pickle, buffers) as Uint8Array);
  const [packed, ...large] = given instanceof PyTuple ? given.items : [];
  check(packed instanceof Uint8Array, () => "A Python worker is given no graphs");
  const graphs = (decodeMsgpack(packed) as readonly Uint8Array[]).map((graph) =>
    decodeMsgpack(graph) as CommandTarget
  );
  return new Serialized({}, [encodeMsgpack(graphs.map((graph) => rowsOf(graph, large, catalogue)))]);
}

/** Returns the task that a pickle describes, and the keys of the results that it takes. */
export function readTask(pickle: unknown): { readonly key: Key; readonly dependencies: readonly Key[] } {
  const task = pickle instanceof Uint8Array ? decodePickle(pickle) : undefined;
  check(task instanceof PyObject, () => "A Python role is given something else than the pickle of a task");
  const [key, , , inputs] = task.args as readonly [Key, unknown, unknown, PyObject];
  const [names] = inputs.args as readonly [ReadonlyMap<string, unknown>];
  const results = names.get("results") as readonly PyObject[];
  return { key, dependencies: results.map(({ args: [dependency] }) => dependency as Key) };
}

function rowsOf(
  { frames, keys, annotations }: CommandTarget,
  large: readonly unknown[],
  catalogue: Catalogue,
): unknown {
  const parts = frames.map((frame) => typeof frame === "number" ? large[frame] as Uint8Array : frame);
  const expression = decodePickle(joinBytes(parts)) as PyObject;
  const [, tasks] = expression.args as readonly [unknown, ReadonlyMap<Key, PyObject>];
  const common = annotations === null ? undefined : annotationsOf(decodePickle(annotations));
  const rows: unknown[] = [];
  const wanted = new Set(keys);
  for (const key of wanted) { // grows
    const pickle = tasks.get(key)?.args[0];
    if (pickle === undefined) continue; // the scheduler has it
    const { dependencies } = readTask(pickle);
    for (const dependency of dependencies) wanted.add(dependency);
    const definition = catalogue.get(key);
    const task = definition?.runtime === "deno"
      ? {
        source: `() => ${definition.hash.slice(0, 4)}`,
        arguments: encodeMsgpack([]),
        references: dependencies.map((dependency, i) => [dependency, i]),
      }
      : pickle;
    rows.push([key, dependencies, rows.length, task, common === undefined ? -1 : 0]);
  }
  return { rows, annotations: common === undefined ? [] : [encodeMsgpack(common)] };
}

/** Returns annotations; undefined if there are none. */
function annotationsOf(value: unknown): Readonly<Record<string, unknown>> | undefined {
  const found = value instanceof Map ? Object.fromEntries(value) : value;
  return isRecord(found) && Object.keys(found).length > 0 ? found : undefined;
}
