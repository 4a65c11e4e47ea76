/**
 * The function of a fused task, whose body has the bodies of its steps (`docs/wire.md`).
 *
 * @module
 */

import { shortName } from "../../internal/short_names.ts";
import { encodeMsgpack } from "../../protocol/msgpack.ts";
import { bodyHash } from "./body_hash.ts";
import { type NamedFunctionBody, registerBody } from "./function_source.ts";

/** Returns a function that can only be submitted. `steps` has each once, beginning with the first step's. */
export function fusedStandIn(steps: readonly NamedFunctionBody[]): () => never {
  const name = fusedName([...new Set(steps.map(({ name }) => name))]);
  const body = encodeMsgpack({ kind: "fused", name, bodies: steps.map(({ body }) => body) });
  const fn = (): never => {
    throw new TypeError("Only a worker can call a fused function");
  };
  registerBody(fn, { hash: bodyHash(body), body, name });
  return fn;
}

/** If the name is too long, steps in the middle are left out. */
function fusedName(names: string[]): string {
  const whole = () => `fused-${names.join("-")}`;
  while (names.length > 2 && shortName(whole(), "") !== whole()) names.splice(-2, 1);
  return shortName(whole(), "fused").replace(/-$/, "");
}
