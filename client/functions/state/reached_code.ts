/** Follows names from a declaration or a function to all statements, imports and packages that it needs. */

import type { AnyNode } from "acorn";
import {
  isFunctionNode,
  keyNodeOf,
  keyOf,
  nodesIn,
  stringOf,
} from "../../../analysis/functions/ast_helpers.ts";
import { findDependencies } from "../../../analysis/functions/free_variables.ts";
import {
  type ImportSource,
  isProgramFile,
  isVariable,
  ModuleOutline,
  resolvedIn,
  type Site,
} from "../program/module_outline.ts";
import { programFile } from "../program/program_files.ts";
import { homeOf } from "./external_calls.ts";

/** What is needed of one file. */
export interface FileParts {
  /** Its statements, also those from blocks. */
  readonly statements: Set<AnyNode>;
  /** The local names of its imports. */
  readonly imports: Set<string>;
  /** The names of its exports; `*` for those of the packages that it re-exports. */
  readonly exports: Set<string>;
}

/** A name that no statement can bring to a worker. */
export interface Unreachable extends Site {
  readonly name: string;
  readonly reason: "local" | "unparsed";
}

/** The code that some declarations need. */
export class Reach {
  readonly files: Map<ModuleOutline, FileParts> = new Map();
  /** The packages and other external modules, by {@linkcode homeOf}. */
  readonly packages: Set<string> = new Set();
  /** The names that may be those of globals. */
  readonly globals: Set<string> = new Set();
  /** The statements in the order in which they were found. */
  readonly statements: Site[] = [];
  unreachable: Unreachable | undefined = undefined;
  readonly #pending: Site[] = [];

  /** Returns what is needed of a file, and adds the file if it is new. */
  partsOf(file: ModuleOutline): FileParts {
    if (!this.files.has(file)) {
      this.files.set(file, { statements: new Set(), imports: new Set(), exports: new Set() });
    }
    return this.files.get(file) as FileParts;
  }

  /** Whether a statement is needed. */
  has({ file, node }: Site): boolean {
    return this.files.get(file)?.statements.has(node) ?? false;
  }

  /** Adds a statement, and what it needs. */
  addStatement(statement: Site): void {
    this.#queue(statement);
    this.#drain();
  }

  /** Adds what an expression needs, without the statement that it is in. */
  addNamesOf(expression: Site): void {
    this.partsOf(expression.file);
    this.#pending.push(expression);
    this.#drain();
  }

  #queue({ file, node }: Site): void {
    if (this.has({ file, node })) return;
    this.partsOf(file).statements.add(node);
    this.statements.push({ file, node });
    this.#pending.push({ file, node });
  }

  #drain(): void {
    for (let site; (site = this.#pending.shift()) !== undefined;) this.#follow(site);
  }

  #follow({ file, node: root }: Site): void {
    const isInside = ({ start }: AnyNode) => root.start <= start && start < root.end;
    if (file.ancestorsOf(root).some(isFunctionNode)) this.#checkMovable({ file, node: root });
    for (const node of nodesIn(root)) {
      const specifier = /^Import(?:Expression|Declaration)$/.test(node.type) && "source" in node &&
        stringOf(node.source);
      if (specifier) this.#addImport([specifier], { file, node });
      const binding = file.bindingOf(node);
      if (binding === undefined && node.type === "Identifier") this.#addGlobal({ file, node }, node.name);
      if (binding === undefined || (!binding.isTopLevel && binding.identifiers.every(isInside))) continue;
      const source = binding.isTopLevel ? file.imports.get(binding.name) : undefined;
      const referent = source === undefined ? file.referentOf(binding) : undefined;
      if (source !== undefined) {
        this.partsOf(file).imports.add(binding.name);
        const parent = file.parentOf(node);
        const member = parent?.type === "MemberExpression" && parent.object === node ? keyOf(parent) : "";
        this.#addImport(source[1] === undefined && member !== "" ? [source[0], member] : source, {
          file,
          node,
        });
      } else if (isVariable(referent)) {
        if (referent.value !== root) this.#queue(referent);
      } else this.unreachable ??= { file, node, name: binding.name, reason: "local" };
    }
  }

  #addGlobal({ file, node }: Site, name: string): void {
    const parent = file.parentOf(node) as AnyNode;
    const isKey = keyNodeOf(parent) === node && keyOf(parent) !== "";
    if (!isKey || /^(?:globalThis|self|window|global)\b/.test(file.textOf(parent))) this.globals.add(name);
  }

  /** Notes if code from a function needs that function's `this`, or returns from it. */
  #checkMovable({ file, node }: Site): void {
    const wrapped = { type: "ArrowFunctionExpression", params: [], body: node, start: 0, end: 0 };
    const bound = findDependencies(wrapped as never).bound.find(({ name }) => !name.startsWith("import"));
    const owner = file.ancestorsOf(node).find(isFunctionNode);
    const leaves = nodesIn(node).some((one) =>
      /^(?:Return|Yield)/.test(one.type) && file.ancestorsOf(one).find(isFunctionNode) === owner
    );
    if (bound !== undefined || leaves) {
      this.unreachable ??= { file, node, name: bound?.name ?? "return", reason: "local" };
    }
  }

  #addImport([from, name]: ImportSource, site: Site): void {
    const file = site.file.outlineOf(from);
    if (file === undefined) {
      const url = resolvedIn(site.file.url, from) ?? from;
      const isUnparsed = isProgramFile(url) && programFile(url) !== undefined &&
        programFile(url)?.syntax === undefined;
      if (isUnparsed) this.unreachable ??= { ...site, name: url, reason: "unparsed" };
      return void this.packages.add(homeOf(url));
    }
    const { exports, imports } = this.partsOf(file);
    for (const one of name === undefined ? [...file.exportNames(), "*"] : [name]) {
      if (exports.has(one)) continue;
      exports.add(one);
      const source = file.sourceOf(one);
      const variable = typeof source === "string" ? file.variables.get(source) : undefined;
      const onward = typeof source === "string" ? file.imports.get(source) : source;
      if (variable !== undefined) this.#queue(variable);
      else if (onward !== undefined && one !== "*") {
        if (typeof source === "string") imports.add(source);
        this.#addImport(onward, { file, node: file.program });
      }
    }
  }
}

/** Returns the modules that a file imports statically, in order: an outline, or else the specifier. */
export function staticImportsOf(file: ModuleOutline): (ModuleOutline | string)[] {
  return file.program.body.flatMap((statement) => {
    const from = "source" in statement ? stringOf(statement.source) : undefined;
    return from === undefined ? [] : file.outlineOf(from) ?? from;
  });
}

/** Returns some files with all that they import statically, in the order in which they are evaluated. */
export function withImports(
  files: Iterable<ModuleOutline>,
  isFollowed: (file: ModuleOutline) => boolean = () => true,
): ModuleOutline[] {
  const [seen, order] = [new Set<ModuleOutline>(), [] as ModuleOutline[]];
  const visit = (file: ModuleOutline | string) => {
    if (!(file instanceof ModuleOutline) || seen.has(file) || !isFollowed(file)) return;
    seen.add(file);
    staticImportsOf(file).forEach(visit);
    order.push(file);
  };
  for (const file of files) visit(file);
  return order;
}
