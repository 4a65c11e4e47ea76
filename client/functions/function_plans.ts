/**
 * Decides how a function or class is sent. A self-contained one is sent as its source. Any other is sent as a
 * reference to the module that exports it, or else as its source with the values of its outer variables.
 *
 * Unlike a task's function, one that other code uses as a value must also keep its properties, and a class
 * must stay a class.
 */

import { declaredStatics } from "../../analysis/functions/function_properties.ts";
import { parseFunction } from "../../analysis/functions/parse_function.ts";
import { scopesNeed } from "../../internal/v8/function_scopes.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { classWithPrototype, nameInProgram } from "../../protocol/values/clone/value_types.ts";
import { bodyHash } from "./body_hash.ts";
import type { Later } from "./program/call_sites.ts";
import { hasChangedSetting } from "./changed_classes.ts";
import { THREAD_GLOBALS } from "./executor_global_names.ts";
import { type ExportSearch, findExport } from "./exported_functions.ts";
import { FunctionSourceError, refuse } from "./function_refusals.ts";
import { bodies, type Closure, closures, isPlaceholder, refusals } from "./known_bodies.ts";
import type { UnseenState } from "./program/module_state.ts";
import {
  hasGlobals,
  type Origins,
  type OuterVariables,
  outerVariablesOf,
  replacements,
  valuesOf,
} from "./outer_variables.ts";
import { usesChangedGlobal } from "./program_globals.ts";
import { isInProgram } from "./shadowed_names.ts";
import { withLinesToWrite } from "./refusal_advice.ts";
import {
  type AnyFunction,
  checkProperties,
  draftBody,
  findChange,
  finishedBody,
  isClass,
  isGenerator,
  type NamedFunctionBody,
  nameOf,
  type SourceOptions,
  textOf,
} from "./source_body.ts";

/** How one function or class is sent. */
export interface Plan {
  /** Its source, or the reference to its module. */
  readonly code: NamedFunctionBody;
  /** The values of the variables that `code` declares; undefined if it is complete without any. */
  readonly captures?: Readonly<Record<string, unknown>> | undefined;
}

/** The state of serializing one function with everything that it uses. */
export class Capture {
  /** The function of this package that was called; the call site is above it on the stack. */
  readonly entry: AnyFunction;
  readonly later: Later | undefined;
  /** Whether values were read from scopes. */
  isAutomatic = false;
  /** Whether values were given to `closure`. */
  isExplicit = false;
  /** Whether the registered classes are being serialized, and not a function. */
  isOfClasses = false;
  /** Where the values that were read come from. */
  origins: Origins | undefined = undefined;
  /** Why a function that a module exports is sent with its values instead, if one is. */
  state: UnseenState | undefined = undefined;

  constructor(entry: AnyFunction, later?: Later) {
    this.entry = entry;
    this.later = later;
  }
}

/** The globals whose functions a program may keep in variables, as in `const { floor } = Math`. */
const OWNERS = [
  "globalThis",
  "Array",
  "Date",
  "JSON",
  "Math",
  "Number",
  "Object",
  "String",
  "console",
  "Deno",
];

/** The search results of functions that no usable module exports. */
const searches = new WeakMap<AnyFunction, ExportSearch>();
/** The bodies of functions and classes that were used as values, and need no values themselves. */
const valueBodies = new WeakMap<AnyFunction, NamedFunctionBody>();

/**
 * Returns the body of a function that needs no plan; undefined for any other.
 *
 * @param isForOneTask See `functionBody`.
 * @throws {FunctionSourceError} If it is known that the function can't be sent.
 */
export function knownBody(fn: AnyFunction, isForOneTask = false): NamedFunctionBody | undefined { // hot: per task
  const known = bodies.get(fn);
  if (typeof known === "function") return known(isForOneTask);
  if (known?.globals !== undefined && usesChangedGlobal(known.globals) && !isPlaceholder(fn)) {
    return undefined;
  }
  // Check the properties again, because the function may have gained some since the last call.
  if (known?.usesProperty !== undefined) checkProperties(fn, known.usesProperty);
  const refused = known === undefined ? refusals.get(fn) : undefined;
  if (refused !== undefined) throw refuse(nameOf(fn), refused.why, refused.whatToDo);
  return known;
}

/**
 * Plans the function of a task, or with `asClass` the class of an actor.
 *
 * @throws {FunctionSourceError} If it can't be sent.
 */
export function planOfTask(fn: AnyFunction, capture: Capture, asClass?: "maker"): Plan { // hot: per function
  const options = { entry: capture.entry, later: capture.later, asClass };
  if (asClass !== undefined || !(isClass(fn) || isGenerator(fn))) return planOf(fn, options, capture);
  return { code: draftBody(fn, options) }; // throws, and importing the function would not help
}

/**
 * Plans what `closure` was given.
 *
 * @throws {FunctionSourceError} If it can't be sent.
 */
export function planOfClosure({ fn, values = {} }: Closure, capture: Capture): Plan {
  const given = Object.keys(values);
  const options = { entry: capture.entry, given, asClass: isClass(fn) ? "maker" : undefined } as const;
  try {
    const draft = draftBody(fn, options);
    const variables = outerVariablesOf(fn, draft);
    const explicit = (draft.captured ?? []).map((name) => [name, values[name]] as const);
    capture.isExplicit ||= explicit.length > 0;
    if (variables !== undefined) return planWith(fn, variables, options, capture, explicit);
    const code = finishedBody(fn, draft, options);
    return explicit.length === 0 ? { code } : { code, captures: Object.fromEntries(explicit) };
  } catch (error) {
    if (!(error instanceof FunctionSourceError)) throw error;
    throw withLinesToWrite(error, { name: fn.name, text: textOf(fn), given });
  }
}

/**
 * Plans a function or class that other code uses as a value.
 *
 * @throws {FunctionSourceError} If it can't be sent.
 */
export function planOfValue(fn: AnyFunction, capture: Capture): Plan {
  const own = closures.get(fn);
  if (own !== undefined) {
    const plan = own.values === undefined ? undefined : planOfClosure(own, capture);
    if (plan?.captures === undefined) return planOfValue(own.fn, capture);
    checkNested(own.fn);
    return plan;
  }
  const hasStatics = isClass(fn) && readsStatics(fn, capture);
  const isPlain = !isClass(fn) && !hasProperties(fn);
  const mayDiffer = hasStatics || (isClass(fn) && findChange(fn, "itself") !== undefined);
  const code = (isPlain ? knownBody(fn) : undefined) ?? (capture.isAutomatic ? globalBody(fn) : undefined) ??
    (mayDiffer ? undefined : valueBodies.get(fn));
  if (code !== undefined && !(code.globals && usesChangedGlobal(code.globals) && !isPlaceholder(fn))) {
    return { code };
  }
  const plan = isPlain
    ? planOf(fn, { entry: capture.entry, isValue: true }, capture)
    : exportOrClass(fn, capture, hasStatics);
  if (plan.captures === undefined && plan.code.usesProperty === undefined) valueBodies.set(fn, plan.code);
  return plan;
}

/**
 * Whether the static fields of a class are read like variables, because the program may have changed them.
 * A registered class goes with every task, which that would slow down, so it needs a changed setting.
 */
function readsStatics(type: AnyFunction, capture: Capture): boolean {
  const { name } = classWithPrototype(type.prototype) ?? {};
  if (name !== undefined && name !== nameInProgram(name)) {
    return hasProperties(type) && scopesNeed() === undefined;
  }
  if (name !== undefined) {
    return capture.isOfClasses && hasChangedSetting(type);
  }
  return capture.isAutomatic && hasProperties(type) && scopesNeed() === undefined;
}

function planOf(fn: AnyFunction, options: SourceOptions, capture: Capture): Plan { // hot: per function
  let search: ExportSearch | undefined;
  try {
    const draft = draftBody(fn, options);
    const variables = options.asClass === undefined ? outerVariablesOf(fn, draft) : undefined;
    const needsValues = options.asClass === undefined ? variables !== undefined : usesOuterValues(fn, draft);
    if (!needsValues) return { code: finishedBody(fn, draft, options) };
    search = hasGlobals(variables) ? {} : searchOnce(fn);
    if (search.body !== undefined) return { code: search.body };
    if (search.state?.isFinal) throw refuse(draft.name, search.state.why, search.state.whatToDo);
    capture.state ??= search.state;
    return variables === undefined ? planOfClass(fn, capture) : planWith(fn, variables, options, capture);
  } catch (error) {
    if (!(error instanceof FunctionSourceError)) throw error;
    const { body, obstacle, state } = search ?? findExport(fn);
    if (body !== undefined && !lacksReplacement(body, error)) return { code: body };
    if (state !== undefined) throw refuse(nameOf(fn), state.why, state.whatToDo, error);
    throw withLinesToWrite(error, { name: fn.name, text: textOf(fn), obstacle });
  }
}

/** Whether an error is about a replaced global, whose source is in the program, but not in a module's body. */
function lacksReplacement({ body }: NamedFunctionBody, error: Error): boolean {
  const replacement = replacements.get(error) as AnyFunction;
  return typeof replacement === "function" && isInProgram(replacement) &&
    !new TextDecoder().decode(body).includes(textOf(replacement));
}

/** A function with outer variables is planned at each `submit`, but searched for only at the first. */
function searchOnce(fn: AnyFunction): ExportSearch {
  const search = searches.get(fn) ?? findExport(fn);
  if (search.body === undefined) searches.set(fn, search);
  return search;
}

function planWith(
  fn: AnyFunction,
  variables: OuterVariables,
  given: SourceOptions,
  capture: Capture,
  others: readonly (readonly [string, unknown])[] = [],
): Plan {
  const options = { ...given, found: [...variables.keys()] };
  const code = finishedBody(fn, draftBody(fn, options), options);
  capture.isAutomatic = true;
  const values = valuesOf(
    fn,
    code,
    variables,
    capture.origins ??= { imports: new Map(), variables: new Map() },
  );
  return { code, captures: Object.fromEntries([...others, ...values]) };
}

/**
 * Whether a class has outer variables.
 *
 * @throws {FunctionSourceError} If it has some, and scopes can't be read.
 */
function usesOuterValues(fn: AnyFunction, draft: NamedFunctionBody): boolean {
  if (scopesNeed() !== undefined) return outerVariablesOf(fn, draft) !== undefined;
  // The scopes of a class lack a variable that only `extends` uses.
  const [, parent] = /^class\s*[\w$]*\s+extends\s+([\w$]+)\s*\{/.exec(textOf(fn)) ?? [];
  const hasOwnParent = THREAD_GLOBALS.has(parent ?? "") &&
    Reflect.get(globalThis, parent ?? "") !== Object.getPrototypeOf(fn);
  return hasOwnParent || draft.unknown?.length !== 0 || outerVariablesOf(fn, draft) !== undefined;
}

/** Plans a class with its outer variables, its parent and the current values of its static fields. */
function planOfClass(fn: AnyFunction, capture: Capture): Plan {
  if (Object.keys(fn.prototype).length > 0) throw refuseProperties(fn);
  const options = { entry: capture.entry, asClass: "bare" } as const;
  const parent: unknown = Object.getPrototypeOf(fn);
  // These names can't be those of variables.
  const parts = [["extends", parent === Function.prototype ? undefined : parent], ["static", {
    ...fn,
  }]] as const;
  return planWith(fn, outerVariablesOf(fn, draftBody(fn, options)) ?? new Map(), options, capture, parts);
}

/**
 * Prefers the export even for a self-contained class, so that it is the class that its module's code uses.
 */
function exportOrClass(fn: AnyFunction, capture: Capture, hasStatics: boolean): Plan {
  const { body, isExported, obstacle, state } = searchOnce(fn);
  if (body !== undefined) return { code: body };
  if (state !== undefined) throw refuse(nameOf(fn), state.why, state.whatToDo);
  if (isExported !== undefined) {
    throw refuse(nameOf(fn), `its module can't be used: ${obstacle}`, "move it to a module of its own");
  }
  if (!isClass(fn)) throw refuseProperties(fn);
  const options = { entry: capture.entry, asClass: "itself" } as const;
  const draft = draftBody(fn, options);
  if (hasStatics || usesOuterValues(fn, draft)) return planOfClass(fn, capture);
  const code = finishedBody(fn, draft, options);
  const parsed = parseFunction(textOf(fn));
  const declared = parsed && declaredStatics(parsed.node);
  if (declared !== undefined && hasProperties(fn, declared)) throw refuseProperties(fn);
  return { code };
}

/** Returns a body for a function or class that every thread has; undefined for any other. */
function globalBody(fn: AnyFunction): NamedFunctionBody | undefined {
  const { name } = fn;
  const owner = OWNERS.find((owner) =>
    (owner !== "globalThis" || THREAD_GLOBALS.has(name)) && Reflect.get(globalThis, owner)?.[name] === fn
  );
  if (owner === undefined) return undefined;
  const body = encodeMsgpack({ kind: "source", name, source: `() => ${owner}.${name}`, returns: "class" });
  return { hash: bodyHash(body), body, name };
}

/** Refuses a closure that other code could not use as it does locally. */
function checkNested(fn: AnyFunction): void {
  if (isClass(fn)) {
    throw refuse(
      nameOf(fn),
      "a class with outer variables can't be a value of another closure",
      "export the class from a module, and import it",
    );
  }
  if (hasProperties(fn)) throw refuseProperties(fn);
}

/**
 * Whether user code has assigned properties to a function or to its prototype.
 *
 * @param declared The properties that the function's source creates.
 */
function hasProperties(fn: AnyFunction, declared: readonly string[] = []): boolean {
  return Object.keys(fn).some((key) => !declared.includes(key)) || Object.keys(fn.prototype ?? {}).length > 0;
}

function refuseProperties(fn: AnyFunction): FunctionSourceError {
  return refuse(
    nameOf(fn),
    "it has properties, but only the source of a function is sent",
    "export it from a module, and import it",
  );
}
