/**
 * Finds the user's own arguments among those that a task is sent with, without loading its function. Fusion,
 * caches and closures each add some (`docs/internals/wire.md`, "Function bodies").
 */

import { decodeMsgpack } from "../../msgpack/msgpack.ts";
import type { CachedCall } from "./cached_tasks.ts";
import { takeCallValues } from "./call_values.ts";
import { fieldsOfBody } from "./function_name.ts";

/** What a function's body says about the arguments of its tasks. */
export interface CallLayout {
  /** The kind of body that wraps the user's functions; null for none. */
  readonly wrapper: "fused" | "cached" | null;
  /**
   * For each of the user's functions: whether a last argument has the Futures and actors that it captured.
   */
  readonly capturesInputs: readonly boolean[];
  /** The registered classes that the arguments may have instances of. */
  readonly classes: readonly (readonly [name: string, hasCodec: boolean])[];
}

/** Returns the layout of the calls of a serialized function. */
export function layoutOf(body: Uint8Array): CallLayout {
  const fields = fieldsOfBody(body);
  const { kind } = fields;
  const wrapper = kind === "fused" || kind === "cached" ? kind : null;
  const own = wrapper === null ? [body] : bodiesIn(fields["bodies"]);
  const { classes } = wrapper === "cached" && own[0] !== undefined ? fieldsOfBody(own[0]) : fields;
  const named = classRows(classes).map((row) => [String(row[0]), row.length > 2] as const);
  return { wrapper, capturesInputs: own.map(capturesInputs), classes: named };
}

/** Returns the arguments that the user gave; for a fused chain, those of its first step. */
export function ownArguments({ wrapper, capturesInputs }: CallLayout, args: readonly unknown[]): unknown[] {
  const index = wrapper === "cached" ? (args.at(-1) as CachedCall)[0] : 0;
  const own = wrapper === "fused"
    ? [...args[0] as unknown[]]
    : args.slice(0, wrapper === "cached" ? -1 : undefined);
  takeCallValues(own);
  return capturesInputs[index] === true ? own.slice(0, -1) : own;
}

/** Returns the function bodies in a field of a body. */
export function bodiesIn(field: unknown): Uint8Array[] {
  return Array.isArray(field) ? field.filter((body) => body instanceof Uint8Array) : [];
}

function capturesInputs(body: Uint8Array): boolean {
  const bodies = [body];
  for (const one of bodies) { // also visits the closures that are added during the loop
    const { links } = fieldsOfBody(one);
    if (Array.isArray(links) && links.some((link) => typeof link === "string")) return true;
    for (const inner of bodiesIn(links)) bodies.push(inner);
  }
  return false;
}

/** Returns the rows of the field `classes`. Each has the name of a class, and then bodies. */
export function classRows(field: unknown): unknown[][] {
  const rows = field instanceof Uint8Array ? decodeMsgpack(field) : undefined;
  return Array.isArray(rows) ? rows.filter(Array.isArray) : [];
}
