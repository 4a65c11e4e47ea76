/**
 * Functions that are sent together with the values of their outer variables.
 *
 * The values are part of the function's body, so a `map` sends them once, and they are part of each task's
 * key. Functions among them become links to bodies of their own. Futures and actors become links to one more
 * argument of each task, so that the scheduler sees them as dependencies.
 *
 * @module
 */

import { wrongArgument } from "../../internal/errors.ts";
import { checkArgument } from "../../internal/options/options.ts";
import { FUNCTION } from "../../internal/options/validators.ts";
import { isActor } from "../../protocol/messages/requests/actor_handles.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { isPlainPrototype } from "../../protocol/msgpack/plain_data.ts";
import { encodeClone } from "../../protocol/values/clone/encode.ts";
import { isFuture } from "../futures/future.ts";
import { bodyHash } from "../functions/body_hash.ts";
import { FunctionSourceError } from "../functions/function_refusals.ts";
import {
  type AnyFunction,
  isClass,
  isSubstituted,
  type NamedFunctionBody,
  registerBody,
  sourceBody,
  textOf,
} from "../functions/function_source.ts";
import { checkNested, type Closure, closures, valueBody } from "../functions/function_values.ts";
import { asValueOfClosure, withLinesToWrite } from "../functions/refusal_advice.ts";

/**
 * Returns `fn`, marked so that it is sent to workers together with the outer variables in `values`. Write the
 * variables in shorthand, so that each has the same name and type in both places. The result can also be
 * called locally, and be a value of another closure.
 *
 * ```ts
 * import { Client, closure } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const limit = 10;
 * const price = (grams: number) => grams * 0.02;
 * const isExpensive = closure({ price, limit }, (grams: number) => price(grams) > limit);
 * console.log(await client.gather(client.map(isExpensive, [100, 900]))); // [ false, true ]
 *
 * const rates = await client.scatter(new Map([["EUR", 2]]));
 * const convert = closure({ rates }, async (code: string) => (await rates.result()).get(code));
 * console.log(await client.submit(convert, "EUR").result()); // 2
 * ```
 *
 * The values may contain, at any depth:
 *
 * - Data. It is serialized at each `submit` or `map`, and sent once. Each task gets its own copy.
 * - Functions and classes that can be sent: self-contained ones, exports of imported modules, functions of a
 *   `remoteModule`, and other closures.
 * - Futures. Tasks wait for them, and `fn` reads them with `await future.result()`, as it would locally.
 * - Actors.
 *
 * @param values The outer variables, by name. Those that `fn` does not use are not sent.
 * @param fn A function, or a class for `Client.actor`.
 * @throws {FunctionSourceError} If `fn` uses other outer variables or assigns to one, or if a function among
 * the values can't be sent.
 * @throws {SerializationError} If a value can't be serialized.
 */
export function closure<F extends ((...args: never[]) => unknown) | (new (...args: never[]) => unknown)>(
  values: Readonly<Record<string, unknown>>,
  fn: F,
): F {
  checkArgument("closure", "fn", fn, FUNCTION);
  if (typeof values !== "object" || values === null || !isPlainPrototype(Object.getPrototypeOf(values))) {
    throw wrongArgument(
      "closure: the values must be a plain object, as in closure({ limit }, (x) => x > limit)",
    );
  }
  const given = fn as AnyFunction;
  if (isSubstituted(given)) return fn; // already complete, like a function of a remote module
  const code = codeOf(given, Object.keys(values));
  const marked = new Proxy(given, {}); // a distinct object, because `fn` may also be given other values
  const variables = (code.captured ?? []).map((name) => [name, values[name] === fn ? marked : values[name]]);
  const own = { fn: given, code, captures: variables.length > 0 ? Object.fromEntries(variables) : undefined };
  closures.set(marked, own);
  let last = bodyOf(marked, own); // reports errors at this call, and finds exports from this file
  registerBody(marked, () => {
    const now = bodyOf(marked, own);
    return isSame(now, last) ? last : last = now;
  });
  return marked as F;
}

function codeOf(fn: AnyFunction, given: readonly string[]): NamedFunctionBody {
  try {
    return sourceBody(fn, { entry: closure, given, asClass: isClass(fn) ? "maker" : undefined });
  } catch (error) {
    if (!(error instanceof FunctionSourceError)) throw error;
    throw withLinesToWrite(error, { name: fn.name, text: textOf(fn), given });
  }
}

/** Serializes a closure with the current contents of its values. */
function bodyOf(root: AnyFunction, { code, captures }: Closure): NamedFunctionBody {
  if (captures === undefined) return code;
  const links: (NamedFunctionBody | "future" | "actor")[] = [];
  const inputs: object[] = [];
  const linkOf = (object: object) => {
    const index = links.length;
    if (typeof object !== "function") {
      const kind = isFuture(object) ? "future" : isActor(object) ? "actor" : undefined;
      if (kind === undefined) return undefined;
      links.push(kind);
      inputs.push(object);
      return { index };
    }
    const inner = closures.get(object);
    try {
      if (inner?.captures === undefined) {
        links.push(valueBody(inner?.fn ?? object as AnyFunction, closure));
        return { index };
      }
      if (object !== root) checkNested(inner.fn);
    } catch (error) {
      throw error instanceof FunctionSourceError ? asValueOfClosure(error, root.name) : error;
    }
    links.push(inner.code);
    return { index, captures: inner.captures };
  };
  const { body: data, buffers } = encodeClone(root, "closure", { linkOf });
  const { name } = code;
  const body = encodeMsgpack({
    kind: "closure",
    name,
    links: links.map((link) => typeof link === "string" ? link : link.body),
    values: [data, ...buffers],
  });
  return { hash: bodyHash(body), body, name, code, inputs: inputs.length > 0 ? inputs : undefined };
}

function isSame(one: NamedFunctionBody, other: NamedFunctionBody): boolean {
  return one.hash === other.hash && (one.inputs ?? []).every((input, i) => input === other.inputs?.[i]);
}
