/**
 * Decides how a function or class is sent. A self-contained one is sent as its source. Workers rebuild an
 * export from its module if the rule for state allows that (`state/state_rule.ts`). Any other is sent as its
 * source with the values of its outer variables, or else is rebuilt from its file, or else is refused.
 *
 * Unlike a task's function, one that other code uses as a value must also keep its properties, and a class
 * must stay a class.
 */

import { runtime } from "../../internal/js_runtime_compat.ts";
import { scopesNeed } from "../../internal/v8/function_scopes.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { bodyHash } from "./common/body_hash.ts";
import type { Later } from "./program/call_sites.ts";
import { findReplacedMethod, hasStatics } from "./bodies/changed_classes.ts";
import { globalOwnerOf, THREAD_GLOBALS } from "./common/executor_global_names.ts";
import { withLabel } from "./common/function_labels.ts";
import { freeNamesOf, FunctionSourceError, refuse } from "./common/function_refusals.ts";
import { bodies, type Closure, closures, isPlaceholder, refusals } from "./bodies/known_bodies.ts";
import {
  hasGlobals,
  type Origins,
  type OuterVariables,
  outerVariablesOf,
  replacements,
  valuesOf,
} from "./variables/outer_variables.ts";
import { usesChangedGlobal } from "./variables/program_globals.ts";
import { isInProgram } from "./variables/shadowed_names.ts";
import type { Hindrance, Rebuilding } from "./state/rebuild_decisions.ts";
import { rebuiltBody } from "./bodies/rebuilt_bodies.ts";
import { withLinesToWrite } from "./common/refusal_advice.ts";
import {
  type AnyFunction,
  checkProperties,
  draftBody,
  finishedBody,
  isClass,
  isGenerator,
  type NamedFunctionBody,
  nameOf,
  type SourceOptions,
  textOf,
} from "./bodies/source_body.ts";
import type { Recipe } from "./state/state_rule.ts";
import { isCopyable } from "./variables/uncapturable_values.ts";
import {
  exportOf,
  rebuildingOfExport,
  rebuildingOfSource,
  refuseHindered,
} from "./variables/value_origins.ts";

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
  /** The objects of which all properties are sent to every function that uses them. */
  readonly whole: Set<object> = new Set();
  /** Where the values that were read come from. */
  origins: Origins | undefined = undefined;
  /** Why a function that a module exports is sent with its values instead, if one is. */
  hindrance: Hindrance | undefined = undefined;

  constructor(entry: AnyFunction, later?: Later) {
    this.entry = entry;
    this.later = later;
  }
}

/** The bodies of functions and classes that were used as values, and need no values themselves. */
const valueBodies = new WeakMap<AnyFunction, NamedFunctionBody>();

/**
 * Returns the body of a function that needs no plan; undefined for any other.
 *
 * @param isForOneTask See `functionBody`.
 * @throws {FunctionSourceError} If it is known that the function can't be sent.
 */
// hot: per task
export function knownBody(fn: AnyFunction, isForOneTask = false): NamedFunctionBody | undefined {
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
    if (isClass(fn) && hasStatics(fn)) return planOfCopy(fn, capture, given, explicit);
    if (variables !== undefined) return planWith(fn, variables, options, capture, explicit);
    const code = finishedBody(fn, draft, options);
    return explicit.length === 0 ? { code } : { code, captures: Object.fromEntries(explicit) };
  } catch (error) {
    if (!(error instanceof FunctionSourceError)) throw error;
    throw withLinesToWrite(error, { name: fn.name, text: textOf(fn), isInProgram: isInProgram(fn), given });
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
  const isPlain = !isClass(fn) && !hasProperties(fn);
  const mayDiffer = isClass(fn) && findReplacedMethod(fn, textOf(fn)) !== undefined;
  const code = (isPlain ? knownBody(fn) : undefined) ?? (capture.isAutomatic ? globalBody(fn) : undefined) ??
    (mayDiffer ? undefined : valueBodies.get(fn));
  if (code !== undefined && !(code.globals && usesChangedGlobal(code.globals) && !isPlaceholder(fn))) {
    return { code };
  }
  const plan = planOf(fn, {
    entry: capture.entry,
    ...isClass(fn) ? { asClass: "itself" } : { isValue: true },
  }, capture);
  if (plan.captures === undefined && plan.code.usesProperty === undefined) valueBodies.set(fn, plan.code);
  return plan;
}

function planOf(fn: AnyFunction, options: SourceOptions, capture: Capture): Plan { // hot: per function
  try {
    return options.asClass === undefined
      ? planOfFunction(fn, options, capture)
      : planOfClass(fn, options, capture);
  } catch (error) {
    if (!(error instanceof FunctionSourceError)) throw error;
    const { found } = exportOf(fn, true);
    const { recipe, hindrance } = (found ? rebuildingOfExport(found) : rebuildingOfSource(fn)) ?? {};
    const code = recipe && rebuiltFunction(fn, recipe, options.entry);
    if (code !== undefined && !lacksReplacement(code, error)) return { code };
    throw explained(error, fn, hindrance);
  }
}

/**
 * Returns the error for a function that can be neither copied nor rebuilt, with the reason that helps most.
 */
function explained(error: FunctionSourceError, fn: AnyFunction, hindrance: Hindrance | undefined): Error {
  const { found, obstacle } = exportOf(fn);
  const refused = { name: fn.name, text: textOf(fn), isInProgram: isInProgram(fn), obstacle };
  // That a function has parameters around it is no news: they are why it had to be copied.
  if (hindrance === undefined || hindrance.reason === "local") return withLinesToWrite(error, refused);
  const { reason = "", why } = hindrance;
  if (freeNamesOf(error) !== undefined && /^(?:varying|effect|program changes|compared)$/.test(reason)) {
    // The values could be copied, if they could be read.
    if (found === undefined) return withLinesToWrite(error, { ...refused, obstacle: why });
    const flag = runtime.name === "Deno" ? "--allow-sys" : "--allow-inspector";
    const whatToDo = scopesNeed() === "permission" ? `run the program with ${flag}` : hindrance.whatToDo;
    return refuseHindered(nameOf(fn), { ...hindrance, whatToDo }, error);
  }
  const isAboutOther = freeNamesOf(error) === undefined && error.variable !== hindrance.variable;
  return found === undefined && isAboutOther ? error : refuseHindered(nameOf(fn), hindrance, error);
}

function rebuiltFunction(fn: AnyFunction, recipe: Recipe, entry: AnyFunction): NamedFunctionBody {
  return withLabel(rebuiltBody(recipe, nameOf(fn)), entry);
}

/**
 * Returns a body that rebuilds a function, together with all that it uses.
 *
 * @throws {FunctionSourceError} If the rule for state does not allow that.
 */
export function bodyToRebuild(fn: AnyFunction, variable: string, entry: AnyFunction): NamedFunctionBody {
  const { recipe } = rebuildingOfSource(fn) ?? {};
  if (recipe !== undefined) return rebuiltFunction(fn, recipe, entry);
  throw refuse(
    nameOf(fn),
    `it uses "${variable}", which tasks assign to`,
    "use that only in top-level functions",
  );
}

/** Returns the plan of an export that workers can rebuild. For any other export, notes why they can't. */
function planOfExport(fn: AnyFunction, { entry }: SourceOptions, capture: Capture): Plan | undefined {
  const { found } = exportOf(fn);
  const { recipe, hindrance }: Partial<Rebuilding> = found ? rebuildingOfExport(found) : {};
  capture.hindrance ??= hindrance;
  return recipe && { code: rebuiltFunction(fn, recipe, entry) };
}

// hot: per function
function planOfFunction(fn: AnyFunction, options: SourceOptions, capture: Capture): Plan {
  if (options.isValue && hasProperties(fn)) throw refuseProperties(fn);
  const draft = draftBody(fn, options);
  const variables = outerVariablesOf(fn, draft);
  if (variables === undefined) return { code: finishedBody(fn, draft, options) };
  const imported = hasGlobals(variables) ? undefined : planOfExport(fn, options, capture);
  return imported ?? planWith(fn, variables, options, capture);
}

function planOfClass(fn: AnyFunction, options: SourceOptions, capture: Capture): Plan {
  const isValue = options.asClass === "itself";
  // Even a self-contained class is imported as a value, so that it is the class that its module's code uses.
  const imported = isValue ? planOfExport(fn, options, capture) : undefined;
  if (imported !== undefined) return imported;
  const { obstacle, isLikely } = isValue ? exportOf(fn) : {};
  if (isLikely) {
    throw refuse(nameOf(fn), `its module can't be used: ${obstacle}`, "move it to a module of its own");
  }
  if (Object.keys(fn.prototype).length > 0) throw refuseProperties(fn);
  const draft = draftBody(fn, options);
  const isSelfContained = !usesOuterValues(fn, draft);
  if (isSelfContained && !hasStatics(fn)) return { code: finishedBody(fn, draft, options) };
  const exported = isValue ? undefined : planOfExport(fn, options, capture);
  if (exported !== undefined) return exported;
  const { recipe } = (hasStatics(fn) && rebuildingOfSource(fn)) || {};
  if (recipe?.configuration.length === 0 && isSelfContained) {
    return { code: finishedBody(fn, draft, options) };
  }
  if (recipe !== undefined && (recipe.hasCache || !isCopyable({ ...fn }))) {
    return { code: rebuiltFunction(fn, recipe, options.entry) };
  }
  return planOfCopy(fn, capture);
}

/**
 * Whether an error is about a replaced global, whose source is in the program, but not in a module's body.
 */
function lacksReplacement({ body }: NamedFunctionBody, error: Error): boolean {
  const replacement = replacements.get(error) as AnyFunction;
  return typeof replacement === "function" && isInProgram(replacement) &&
    !new TextDecoder().decode(body).includes(textOf(replacement));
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
    capture.origins ??= { imports: new Map(), hindrances: new Map(), copies: [] },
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
function planOfCopy(
  fn: AnyFunction,
  capture: Capture,
  given: readonly string[] = [],
  explicit: readonly (readonly [string, unknown])[] = [],
): Plan {
  const options = { entry: capture.entry, given, asClass: "bare" } as const;
  const parent: unknown = Object.getPrototypeOf(fn);
  // These names can't be those of variables.
  const parts = [
    ["extends", parent === Function.prototype ? undefined : parent],
    ["static", {
      ...fn,
    }],
  ] as const;
  return planWith(fn, outerVariablesOf(fn, draftBody(fn, options)) ?? new Map(), options, capture, [
    ...explicit,
    ...parts,
  ]);
}

/** Returns a body for a function or class that every thread has; undefined for any other. */
function globalBody(fn: AnyFunction): NamedFunctionBody | undefined {
  const { name } = fn;
  const owner = globalOwnerOf(fn);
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

/** Whether user code has assigned properties to a function or to its prototype. */
function hasProperties(fn: AnyFunction): boolean {
  return Object.keys(fn).length > 0 || Object.keys(fn.prototype ?? {}).length > 0;
}

function refuseProperties(fn: AnyFunction): FunctionSourceError {
  return refuse(
    nameOf(fn),
    "it has properties, but only the source of a function is sent",
    "export it from a module, and import it",
  );
}
