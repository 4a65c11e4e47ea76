/** The rules of `deno task test arch`, as pure functions from source files to violations. */

import ts from "typescript";

/** A TypeScript or Markdown file of the checkout. */
export interface SourceFile {
  /** Path relative to the checkout's root, with forward slashes. */
  readonly path: string;
  /** Content of the file. */
  readonly text: string;
}

/** A folder, and the imports that its files may use. */
export interface Layer {
  /** The folder, or `.` for files in the root. A file belongs to the innermost folder that is a layer. */
  readonly folder: string;
  /** The other layers that this layer may import. */
  readonly imports: readonly string[];
  /** Whether the layer must not use runtime APIs, timers, clocks or randomness. */
  readonly pure?: boolean;
}

/** Rules of the whole checkout. */
export interface Rules {
  /** The layers, from the top down. */
  readonly layers: readonly Layer[];
  /** Pure files and sub-folders in layers that are not pure. */
  readonly pureFiles: readonly string[];
  /** Folders and files that may use `Deno`; all others also run on Node and Bun. */
  readonly needDeno: readonly string[];
  /** Folders that published code must not import; they are in no layer. */
  readonly unpublished: readonly string[];
  /** For some unpublished folders, the folders that they must not import, even indirectly. */
  readonly independent?: Readonly<Record<string, readonly string[]>>;
  /** For some files and folders, the only published files and folders that may import them. */
  readonly importers?: Readonly<Record<string, readonly string[]>>;
  /** Maximum number of files that may all reach each other through imports of types. */
  readonly typeCycleMax: number;
}

interface Import {
  readonly to: string;
  readonly typeOnly: boolean;
  readonly line: number;
}

const impureNames = new Set([
  "console",
  "crypto",
  "Deno",
  "fetch",
  "performance",
  "process",
  "queueMicrotask",
  "setImmediate",
  "setInterval",
  "setTimeout",
]);

const impureCalls = new Set(["Date.now", "Math.random"]);

/**
 * Returns a violation for each comment line and Markdown line that is wider than `most` columns. Markdown
 * tables are exempt.
 */
export function wideText(files: readonly SourceFile[], most: number): string[] {
  return files.flatMap(({ path, text }) => {
    return text.split("\n").flatMap((line, i) => {
      if (line.length <= most) return [];
      const isProse = path.endsWith(".md")
        ? !line.startsWith("|")
        : /^\s*(\/?\*|\/\/)|\s\/\/ [^"'`]*$/.test(line);
      return isProse ? [`${path}:${i + 1}: text wider than ${most} columns`] : [];
    });
  });
}

/**
 * Returns the differences between `layers` and the tables of a Markdown page. Each layer needs a row that
 * names its folder, such as `comm/`, and must not import a folder from a row above its own.
 */
export function misdescribed(layers: readonly Layer[], path: string, page: string): string[] {
  const rows = page.split("\n").filter((line) => line.startsWith("| `")).map((line) =>
    line.split("|")[1] ?? ""
  );
  const rowOf = (folder: string) =>
    folder === "." ? 0 : rows.findLastIndex((row) => row.includes(`\`${folder}/\``));
  const places = new Map(layers.map(({ folder }) => [folder, rowOf(folder)]));
  return layers.flatMap(({ folder, imports }) => {
    const own = rowOf(folder);
    if (own < 0) return [`${path}:1: no row for ${folder}/`];
    const above = imports.filter((other) => {
      const place = places.get(other) ?? -1;
      return place >= 0 && place < own;
    });
    return above.map((other) => `${path}:1: ${other}/ is listed above ${folder}/, which imports it`);
  });
}

/** Returns all violations of `rules`, formatted as `path:line: message`. */
export function findings(files: readonly SourceFile[], rules: Rules): string[] {
  const found: string[] = [];
  const graph = new Map<string, readonly string[]>();
  const withTypes = new Map<string, readonly string[]>();
  const folders = new Map<string, Set<string>>();
  const unpublished = new Map<string, readonly Import[]>();
  for (const file of files) {
    const tree = ts.createSourceFile(file.path, file.text, ts.ScriptTarget.Latest, true);
    const imports = importsOf(file.path, tree);
    if (inAny(file.path, rules.unpublished)) {
      if (!isTestFile(file.path)) unpublished.set(file.path, imports);
      continue;
    }
    found.push(...anyTypes(file.path, tree));
    if (isTestFile(file.path)) continue;
    graph.set(file.path, imports.filter((one) => !one.typeOnly).map((one) => one.to));
    withTypes.set(file.path, imports.map((one) => one.to));
    addFolders(folders, file.path, imports);
    found.push(...spreadsIntoLists(file.path, tree));
    const layer = layerOf(file.path, rules);
    if (layer === undefined) {
      found.push(`${file.path}:1: in no layer; add its folder to tools/arch.ts`);
      continue;
    }
    found.push(...direction(file.path, imports, layer, rules));
    if (!inAny(file.path, rules.needDeno)) found.push(...usesOfDeno(file.path, tree));
    if (layer.pure === true || inAny(file.path, rules.pureFiles)) {
      found.push(...impurities(file.path, tree, imports));
    }
  }
  return [
    ...found,
    ...cycles(graph),
    ...cycles(folders),
    ...largeCycles(withTypes, rules.typeCycleMax),
    ...forbiddenImports(unpublished, rules),
  ];
}

/** Returns the violations of `rules.independent`, given the imports of each unpublished file. */
function forbiddenImports(imports: ReadonlyMap<string, readonly Import[]>, rules: Rules): string[] {
  const found: string[] = [];
  for (const [folder, forbidden] of Object.entries(rules.independent ?? {})) {
    const reached = new Set(imports.keys().filter((path) => inAny(path, [folder])));
    for (const path of reached) {
      for (const { to, line } of imports.get(path) ?? []) {
        if (inAny(to, forbidden)) found.push(`${path}:${line}: ${folder} must not depend on ${to}`);
        else reached.add(to);
      }
    }
  }
  return found;
}

function isTestFile(path: string): boolean {
  return /_(test|bench)\.ts$/.test(path);
}

function inAny(path: string, places: readonly string[]): boolean {
  return places.some((place) => path === place || path.startsWith(`${place}/`));
}

function layerOf(path: string, rules: Rules): Layer | undefined {
  if (!path.includes("/")) return rules.layers.find((layer) => layer.folder === ".");
  let best: Layer | undefined;
  for (const layer of rules.layers) {
    if (inAny(path, [layer.folder]) && layer.folder.length > (best?.folder.length ?? 0)) best = layer;
  }
  return best;
}

function importsOf(path: string, tree: ts.SourceFile): Import[] {
  const found: Import[] = [];
  const add = (node: ts.Node, specifier: ts.Node | undefined, typeOnly: boolean): void => {
    if (specifier === undefined || !ts.isStringLiteral(specifier)) return;
    found.push({ to: resolved(path, specifier.text), typeOnly, line: lineOf(tree, node) });
  };
  visit(tree, (node) => {
    if (ts.isImportDeclaration(node)) add(node, node.moduleSpecifier, onlyTypes(node.importClause));
    else if (ts.isExportDeclaration(node)) {
      add(node, node.moduleSpecifier, node.isTypeOnly || allTypes(node.exportClause));
    } else if (ts.isCallExpression(node) && node.expression.kind === ts.SyntaxKind.ImportKeyword) {
      add(node, node.arguments[0], false);
    } else if (ts.isImportTypeNode(node) && ts.isLiteralTypeNode(node.argument)) {
      add(node, node.argument.literal, true);
    }
  });
  return found;
}

function onlyTypes(clause: ts.ImportClause | undefined): boolean {
  if (clause === undefined) return false;
  return clause.isTypeOnly || (clause.name === undefined && allTypes(clause.namedBindings));
}

function allTypes(names: ts.Node | undefined): boolean {
  if (names === undefined || !(ts.isNamedImports(names) || ts.isNamedExports(names))) return false;
  const elements: readonly (ts.ImportSpecifier | ts.ExportSpecifier)[] = [...names.elements];
  return elements.length > 0 && elements.every((element) => element.isTypeOnly);
}

function resolved(from: string, specifier: string): string {
  if (!specifier.startsWith(".")) return specifier;
  return new URL(specifier, `file:///${from}`).pathname.slice(1);
}

/** Whether an import is a file of this checkout, not a package. */
function isOurs(to: string): boolean {
  return !/^[a-z@][^/]*:|^@std\/|^[a-z@][^.]*$/.test(to);
}

/** Records which folders the folder of `path` imports from, including type imports. */
function addFolders(folders: Map<string, Set<string>>, path: string, imports: readonly Import[]): void {
  const from = folderOf(path);
  let targets = folders.get(from);
  if (targets === undefined) folders.set(from, targets = new Set());
  for (const { to } of imports) {
    if (isOurs(to) && to !== "deno.json" && folderOf(to) !== from) targets.add(folderOf(to));
  }
}

function folderOf(path: string): string {
  const slash = path.lastIndexOf("/");
  return slash < 0 ? "." : path.slice(0, slash);
}

function direction(path: string, imports: readonly Import[], layer: Layer, rules: Rules): string[] {
  const found: string[] = [];
  for (const { to, line } of imports) {
    if (!isOurs(to)) continue;
    if (inAny(to, rules.unpublished)) {
      found.push(`${path}:${line}: imports ${to}, which is not published`);
      continue;
    }
    for (const [place, importers] of Object.entries(rules.importers ?? {})) {
      if (!inAny(to, [place]) || inAny(path, [place, ...importers])) continue;
      found.push(`${path}:${line}: only ${importers.join(", ")} may import ${place}`);
    }
    const home = layerOf(to, rules);
    if (to === "deno.json" || home === layer || (home !== undefined && layer.imports.includes(home.folder))) {
      continue;
    }
    found.push(`${path}:${line}: ${layer.folder} may not import ${to}`);
  }
  return found;
}

function impurities(path: string, tree: ts.SourceFile, imports: readonly Import[]): string[] {
  const found: string[] = [];
  for (const { to, line, typeOnly } of imports) {
    if (!typeOnly && /^node:|^npm:/.test(to)) found.push(`${path}:${line}: must be pure, but imports ${to}`);
  }
  visit(tree, (node) => {
    if (ts.isPropertyAccessExpression(node) && impureCalls.has(node.getText(tree))) {
      found.push(`${path}:${lineOf(tree, node)}: must be pure, but uses ${node.getText(tree)}`);
    }
    if (ts.isNewExpression(node) && node.getText(tree).startsWith("new Date()")) {
      found.push(`${path}:${lineOf(tree, node)}: must be pure, but reads the clock`);
    }
    if (ts.isIdentifier(node) && impureNames.has(node.text) && isFree(node)) {
      found.push(`${path}:${lineOf(tree, node)}: must be pure, but uses ${node.text}`);
    }
  });
  return found;
}

function usesOfDeno(path: string, tree: ts.SourceFile): string[] {
  const found: string[] = [];
  visit(tree, (node) => {
    if (ts.isIdentifier(node) && node.text === "Deno" && isFree(node)) {
      found.push(`${path}:${lineOf(tree, node)}: uses Deno, which clients on Node and Bun do not have`);
    }
  });
  return found;
}

/** Whether an identifier refers to a global, not to a property, field or parameter of that name. */
function isFree(node: ts.Identifier): boolean {
  const parent = node.parent;
  if (ts.isPropertyAccessExpression(parent)) return parent.expression === node;
  if (ts.isQualifiedName(parent)) return parent.left === node;
  if (ts.isPropertyAssignment(parent)) return parent.initializer === node;
  if (ts.isTypeReferenceNode(parent)) return false;
  return ts.isExpression(parent) || ts.isExpressionStatement(parent) || ts.isVariableDeclaration(parent) ||
    ts.isTypeOfExpression(parent);
}

function anyTypes(path: string, tree: ts.SourceFile): string[] {
  const found: string[] = [];
  visit(tree, (node) => {
    if (node.kind === ts.SyntaxKind.AnyKeyword) found.push(`${path}:${lineOf(tree, node)}: typed any`);
  });
  return found;
}

/**
 * Finds calls such as `push(...list)`, which throw above about 120,000 arguments. Real clusters have lists
 * that long, but few tests do.
 */
function spreadsIntoLists(path: string, tree: ts.SourceFile): string[] {
  const found: string[] = [];
  visit(tree, (node) => {
    if (!ts.isCallExpression(node) || !ts.isPropertyAccessExpression(node.expression)) return;
    const method = node.expression.name.text;
    if (!["push", "unshift", "splice"].includes(method) || !node.arguments.some(ts.isSpreadElement)) return;
    found.push(`${path}:${lineOf(tree, node)}: spreads a list into ${method}, which fails for a long one`);
  });
  return found;
}

function visit(node: ts.Node, seen: (node: ts.Node) => void): void {
  seen(node);
  ts.forEachChild(node, (child) => visit(child, seen));
}

function lineOf(tree: ts.SourceFile, node: ts.Node): number {
  return tree.getLineAndCharacterOfPosition(node.getStart(tree)).line + 1;
}

/** Returns a violation for each cycle in an import graph of files or folders. */
function cycles(graph: ReadonlyMap<string, Iterable<string>>): string[] {
  const found: string[] = [];
  const done = new Set<string>();
  const path: string[] = [];
  const walk = (file: string): void => {
    const at = path.indexOf(file);
    if (at >= 0) {
      found.push(`${file}:1: import cycle: ${[...path.slice(at), file].join(" -> ")}`);
      return;
    }
    if (done.has(file)) return;
    path.push(file);
    for (const next of graph.get(file) ?? []) walk(next);
    path.pop();
    done.add(file);
  };
  for (const file of graph.keys()) walk(file);
  return found;
}

/**
 * Returns a violation for each strongly connected component of more than `most` files (Tarjan's algorithm).
 */
function largeCycles(graph: ReadonlyMap<string, readonly string[]>, most: number): string[] {
  const found: string[] = [];
  const stack: string[] = [];
  /**
   * For each visited file, the lowest stack index that it reaches; `Infinity` once its component is complete.
   */
  const lowest = new Map<string, number>();
  const walk = (file: string): number => {
    const index = stack.push(file) - 1;
    let low = index;
    lowest.set(file, low);
    for (const next of graph.get(file) ?? []) low = Math.min(low, lowest.get(next) ?? walk(next));
    lowest.set(file, low);
    if (low < index) return low;
    const component = stack.splice(index).sort();
    for (const member of component) lowest.set(member, Infinity);
    if (component.length > most) {
      found.push(`${file}:1: more than ${most} files import each other's types: ${component.join(", ")}`);
    }
    return Infinity;
  };
  for (const file of graph.keys()) if (!lowest.has(file)) walk(file);
  return found;
}
