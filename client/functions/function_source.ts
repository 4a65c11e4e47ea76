/**
 * Serializes task functions: takes a function's source, checks that it is self-contained, and hashes it.
 *
 * @module
 */

import { DISTRIBUTED } from "../../internal/errors.ts";
import { shortName } from "../../internal/short_names.ts";
import type { SyntaxNode } from "../../internal/syntax/ast_helpers.ts";
import { type ParsedFunction, parseFunction } from "../../internal/syntax/parse_function.ts";
import {
  findOwnProperties,
  findStaticProperties,
  type PropertyTest,
} from "../../internal/syntax/function_properties.ts";
import { findSharing } from "../../internal/syntax/sharing_allow_list.ts";
import type { Sharing } from "../../protocol/messages/types/input_access_mode.ts";
import { findSelfAssignment } from "../../internal/syntax/assignment_targets.ts";
import { findStrictDifference } from "../../internal/syntax/strict_mode.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { bodyHash } from "./body_hash.ts";
import { currentCall, type Later, rememberSite } from "./call_sites.ts";
import {
  adviceForCompiled,
  isCompiledImport,
  noteOnMinified,
  withWrittenImports,
} from "./injected_identifiers.ts";
import { findDependencies, type NameUse } from "../../internal/syntax/free_variables.ts";
import { findImpurity } from "./impurity.ts";
import type { FunctionBody } from "../state/stimulus.ts";
import { NAME_KEEPER, withoutKeptNames } from "./esbuild_keep_names.ts";
import type { StopPoints } from "../../protocol/messages/types/cancellation_points.ts";
import { findTestedVariable } from "./typeof_checks.ts";
import { findStopPoints } from "./cancellation_points.ts";
import { TASK_NAMES, THREAD_GLOBALS } from "./executor_global_names.ts";

/** A position in a function's source. */
interface SourcePlace {
  /** The identifier at this position. */
  readonly name: string;
  /** Line within the function, from 1. */
  readonly line: number;
  /** The source of that line. */
  readonly text: string;
}

/** Maximum number of characters of a source line in an error message. */
const LINE_SHOWN = 80;

/**
 * A function can't be run on a worker. The message says why, and what to do.
 *
 * ```ts
 * import { Client, FunctionSourceError } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const factor = 3;
 * try {
 *   client.submit((x: number) => x * factor, 14);
 * } catch (error) {
 *   if (error instanceof FunctionSourceError) console.log(error.variable, error.line); // factor 1
 * }
 * ```
 */
export class FunctionSourceError extends TypeError {
  /** A stable code for this kind of error. */
  readonly code = "FUNCTION_SOURCE";
  /** Class name. */
  override readonly name = "FunctionSourceError";
  /** The variable from the enclosing scope that the function uses, if that is the reason. */
  readonly variable: string | undefined;
  /**
   * Line within the function, from 1; 0 if the whole function is refused. For TypeScript this is the line in
   * the compiled JavaScript, so lines that contain only types do not count.
   */
  readonly line: number;

  /** Creates the error. `place` sets `variable` and `line`. */
  constructor(message: string, place?: SourcePlace, options?: ErrorOptions) {
    super(message, options);
    this.variable = place?.name;
    this.line = place?.line ?? 0;
  }
}

Object.defineProperty(FunctionSourceError.prototype, DISTRIBUTED, { value: true });

/** A serialized function, with the name that prefixes its tasks' keys. */
export interface NamedFunctionBody extends FunctionBody {
  /** The function's name; Dask's `lambda` if it has none. */
  readonly name: string;
  /** A call in the function that depends on time or randomness, if there is one. */
  readonly impurity?: string | undefined;
  /** Tests whether the function reads a given property of itself; absent if it reads none. */
  readonly usesProperty?: PropertyTest | undefined;
  /** A description of code in the function that behaves differently in strict mode, if there is any. */
  readonly strictDifference?: string | undefined;
  /**
   * Undeclared names that the function uses only after `typeof`. They may be variables of the enclosing
   * scope.
   */
  readonly testedNames?: readonly string[] | undefined;
}

/** The name of anonymous functions, as in Dask (`dask.utils.funcname`). */
const NAMELESS = "lambda";

const bodies = new WeakMap<(...args: never[]) => unknown, NamedFunctionBody>();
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
 * @throws {FunctionSourceError} If `fn` uses a variable of the enclosing scope, or is of a kind that can't be
 * sent.
 */
export function functionBody( // hot: per submit
  fn: (...args: never[]) => unknown,
  later: Later = queueMicrotask,
): NamedFunctionBody {
  const known = bodies.get(fn);
  if (known !== undefined) {
    // Check the properties again, because the function may have gained some since the last call.
    if (known.usesProperty !== undefined) checkProperties(fn, known.usesProperty);
    return known;
  }
  const name = shortName(fn.name, NAMELESS);
  const refused = refusals.get(fn);
  if (refused !== undefined) throw refuse(name, refused.why, refused.whatToDo);
  const text = Function.prototype.toString.call(fn);
  const id = `${name}\n${text}`;
  let made = bodiesByText.get(id);
  if (made === undefined) {
    made = makeBody(name, text);
    rememberText(id, made);
  }
  if (made.usesProperty !== undefined) checkProperties(fn, made.usesProperty);
  if (made.strictDifference !== undefined && isSloppy(fn)) {
    throw refuse(
      name,
      `it uses ${made.strictDifference}, which can behave differently in strict mode, and workers use strict mode`,
      'begin the function or its file with "use strict"',
    );
  }
  checkTestedNames(made, text);
  rememberSite(made.hash, text, functionBody, later);
  bodies.set(fn, made);
  return made;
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
function checkProperties(fn: (...args: never[]) => unknown, isUsed: PropertyTest): void {
  const key = Reflect.ownKeys(fn).find(isUsed);
  if (key === undefined) return;
  throw refuse(
    shortName(fn.name, NAMELESS),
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

function placeIn(source: string, name: string, offset: number): SourcePlace {
  const line = source.slice(0, offset).split("\n").length;
  return { name, line, text: (source.split("\n")[line - 1] ?? "").trim().slice(0, LINE_SHOWN) };
}

/**
 * Whether a function is known to be in sloppy (non-strict) mode. This can only be detected for a plain
 * `function`: reading `caller` throws for strict functions and for all other kinds.
 */
function isSloppy(fn: (...args: never[]) => unknown): boolean {
  try {
    return fn.caller !== undefined;
  } catch {
    return false;
  }
}

/** The cache entry for a class. */
interface KnownClass {
  readonly maker: (...args: never[]) => unknown;
  /**
   * Tests whether the class reads a given static property. It is computed only if the class has static
   * properties, which saves parsing most classes again.
   */
  usesProperty?: PropertyTest;
}

const classes = new WeakMap<object, KnownClass>();
/** The prefix that wraps a class's source into a factory function. */
const MAKER = "(...args) => new (";

/**
 * For a class, returns a factory function that can be sent to a worker. Returns other functions unchanged.
 *
 * @throws {FunctionSourceError} If the class can't be sent.
 */
export function makerOf(make: (...args: never[]) => unknown): (...args: never[]) => unknown {
  const text = Function.prototype.toString.call(make);
  if (bodies.has(make) || !/^class\b/.test(text)) return make;
  let known = classes.get(make);
  if (known === undefined) {
    const name = shortName(make.name, NAMELESS);
    const made = makeBody(name, `${MAKER}${text})(...args)`);
    checkTestedNames(made, text);
    classes.set(make, known = { maker: () => {} });
    registerBody(known.maker, made);
    rememberSite(made.hash, text, makerOf, queueMicrotask, MAKER.length);
  }
  if (Object.keys(make).length > 0) checkProperties(make, known.usesProperty ??= staticPropertyTest(text));
  return known.maker;
}

function staticPropertyTest(text: string): PropertyTest {
  const parsed = parseFunction(text);
  return (parsed && findStaticProperties(parsed.node)) ?? (() => false);
}

function makeBody(name: string, text: string): NamedFunctionBody {
  const standalone = standaloneSource(name, text);
  const { source, stops, sharing } = standalone;
  const body = encodeMsgpack({ // undefined fields are omitted
    kind: "source",
    name,
    source,
    stops: stops.length > 0 ? stops : undefined,
    shares: sharing === "none" ? undefined : sharing,
  });
  const { impurity, usesProperty, strictDifference, testedNames } = standalone;
  return { hash: bodyHash(body), body, name, impurity, usesProperty, strictDifference, testedNames };
}

/** Why a function of this package can't be a task, and what to do instead. */
interface Refusal {
  readonly why: string;
  readonly whatToDo: string;
}

const refusals = new WeakMap<(...args: never[]) => unknown, Refusal>();

/** Marks a function that submits a task when called, so that submitting the function itself is refused. */
export function refuseAsTask<F extends (...args: never[]) => unknown>(call: F, words: Refusal): F {
  refusals.set(call, words);
  return call;
}

/** Registers `made` as the body of `fn`, in place of its source. */
export function registerBody(fn: (...args: never[]) => unknown, made: NamedFunctionBody): void {
  bodies.set(fn, made);
}

interface Standalone
  extends Pick<NamedFunctionBody, "impurity" | "usesProperty" | "strictDifference" | "testedNames"> {
  /** An expression that evaluates to the function in any module. */
  readonly source: string;
  /** The positions in the source where cancellation checks are inserted. */
  readonly stops: StopPoints;
  /** Which inputs the function's tasks can share without copying. */
  readonly sharing: Sharing;
}

function standaloneSource(name: string, source: string): Standalone {
  if (/\{\s*\[native code\]\s*\}$/.test(source)) throw refuseNative(name);
  if (!source.isWellFormed()) {
    throw refuse(
      name,
      "its source has half of a surrogate pair",
      String.raw`write it as an escape, such as \ud83d`,
    );
  }
  const { node, offset } = parseSendable(name, source);
  if (node["generator"] === true) {
    throw refuse(
      name,
      "it is a generator, whose values can't be streamed from another process",
      "return an array instead",
    );
  }
  const { bound, free, tested } = findDependencies(node);
  if (free.some((use) => use.name === NAME_KEEPER)) {
    const text = withoutKeptNames(source, node, offset);
    if (text !== source) return standaloneSource(name, text);
  }
  if (free.some((use) => isCompiledImport(use.name))) {
    const text = withWrittenImports(source, node, offset, free);
    if (text !== source) return standaloneSource(name, text);
  }
  const placeOf = ({ name, start }: NameUse) => placeIn(source, name, start - offset);
  // Report compiler-injected names before any use of `this`, because the compiler may have injected `this`
  // too.
  for (const use of free) {
    const advice = adviceForCompiled(source.slice(use.start - offset));
    if (advice === undefined) continue;
    throw refusal(
      `Cannot send function "${name}" to a worker: it uses "${use.name}", ${advice}`,
      placeOf(use),
    );
  }
  const [use] = bound;
  if (use !== undefined) throw refuseBound(name, placeOf(use));
  const isUnknown = (use: NameUse) => !THREAD_GLOBALS.has(use.name) && !TASK_NAMES.has(use.name);
  const unknown = free.filter(isUnknown);
  if (unknown.length > 0) throw refuseFree(name, unknown.map(placeOf));
  const assigned = findSelfAssignment(node);
  if (assigned !== undefined) {
    const place = placeOf({ name: String(assigned["name"]), start: assigned.start });
    throw refusal(
      `Cannot send function "${name}" to a worker: it assigns to its own name, ${
        shown(`"${place.name}"`, place)
      }, ` +
        "which is a variable outside of it; put the function into a module, and use remoteModule()",
      place,
    );
  }
  const globals = new Set(free.map((use) => use.name));
  const [sent, shift] = node.type === "ArrowFunctionExpression" || offset === 1
    ? [source, offset]
    : asExpression(source, node, offset);
  return {
    source: sent,
    stops: findStopPoints(node, shift),
    sharing: findSharing(node),
    testedNames: tested.filter(isUnknown).map((use) => use.name),
    impurity: findImpurity(node, globals),
    usesProperty: findOwnProperties(node),
    strictDifference: node.type === "FunctionExpression" ? findStrictDifference(node) : undefined,
  };
}

/**
 * Rewrites a method as a function expression. Returns the new source, and the offset to subtract from
 * positions in the parsed method to get positions in the new source. The expression is anonymous, because a
 * method can't refer to itself by name.
 */
function asExpression(source: string, method: SyntaxNode, offset: number): [text: string, shift: number] {
  const begin = `${method["async"] === true ? "async " : ""}function`;
  return [begin + source.slice(method.start - offset), method.start - begin.length];
}

/**
 * Parses a function's source. Throws a `FunctionSourceError` if it is not a kind of function that can be
 * sent.
 */
function parseSendable(name: string, source: string): ParsedFunction {
  let parsed: ParsedFunction | undefined;
  try {
    parsed = parseFunction(source);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    const [, field] = /^Private field '(#[^']+)'/.exec(error.message) ?? [];
    if (field !== undefined) {
      throw refuse(
        name,
        `it uses ${field}, which only its class has`,
        "submit a function that takes the value",
        error,
      );
    }
    const why = `its source can't be parsed as strict JavaScript: ${error.message}`;
    throw refuse(name, why, "rewrite it", error);
  }
  if (parsed === undefined) throw refuse(name, "its source is not a function", "submit a function");
  if (parsed.node.type === "ClassExpression") {
    throw refuse(
      name,
      "it is a class",
      "submit a function that takes plain data, and declare the class inside it",
    );
  }
  if (parsed.kind === "accessor") throw refuse(name, "it is a getter or setter", "submit a function");
  return parsed;
}

/**
 * Builds a `FunctionSourceError` whose message includes where the function was submitted. Many functions are
 * anonymous, and programs often log only the message, so the function would otherwise be hard to find.
 */
function refusal(message: string, place?: SourcePlace, options?: ErrorOptions): FunctionSourceError {
  const call = currentCall();
  return new FunctionSourceError(
    call === undefined ? message : `${message}. Submitted at ${call}`,
    place,
    options,
  );
}

function refuse(name: string, why: string, whatToDo: string, cause?: unknown): FunctionSourceError {
  const options = cause === undefined ? undefined : { cause };
  return refusal(
    `Cannot send function "${name}" to a worker: ${why}; ${whatToDo}`,
    undefined,
    options,
  );
}

function refuseNative(name: string): FunctionSourceError {
  if (name.startsWith("bound ")) {
    return refuse(
      name,
      "it is bound, and a bound function has no source",
      "submit the unbound function, and pass the bound values as arguments",
    );
  }
  return refuse(
    name,
    "it is native and has no source",
    "call it in a function of your own: (x) => Math.sqrt(x)",
  );
}

function refuseBound(name: string, place: SourcePlace): FunctionSourceError {
  const whatToDo = place.name === "this" || place.name === "super"
    ? "pass the object's data as an argument"
    : place.name === "import.meta"
    ? "pass the values that you need from import.meta as arguments"
    : "import an absolute URL";
  return refusal(
    `Cannot send function "${name}" to a worker: it uses ${shown(place.name, place)}, ` +
      `which is not available there; ${whatToDo}`,
    place,
  );
}

function refuseFree(name: string, places: readonly SourcePlace[]): FunctionSourceError {
  const uses = places.map((place) => shown(`"${place.name}"`, place)).join(" and ");
  const are = places.length === 1
    ? "which is neither declared in it nor a global"
    : "which are neither declared in it nor globals";
  const it = places.length === 1 ? "it as an argument, or declare it" : "them as arguments, or declare them";
  const way = "or put the function into a module, and use remoteModule()";
  const isRecursive = places.some((place) => place.name === name);
  const own =
    `. If that is the function itself, write "function ${name}(…) {…}": only a named function can call itself`;
  return refusal(
    `Cannot send function "${name}" to a worker: it uses ${uses}, ${are} that tasks can use; pass ${it} inside, ` +
      `${way}${isRecursive ? own : ""}${noteOnMinified(places.map((place) => place.name))}`,
    places[0],
  );
}

/** Formats an identifier with its source line. The line is omitted if it is the function's first. */
function shown(name: string, { line, text }: SourcePlace): string {
  return line === 1 ? name : `${name} in "${text}"`;
}
