/**
 * The top-level variables, imports and exports of the program's files, and what a name in one file refers to
 * in another.
 */

import type { AnyNode, Program } from "acorn";
import { type Binding, namesInPattern, resolveBindings } from "../../../analysis/functions/free_variables.ts";
import { isOwnEntry } from "../../../runtime/modules/package_files.ts";
import { type ProgramFile, programFile } from "./program_files.ts";
import { resolveInProgram } from "../modules/program_imports.ts";
import {
  childrenOf,
  type ClassNode,
  type FunctionNode,
  identifierOf,
  isClassNode,
  isFunctionNode,
  literalOf,
  type MaybeNode,
  nodesIn,
  specifierOf,
} from "../../../analysis/functions/ast_helpers.ts";

/** A node in one of the program's files. */
export interface Site {
  readonly file: ModuleOutline;
  readonly node: AnyNode;
}

/** A variable that a statement of a file or of a block declares. `node` is that statement. */
export interface Variable extends Site {
  /** Its name; `default` for the expression after `export default`. */
  readonly name: string;
  /** Its initial value, unless it has none or a pattern declares it. */
  readonly value: AnyNode | undefined;
}

/** An export of a module that is not among the program's files, such as a package, or a property of that. */
export interface External {
  readonly url: string;
  /** The name of the export, then those of the properties; empty for the module's namespace. */
  readonly path: readonly string[];
}

/** What a name refers to. An outline stands for the namespace of its file. */
export type Referent = Variable | ModuleOutline | External;

/** The export `name` of the module `from`; its whole namespace if there is no name. */
export type ImportSource = readonly [from: string, name?: string];

/** Whether a name refers to a variable. */
export function isVariable(referent: Referent | undefined): referent is Variable {
  return referent !== undefined && "node" in referent;
}

/** Whether a name refers to something outside the program's files. */
export function isExternal(referent: object | undefined): referent is External {
  return referent !== undefined && "path" in referent;
}

/** Whether a node is a function or a class. */
export function isCode(node: MaybeNode): node is FunctionNode | ClassNode {
  return isFunctionNode(node) || isClassNode(node);
}

/** Whether a URL names an ES module with the user's code. */
export function isProgramFile(url: string): boolean {
  return url.startsWith("file:") && !/\/node_modules\/|\.(?:json|wasm|node|c[jt]s)$/.test(url) &&
    !isOwnEntry(url);
}

const outlines = new WeakMap<ProgramFile, ModuleOutline>();

/** Returns the outline of a file of the program; undefined if it can't be read or parsed. */
export function outlineOf(url: string): ModuleOutline | undefined {
  const file = isProgramFile(url) ? programFile(url) : undefined;
  if (file?.syntax === undefined || isCommonJs(file.syntax, file.source)) return undefined;
  if (!outlines.has(file)) outlines.set(file, new ModuleOutline(url, file.code, file.syntax));
  return outlines.get(file);
}

/** Whether a file exports by assignments. It is then treated like a package. */
function isCommonJs({ body }: Program, source: string): boolean {
  return /\bexports\b/.test(source) && !body.some(({ type }) => /^(?:Import|Export)/.test(type));
}

/** The declarations of a file. */
export class ModuleOutline {
  readonly url: string;
  /** The JavaScript that `program` was parsed from. */
  readonly code: string;
  readonly program: Program;
  /** The top-level variables. */
  readonly variables: Map<string, Variable> = new Map();
  /** Where each imported name comes from. */
  readonly imports: Map<string, ImportSource> = new Map();
  /** The modules after `export * from`. */
  readonly stars: string[] = [];
  /** For each export: the local name, or the module that it comes from. */
  readonly #exports = new Map<string, string | ImportSource>();
  #bindings: ReadonlyMap<AnyNode, Binding> | undefined = undefined;
  #parents: Map<AnyNode, AnyNode> | undefined = undefined;
  readonly #declared = new Map<AnyNode, readonly Variable[]>();
  readonly #locals = new Map<Binding, Variable | undefined>();

  constructor(url: string, code: string, program: Program) {
    this.url = url;
    this.code = code;
    this.program = program;
    for (const statement of program.body) this.#read(statement);
  }

  #read(statement: AnyNode): void {
    const from = nameIn(specifierOf(statement));
    const declared = this.declaredBy(statement);
    for (const variable of declared) this.variables.set(variable.name, variable);
    switch (statement.type) {
      case "ImportDeclaration":
        for (const one of statement.specifiers) {
          const name = one.type === "ImportSpecifier" ? nameIn(one.imported) : "default";
          this.imports.set(one.local.name, one.type === "ImportNamespaceSpecifier" ? [from] : [from, name]);
        }
        return;
      case "ExportAllDeclaration":
        if (statement.exported) this.#exports.set(nameIn(statement.exported), [from]);
        else this.stars.push(from);
        return;
      case "ExportNamedDeclaration":
        for (const { name } of declared) this.#exports.set(name, name);
        for (const { local, exported } of statement.specifiers) {
          this.#exports.set(nameIn(exported), statement.source ? [from, nameIn(local)] : nameIn(local));
        }
        return;
      case "ExportDefaultDeclaration":
        this.#exports.set("default", declared[0]?.name ?? nameIn(statement.declaration));
    }
  }

  /** Returns the variables that a statement declares. */
  declaredBy(node: AnyNode): readonly Variable[] {
    if (!this.#declared.has(node)) this.#declared.set(node, this.#variablesOf(node));
    return this.#declared.get(node) as readonly Variable[];
  }

  #variablesOf(node: AnyNode): Variable[] {
    const inner = "declaration" in node ? node.declaration : node;
    if (inner?.type === "VariableDeclaration") {
      return inner.declarations.flatMap(({ id, init }) => {
        const value = id.type === "Identifier" ? init ?? undefined : undefined;
        return Array.from(namesInPattern(id), (name) => ({ file: this, name, node, value }));
      });
    }
    const isDeclaration = inner?.type === "FunctionDeclaration" || inner?.type === "ClassDeclaration";
    const isDefault = node.type === "ExportDefaultDeclaration" && inner?.type !== "Identifier";
    const name = isDeclaration && inner.id ? inner.id.name : isDefault ? "default" : undefined;
    return name === undefined ? [] : [{ file: this, name, node, value: inner ?? undefined }];
  }

  /** Returns the binding of an identifier; undefined for a global, and for other nodes. */
  bindingOf(node: AnyNode): Binding | undefined {
    return (this.#bindings ??= resolveBindings(this.program)).get(node);
  }

  /** Returns the node that has `node` as a child. */
  parentOf(node: AnyNode): AnyNode | undefined {
    if (this.#parents === undefined) {
      this.#parents = new Map();
      for (const one of nodesIn(this.program)) {
        for (const child of childrenOf(one)) this.#parents.set(child, one);
      }
    }
    return this.#parents.get(node);
  }

  /** Returns the nodes around `node`, innermost first. */
  ancestorsOf(node: AnyNode): AnyNode[] {
    const parent = this.parentOf(node);
    return parent === undefined ? [] : [parent, ...this.ancestorsOf(parent)];
  }

  /** Returns the source of a node. */
  textOf({ start, end }: AnyNode): string {
    return this.code.slice(start, end);
  }

  /** Returns what a binding refers to; undefined for a parameter, and for the variable of a loop. */
  referentOf(binding: Binding): Referent | undefined {
    if (binding.isTopLevel) return this.named(binding.name);
    if (!this.#locals.has(binding)) {
      const variables = binding.identifiers.flatMap((identifier) => {
        const statement = this.ancestorsOf(identifier).find((node) =>
          /Declaration$|Function/.test(node.type)
        );
        const isParameter = isFunctionNode(statement) && statement.id !== identifier;
        const isInBlock = statement !== undefined && this.parentOf(statement)?.type === "BlockStatement";
        return isInBlock && !isParameter ? this.declaredBy(statement) : [];
      });
      this.#locals.set(binding, variables.find(({ name }) => name === binding.name));
    }
    return this.#locals.get(binding);
  }

  /** Returns what a top-level name refers to. */
  named(name: string, seen: Set<string> = new Set()): Referent | undefined {
    const source = this.imports.get(name);
    return this.variables.get(name) ?? (source && this.importedFrom(source, seen));
  }

  /** Returns what an export refers to. */
  exported(name: string, seen: Set<string> = new Set()): Referent | undefined {
    if (seen.has(`${this.url} ${name}`)) return undefined; // a cycle of re-exports
    const source = this.sourceOf(name, seen.add(`${this.url} ${name}`));
    return typeof source === "string" ? this.named(source, seen) : source && this.importedFrom(source, seen);
  }

  /** Returns the local name of an export, or the module that it comes from. */
  sourceOf(name: string, seen: ReadonlySet<string> = new Set()): string | ImportSource | undefined {
    if (this.#exports.has(name)) return this.#exports.get(name);
    const found = this.stars.map((from) => this.importedFrom([from, name], new Set(seen)));
    const own = found.findIndex((one) => one !== undefined && !isExternal(one));
    const from = this.stars[own >= 0 ? own : found.findIndex(isExternal)];
    return from === undefined ? undefined : [from, name];
  }

  /** Returns the names of the exports, except those that a star takes from a package. */
  exportNames(seen: Set<ModuleOutline> = new Set()): string[] {
    if (seen.has(this)) return [];
    seen.add(this);
    const others = this.stars.flatMap((from) => this.outlineOf(from)?.exportNames(seen) ?? []);
    return [...this.#exports.keys(), ...others.filter((name) => name !== "default")];
  }

  /** Returns what this file gets from a module. */
  importedFrom([from, name]: ImportSource, seen: Set<string> = new Set()): Referent | undefined {
    const file = this.outlineOf(from);
    if (file === undefined) {
      return { url: resolvedIn(this.url, from) ?? from, path: name === undefined ? [] : [name] };
    }
    return name === undefined ? file : file.exported(name, seen);
  }

  /** Returns the outline of a file that this one imports; undefined for any other module. */
  outlineOf(specifier: string): ModuleOutline | undefined {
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
