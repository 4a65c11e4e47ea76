/** Reads the outer variables of a function, and checks that a task can use copies of them. */

import { isModuleNamespaceObject } from "node:util/types";
import { isChangeOf } from "../../../analysis/functions/outer_uses.ts";
import { readScopes, type Scope, scopesNeed } from "../../../internal/v8/function_scopes.ts";
import { GLOBAL_OBJECTS, TASK_NAMES } from "../common/executor_global_names.ts";
import { placeIn, refusal, refuse, refuseFree, shown } from "../common/function_refusals.ts";
import { isAdded, isCache, isReplaced } from "./program_globals.ts";
import { findShadowed, isInProgram } from "./shadowed_names.ts";
import { type AnyFunction, type NamedFunctionBody, textOf } from "../bodies/source_body.ts";
import type { Hindrance } from "../state/rebuild_decisions.ts";
import { originOf, type OuterName, type User } from "./value_origins.ts";

/**
 * Number of functions with one source whose scopes are read only to see if they shadow a global. A function
 * literal in a loop is a new object each time, and a reading takes ten times as long as a `submit`. So for
 * later ones, the earlier readings and the program's files decide whether to look.
 */
const READINGS_MAX = 16;

/** What is known about the shadowing of globals by the functions with one source. */
interface Shadowing {
  readings: number;
  /** Whether a reading has found a variable with the name of a global. */
  wasSeen: boolean;
  /** The names that the program's files declare around this source; undefined before the search. */
  declared: readonly string[] | undefined;
}

const shadowing = new WeakMap<NamedFunctionBody, Shadowing>();

/** The outer variables that a function uses, each with the scope that has it and the offset of a use. */
export type OuterVariables = ReadonlyMap<string, { readonly scope: Scope; readonly start: number }>;

/** Where the objects among captured values come from. */
export interface Origins {
  /** Those that workers import or rebuild, with their bodies. */
  readonly imports: Map<unknown, NamedFunctionBody>;
  /** Why others are not rebuilt, by value, and by the name of their variable. */
  readonly hindrances: Map<unknown, Hindrance>;
  /** The variables that are copied. */
  readonly copies: (readonly [fn: AnyFunction, user: User, variable: OuterName, value: unknown])[];
}

/** The scope of the globals that the program has added. */
const GLOBALS: Scope = { isModule: false, variables: globalThis };

/** The objects that have some of the program's globals, and stand for the global object. */
export const globalHolders: WeakSet<object> = new WeakSet();

/** Whether some outer variables are globals, which a module lacks on a worker. */
export function hasGlobals(variables: OuterVariables | undefined): boolean {
  return variables?.entries().some(([name, { scope }]) =>
    scope === GLOBALS || (GLOBAL_OBJECTS.includes(name) && globalHolders.has(Object(scope.variables[name])))
  ) ?? false;
}

/**
 * Returns the outer variables of `fn`, with the globals that the program has added; undefined if it has none.
 *
 * @param draft The analysis of its source.
 * @throws {FunctionSourceError} If it has some that can't be read, or names a global that was replaced.
 */
// hot: per function
export function outerVariablesOf(fn: AnyFunction, draft: NamedFunctionBody): OuterVariables | undefined {
  const declared = declaredVariablesOf(fn, draft);
  if (draft.globals === undefined) return declared;
  const { names, properties } = draft.globals;
  const variables = new Map(declared);
  const checkOriginal = (name: string) => {
    if (isReplaced(name)) throw refuseReplaced(draft.name, name);
  };
  for (const name of names.filter((name) => !declared?.has(name))) {
    checkOriginal(name);
    if (isAdded(name)) variables.set(name, { scope: GLOBALS, start: 0 });
  }
  for (const [owner, key, isWritten] of properties.filter(([owner]) => !declared?.has(owner))) {
    checkOriginal(key);
    if (!isAdded(key) || (isWritten && isCache(key, textOf(fn)))) continue;
    const holder = { ...variables.get(owner)?.scope.variables[owner] ?? {}, [key]: GLOBALS.variables[key] };
    globalHolders.add(holder);
    variables.set(owner, { scope: { isModule: false, variables: { [owner]: holder } }, start: 0 });
  }
  return variables.size > 0 ? variables : undefined;
}

/** The replacement that each error of {@linkcode refuseReplaced} is about. */
export const replacements: WeakMap<Error, unknown> = new WeakMap();

function refuseReplaced(name: string, global: string): Error {
  const error = refuse(
    name,
    `it uses "${global}", which the program has replaced, and a worker has the original`,
    "keep the replacement in a variable of another name, and use that",
  );
  replacements.set(error, GLOBALS.variables[global]);
  return error;
}

function declaredVariablesOf(fn: AnyFunction, draft: NamedFunctionBody): OuterVariables | undefined {
  const { unknown = [], ambiguous = [] } = draft;
  if (unknown.length === 0 && ambiguous.length === 0) return undefined;
  let known = shadowing.get(draft);
  if (known === undefined) shadowing.set(draft, known = { readings: 0, wasSeen: false, declared: undefined });
  const mayLook = unknown.length > 0 || known.wasSeen || known.readings++ < READINGS_MAX;
  if (!mayLook && declaredAround(fn, draft, known).length === 0) return undefined;

  const scopes = readScopes(fn);
  const variables = new Map<string, { scope: Scope; start: number }>();
  const missing = [];
  for (const use of [...unknown, ...ambiguous]) {
    const { name, start } = use;
    const scope = scopes?.find(({ variables }) => Object.hasOwn(variables, name));
    if (unknown.includes(use)) {
      const home = scope ?? (scopes !== undefined && isAdded(name) ? GLOBALS : undefined);
      if (home === undefined || name === "arguments") missing.push(use);
      else variables.set(name, { scope: home, start });
    } else if (scopes === undefined) {
      if (declaredAround(fn, draft, known).includes(name)) missing.push(use);
    } else if (scope !== undefined) {
      const isOwn = TASK_NAMES.has(name)
        ? declaredAround(fn, draft, known).includes(name) && !isOfPackage(name, valueIn(scope, name, draft))
        : !isTheGlobal(name, valueIn(scope, name, draft));
      if (isOwn) variables.set(name, { scope, start });
      known.wasSeen ||= isOwn;
    }
  }
  if (missing.length === 0) return variables.size > 0 ? variables : undefined;
  const places = missing.map(({ name, start }) => placeIn(textOf(fn), name, start));
  throw refuseFree(draft.name, places, scopesNeed());
}

/** Whether a variable holds a package's function of the same name, as after a dynamic import. */
function isOfPackage(name: string, value: unknown): boolean {
  return typeof value === "function" && value.name === name && !isInProgram(value as AnyFunction);
}

function declaredAround(fn: AnyFunction, draft: NamedFunctionBody, known: Shadowing): readonly string[] {
  return known.declared ??= findShadowed(textOf(fn), draft.ambiguous ?? []).map(({ name }) => name);
}

function isTheGlobal(name: string, value: unknown): boolean {
  return value !== undefined && value === Reflect.get(globalThis, name);
}

function valueIn({ variables }: Scope, name: string, fn: NamedFunctionBody): unknown {
  try {
    return variables[name];
  } catch {
    throw refuse(fn.name, `it uses "${name}", which is not initialized yet`, "declare that variable earlier");
  }
}

/**
 * Returns the values of the variables that were found.
 *
 * @param code The body of `fn` that declares these variables.
 * @param origins Gets the origins of the values.
 * @throws {FunctionSourceError} If the function visibly changes one of the values.
 */
export function valuesOf(
  fn: AnyFunction,
  code: NamedFunctionBody,
  variables: OuterVariables,
  origins: Origins,
): [name: string, value: unknown][] {
  const text = textOf(fn);
  const user = { name: code.name, text };
  const { changes = [], reads } = code.uses ?? {};
  return Array.from(variables, ([name, { scope, start }]) => {
    const sent = (value: unknown, member?: string) => {
      const neighbours = scope.isModule ? Object.keys(scope.variables) : undefined;
      const outer = { name, start, neighbours, ...member !== undefined && { member } };
      const { body, hindrance } = originOf(user, outer, value);
      if (hindrance !== undefined) origins.hindrances.set(name, hindrance).set(value, hindrance);
      if (body === undefined) origins.copies.push([fn, user, outer, value]);
      // Only an object can be a link, so a new one stands for a primitive.
      const link = body === undefined || Object(value) === value ? value : {};
      if (body !== undefined) origins.imports.set(link, body);
      return link;
    };
    const isHolder = globalHolders.has(Object(valueIn(scope, name, code)));
    const value = isHolder || scope === GLOBALS
      ? valueIn(scope, name, code)
      : sent(valueIn(scope, name, code));
    if (origins.imports.has(value)) return [name, value];
    const change = changes.find((change) =>
      change.variable === name && (!isHolder || Object.hasOwn(value as object, change.path[0] ?? "")) &&
      isChangeOf(value, change)
    );
    if (change !== undefined) {
      const place = placeIn(text, name, change.start);
      throw refusal(
        `Cannot send function "${code.name}" to a worker: it changes ${
          shown(`"${name}"`, place)
        }, but each ` +
          "task has its own copy of that variable; return the new data instead, or change a copy that the " +
          "function makes",
        place,
      );
    }
    // Of the user's own module, send only what is used. Its functions are imported, and its data is copied.
    const { isWhole = true, properties = [] } = reads?.get(name) ?? {};
    const used = isWhole || !isModuleNamespaceObject(value)
      ? undefined
      : Array.from(properties, ([key]) => key);
    const exports = value as Readonly<Record<string, unknown>>;
    return [
      name,
      used === undefined ? value : Object.fromEntries(used.map((key) => [key, sent(exports[key], key)])),
    ];
  });
}
