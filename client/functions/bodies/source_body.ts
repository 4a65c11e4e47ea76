/** Serializes a function or class as its source. The values of its outer variables are not part of that. */

import type { AnyNode } from "acorn";
import { programUrl } from "../../../runtime/modules/local_files.ts";
import { shortName } from "../../../internal/short_names.ts";
import { parseFunction } from "../../../analysis/functions/parse_function.ts";
import type { PropertyTest } from "../../../analysis/functions/function_properties.ts";
import { encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import type { FunctionBody } from "../../state/stimulus.ts";
import { bodyHash, withFields } from "../common/body_hash.ts";
import { callingFile, type Later, rememberSite } from "../program/call_sites.ts";
import { findReplacedMethod } from "./changed_classes.ts";
import { type BareImport, resolveImports } from "./dynamic_imports.ts";
import { NAMELESS, withLabel } from "../common/function_labels.ts";
import type { CapturedObjects } from "./shared_objects.ts";
import { refuse } from "../common/function_refusals.ts";
import type { Recipe } from "../state/state_rule.ts";
import { type SourceAnalysis, standaloneSource, type Surroundings } from "./standalone_source.ts";
import { writesOf } from "../../../analysis/functions/assignment_targets.ts";
import { outerNamesOf } from "../../../analysis/functions/free_variables.ts";
import { THREAD_GLOBALS } from "../common/executor_global_names.ts";
import { identifierOf, keyNodeOf, nodesIn } from "../../../analysis/functions/ast_helpers.ts";

/** Any function. */
export type AnyFunction = (...args: never[]) => unknown;

/** A serialized function, with the name that prefixes its tasks' keys. */
export interface NamedFunctionBody extends FunctionBody, SourceAnalysis {
  /** The function's name; Dask's `lambda` if it has none. */
  readonly name: string;
  /** The Futures and actors among the values of a closure, if it has any. */
  readonly inputs?: readonly object[] | undefined;
  /** The objects among the values of a closure. */
  readonly objects?: CapturedObjects | undefined;
  /** The outer variables that are not in the body, and that the task must get with its arguments. */
  readonly variables?: Readonly<Record<string, unknown>> | undefined;
  /** The bare specifiers that the source imports, if there are any. */
  readonly imports?: readonly BareImport[] | undefined;
  /** The body of the code alone, if this body also has values or classes. */
  readonly code?: NamedFunctionBody | undefined;
  /** For a body of source: the function's source as V8 holds it, and the number of characters sent before. */
  readonly text?: string | undefined;
  readonly before?: number | undefined;
  /** Whether the body has values of outer variables that were read from scopes. */
  readonly isAutomatic?: boolean | undefined;
  /** For a body that rebuilds or imports something: what that needs. */
  readonly recipe?: Recipe | undefined;
  /** The outer variable that seems to have the most data, if the values are large. */
  readonly largest?: string | undefined;
}

/** Cache of bodies by name and source: a function literal in a loop is a new object in each iteration. */
const bodiesByText = new Map<string, NamedFunctionBody>();
/** Total length of the keys of `bodiesByText`. */
let textsLength = 0;
/** Maximum number of entries in `bodiesByText`, and maximum total length of its keys. */
const TEXTS_MAX = 1000;
const TEXTS_LENGTH_MAX = 10_000_000;

/** How a function is sent. */
export interface SourceOptions extends Surroundings {
  /** The function of this package that was called; the call site is above it on the stack. */
  readonly entry: AnyFunction;
  /** Defers work that can wait. Default: a microtask. */
  readonly later?: Later | undefined;
  /**
   * Whether the worker needs the class `fn` itself, the class without its parent and static fields
   * (see `bareClass`), or a function that constructs it. Default: no class.
   */
  readonly asClass?: keyof typeof CLASS_WRAPPERS | undefined;
}

/** The source before and after a class, which is sent inside a function. */
const CLASS_WRAPPERS = {
  itself: ["() => ", ""],
  bare: ["() => ", ""],
  maker: ["(...args) => new (", ")(...args)"],
} as const;

/**
 * Analyses the source of a function or class. The result can be sent after {@linkcode finishedBody}, if the
 * function has no other outer variables than those in `options`.
 *
 * @throws {FunctionSourceError} If the function is of a kind that can't be sent.
 */
export function draftBody(fn: AnyFunction, options: SourceOptions): NamedFunctionBody { // hot: per function
  const { given = "", found = "", asClass = "", isValue = "" } = options;
  const name = nameOf(fn);
  const text = textOf(fn);
  const id = `${name}\n${given};${found};${asClass};${isValue}\n${text}`;
  let made = bodiesByText.get(id);
  if (made === undefined) rememberText(id, made = makeBody(name, text, options));
  return made;
}

/**
 * Returns the body to send for a draft.
 *
 * @throws {FunctionSourceError} If the source would not do on a worker what it does here.
 */
// hot: per function
export function finishedBody(
  fn: AnyFunction,
  draft: NamedFunctionBody,
  options: SourceOptions,
): NamedFunctionBody {
  const { entry, later = queueMicrotask, asClass } = options;
  const change = asClass && findReplacedMethod(fn, textOf(fn));
  if (change !== undefined) {
    throw refuse(
      draft.name,
      `the program has changed its method "${change}", but only the source of the class is sent`,
      "pass the value as an argument, or export the class from a module that makes the change, and import it",
    );
  }
  if (asClass !== "itself" && asClass !== "maker" && draft.usesProperty !== undefined) {
    checkProperties(fn, draft.usesProperty);
  }
  if (draft.strictDifference !== undefined && isSloppy(fn)) {
    throw refuse(
      draft.name,
      `it uses ${draft.strictDifference}, which can behave differently in strict mode, and workers use strict mode`,
      'begin the function or its file with "use strict"',
    );
  }
  const { text = "", before } = draft;
  const made = draft.imports === undefined ? draft : withImports(draft, draft.imports, text);
  rememberSite(made.hash, text, entry, later, before);
  return withLabel(made, entry);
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
    const fields = resolveImports(imports, plain.name, text, caller);
    made = Object.keys(fields).length === 0 ? plain : withFields(plain, fields);
    resolved.set(plain, byCaller.set(caller, made));
  }
  return made;
}

function makeBody(name: string, text: string, options: SourceOptions): NamedFunctionBody {
  const { asClass } = options;
  const [open, close] = asClass === undefined ? ["", ""] : CLASS_WRAPPERS[asClass];
  const whole = open + (asClass === "bare" ? bareClass(name, text) : text) + close;
  const { source, stops, imports: found, unpinned, ...analysis } = standaloneSource(
    name,
    whole,
    options,
    open.length,
  );
  const isScope = analysis.captured.length > 0 || asClass === "bare";
  const [before, after] = isScope ? scopeOf(analysis.captured) : ["", ""];
  const body = encodeMsgpack({ // undefined fields are omitted
    kind: "source",
    name,
    source: before + source + after,
    stops: stops.length > 0
      ? stops.map((value, i) => i % 2 === 0 ? value + before.length : value)
      : undefined,
    shares: analysis.sharing === "none" || isScope ? undefined : analysis.sharing,
    returns: asClass === "bare"
      ? "bare class"
      : isScope
      ? "scope"
      : asClass === "itself"
      ? "class"
      : undefined,
    watched: options.found,
    unpinned,
  });
  const imports = found.map(([start, end, name]) =>
    [start + before.length, end + before.length, name] as const
  );
  return {
    ...analysis,
    hash: bodyHash(body),
    body,
    name,
    text,
    before: before.length + open.length,
    imports: imports.length > 0 ? imports : undefined,
  };
}

/**
 * Returns the source before and after a function that uses outer variables. Together they are a function that
 * declares the variables, and returns their setter and the user's function. It introduces no names of its
 * own, and no line before the user's source.
 */
function scopeOf(names: readonly string[]): readonly [before: string, after: string] {
  if (names.length === 0) return ["()=>{return[()=>{},", "\n]}"];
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

/** Whether a function is a generator, asynchronous or not. */
export function isGenerator(fn: AnyFunction): boolean {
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
export function checkProperties(fn: AnyFunction, isUsed: PropertyTest): void {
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

const CURE = "keep that in a public static field, or pass it as an argument";

/**
 * Returns a class's source without what runs when the class is defined: its `extends` clause and its static
 * initializers. These have already run in the program, and what they used may be gone. The worker defines the
 * bare class, and then gives it the parent and the static fields that it has in the program. Its lines are
 * those of `text`.
 *
 * @throws {FunctionSourceError} If the class has state or member names that can't be restored.
 */
function bareClass(name: string, text: string): string {
  const parsed = parseFunction(text);
  if (parsed?.node.type !== "ClassExpression") return text;
  const { node, offset } = parsed;
  const replaced = (source: string, { start, end }: AnyNode, by: string) => {
    const blank = source.slice(start - offset, end - offset).replace(/./g, " ");
    return source.slice(0, start - offset) + by + blank.replace(RegExp(`^ {0,${by.length}}`), "") +
      source.slice(end - offset);
  };
  let bare = text;
  for (const member of node.body.body) {
    if (member.type === "StaticBlock") {
      bare = replaced(bare, member, ";");
      continue;
    }
    const { key, computed } = member;
    const [outer] = computed ? outerNamesOf(key).keys().filter((name) => !THREAD_GLOBALS.has(name)) : [];
    if (outer !== undefined) throw refuse(name, `it computes the name of a member from "${outer}"`, CURE);
    if (member.type !== "PropertyDefinition" || !member.static) continue;
    if (key.type !== "PrivateIdentifier") bare = replaced(bare, member, ";");
    else if (member.value?.type !== "Literal" || isAssigned(key.name, node)) {
      throw refuse(name, `the value of its static field #${key.name} can't be read`, CURE);
    }
  }
  return node.superClass ? replaced(bare, node.superClass, "null") : bare;
}

function isAssigned(field: string, type: AnyNode): boolean {
  return nodesIn(type).flatMap(writesOf).some(({ target }) => identifierOf(keyNodeOf(target)) === field);
}
