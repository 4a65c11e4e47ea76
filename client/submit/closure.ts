/** Names the outer variables of a function, for programs that can't read them automatically. */

import { wrongArgument } from "../../internal/errors.ts";
import { checkArgument } from "../../runtime/options/options.ts";
import { FUNCTION } from "../../internal/options/validators.ts";
import { isPlainPrototype } from "../../protocol/msgpack/plain_data.ts";
import { closureBody } from "../functions/closure_body.ts";
import { Capture, planOfClosure } from "../functions/function_plans.ts";
import { closures, isSubstituted, registerBody } from "../functions/bodies/known_bodies.ts";
import { withOwnClasses } from "../functions/registered_classes.ts";
import type { AnyFunction } from "../functions/bodies/source_body.ts";

/**
 * Returns `fn`, marked so that it is sent to workers together with the outer variables in `values`. Write the
 * variables in shorthand, so that each has the same name and type in both places. The result can also be
 * called locally, and be a value of another closure.
 *
 * On Bun, and on Deno without `--allow-sys`, this is needed if workers can't rebuild one of the variables;
 * `values` must then have all of them. Elsewhere, outer variables are sent automatically.
 * Unlike those, the values given here may be changed by a task, in its own copy.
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
 * @throws {FunctionSourceError} If `fn` assigns to an outer variable, or uses another one that can't be sent,
 * or if a function among the values can't be sent.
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
  const marked = new Proxy(given, {}); // a distinct object, because `fn` may also be given other values
  const variables = Object.entries(values).map(([name, value]) => [name, value === fn ? marked : value]);
  const own = { fn: given, values: Object.fromEntries(variables) };
  closures.set(marked, own);
  const bodyOf = (isForOneTask = false) => {
    const capture = new Capture(closure);
    return withOwnClasses(() => closureBody(marked, planOfClosure(own, capture), capture, isForOneTask));
  };
  const { labels } = bodyOf(); // reports errors at this call, and finds exports and the line from this file
  registerBody(marked, (isForOneTask) => ({ ...bodyOf(isForOneTask), labels }));
  return marked as F;
}
