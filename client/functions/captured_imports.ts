/**
 * Finds where the value of an outer variable comes from, so that workers can import what comes from a
 * package. The function's file shows that, also for modules whose exports can't be read synchronously.
 */

import { isModuleNamespaceObject } from "node:util/types";
import { PACKAGE } from "../../runtime/modules/package_files.ts";
import { isRange, packageName } from "../../runtime/modules/package_versions.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import { bodyHash, withFields } from "./body_hash.ts";
import { isOwnEntry } from "./program/call_sites.ts";
import { referenceTo } from "./exported_functions.ts";
import { refuse } from "./function_refusals.ts";
import { graphOfImport, type ModuleBody, moduleBody } from "./module_body.ts";
import {
  isVariable,
  type ModuleOutline,
  outlineOf,
  type Place,
  type Variable,
} from "./program/module_outline.ts";
import { findConfiguration } from "./program/package_configuration.ts";
import { adviceFor } from "./modules/package_versions.ts";
import { programFiles } from "./program/program_files.ts";
import { type ExternalPlace, externalPlaceOf, inside, makerOf, placeAt } from "./program/variable_uses.ts";
import { identifierOf, isCall, nodesIn } from "../../analysis/functions/ast_helpers.ts";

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

/** Where a value comes from. Both fields are absent for any other value. */
export interface Origin {
  /** The body that imports it, if it comes from a package. */
  readonly body?: ModuleBody;
  /** Otherwise, the top-level variable that holds it. */
  readonly variable?: Variable;
}

/** The function that uses a variable. */
interface User {
  readonly name: string;
  readonly text: string;
}

/** Maximum number of entries in `found`. */
const FOUND_MAX = 1000;
const found = new Map<string, Origin>();

/**
 * Returns where the value of a variable comes from.
 *
 * @throws {FunctionSourceError} If the program configures its package, or the version of that is unknown.
 */
export function originOf(fn: User, outer: OuterName, value: unknown): Origin {
  const isCode = typeof value === "function" || isModuleNamespaceObject(value);
  const key = `${outer.name} ${outer.member} ${isCode} ${outer.neighbours}\n${fn.text}`;
  let origin = found.get(key);
  if (origin === undefined) {
    const [first = {}, ...others] = placesOf(fn.text, outer).map(([file, place]) =>
      place === undefined ? {} : originAt(fn, outer, file, place, isCode)
    );
    const isClear = others.every(({ body, variable }) =>
      body?.hash === first.body?.hash && variable === first.variable
    );
    if (found.size >= FOUND_MAX) found.clear();
    found.set(key, origin = isClear ? first : {});
  }
  return origin;
}

/** Returns what the variable refers to, wherever the program has the source `text`. */
function placesOf(
  text: string,
  { name, start, member, neighbours }: OuterName,
): [ModuleOutline, Place | undefined][] {
  let homes = programFiles().filter((file) => file.offsetsOf(text).length > 0);
  if (homes.length > 1) {
    homes = homes.filter(({ source }) => (neighbours ?? []).every((one) => source.includes(one)));
  }
  return homes.flatMap((home) => {
    const file = outlineOf(home.url);
    if (file === undefined) return [];
    const places = neighbours !== undefined ? [file.named(name)] : home.offsetsOf(text).map((at) =>
      placeAt(
        file,
        nodesIn(file.program).find((node) => identifierOf(node) === name && node.start === at + start),
      )
    );
    return places.map((place): [ModuleOutline, Place | undefined] => [
      file,
      member === undefined ? place : place && inside(place, member),
    ]);
  });
}

function originAt(fn: User, outer: OuterName, file: ModuleOutline, place: Place, isCode: boolean): Origin {
  const variable = isVariable(place.root) && place.path.length === 0 ? place.root : undefined;
  const promisified = variable && promisifiedBy(variable);
  const external = promisified ?? externalPlaceOf(place);
  const imported = outer.neighbours && file.importOf(outer.name);
  // The program may have taken data from a package, such as the command line. That is copied like its own.
  const isImport = imported !== undefined && variable === undefined && external?.path.at(-1) !== "argv";
  if (external === undefined || !isPackage(external.root) || !(isCode || isImport)) {
    return variable ? { variable } : {};
  }

  // Import it through the user's module, which may configure it.
  const name = imported?.name ?? outer.member;
  const own = imported && name !== undefined && outlineOf(imported.url) &&
    referenceTo(imported.url, name).body;
  const uses = `it uses "${outer.name}" from "${external.root}"`;
  if (!own && isRange(external.root)) throw refuse(fn.name, uses, adviceFor(external.root));
  const loaded = own ? Object.keys(graphOfImport(imported.url)?.files ?? {}) : [];
  const configuration = findConfiguration([external.root], { loaded, text: fn.text });
  if (configuration !== undefined) {
    throw refuse(
      fn.name,
      `${uses}, which the program configures (${configuration}), and workers would import it unconfigured`,
      "configure it in a module other than the main one, and import it from there",
    );
  }
  return {
    body: own ? withFields(own, { is_value: true }) : importBody(external, promisified !== undefined),
  };
}

/** Returns `f` for a variable that is declared as `promisify(f)`, if that comes from another module. */
function promisifiedBy(variable: Variable): ExternalPlace | undefined {
  const maker = makerOf(variable);
  if (maker?.root !== "node:util" || maker.path.at(-1) !== "promisify") return undefined;
  const argument = placeAt(variable.file, isCall(variable.value) ? variable.value.arguments[0] : undefined);
  return argument && externalPlaceOf(argument);
}

function isPackage(url: string): boolean {
  return !url.startsWith("file:") || isOwnEntry(url);
}

function importBody(
  { root: url, path: [name = "*", ...members] }: ExternalPlace,
  promisify: boolean,
): ModuleBody {
  const rest = { members: members.length > 0 ? members : undefined, promisify: promisify || undefined };
  if (!isOwnEntry(url) && packageName(url) !== "jsr:@dask/distributed") {
    return withFields(moduleBody(url, name, graphOfImport(url)), { is_value: true, ...rest });
  }
  const path = isOwnEntry(url) ? url.slice(PACKAGE.href.length, -3) : url.split("/")[2] ?? "mod";
  const body = encodeMsgpack({ kind: "own", name, entry: path, export: name, ...rest });
  return { hash: bodyHash(body), body, name };
}

/** Returns the body that imports the value of a variable; undefined if workers would get another value. */
export function importOfVariable(variable: Variable): ModuleBody | undefined {
  const { file } = variable;
  const name = file.exportNames().find((name) => file.exported(name)?.root === variable);
  const body = name === undefined ? undefined : referenceTo(file.url, name).body;
  return body && withFields(body, { is_value: true });
}
