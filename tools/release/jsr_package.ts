/** Builds packages as JSR holds them after publishing, with their bare specifiers rewritten. */

import ts from "typescript";
import { type Manifest, publishedFiles, readManifest, root } from "../common/package.ts";

/** A package as the registry holds it. */
export interface RegistryPackage {
  /** Scope and name. */
  readonly name: string;
  /** Its version. Of several packages with one name, the last is the latest. */
  readonly version: string;
  /** When it was published. Default: unknown, which Deno treats as long ago. */
  readonly createdAt?: Date;
  /** Modules by name. */
  readonly exports: Readonly<Record<string, string>>;
  /** Files by path, without a leading slash, as publishing would leave them. */
  readonly files: ReadonlyMap<string, Uint8Array<ArrayBuffer>>;
}

let built: Promise<readonly RegistryPackage[]> | undefined;

/**
 * Returns this checkout as it would be published, and the packages that it needs from the registry. They are
 * built once, so that the tests of a process share them.
 */
export function checkoutPackages(): Promise<readonly RegistryPackage[]> {
  return built ??= buildCheckout();
}

async function buildCheckout(): Promise<RegistryPackage[]> {
  const manifest = await readManifest();
  const packages = [await packageOf(root, manifest, await publishedFiles(manifest))];
  for (const member of manifest.workspace) {
    const folder = new URL(`${member}/`, root);
    const standIn = normalized(await readManifest(folder));
    packages.push(await packageOf(folder, standIn, await publishedFiles(standIn, folder)));
  }
  return packages;
}

/** A stand-in's `deno.json` says no more than it must. */
function normalized(manifest: Partial<Manifest> & Pick<Manifest, "name" | "version">): Manifest {
  const given: unknown = manifest.exports;
  return {
    name: manifest.name,
    version: manifest.version,
    exports: typeof given === "string" ? { ".": given } : manifest.exports ?? {},
    imports: manifest.imports ?? {},
    workspace: [],
    publish: { include: ["**/*.ts", "deno.json"], exclude: [] },
  };
}

/** A package made of some files of a folder. */
export async function packageOf(
  folder: URL,
  manifest: Pick<Manifest, "name" | "version" | "exports" | "imports">,
  paths: readonly string[],
): Promise<RegistryPackage> {
  const files = new Map<string, Uint8Array<ArrayBuffer>>();
  for (const path of paths) {
    const bytes = await Deno.readFile(new URL(path, folder));
    if (!path.endsWith(".ts")) files.set(path, bytes);
    else {
      const text = rewriteSpecifiers(new TextDecoder().decode(bytes), manifest.imports);
      files.set(path, new TextEncoder().encode(text));
    }
  }
  return { name: manifest.name, version: manifest.version, exports: manifest.exports, files };
}

/** Puts into a module what its bare specifiers stand for, as publishing does. */
export function rewriteSpecifiers(text: string, imports: Readonly<Record<string, string>>): string {
  if (!Object.keys(imports).some((name) => text.includes(name))) return text; // most need not be parsed
  return replaceSpecifiers(text, (specifier) => standsFor(specifier, imports));
}

/** Replaces the specifiers of a module's imports and exports; those for which there is nothing else stay. */
export function replaceSpecifiers(text: string, replace: (specifier: string) => string | undefined): string {
  const edits = specifiersIn(text).map((found) => ({ ...found, to: replace(found.specifier) }));
  let rewritten = text;
  for (const { start, end, to } of edits.reverse()) {
    if (to !== undefined) rewritten = rewritten.slice(0, start) + JSON.stringify(to) + rewritten.slice(end);
  }
  return rewritten;
}

/** A specifier, and where its literal is in a module's text. */
interface Found {
  readonly specifier: string;
  readonly start: number;
  readonly end: number;
}

/** By the text of a module: a package for npm is rewritten several times, and parsing is most of the work. */
const parsed = new Map<string, readonly Found[]>();

function specifiersIn(text: string): readonly Found[] {
  const known = parsed.get(text);
  if (known !== undefined) return known;
  const tree = ts.createSourceFile("module.ts", text, {
    languageVersion: ts.ScriptTarget.Latest,
    jsDocParsingMode: ts.JSDocParsingMode.ParseNone,
  });
  const found: Found[] = [];
  const visit = (node: ts.Node): void => {
    const literal = specifierOf(node);
    if (literal !== undefined) {
      found.push({ specifier: literal.text, start: literal.getStart(tree), end: literal.end });
    }
    ts.forEachChild(node, visit);
  };
  visit(tree);
  parsed.set(text, found);
  return found;
}

function specifierOf(node: ts.Node): ts.StringLiteral | undefined {
  let found: ts.Node | undefined;
  if (ts.isImportDeclaration(node) || ts.isExportDeclaration(node)) found = node.moduleSpecifier;
  else if (ts.isCallExpression(node) && node.expression.kind === ts.SyntaxKind.ImportKeyword) {
    found = node.arguments[0];
  } else if (ts.isImportTypeNode(node) && ts.isLiteralTypeNode(node.argument)) found = node.argument.literal;
  return found !== undefined && ts.isStringLiteral(found) ? found : undefined;
}

/** What the longest fitting entry makes of a bare specifier; nothing if none fits. */
function standsFor(specifier: string, imports: Readonly<Record<string, string>>): string | undefined {
  const names = Object.keys(imports).sort((a, b) => b.length - a.length);
  for (const name of names) {
    const to = imports[name] as string;
    if (specifier === name) return to;
    if (specifier.startsWith(`${name}/`)) return to + specifier.slice(name.length);
  }
  return undefined;
}
