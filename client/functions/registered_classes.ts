/**
 * Lets instances of the user's classes be arguments and results.
 *
 * A value holds only the name of its class, so decoding never runs code that a peer has sent. The classes
 * themselves are sent in the body of each function. So a worker has them before it decodes the arguments, and
 * a task's key changes with their code. The program's plain classes are registered when they are first
 * needed.
 */

import { Buffer } from "node:buffer";
import { messageOf, wrongArgument } from "../../internal/errors.ts";
import { checkArgument, checkOptions, type Validators } from "../../runtime/options/options.ts";
import { FUNCTION, text } from "../../internal/options/validators.ts";
import { isProgram } from "../../runtime/task_client_interface.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import {
  addClass,
  classNamed,
  classWithPrototype,
  type Codec,
  nameInProgram,
  removeClass,
  taskClasses,
  withAdoption,
} from "../../protocol/values/clone/value_types.ts";
import { callingFiles } from "./program/call_sites.ts";
import { registeredBodies } from "./closure_body.ts";
import { noteHome } from "./variables/exported_functions.ts";
import { FunctionSourceError } from "./common/function_refusals.ts";
import { automaticName, lineOf, returnedClasses } from "./variables/own_classes.ts";
import type { CapturedObjects } from "./bodies/shared_objects.ts";
import { hiddenStateOf } from "./variables/hidden_state.ts";
import { isSubstituted, noteErrorClass } from "./bodies/known_bodies.ts";
import { withoutAdvice } from "./common/refusal_advice.ts";
import type { AnyFunction } from "./bodies/source_body.ts";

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
 * A plain class of the program needs no such call if the program sends an instance, or if the source of a
 * task's function shows that it returns one.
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
  if (!isProgram()) return;
  const { name = Class.name, encode, decode } = options;
  if (Class.prototype instanceof Error && encode === undefined) return noteErrorClass(Class); // sent anyway
  const fn = Class as unknown as AnyFunction;
  const codec = encode && decode && { encode, decode } as Codec;
  const problem = (encode === undefined) !== (decode === undefined)
    ? 'give both "encode" and "decode", or neither'
    : whyNotRegistered(fn, name, codec !== undefined);
  if (problem !== undefined) throw wrongArgument(`Cannot register class "${name}": ${problem}`);
  add(fn, name, codec);
}

function add(Class: AnyFunction, name: string, codec?: Codec): void {
  addClass({ name, Class, codec });
  noteHome(Class, callingFiles());
  registered.set(name, [Class, ...codec === undefined ? [] : [codec.encode, codec.decode]]);
  // Serialize the classes at the next submit, because a module that registers its own class is still running.
  field = undefined;
}

/** Whether the classes are being serialized. */
let isSerializing = false;

/** Registers the class with this prototype and its parents, if they are plain, and can be sent. */
function adopt(prototype: object): void {
  const type: unknown = Object.getOwnPropertyDescriptor(prototype, "constructor")?.value;
  if (typeof type !== "function" || type.prototype !== prototype || !isProgram()) return;
  if (classWithPrototype(prototype) !== undefined || automaticName(type as AnyFunction) === undefined) return;
  const [count, before] = [registered.size, field];
  for (const one of lineOf(type as AnyFunction)) {
    if (classWithPrototype(one.prototype) === undefined) add(one, automaticName(one) as string);
  }
  if (isSerializing) return;
  try {
    currentClasses();
  } catch { // The instance is refused with the advice to register its class, which then says why it can't be sent.
    for (const name of [...registered.keys()].slice(count)) registered.delete(name), removeClass(name);
    field = before;
  }
}

/**
 * Calls `encode`, which serializes values of the program, and registers the plain classes among them. If
 * there are any, it is called again, because a closure refers to registered classes in another way.
 */
export function withOwnClasses<T>(encode: () => T): T { // hot: per task
  const count = registered.size;
  const encoded = withAdoption(adopt, encode);
  return registered.size > count ? withOwnClasses(encode) : encoded;
}

/** Returns the number of registered classes. */
export function classCount(): number {
  return registered.size;
}

/** The bytes of the functions whose results were looked at. */
const searched = new WeakSet<Uint8Array>();

/**
 * Registers the plain classes that a function visibly returns instances of.
 *
 * @param code The bytes of its code. Only the first function with these is looked at.
 */
export function registerReturned(fn: AnyFunction, code: Uint8Array): void { // hot: per task
  if (searched.has(code)) return;
  searched.add(code);
  if (isProgram()) { for (const type of returnedClasses(fn)) adopt(type.prototype); }
}

function whyNotRegistered(Class: AnyFunction, name: string, hasCodec: boolean): string | undefined {
  if (typeof Class.prototype !== "object" || isSubstituted(Class)) return "give the class itself";
  if (Class === Object || Class === Array) return "its instances need no registration";
  if (name === "") return 'it has no name; give the option "name"';
  const { Class: holder = Class } = classNamed(name) ?? {};
  if (holder !== Class) return 'another class has that name; give the option "name"';
  const { name: earlier = name } = classWithPrototype(Class.prototype) ?? {};
  if (earlier !== name && earlier === nameInProgram(earlier)) {
    return `it is already registered as "${earlier}"`;
  }
  const hidden = hasCodec ? undefined : hiddenStateOf(Class);
  return hidden && `${hidden}, which its own properties don't show; give the options "encode" and "decode"`;
}

/** The classes that go with each function. */
export interface Classes {
  /** The field `classes` (`docs/internals/wire.md`). */
  readonly bytes: Uint8Array;
  /** The objects in their outer variables and static fields; absent in a task. */
  readonly objects?: CapturedObjects;
}

/** The latest classes, and whether they have values of outer variables. */
let field: (Classes & { readonly hasValues: boolean }) | undefined;

/**
 * Returns the classes as of now; undefined if there are none. A task passes its program's classes on.
 *
 * @param isFresh Whether their outer variables were read a moment ago, for the same call.
 * @throws {FunctionSourceError} If one can't be sent.
 */
export function currentClasses(isFresh = false): Classes | undefined { // hot: per task
  const inherited = taskClasses()?.field;
  if (inherited !== undefined) return { bytes: inherited };
  if (registered.size === 0 || (isFresh && field !== undefined)) return field;
  if (field?.hasValues === false) return field;
  let made: ReturnType<typeof serialized>;
  try {
    isSerializing = true;
    made = withOwnClasses(() => serialized([...registered]));
  } finally {
    isSerializing = false;
  }
  const { bodyOf, hasValues, objects } = made;
  const bytes = encodeMsgpack(
    Array.from(registered, ([name, functions]) => [name, ...functions.map(bodyOf)]),
  );
  const isSame = field !== undefined && Buffer.compare(field.bytes, bytes) === 0;
  field = { bytes: isSame ? field?.bytes as Uint8Array : bytes, hasValues, objects };
  return field;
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
        nameInProgram(rows.at(-1)?.[0] ?? "")
      }" to workers. Export it from a module, and import ` +
        `it in the file that registers it; "encode" and "decode" may be closures.\n${why}`,
      undefined,
      { cause },
    );
  }
}
