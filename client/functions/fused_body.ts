/**
 * The function of a fused task, whose body has the bodies of its steps (`docs/wire.md`).
 *
 * @module
 */

import { shortName } from "../../internal/short_names.ts";
import { decodeMsgpack, encodeMsgpack } from "../../protocol/msgpack.ts";
import { bodyHash } from "./body_hash.ts";
import { type NamedFunctionBody, registerBody } from "./function_source.ts";

/** Returns a function that can only be submitted. The first of `steps` is that of the first step. */
export function fusedFunction(steps: readonly NamedFunctionBody[]): () => never {
  const name = shortName([...new Set(steps.map(({ name }) => name))].join("-"), "fused");
  const body = encodeMsgpack({ kind: "fused", name, bodies: steps.map(({ body }) => body) });
  const fn = (): never => {
    throw new TypeError("Only a worker can call a fused function");
  };
  registerBody(fn, { hash: bodyHash(body), body, name });
  return fn;
}

/** Whether a worker would copy more of the operands of `first` if `next` were a later step of its task. */
export function needsMoreCopies(first: NamedFunctionBody, next: NamedFunctionBody): boolean {
  return sparingOf(next) < sparingOf(first);
}

const sparings = new WeakMap<NamedFunctionBody, number>();

/** 2 if a function leaves all of its operands alone, 1 if their typed arrays, else 0. */
function sparingOf(fn: NamedFunctionBody): number {
  let sparing = sparings.get(fn);
  if (sparing === undefined) {
    const fields = decodeMsgpack(fn.body) as Readonly<Record<string, unknown>>;
    const sparesAll = fields["changes_nothing"] === true || fields["read_only"] === true;
    sparings.set(fn, sparing = sparesAll ? 2 : fields["changes_no_typed_array"] === true ? 1 : 0);
  }
  return sparing;
}
