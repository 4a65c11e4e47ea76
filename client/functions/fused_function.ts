/**
 * Builds the function of a fused task (a chain of tasks that runs as one). Its serialized form contains the
 * serialized functions of all steps of the chain (`docs/internals/wire.md`).
 */

import { shortName } from "../../internal/short_names.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { bodyHash } from "./common/body_hash.ts";
import { joinLabels, labelOf } from "./common/function_labels.ts";
import type { NamedFunctionBody } from "./function_source.ts";
import { registerBody } from "./bodies/known_bodies.ts";

/** Maximum number of characters of a step's name. Two such names fit within the limit of `shortName`. */
const PART_LENGTH_MAX = 20;

/**
 * Returns a placeholder for the function of a fused task. It can be submitted, but throws if it is called
 * locally. `steps` lists each distinct function of the chain once, starting with that of the first step.
 */
export function fusedPlaceholder(steps: readonly NamedFunctionBody[]): () => never {
  const name = fusedName([...new Set(steps.map(({ name }) => name))]);
  const body = encodeMsgpack({ kind: "fused", name, bodies: steps.map(({ body }) => body) });
  const fn = (): never => {
    throw new TypeError("Only a worker can call a fused function");
  };
  registerBody(fn, { hash: bodyHash(body), body, name, labels: [[name, joinLabels(steps.map(labelOf))]] });
  return fn;
}

/**
 * Builds the name of a fused task from the names of its steps. They are joined by underscores, because a
 * key's prefix may be cut off at any dash. If the name is too long, steps in the middle are left out.
 */
function fusedName(names: readonly string[]): string {
  const parts = names.map((name) => name.slice(0, PART_LENGTH_MAX).toWellFormed());
  const whole = () => ["fused", ...parts].join("_");
  while (parts.length > 2 && shortName(whole(), "") !== whole()) parts.splice(-2, 1);
  return whole();
}
