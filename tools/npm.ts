/**
 * This package as JSR gives it to npm, bun and others: JavaScript, declarations and a `package.json`, packed
 * as `@jsr/dask__distributed`. For tests of what users of Node and Bun install; JSR makes its own
 * (`api/src/npm/` in jsr-io/jsr).
 *
 * `deno run -A tools/npm.ts FOLDER` writes the tarballs of this package and of the stand-ins in `vendor/`.
 *
 * @module
 */

import { pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";
import ts from "typescript";
import {
  checkoutPackages,
  type RegistryPackage,
  replaceSpecifiers,
} from "../tests/support/registry/registry.ts";
import { say } from "./run.ts";

/** A package for npm. */
export interface NpmPackage {
  /** Such as `@jsr/dask__distributed`. */
  readonly name: string;
  /** Its only version. */
  readonly version: string;
  /** Versions of other packages, by name. */
  readonly dependencies: Readonly<Record<string, string>>;
  /** What npm installs: a tar file, gzipped. */
  readonly tarball: Uint8Array<ArrayBuffer>;
}

/** Packs this package, and those that it needs from JSR. */
export async function npmPackages(): Promise<NpmPackage[]> {
  return (await checkoutPackages()).map(npmPackage);
}

/** Packs a package. Modules that no export leads to stay as they are, as in JSR. */
export function npmPackage({ name, version, exports, files }: RegistryPackage): NpmPackage {
  const packed = new Map<string, string | Uint8Array>(files);
  const dependencies: Record<string, string> = {};
  for (const path of reachable(Object.values(exports), files)) {
    const text = textOf(files, path);
    const rewritten = (extension: string): string =>
      replaceSpecifiers(text, (specifier) => npmSpecifier(specifier, extension, dependencies));
    packed.set(path, rewritten(".js"));
    packed.set(
      path.replace(/\.ts$/, ".js"),
      ts.transpileModule(rewritten(".js"), { compilerOptions, jsDocParsingMode }).outputText,
    );
    packed.set(`_dist/${path.replace(/\.ts$/, ".d.ts")}`, declarationsOf(path, rewritten(".d.ts")));
  }
  const manifest = {
    name: npmName(name),
    version,
    type: "module",
    dependencies,
    exports: Object.fromEntries(
      Object.entries(exports).map(([entry, path]) => {
        const module = path.replace(/^\.\//, "").replace(/\.ts$/, "");
        return [entry, { types: `./_dist/${module}.d.ts`, default: `./${module}.js` }];
      }),
    ),
  };
  packed.set("package.json", JSON.stringify(manifest, null, 2));
  return { name: manifest.name, version, dependencies, tarball: Uint8Array.from(gzipSync(tar(packed))) };
}

const compilerOptions: ts.CompilerOptions = {
  target: ts.ScriptTarget.ESNext,
  module: ts.ModuleKind.ESNext,
  verbatimModuleSyntax: true,
  declaration: true,
  isolatedDeclarations: true,
};

/** Comments are copied as they are, without being parsed. */
const jsDocParsingMode = ts.JSDocParsingMode.ParseNone;

/** What can't be declared from its file alone is no part of the public API, and is left without a type. */
function declarationsOf(fileName: string, text: string): string {
  return ts.transpileDeclaration(text, { fileName, compilerOptions, jsDocParsingMode }).outputText;
}

function textOf(files: RegistryPackage["files"], path: string): string {
  return new TextDecoder().decode(files.get(path));
}

/** Modules that the entries import, directly or not; imports of types count. */
function reachable(entries: readonly string[], files: RegistryPackage["files"]): Set<string> {
  const found = new Set(entries.map((path) => path.replace(/^\.\//, "")));
  for (const path of found) {
    replaceSpecifiers(textOf(files, path), (specifier) => {
      if (/^\.{1,2}\/.*\.ts$/.test(specifier)) {
        found.add(new URL(specifier, `file:///${path}`).pathname.slice(1));
      }
      return undefined;
    });
  }
  return found;
}

/** `@dask/distributed` is `@jsr/dask__distributed` on npm's side. */
function npmName(name: string): string {
  return `@jsr/${name.slice(1).replace("/", "__")}`;
}

/** What a specifier is on npm's side. Notes the package and version that it names. */
function npmSpecifier(
  specifier: string,
  extension: string,
  dependencies: Record<string, string>,
): string | undefined {
  if (specifier.startsWith(".")) return specifier.replace(/\.ts$/, extension);
  const [, registry, name = "", version = "*", path = ""] =
    /^(jsr|npm):((?:@[^/]+\/)?[^@/]+)(?:@([^/]+))?(\/.*)?$/.exec(specifier) ?? [];
  if (registry === undefined) return undefined;
  const target = registry === "jsr" ? npmName(name) : name;
  dependencies[target] = version;
  return target + path;
}

const BLOCK = 512;

/** Packs files below `package/`, as npm wants them. */
function tar(files: ReadonlyMap<string, string | Uint8Array>): Uint8Array {
  const blocks: Uint8Array[] = [];
  for (const [path, content] of files) {
    const bytes = typeof content === "string" ? new TextEncoder().encode(content) : content;
    const padded = new Uint8Array(Math.ceil(bytes.length / BLOCK) * BLOCK);
    padded.set(bytes);
    blocks.push(tarHeader(`package/${path}`, bytes.length), padded);
  }
  return Uint8Array.from(Buffer.concat([...blocks, new Uint8Array(2 * BLOCK)]));
}

/** A header as POSIX has it (ustar). */
function tarHeader(path: string, size: number): Uint8Array {
  const header = new Uint8Array(BLOCK);
  const put = (at: number, text: string): void => header.set(new TextEncoder().encode(text), at);
  const octal = (number: number, digits: number): string => number.toString(8).padStart(digits, "0");
  if (path.length > 100) throw new RangeError(`"${path}" is too long for a tar file`);
  put(0, path);
  put(
    100,
    `${octal(0o644, 7)}\0${octal(0, 7)}\0${octal(0, 7)}\0${octal(size, 11)}\0${octal(0, 11)}\0        0`,
  );
  put(257, "ustar\x0000");
  put(148, `${octal(header.reduce((sum, byte) => sum + byte, 0), 6)}\0 `);
  return header;
}

if (import.meta.main) {
  const [folder] = Deno.args;
  if (folder === undefined) throw new TypeError("the folder for the tarballs is missing");
  await Deno.mkdir(folder, { recursive: true });
  for (const { name, version, tarball } of await npmPackages()) {
    const file = `${name.slice(1).replace("/", "-")}-${version}.tgz`;
    await Deno.writeFile(new URL(file, pathToFileURL(`${Deno.realPathSync(folder)}/`)), tarball);
    say(file);
  }
}
