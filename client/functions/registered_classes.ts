/**
 * Lets instances of the user's classes be arguments and results.
 *
 * A value holds only the name of its class, so decoding never runs code that a peer has sent. The classes
 * themselves are sent in the body of each function. So a worker has them before it decodes the arguments, and
 * a task's key changes with their code.
 */

import { Buffer } from "node:buffer";
import { messageOf, wrongArgument } from "../../internal/errors.ts";
import { checkArgument, checkOptions, type Validators } from "../../runtime/options/options.ts";
import { FUNCTION, text } from "../../internal/options/validators.ts";
import { findTaskServices } from "../../runtime/task_client_interface.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import {
  addClass,
  classNamed,
  classWithPrototype,
  type Codec,
} from "../../protocol/values/clone/value_types.ts";
import { callingFiles } from "./program/call_sites.ts";
import { hasChangedSetting } from "./changed_classes.ts";
import { registeredBodies } from "./closure_body.ts";
import { noteHome } from "./exported_functions.ts";
import { FunctionSourceError } from "./function_refusals.ts";
import { sendClassesBy } from "./function_source.ts";
import { hiddenStateOf } from "./hidden_state.ts";
import { isSubstituted, noteErrorClass } from "./known_bodies.ts";
import { withoutAdvice } from "./refusal_advice.ts";
import type { AnyFunction } from "./source_body.ts";

/** Options of {@linkcode registerClass}. */
export interface RegisterClassOptions<C extends abstract new (...args: never[]) => object, Data> {
  /** The name that identifies the class in serialized values. Default: the name of the class. */
  readonly name?: string;
  /** Returns the data of an instance. It must be a function that can be sent. Default: its own properties. */
  readonly encode?: (instance: InstanceType<C>) => Data;
  /**
   * Returns an instance for the result of `encode`. It must be a function that can be sent, so it gets the
   * class as its second argument. Default: an object with the class's prototype; the constructor is not
   * called.
   */
  readonly decode?: (data: Data, Class: C) => InstanceType<C>;
}

const OPTIONS: Validators<RegisterClassOptions<never, never>> = {
  name: text(1, 1000),
  encode: FUNCTION,
  decode: FUNCTION,
};

/** For each registered name: the class, then `encode` and `decode` if it has them. */
const registered = new Map<string, readonly AnyFunction[]>();

/**
 * Lets instances of a class be arguments and results of the tasks that this program submits from now on. Call
 * it once in the program; workers need no set-up, and in a task it does nothing.
 *
 * ```ts
 * // needs --allow-sys
 * import { Client, registerClass } from "jsr:@dask/distributed";
 *
 * class Interval {
 *   constructor(readonly low: number, readonly high: number) {}
 *   get width(): number {
 *     return this.high - this.low;
 *   }
 * }
 * registerClass(Interval);
 *
 * await using client = await Client.connect();
 * const widen = (a: Interval) => new Interval(a.low - a.width, a.high);
 * console.log((await client.submit(widen, new Interval(2, 5)).result()).width); // 6
 * ```
 *
 * The class is sent with the tasks, as a function is, with the outer variables that it uses. A
 * subclass needs its own registration. A class whose state is not in its own properties, as with `#private`
 * fields or a `WeakMap`, needs `encode` and `decode`:
 * `registerClass(Money, { encode: (money) => money.cents, decode: (cents, Money) => new Money(cents) })`.
 *
 * @throws {TypeError} If the class needs `encode` and `decode` but lacks them, or its name is taken. If the
 * class can't be sent, the next `submit` throws a {@linkcode FunctionSourceError}.
 */
export function registerClass<C extends abstract new (...args: never[]) => object, Data = unknown>(
  Class: C,
  options: RegisterClassOptions<C, Data> = {},
): void {
  checkArgument("registerClass", "Class", Class, FUNCTION);
  checkOptions("registerClass", options as object, OPTIONS);
  // A worker runs this call if it is in the class's module. The registrations of the task's program count
  // there.
  if (findTaskServices() !== undefined) return;
  const { name = Class.name, encode, decode } = options;
  if (Class.prototype instanceof Error && encode === undefined) return noteErrorClass(Class); // sent anyway
  const fn = Class as unknown as AnyFunction;
  const codec = encode && decode && { encode, decode } as Codec;
  const problem = (encode === undefined) !== (decode === undefined)
    ? 'give both "encode" and "decode", or neither'
    : whyNotRegistered(fn, name, codec !== undefined);
  if (problem !== undefined) throw wrongArgument(`Cannot register class "${name}": ${problem}`);
  addClass({ name, Class, codec });
  noteHome(fn, callingFiles());
  registered.set(name, [fn, ...codec === undefined ? [] : [codec.encode, codec.decode]]);
  // Serialize the classes at the next submit, because a module that registers its own class is still running.
  field = undefined;
  sendClassesBy(currentField);
}

function whyNotRegistered(Class: AnyFunction, name: string, hasCodec: boolean): string | undefined {
  if (typeof Class.prototype !== "object" || isSubstituted(Class)) return "give the class itself";
  if (Class === Object || Class === Array) return "its instances need no registration";
  if (name === "") return 'it has no name; give the option "name"';
  const { Class: holder = Class } = classNamed(name) ?? {};
  if (holder !== Class) return 'another class has that name; give the option "name"';
  const { name: earlier = name } = classWithPrototype(Class.prototype) ?? {};
  if (earlier !== name) return `it is already registered as "${earlier}"`;
  const hidden = hasCodec ? undefined : hiddenStateOf(Class);
  return hidden && `${hidden}, which its own properties don't show; give the options "encode" and "decode"`;
}

/** The latest field `classes` (`docs/internals/wire.md`), and whether it has values of outer variables. */
let field: { readonly bytes: Uint8Array; readonly hasValues: boolean } | undefined;

function currentField(): Uint8Array { // hot: per task
  const isChanged = registered.values().some(([type]) => hasChangedSetting(type as AnyFunction));
  if (field?.hasValues === false && !isChanged) return field.bytes;
  const { bodyOf, hasValues } = serialized([...registered]);
  const bytes = encodeMsgpack(
    Array.from(registered, ([name, functions]) => [name, ...functions.map(bodyOf)]),
  );
  if (field === undefined || Buffer.compare(field.bytes, bytes) !== 0) field = { bytes, hasValues };
  return field.bytes;
}

function serialized(
  rows: readonly (readonly [string, readonly AnyFunction[]])[],
): ReturnType<typeof registeredBodies> {
  try {
    return registeredBodies(rows.flatMap(([, functions]) => functions), registerClass);
  } catch (cause) {
    if (rows.length > 1) serialized(rows.slice(0, -1)); // throws if an earlier class is the cause
    const why = cause instanceof Error ? withoutAdvice(cause) : messageOf(cause);
    throw new FunctionSourceError(
      `Cannot send the registered class "${
        rows.at(-1)?.[0]
      }" to workers. Export it from a module, and import ` +
        `it in the file that registers it; "encode" and "decode" may be closures.\n${why}`,
      undefined,
      { cause },
    );
  }
}
