/**
 * Writes the modules from which a worker rebuilds declarations. Of a file that is not imported whole, only
 * the needed statements remain, at their positions, so that its source map still fits.
 */

import { createHash } from "node:crypto";
import { posix } from "node:path";
import type { AnyNode } from "acorn";
import {
  idOf,
  isFunctionNode,
  keyOf,
  nameOf,
  nodesIn,
  stringOf,
} from "../../../analysis/functions/ast_helpers.ts";
import { withMapOf } from "../../../runtime/modules/source_maps.ts";
import { isExternal, type ModuleOutline, type Site } from "../program/module_outline.ts";
import type { FileParts } from "./reached_code.ts";
import { reachOf, type Recipe, type Root } from "./state_rule.ts";

/** Modules that differ from the files on the disk, or are not there. */
export interface Slices {
  /** The URL of the module that exports the roots, each under its index. */
  readonly entry: string;
  /** The JavaScript of the modules, by URL. */
  readonly texts: ReadonlyMap<string, string>;
}

const quoted = JSON.stringify;

/** Returns the name under which its file exports a root; undefined if it does not. */
export function exportNameOf(root: Site): string | undefined {
  return root.file.exportNames().find((name) => root.file.exported(name) === root);
}

/**
 * Returns the modules for the roots of one task. They share each declaration.
 *
 * @throws {SyntaxError} If declarations from several blocks have one name.
 */
export function slicesFor(recipes: readonly Recipe[]): Slices {
  const roots = recipes.map(({ root }) => root);
  const configuration = recipes.flatMap(({ configuration }) => configuration);
  const reach = reachOf(roots, configuration);
  const isWhole = (file: ModuleOutline) => recipes.some(({ wholeFiles }) => wholeFiles.has(file));
  const texts = new Map<string, string>();
  for (const [file, parts] of reach.files) {
    const own = roots.filter((root): root is Site => !isExternal(root) && root.file === file);
    const hidden = own.filter((root) => !isWhole(file) || exportNameOf(root) === undefined);
    const once = configuration.filter((one) => one.file === file && configuresPackage(one, recipes));
    if (isWhole(file) && hidden.length === 0) continue;
    texts.set(
      file.url,
      withMapOf(textOf(file, isWhole(file) ? undefined : parts, hidden, once), file.code, file.url),
    );
  }
  const entry = `${[...reach.files.keys()][0]?.url}?declarations`;
  const loaded = new Set([
    ...recipes.flatMap(({ order }) => order),
    ...configuration.map(({ file }) => file),
  ]);
  const lines = [
    ...Array.from(loaded, ({ url }) => `import ${specifierOf(url, entry)};`),
    ...roots.map((root, i) => {
      const [url, name] = isExternal(root)
        ? [root.url, root.path[0]]
        : [root.file.url, isWhole(root.file) && exportNameOf(root) || hiddenNameOf(root)];
      return `export ${name === undefined ? `* as "${i}"` : `{ ${quoted(name)} as "${i}" }`} from ${
        specifierOf(url, entry)
      };`;
    }),
  ];
  return { entry, texts: texts.set(entry, lines.join("\n")) };
}

/** Returns a relative specifier for a file, so that the text is the same wherever the program's folder is. */
function specifierOf(url: string, importer: string): string {
  if (!url.startsWith("file:")) return quoted(url);
  const { pathname, search } = new URL(url);
  return quoted(`./${posix.relative(new URL(".", importer).pathname, pathname)}${search}`);
}

function configuresPackage({ file, node }: Site, recipes: readonly Recipe[]): boolean {
  return file.declaredBy(node).length === 0 && node.type !== "ImportDeclaration" &&
    recipes.some(({ ofPackages }) => ofPackages.has(node));
}

/** Returns the name under which a slice exports a root. No identifier can have it. */
function hiddenNameOf(root: Root & Site): string {
  return "name" in root ? `variable ${root.name}` : `function ${root.node.start}`;
}

/**
 * Returns a file's code with exports for `roots`.
 *
 * @param parts What remains of it. Default: everything.
 * @param once The statements that must not run again if another slice of the file is loaded.
 */
function textOf(
  file: ModuleOutline,
  parts: FileParts | undefined,
  roots: readonly Site[],
  once: readonly Site[],
): string {
  const statements = [...parts?.statements ?? file.program.body];
  const hasDefault = roots.some((root) => "name" in root && root.name === "default");
  const pieces = statements.flatMap((statement): [node: AnyNode, before: string, after: string][] => {
    const isUnnamed = statement === file.variables.get("default")?.node;
    if (parts === undefined && !(isUnnamed && hasDefault)) return [[statement, "", ""]];
    const node = "declaration" in statement ? statement.declaration as AnyNode : statement;
    const isOnce = once.some((one) => one.node === statement);
    return [[node, isUnnamed ? "const default$=" : isOnce ? runOnce(file, statement) : "", ";"]];
  });
  const trailer = parts === undefined ? [] : [...importsOf(file, parts), ...exportsOf(file, parts)];
  for (const root of new Map(roots.map((one) => [hiddenNameOf(one), one])).values()) {
    const { node } = root;
    const local = "name" in root ? localName(String(root.name)) : `function$${node.start}`;
    trailer.push(`export { ${local} as ${quoted(hiddenNameOf(root))} };`);
    if ("name" in root) continue;
    // In an array, the function does not get the variable's name.
    pieces.push([node, `const[${local}]=[`, "];"]);
  }
  if (parts !== undefined) checkNames(file, statements, roots);
  const code = parts === undefined ? file.code : withoutUnreadStrings(file, parts, roots);
  const source = ({ start, end }: AnyNode) => code.slice(start, end);
  let [text, at] = ["", 0];
  // A block runs after the top-level statements that it needs, also if these stand below its function.
  const last = Math.max(
    ...statements.map((node) => isEager(node) && file.parentOf(node) === file.program ? node.start : 0),
  );
  const isEarly = (node: AnyNode) =>
    node.start < last && isEager(node) && file.ancestorsOf(node).some(isFunctionNode);
  for (const [node, before, after] of pieces.sort(([a], [b]) => a.start - b.start)) {
    if (node.start < at || isEarly(node)) { // it is inside another piece, or must run later
      trailer.push(before + source(node) + after);
      continue;
    }
    const gap = file.code.slice(at, node.start);
    const indent = gap.length - gap.lastIndexOf("\n") - 1;
    text += gap.replace(/[^\n]/g, "") + before.padStart(indent) + source(node) + after;
    at = node.end;
  }
  return [text, ...trailer].join("\n");
}

/** Returns a file's code with those strings of its declarations blanked that a slice can't read. */
function withoutUnreadStrings(file: ModuleOutline, parts: FileParts, roots: readonly Site[]): string {
  const pieces = [...parts.statements, ...roots.map(({ node }) => node)];
  const exported = new Set([...parts.exports].map((name) => file.sourceOf(name)));
  const uses = Map.groupBy(
    new Set(pieces.flatMap((piece) => nodesIn(piece))),
    (node) => file.bindingOf(node),
  );
  const unread = [...parts.statements].flatMap((node) => file.declaredBy(node)).flatMap((variable) => {
    const id = variable.value && idOf(file.parentOf(variable.value) as AnyNode);
    if (id === undefined || exported.has(variable.name) || roots.includes(variable)) return [];
    const others = uses.get(file.bindingOf(id))?.filter((use) => use !== id) ?? [];
    return unreadStrings(file, variable.value as AnyNode, others);
  });
  return unread.reduce(
    (code, { start, end }) =>
      code.slice(0, start) +
      code.slice(start, end).replace(/.*/g, (line, at) => (at === 0 ? "0" : "").padEnd(line.length)) +
      code.slice(end),
    file.code,
  );
}

/**
 * Returns the strings in a literal that none of the expressions which give it can read. They may be secret.
 */
function unreadStrings(file: ModuleOutline, value: AnyNode, uses: readonly AnyNode[]): AnyNode[] {
  if (stringOf(value) !== undefined) return uses.length === 0 ? [value] : [];
  if (value.type !== "ObjectExpression") return [];
  const reads = uses.map((use) => file.parentOf(use) as AnyNode);
  const isCalled = (read: AnyNode, outer = file.parentOf(read) as AnyNode) =>
    ("callee" in outer && outer.callee === read) || outer.type === "TaggedTemplateExpression";
  const isPlainRead = (read: AnyNode, i: number) =>
    read.type === "MemberExpression" && read.object === uses[i] && nameOf(read) !== "" &&
    !isCalled(read); // a method may read the others
  const isData = value.properties.every((one) =>
    one.type === "Property" && one.kind === "init" && !one.computed && keyOf(one) !== "__proto__"
  );
  if (!isData || !reads.every(isPlainRead)) return [];
  return value.properties.flatMap((one) =>
    one.type === "Property"
      ? unreadStrings(file, one.value, reads.filter((read) => nameOf(read) === keyOf(one)))
      : []
  );
}

/** Whether it matters when a statement or an expression runs. */
function isEager(node: AnyNode): boolean {
  return !isFunctionNode("declaration" in node ? node.declaration : node);
}

function localName(name: string): string {
  return name === "default" ? "default$" : name;
}

/**
 * Returns a prefix that lets a statement run once in a thread. A package's plug-in must not be added twice.
 */
function runOnce(file: ModuleOutline, node: AnyNode): string {
  const texts = reachOf([], [{ file, node }]).statements.map(({ file, node }) => file.textOf(node));
  const hash = createHash("sha256").update(`${node.start} ${texts}`).digest("hex").slice(0, 16);
  const mark = `globalThis[Symbol.for("dask.configured ${hash}")]`;
  return `if(${mark}!==(${mark}=true))`;
}

function importsOf(file: ModuleOutline, { imports }: FileParts): string[] {
  return file.program.body.flatMap((statement) => {
    if (statement.type !== "ImportDeclaration") return [];
    const from = file.code.slice(statement.source.start, statement.end);
    const isForEffect = statement.specifiers.length === 0 &&
      !file.outlineOf(stringOf(statement.source) ?? "");
    if (isForEffect) return `import ${from}`;
    return statement.specifiers.filter(({ local }) => imports.has(local.name)).map((one) =>
      `import ${one.type === "ImportSpecifier" ? `{ ${file.textOf(one)} }` : file.textOf(one)} from ${from}`
    );
  });
}

function exportsOf(file: ModuleOutline, { exports }: FileParts): string[] {
  return [...exports].flatMap((name) => {
    if (name === "*") {
      return file.stars.filter((from) => !file.outlineOf(from)).map((from) =>
        `export * from ${quoted(from)};`
      );
    }
    const source = file.sourceOf(name);
    if (typeof source !== "object") {
      return source ? `export { ${localName(source)} as ${quoted(name)} };` : [];
    }
    const [from, own] = source;
    const what = own === undefined ? `* as ${quoted(name)}` : `{ ${quoted(own)} as ${quoted(name)} }`;
    return `export ${what} from ${quoted(from)};`;
  });
}

/** Throws if a variable from a block would hide, at the top level, something else that the slice uses. */
function checkNames(file: ModuleOutline, statements: readonly AnyNode[], roots: readonly Site[]): void {
  const moved = statements.filter((node) => file.parentOf(node) !== file.program).flatMap((node) =>
    file.declaredBy(node)
  );
  const pieces = [...statements, ...roots.map(({ node }) => node)];
  for (const variable of moved) {
    const isOther = (node: AnyNode, piece: AnyNode) => {
      const binding = file.bindingOf(node);
      if (binding?.name !== variable.name || file.referentOf(binding) === variable) return false;
      const declared = file.referentOf(binding);
      return binding.isTopLevel || (declared !== undefined && "node" in declared && declared.node === piece);
    };
    if (pieces.some((piece) => nodesIn(piece).some((node) => isOther(node, piece)))) {
      throw new SyntaxError(`it needs two variables that are both named "${variable.name}"`);
    }
  }
}
