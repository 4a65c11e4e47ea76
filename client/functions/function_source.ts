/**
 * Serializes task functions. A self-contained function is sent as its source. Any other function is sent as a
 * reference to the module that exports it, if there is one.
 *
 * @module
 */

import { programUrl } from "../../internal/modules/local_files.ts";
import { shortName } from "../../internal/short_names.ts";
import { parseFunction } from "../../internal/syntax/parse_function.ts";
import { findStaticProperties, type PropertyTest } from "../../internal/syntax/function_properties.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { taskClasses } from "../../protocol/values/clone/value_types.ts";
import type { FunctionBody } from "../state/stimulus.ts";
import { bodyHash, withFields } from "./body_hash.ts";
import { callingFile, type Later, rememberSite, shareSite } from "./call_sites.ts";
import { type BareImport, resolveImports } from "./dynamic_imports.ts";
import { findExport } from "./exported_functions.ts";
import { FunctionSourceError, placeIn, refuse, refuseFree } from "./function_refusals.ts";
import { withLinesToWrite } from "./refusal_advice.ts";
import { type SourceFacts, standaloneSource } from "./standalone_source.ts";
import { findTestedVariable } from "./typeof_checks.ts";

export { FunctionSourceError };

/** Any function. */
export type AnyFunction = (...args: never[]) => unknown;

/** A serialized function, with the name that prefixes its tasks' keys. */
export interface NamedFunctionBody extends FunctionBody, SourceFacts {
  /** The function's name; Dask's `lambda` if it has none. */
  readonly name: string;
  /** The Futures and actors among the values of a closure, if it has any; see {@linkcode argumentsFor}. */
  readonly inputs?: readonly object[] | undefined;
  /** The bare specifiers that the source imports, if there are any. */
  readonly imports?: readonly BareImport[] | undefined;
  /** The body of the code alone, if this body also has values or classes. */
  readonly code?: NamedFunctionBody | undefined;
}

/** The name of anonymous functions, as in Dask (`dask.utils.funcname`). */
const NAMELESS = "lambda";

/** The body of each known function, or what computes its current body. */
const bodies = new WeakMap<AnyFunction, NamedFunctionBody | (() => NamedFunctionBody)>();
const substituted = new WeakSet<AnyFunction>();
/** Cache of bodies by name and source: a function literal in a loop is a new object in each iteration. */
const bodiesByText = new Map<string, NamedFunctionBody>();
/** Total length of the keys of `bodiesByText`. */
let textsLength = 0;
/** Maximum number of entries in `bodiesByText`, and maximum total length of its keys. */
const TEXTS_MAX = 1000;
const TEXTS_LENGTH_MAX = 10_000_000;

/**
 * Serializes an arrow function, function or method, async or not. Each function is parsed and hashed once.
 *
 * @param later Defers work that can wait until the function has been sent.
 * @throws {FunctionSourceError} If `fn` uses a variable of the enclosing scope and no imported module exports
 * it, or if it is of a kind that can't be sent.
 */
export function functionBody(fn: AnyFunction, later: Later = queueMicrotask): NamedFunctionBody { // hot
  const body = ownBody(fn, functionBody, later);
  const classes = taskClasses()?.field ?? ownClasses(); // a task passes its program's classes on
  return classes === undefined ? body : withClasses(body, classes);
}

let ownClasses = (): Uint8Array | undefined => undefined;

/** Sets the function that returns the field `classes` of all bodies from now on. */
export function sendClassesBy(classes: () => Uint8Array): void {
  ownClasses = classes;
}

/** The latest variant of each body with classes. */
const withTheirClasses = new WeakMap<NamedFunctionBody, readonly [Uint8Array, NamedFunctionBody]>();

function withClasses(plain: NamedFunctionBody, classes: Uint8Array): NamedFunctionBody {
  const known = withTheirClasses.get(plain);
  if (known?.[0] === classes) return known[1];
  // The allow-list for shared inputs assumes that every method is a built-in, which no longer holds.
  const made = { ...withFields(plain, { classes, shares: undefined }), code: plain.code ?? plain };
  shareSite(made.hash, plain.hash);
  withTheirClasses.set(plain, [classes, made]);
  return made;
}

/**
 * Serializes a function, also for use inside another body.
 *
 * @param entry The function of this package that was called; the call site is above it on the stack.
 */
export function ownBody(
  fn: AnyFunction,
  entry: AnyFunction,
  later: Later = queueMicrotask,
): NamedFunctionBody {
  const known = bodies.get(fn);
  if (typeof known === "function") return known();
  if (known !== undefined) {
    // Check the properties again, because the function may have gained some since the last call.
    if (known.usesProperty !== undefined) checkProperties(fn, known.usesProperty);
    return known;
  }
  const refused = refusals.get(fn);
  if (refused !== undefined) throw refuse(nameOf(fn), refused.why, refused.whatToDo);
  const made = orExport(fn, () => sourceBody(fn, { entry, later }), !isClass(fn) && !isGenerator(fn));
  bodies.set(fn, made);
  return made;
}

/** Returns the arguments of a task as they are sent: the inputs of a closure are one more argument. */
export function argumentsFor({ inputs }: NamedFunctionBody, args: readonly unknown[]): readonly unknown[] {
  return inputs === undefined ? args : [...args, inputs];
}

/**
 * Returns the body that `fromSource` makes. If the function is refused there, returns a reference to the
 * module that exports it.
 *
 * @param mayImport Whether importing the function would help.
 */
export function orExport(
  fn: AnyFunction,
  fromSource: () => NamedFunctionBody,
  mayImport = true,
): NamedFunctionBody {
  try {
    return fromSource();
  } catch (error) {
    if (!(error instanceof FunctionSourceError) || !mayImport) throw error;
    const { body, obstacle } = findExport(fn);
    if (body !== undefined) return body;
    throw withLinesToWrite(error, { name: fn.name, text: textOf(fn), obstacle });
  }
}

/** Options of {@linkcode sourceBody}. */
export interface SourceOptions {
  /** The function of this package that was called; the call site is above it on the stack. */
  readonly entry: AnyFunction;
  /** Defers work that can wait. Default: a microtask. */
  readonly later?: Later;
  /** Outer variables whose values are sent with the function. Default: none. */
  readonly given?: readonly string[];
  /** Whether the worker needs the class `fn` itself, or a function that constructs it. Default: no class. */
  readonly asClass?: keyof typeof CLASS_WRAPPERS | undefined;
}

/** The source before and after a class, which is sent inside a function. */
const CLASS_WRAPPERS = { itself: ["() => ", ""], maker: ["(...args) => new (", ")(...args)"] } as const;

/**
 * Serializes a function or class as its source.
 *
 * @throws {FunctionSourceError} If the source would not do on a worker what it does here.
 */
export function sourceBody(fn: AnyFunction, options: SourceOptions): NamedFunctionBody {
  const { entry, later = queueMicrotask, given = [], asClass } = options;
  const name = nameOf(fn);
  const text = textOf(fn);
  const [before, after] = asClass === undefined ? ["", ""] : CLASS_WRAPPERS[asClass];
  const id = `${name}\n${JSON.stringify(given)}${before}\n${text}`;
  let made = bodiesByText.get(id);
  if (made === undefined) {
    made = makeBody(name, before + text + after, given, asClass === "itself");
    rememberText(id, made);
  }
  if (asClass !== undefined) checkStatics(fn);
  else if (made.usesProperty !== undefined) checkProperties(fn, made.usesProperty);
  if (made.strictDifference !== undefined && isSloppy(fn)) {
    throw refuse(
      name,
      `it uses ${made.strictDifference}, which can behave differently in strict mode, and workers use strict mode`,
      'begin the function or its file with "use strict"',
    );
  }
  checkTestedNames(made, text);
  if (made.imports !== undefined) made = withImports(made, made.imports, text);
  rememberSite(made.hash, text, entry, later, scopeOf(made.captured)[0].length + before.length);
  return made;
}

/** For each body with bare specifiers: its resolved variants, by the file that submitted it. */
const resolved = new WeakMap<NamedFunctionBody, Map<string, NamedFunctionBody>>();

function withImports(
  plain: NamedFunctionBody,
  imports: readonly BareImport[],
  text: string,
): NamedFunctionBody {
  const caller = callingFile() ?? programUrl();
  const byCaller = resolved.get(plain) ?? new Map<string, NamedFunctionBody>();
  let made = byCaller.get(caller);
  if (made === undefined) {
    const specifiers = resolveImports(imports, text, caller);
    made = specifiers.length === 0 ? plain : withFields(plain, { specifiers });
    resolved.set(plain, byCaller.set(caller, made));
  }
  return made;
}

function makeBody(name: string, text: string, given: readonly string[], isClass: boolean): NamedFunctionBody {
  const { source, stops, sharing, imports: found, ...facts } = standaloneSource(name, text, given);
  const [before, after] = scopeOf(facts.captured);
  const body = encodeMsgpack({ // undefined fields are omitted
    kind: "source",
    name,
    source: before + source + after,
    stops: stops.length > 0
      ? stops.map((value, i) => i % 2 === 0 ? value + before.length : value)
      : undefined,
    shares: sharing === "none" || before !== "" ? undefined : sharing,
    returns: before !== "" ? "scope" : isClass ? "class" : undefined,
  });
  const imports = found.map(([start, end, name]) =>
    [start + before.length, end + before.length, name] as const
  );
  return { hash: bodyHash(body), body, name, ...facts, imports: imports.length > 0 ? imports : undefined };
}

/**
 * Returns the source before and after a function that uses outer variables. Together they are a function that
 * declares the variables, and returns their setter and the user's function. It introduces no names of its
 * own, and no line before the user's source.
 */
function scopeOf(names: readonly string[] = []): readonly [before: string, after: string] {
  if (names.length === 0) return ["", ""];
  return [`()=>{let ${names};return[function(){({${names}}=arguments[0])},`, "\n]}"];
}

/** Returns the name of a function, as it appears in keys and errors. */
export function nameOf(fn: AnyFunction): string {
  return shortName(fn.name, NAMELESS);
}

/** Returns the source of a function. */
export function textOf(fn: AnyFunction): string {
  return Function.prototype.toString.call(fn);
}

/** Whether a function was declared with `class`. */
export function isClass(fn: AnyFunction): boolean {
  return /^class\b/.test(textOf(fn));
}

function isGenerator(fn: AnyFunction): boolean {
  return String(Reflect.get(fn, Symbol.toStringTag)).endsWith("GeneratorFunction");
}

function rememberText(id: string, body: NamedFunctionBody): void {
  textsLength += id.length;
  if (bodiesByText.size >= TEXTS_MAX || textsLength > TEXTS_LENGTH_MAX) {
    bodiesByText.clear();
    textsLength = id.length;
  }
  bodiesByText.set(id, body);
}

/** Refuses a function or class that reads a property which user code assigned to it. */
function checkProperties(fn: AnyFunction, isUsed: PropertyTest): void {
  const key = Reflect.ownKeys(fn).find(isUsed);
  if (key === undefined) return;
  throw refuse(
    nameOf(fn),
    `it reads its property "${
      String(key)
    }", but only the source of a function is sent, without its properties`,
    "pass the value as an argument, or keep it in a local variable",
  );
}

/**
 * Throws if a function applies `typeof` to a variable of its enclosing scope. On a worker that variable does
 * not exist, so `typeof` would silently give "undefined".
 */
function checkTestedNames({ name, testedNames = [] }: NamedFunctionBody, text: string): void {
  const use = testedNames.length === 0 ? undefined : findTestedVariable(text, testedNames);
  if (use !== undefined) throw refuseFree(name, [placeIn(text, use.name, use.start)]);
}

/**
 * Whether a function is known to be in sloppy (non-strict) mode. This can only be detected for a plain
 * `function`: reading `caller` throws for strict functions and for all other kinds.
 */
function isSloppy(fn: AnyFunction): boolean {
  try {
    return fn.caller !== undefined;
  } catch {
    return false;
  }
}

/** For each class with static properties: the test whether its source depends on one that was assigned. */
const staticTests = new WeakMap<AnyFunction, PropertyTest>();

/** Refuses a class that reads a static property which user code assigned to it. */
function checkStatics(fn: AnyFunction): void {
  if (Object.keys(fn).length === 0) return; // saves parsing most classes again
  let isUsed = staticTests.get(fn);
  if (isUsed === undefined) {
    const parsed = parseFunction(textOf(fn));
    staticTests.set(fn, isUsed = (parsed && findStaticProperties(parsed.node)) ?? (() => false));
  }
  checkProperties(fn, isUsed);
}

/**
 * For a class, returns a factory function that can be sent to a worker. Returns other functions unchanged.
 *
 * @throws {FunctionSourceError} If the class can't be sent.
 */
export function makerOf(make: AnyFunction): AnyFunction {
  if (bodies.has(make) || !isClass(make)) return make;
  return placeholderFor(orExport(make, () => sourceBody(make, { entry: makerOf, asClass: "maker" })));
}

const placeholders = new WeakMap<NamedFunctionBody, AnyFunction>();

/** Returns a function that can only be submitted, and always has this body. */
export function placeholderFor(body: NamedFunctionBody): AnyFunction { // hot: per delayed task
  let fn = placeholders.get(body);
  if (fn === undefined) {
    placeholders.set(body, fn = () => {});
    bodies.set(fn, body);
  }
  return fn;
}

/** Why a function of this package can't be a task, and what to do instead. */
interface Refusal {
  readonly why: string;
  readonly whatToDo: string;
}

const refusals = new WeakMap<AnyFunction, Refusal>();

/** Marks a function that submits a task when called, so that submitting the function itself is refused. */
export function refuseAsTask<F extends AnyFunction>(call: F, words: Refusal): F {
  refusals.set(call, words);
  return call;
}

/**
 * Registers the body of `fn`, in place of its source.
 *
 * @param made The body, or a function that returns it each time that `fn` is submitted.
 */
export function registerBody(fn: AnyFunction, made: NamedFunctionBody | (() => NamedFunctionBody)): void {
  bodies.set(fn, made);
  substituted.add(fn);
}

/** Whether {@linkcode registerBody} was called for `fn`, so that its source is not what workers run. */
export function isSubstituted(fn: AnyFunction): boolean {
  return substituted.has(fn);
}
