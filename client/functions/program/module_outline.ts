/**
 * The top-level variables, imports and exports of the program's files, and what a name in one file refers to
 * in another.
 */

import type { AnyNode, Program } from "acorn";
import { namesInPattern } from "../../../analysis/functions/free_variables.ts";
import { isOwnEntry } from "./call_sites.ts";
import { type ProgramFile, programFile } from "./program_files.ts";
import { resolveInProgram } from "../modules/program_imports.ts";
import {
  type ClassNode,
  type FunctionNode,
  identifierOf,
  isClassNode,
  isFunctionNode,
  literalOf,
  type MaybeNode,
  specifierOf,
} from "../../../analysis/functions/ast_helpers.ts";

/** A top-level variable of one of the program's files. */
export interface Variable {
  readonly file: ModuleOutline;
  /** Its name; `default` for the expression after `export default`. */
  readonly name: string;
  /** The part of a statement that declares it. */
  readonly declaration: AnyNode;
  /** Its initial value, or the value from which a pattern takes it. */
  readonly value: AnyNode | undefined;
}

/**
 * What a chain of property names starts from: a variable, the namespace of one of the program's files, the
 * name of a global, or the URL of another module, such as `node:process`.
 */
export type Root = Variable | ModuleOutline | string;

/** A root, or a property of it at any depth. An empty name in `path` is one that the source does not show. */
export interface Place {
  readonly root: Root;
  readonly path: readonly string[];
}

/** The export `name` of the module `from`; its whole namespace if there is no name. */
type ImportSource = readonly [from: string, name?: string];

/** Whether a root is a variable. */
export function isVariable(root: Root | undefined): root is Variable {
  return typeof root === "object" && "declaration" in root;
}

/** Whether a node is a function or a class. */
export function isCode(node: MaybeNode): node is FunctionNode | ClassNode {
  return isFunctionNode(node) || isClassNode(node);
}

/** Whether a URL names a file with the user's code. */
export function isProgramFile(url: string): boolean {
  return url.startsWith("file:") && !/\/node_modules\/|\.(?:json|wasm|node)$/.test(url) && !isOwnEntry(url);
}

const outlines = new WeakMap<ProgramFile, ModuleOutline>();

/** Returns the outline of a file of the program; undefined if it can't be read or parsed. */
export function outlineOf(url: string): ModuleOutline | undefined {
  const file = isProgramFile(url) ? programFile(url) : undefined;
  if (file?.syntax === undefined) return undefined;
  if (!outlines.has(file)) outlines.set(file, new ModuleOutline(url, file.code, file.syntax));
  return outlines.get(file);
}

/** The top level of a file. */
export class ModuleOutline {
  readonly url: string;
  /** The JavaScript that `program` was parsed from. */
  readonly code: string;
  readonly program: Program;
  readonly variables: Map<string, Variable> = new Map();
  /** The top-level statements that declare nothing. */
  readonly statements: AnyNode[] = [];
  readonly #imports = new Map<string, ImportSource>();
  /** For each export: the local name, or the module that it comes from. */
  readonly #exports = new Map<string, string | ImportSource>();
  /** The modules after `export * from`. */
  readonly #stars: string[] = [];

  constructor(url: string, code: string, program: Program) {
    this.url = url;
    this.code = code;
    this.program = program;
    for (const statement of program.body) this.#read(statement);
  }

  #read(statement: AnyNode): void {
    const from = nameIn(specifierOf(statement));
    switch (statement.type) {
      case "ImportDeclaration":
        if (statement.attributes.some(({ value }) => nameIn(value) !== "json")) return;
        for (const one of statement.specifiers) {
          const name = one.type === "ImportSpecifier" ? nameIn(one.imported) : "default";
          this.#imports.set(one.local.name, one.type === "ImportNamespaceSpecifier" ? [from] : [from, name]);
        }
        return;
      case "ExportAllDeclaration":
        if (statement.exported) this.#exports.set(nameIn(statement.exported), [from]);
        else this.#stars.push(from);
        return;
      case "ExportNamedDeclaration": {
        const { declaration, specifiers, source } = statement;
        for (const name of declaration ? this.#declare(declaration) : []) this.#exports.set(name, name);
        for (const { local, exported } of specifiers) {
          this.#exports.set(nameIn(exported), source ? [from, nameIn(local)] : nameIn(local));
        }
        return;
      }
      case "ExportDefaultDeclaration": {
        const value = statement.declaration;
        const [name = this.#add("default", value, value)] = this.#declare(value);
        return void this.#exports.set("default", value.type === "Identifier" ? value.name : name);
      }
      default:
        if (this.#declare(statement).length === 0) this.statements.push(statement);
    }
  }

  /** Adds the variables that a statement declares, and returns their names. */
  #declare(statement: AnyNode): string[] {
    if (statement.type === "VariableDeclaration") {
      return statement.declarations.flatMap((part) =>
        Array.from(namesInPattern(part.id), (name) => this.#add(name, part, part.init ?? undefined))
      );
    }
    const isDeclaration = statement.type === "FunctionDeclaration" || statement.type === "ClassDeclaration";
    return isDeclaration && statement.id ? [this.#add(statement.id.name, statement, statement)] : [];
  }

  #add(name: string, declaration: AnyNode, value: AnyNode | undefined): string {
    this.variables.set(name, { file: this, name, declaration, value });
    return name;
  }

  /** Returns what a top-level name refers to. */
  named(name: string, seen: Set<string> = new Set()): Place | undefined {
    const [variable, source] = [this.variables.get(name), this.#imports.get(name)];
    return variable === undefined ? source && this.importedFrom(source, seen) : { root: variable, path: [] };
  }

  /** Returns the module and the export that a top-level name is imported from; no name for a namespace. */
  importOf(local: string): { readonly url: string; readonly name: string | undefined } | undefined {
    const [from, name] = this.#imports.get(local) ?? [];
    const url = from && resolvedIn(this.url, from);
    return url ? { url, name } : undefined;
  }

  /** Returns what an export refers to. */
  exported(name: string, seen: Set<string> = new Set()): Place | undefined {
    if (seen.has(`${this.url} ${name}`)) return undefined; // a cycle of re-exports
    seen.add(`${this.url} ${name}`);
    const own = this.#exports.get(name);
    if (own !== undefined) {
      return typeof own === "string" ? this.named(own, seen) : this.importedFrom(own, seen);
    }
    const places = this.#stars.flatMap((from) => this.importedFrom([from, name], seen) ?? []);
    return places.find(({ root }) => typeof root !== "string") ?? places[0];
  }

  /** Returns the names of the exports. */
  exportNames(seen: Set<ModuleOutline> = new Set()): string[] {
    if (seen.has(this)) return [];
    seen.add(this);
    const others = this.#stars.flatMap((from) => this.#outlineOf(from)?.exportNames(seen) ?? []);
    return [...this.#exports.keys(), ...others];
  }

  /** Returns what this file gets from a module. */
  importedFrom([from, name]: ImportSource, seen: Set<string> = new Set()): Place | undefined {
    const file = this.#outlineOf(from);
    if (file === undefined) {
      return { root: resolvedIn(this.url, from) ?? "", path: name === undefined ? [] : [name] };
    }
    return name === undefined ? { root: file, path: [] } : file.exported(name, seen);
  }

  #outlineOf(specifier: string): ModuleOutline | undefined {
    const url = resolvedIn(this.url, specifier);
    return url === undefined ? undefined : outlineOf(url);
  }
}

const resolved = new Map<string, string | undefined>();

/** Like {@linkcode resolveInProgram}, which reads files, but only once for each specifier of a file. */
export function resolvedIn(file: string, specifier: string): string | undefined {
  const key = `${file} ${specifier}`;
  if (!resolved.has(key)) resolved.set(key, resolveInProgram(specifier, file));
  return resolved.get(key);
}

/** Returns the name in an identifier or a string literal. */
function nameIn(node: MaybeNode): string {
  return identifierOf(node) ?? String(literalOf(node));
}
