/**
 * Finds the declarations of functions and outer variables in the program's files, and decides which of them
 * workers rebuild. A value that a copy can stand for is copied, which saves workers the loading of a module.
 */

import { isModuleNamespaceObject } from "node:util/types";
import { reassignedIn } from "../../../analysis/functions/assignment_targets.ts";
import { identifierOf, idOf, isCall, nameOf, nodesIn } from "../../../analysis/functions/ast_helpers.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { isRange } from "../../../runtime/modules/package_versions.ts";
import { hasStatics } from "../bodies/changed_classes.ts";
import { type ExportSearch, findExport, noteErrorClassesOf } from "./exported_functions.ts";
import { FunctionSourceError, refusal, refuse } from "../common/function_refusals.ts";
import { adviceFor } from "../modules/package_versions.ts";
import { isOwnEntry } from "../../../runtime/modules/package_files.ts";
import {
  isCode,
  isExternal,
  isVariable,
  ModuleOutline,
  outlineOf,
  type Referent,
  type Site,
  type Variable,
} from "../program/module_outline.ts";
import { programFiles } from "../program/program_files.ts";
import { filesOf, type Hindrance, type Rebuilding, rebuildingOf } from "../state/rebuild_decisions.ts";
import { rebuiltBody } from "../bodies/rebuilt_bodies.ts";
import { type AnyFunction, type NamedFunctionBody, textOf } from "../bodies/source_body.ts";
import { isCopyable } from "./uncapturable_values.ts";

/** An outer variable of a function. */
export interface OuterName {
  readonly name: string;
  /** Offset of a use in the function's source. */
  readonly start: number;
  /** The export that is meant, if the variable is the namespace of one of the program's modules. */
  readonly member?: string;
  /**
   * If it is at the top level: all variables there that functions use. They tell equal functions' files
   * apart.
   */
  readonly neighbours: readonly string[] | undefined;
}

/** The function that uses a variable. */
export interface User {
  readonly name: string;
  readonly text: string;
}

/** How an outer variable gets to a worker. It is copied unless there is a `body`. */
export interface Origin {
  /** The body that rebuilds or imports it. */
  readonly body?: NamedFunctionBody;
  /** Why it is not rebuilt, for the case that it can't be copied either. */
  readonly hindrance?: Hindrance | undefined;
}

/** A declaration, and the function that uses it. */
interface Use {
  readonly referent: Referent;
  readonly user: Site;
}

/** Maximum number of entries in each table by source. */
const FOUND_MAX = 1000;
const origins = new Map<string, Origin>();
const uses = new Map<string, Use | undefined>();
const byText = new Map<string, Rebuilding | undefined>();
const searches = new WeakMap<AnyFunction, ExportSearch>();

function remembered<T>(table: Map<string, T>, key: string, compute: () => T): T { // hot: per variable
  if (table.has(key)) return table.get(key) as T;
  const value = compute();
  if (table.size >= FOUND_MAX) table.clear();
  table.set(key, value);
  return value;
}

/** Returns the functions and classes in the program's files that have this source. */
function sitesOf(text: string): Site[] {
  return programFiles().flatMap((home) => {
    const ends = home.offsetsOf(text).map((at) => at + text.length);
    const file = ends.length > 0 ? outlineOf(home.url) : undefined;
    if (file === undefined) return [];
    // The node of a method begins after its name.
    const nodes = nodesIn(file.program).filter(isCode);
    return ends.flatMap((end) => {
      const node = nodes.find((one) => one.end === end && one.start >= end - text.length);
      const isWhole = node !== undefined &&
        (node.start === end - text.length || node.type === "FunctionExpression");
      return isWhole ? { file, node } : [];
    });
  });
}

/** Returns what an outer variable refers to, if that is the same wherever the program has the function. */
function useOf({ text }: User, { name, start, member, neighbours }: OuterName): Use | undefined {
  return remembered(uses, `${name} ${member} ${neighbours}\n${text}`, () => {
    const all = sitesOf(text);
    const sites = all.filter(({ file }) =>
      all.length === 1 || (neighbours ?? []).every((one) => file.code.includes(one))
    );
    const found = sites.flatMap((user) => {
      const { file, node } = user;
      const offset = node.end - text.length + start;
      const binding = file.bindingOf(
        nodesIn(node).find((one) => one.start === offset && identifierOf(one) === name) ?? node,
      );
      if (binding?.isTopLevel !== (neighbours !== undefined)) return [];
      const whole = file.referentOf(binding);
      const referent = member === undefined
        ? whole
        : whole instanceof ModuleOutline
        ? whole.exported(member)
        : undefined;
      return [referent && { referent, user }];
    });
    const [first] = found;
    const keyOf = (use: Use | undefined) =>
      isExternal(use?.referent) ? JSON.stringify(use.referent) : use?.referent;
    return found.every((other) => keyOf(other) === keyOf(first)) ? first : undefined;
  });
}

/** Returns the declaration of an outer variable, if the program's files show it. */
export function variableOf(fn: User, outer: OuterName): Variable | undefined {
  const { referent } = useOf(fn, outer) ?? {};
  return isVariable(referent) ? referent : undefined;
}

/**
 * Decides how an outer variable is sent.
 *
 * @throws {FunctionSourceError} If it can be neither rebuilt nor copied, as far as its declaration shows.
 */
export function originOf(fn: User, outer: OuterName, value: unknown): Origin { // hot: per variable
  const isPrimitive = Object(value) !== value && typeof value !== "symbol";
  if (isPrimitive && (outer.neighbours === undefined || !mayReadEnvironment())) return COPIED;
  const key = `${outer.name} ${outer.member} ${typeof value} ${outer.neighbours}\n${fn.text}`;
  return remembered(origins, key, () => {
    const use = useOf(fn, outer);
    return use === undefined ? COPIED : decide(fn, outer.name, use, value);
  });
}

const COPIED: Origin = {};

let hasEnvironment: boolean | undefined;

/** Whether a module may have a value from the environment. This saves most programs parsing. */
function mayReadEnvironment(): boolean {
  return hasEnvironment ??= programFiles().some(({ url, source }) =>
    url !== runtime.mainModule && /\benv\b/.test(source)
  );
}

function decide(fn: User, name: string, { referent, user }: Use, value: unknown): Origin {
  if (referent instanceof ModuleOutline || (isVariable(referent) && isCode(referent.value))) return COPIED;
  // Data that the program has computed is no cache, and to analyse its origin may take all of the program.
  if (isVariable(referent) && !/^(?:Object|Array|New)Expression$/.test(referent.value?.type ?? "")) {
    const mayBeSecret = referent.file.url !== runtime.mainModule && mayReadEnvironment() &&
      referent.file.variables.get(referent.name) === referent;
    if (!mayBeSecret && isCopyable(value, "data")) return COPIED;
  }
  if (isExternal(referent)) {
    const { url, path } = referent;
    // The program may have taken data from a package, such as the command line. That is copied like its own.
    const isLocal = url.startsWith("file:") && !isOwnEntry(url);
    if (Object(value) !== value || path.at(-1) === "argv" || isLocal) return COPIED;
    if (isRange(url)) throw refuse(fn.name, `it uses "${name}" from "${url}"`, adviceFor(url));
  }
  const { recipe, hindrance, isFromEnvironment } = rebuildingOf(referent, user);
  const isModule = isExternal(referent) && (typeof value === "function" || isModuleNamespaceObject(value));
  if (recipe === undefined) {
    if (isFromEnvironment || isModule) throw refuseHindered(fn.name, hindrance as Hindrance);
    const { reason, variable } = hindrance as Hindrance;
    if (reason === "too large") return COPIED;
    const isFromInput = (reason === "effect" || reason === "varying") && variable !== name;
    const whatToDo = `create "${name}" inside the function, which then gets a copy of "${variable}"`;
    return { hindrance: isFromInput ? { ...hindrance as Hindrance, whatToDo } : hindrance };
  }
  if (isVariable(referent) && recipe.assigned.has(referent)) {
    // A link has only the value of the variable. So the function is rebuilt with it, if that is possible.
    throw refuse(fn.name, `it uses "${name}", which tasks assign to`, "use that only in top-level functions");
  }
  const isRebuilt = isExternal(referent) || isFromEnvironment || recipe.hasCache || !isCopyable(value);
  return isRebuilt ? { body: rebuiltBody(recipe) } : COPIED;
}

/** Returns the error for a function that can be neither rebuilt nor copied. */
export function refuseHindered(name: string, hindrance: Hindrance, cause?: unknown): Error {
  const { why, whatToDo, variable } = hindrance;
  return refusal(
    `Cannot send function "${name}" to a worker: ${why}; ${whatToDo}`,
    variable === undefined
      ? undefined
      : { name: variable, line: cause instanceof FunctionSourceError ? cause.line : 0, text: "" },
    cause === undefined ? undefined : { cause },
  );
}

/** Searches for the export that is `fn`, once. */
export function exportOf(fn: AnyFunction, isAgain = false): ExportSearch { // hot: per closure
  const known = searches.get(fn);
  if (known !== undefined && (known.found !== undefined || !isAgain)) return known;
  if (!isAgain && isSubmittedLiteral(textOf(fn))) return {};
  return searches.set(fn, findExport(fn)).get(fn) as ExportSearch;
}

/** Number of searches for functions with one source, after which it pays to parse the files that have it. */
const SEARCHES_MAX = 16;
const literals = new Map<string, { searches: number; isSubmitted: boolean }>();

/** Whether the program has a source only as in `submit(() => i)`. No module exports such a function. */
function isSubmittedLiteral(text: string): boolean { // hot: per closure
  const known = remembered(literals, text, () => ({ searches: 0, isSubmitted: false }));
  if (known.searches++ === SEARCHES_MAX) {
    const calls = sitesOf(text).map(({ file, node }) => file.parentOf(node));
    known.isSubmitted = calls.length > 0 &&
      calls.every((call) => isCall(call) && nameOf(call.callee) === "submit");
  }
  return known.isSubmitted;
}

/** Applies the rule to the export of a module. */
export function rebuildingOfExport({ url, name }: { url: string; name: string }): Rebuilding {
  const referent = outlineOf(url)?.exported(name);
  const isOwn = isVariable(referent) || isExternal(referent);
  const rebuilding = rebuildingOf(isOwn ? referent : { url, path: [name] });
  if (rebuilding.recipe !== undefined) noteErrorClassesOf(filesOf(rebuilding.recipe));
  return rebuilding;
}

/** Applies the rule to a function that no module exports; undefined unless its source identifies it. */
export function rebuildingOfSource(fn: AnyFunction): Rebuilding | undefined {
  // Without its variable, the source does not show who sets the properties of a function.
  const needsVariable = hasStatics(fn);
  return remembered(byText, `${needsVariable} ${textOf(fn)}`, () => {
    const sites = sitesOf(textOf(fn));
    if (sites.some(({ file, node }) => file.textOf(node) !== textOf(fn))) return undefined; // a method
    if (needsVariable && sites.some((site) => variableWith(site) === undefined)) return undefined;
    const [first, ...others] = sites.map((site) => rebuildingOf(variableWith(site) ?? site));
    const needs = ({ recipe }: Rebuilding) =>
      recipe && [...recipe.reach.files.keys(), ...recipe.reach.statements.map(({ node }) => node)];
    const isSame = (other: Rebuilding) =>
      first !== undefined && needs(other)?.length === needs(first)?.length &&
      needs(other)?.every((one, i) => one === needs(first)?.[i]);
    return first?.recipe === undefined || others.every(isSame) ? first : undefined;
  });
}

/** Returns the variable that always holds a function. */
function variableWith({ file, node }: Site): Variable | undefined {
  const parent = file.parentOf(node);
  const holder = parent?.type === "VariableDeclarator" ? parent : node;
  const binding = file.bindingOf(idOf(holder) ?? node);
  const variable = binding && file.referentOf(binding);
  if (!isVariable(variable) || variable.value !== node) return undefined;
  return reassignedIn(file.program).some((target) => file.bindingOf(target) === binding)
    ? undefined
    : variable;
}
