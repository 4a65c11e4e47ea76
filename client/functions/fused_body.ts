/**
 * The function of a fused task, whose body has the bodies of its steps (`docs/wire.md`).
 *
 * @module
 */

import { shortName } from "../../internal/short_names.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { bodyHash } from "./body_hash.ts";
import { type NamedFunctionBody, registerBody } from "./function_source.ts";

/** Maximum number of characters of a step's name. Two such names fit within the limit of `shortName`. */
const PART_LENGTH_MAX = 20;

/**
 * Returns a placeholder function that can only be submitted. `steps` lists each body once, the first step's
 * first.
 */
export function fusedPlaceholder(steps: readonly NamedFunctionBody[]): () => never {
  const name = fusedName([...new Set(steps.map(({ name }) => name))]);
  const body = encodeMsgpack({ kind: "fused", name, bodies: steps.map(({ body }) => body) });
  const fn = (): never => {
    throw new TypeError("Only a worker can call a fused function");
  };
  registerBody(fn, { hash: bodyHash(body), body, name });
  return fn;
}

/**
 * Joins the step names without dashes, since a key's group may end at any dash. Drops middle steps if too
 * long.
 */
function fusedName(names: readonly string[]): string {
  const parts = names.map((name) => name.slice(0, PART_LENGTH_MAX).toWellFormed());
  const whole = () => ["fused", ...parts].join("_");
  while (parts.length > 2 && shortName(whole(), "") !== whole()) parts.splice(-2, 1);
  return whole();
}
