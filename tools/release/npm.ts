/**
 * Packs this package the way JSR serves it to npm and Bun: JavaScript, declarations and a `package.json`,
 * named `@jsr/dask__distributed`. Only tests use the result; JSR builds the real package itself
 * (`api/src/npm/` in jsr-io/jsr). `npm_dist.ts` builds the npm package that installs without JSR.
 *
 * `deno run -A tools/release/npm.ts FOLDER` writes the tarballs of this package and of the stand-ins in
 * `vendor/`.
 */

import { pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";
import ts from "typescript";
import { checkoutPackages, type RegistryPackage, replaceSpecifiers } from "./jsr_package.ts";
import { printLine } from "../common/run.ts";

/** A package for npm. */
export interface NpmPackage {
  /** Package name, such as `@jsr/dask__distributed`. */
  readonly name: string;
  /** Package version. */
  readonly version: string;
  /** Versions of other packages, by name. */
  readonly dependencies: Readonly<Record<string, string>>;
  /** The gzipped tar file that npm installs. */
  readonly tarball: Uint8Array<ArrayBuffer>;
}

/** Packs this package and its JSR dependencies. */
export async function npmPackages(): Promise<NpmPackage[]> {
  return (await checkoutPackages()).map(npmPackage);
}

/** Packs one package. Like JSR, it does not transpile modules that are unreachable from the exports. */
export function npmPackage({ name, version, exports, files }: RegistryPackage): NpmPackage {
  const packed = new Map<string, string | Uint8Array>(files);
  const dependencies: Record<string, string> = {};
  const rewritten = (text: string, extension: string): string =>
    replaceSpecifiers(text, (specifier) => npmSpecifier(specifier, extension, dependencies));
  for (const [path, types] of declarationsOf(reachable(Object.values(exports), files), files)) {
    const source = rewritten(textOf(files, path), ".js");
    packed.set(path, source);
    packed.set(path.replace(/\.ts$/, ".js"), javaScriptOf(source));
    packed.set(`_dist/${path.replace(/\.ts$/, ".d.ts")}`, rewritten(types, ".d.ts"));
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
  return { name: manifest.name, version, dependencies, tarball: tarballOf(packed) };
}

/** Returns the archive of a package with these files, by path. */
export function tarballOf(files: ReadonlyMap<string, string | Uint8Array>): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(gzipSync(tar(files)));
}

const compilerOptions: ts.CompilerOptions = {
  target: ts.ScriptTarget.ESNext,
  module: ts.ModuleKind.ESNext,
  verbatimModuleSyntax: true,
};

/** Comments are copied as they are, without being parsed. */
const jsDocParsingMode = ts.JSDocParsingMode.ParseNone;

/** Returns a module without its types. */
export function javaScriptOf(text: string): string {
  return ts.transpileModule(text, { compilerOptions, jsDocParsingMode }).outputText;
}

/**
 * Returns the `.d.ts` of each of these modules of a package, by the module's path. They come from one
 * program, because `ts.transpileDeclaration` repeats methods such as `[Symbol.dispose]`, and loses inferred
 * types.
 */
export function declarationsOf(
  paths: Iterable<string>,
  files: RegistryPackage["files"],
): Map<string, string> {
  const options: ts.CompilerOptions = {
    ...compilerOptions,
    strict: true,
    noCheck: true,
    declaration: true,
    emitDeclarationOnly: true,
    allowImportingTsExtensions: true,
    moduleResolution: ts.ModuleResolutionKind.Bundler,
    lib: ["lib.esnext.d.ts", "lib.dom.d.ts"],
    types: [],
  };
  const sources = new Map(Array.from(paths, (path) => [`/${path}`, textOf(files, path)]));
  const host = Object.assign(ts.createCompilerHost(options), {
    jsDocParsingMode,
    directoryExists: () => true,
    fileExists: (path: string) => sources.has(path),
    readFile: (path: string) => sources.get(path) ?? ts.sys.readFile(path),
  });
  const declarations = new Map<string, string>();
  const write = (path: string, text: string) =>
    declarations.set(path.replace(/^\/(.*)\.d\.ts$/, "$1.ts"), text);
  const { diagnostics } = ts.createProgram([...sources.keys()], options, host).emit(undefined, write);
  if (diagnostics.length > 0) throw new Error(ts.formatDiagnostics(diagnostics, host));
  return declarations;
}

/** Returns the text of one of a package's files. */
export function textOf(files: RegistryPackage["files"], path: string): string {
  return new TextDecoder().decode(files.get(path));
}

/** Returns the modules that the entry points import, directly or indirectly, including type imports. */
export function reachable(entries: readonly string[], files: RegistryPackage["files"]): Set<string> {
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

/** Converts a JSR name such as `@dask/distributed` to its npm name, `@jsr/dask__distributed`. */
function npmName(name: string): string {
  return `@jsr/${name.slice(1).replace("/", "__")}`;
}

/** Converts an import specifier to its npm form, and adds the package that it names to `dependencies`. */
function npmSpecifier(
  specifier: string,
  extension: string,
  dependencies: Record<string, string>,
): string | undefined {
  if (specifier.startsWith(".")) return specifier.replace(/\.ts$/, extension);
  const parsed = parseSpecifier(specifier);
  if (parsed === undefined) return undefined;
  const { registry, name, version, path } = parsed;
  const target = registry === "jsr" ? npmName(name) : name;
  dependencies[target] = version;
  return target + path;
}

/** Splits a `jsr:` or `npm:` specifier into its parts; undefined for other specifiers. */
export function parseSpecifier(
  specifier: string,
): Record<"registry" | "name" | "version" | "path", string> | undefined {
  const [, registry, name = "", version = "*", path = ""] =
    /^(jsr|npm):((?:@[^/]+\/)?[^@/]+)(?:@([^/]+))?(\/.*)?$/.exec(specifier) ?? [];
  return registry === undefined ? undefined : { registry, name, version, path };
}

const BLOCK = 512;

/** Returns a tar archive with the files under `package/`, as npm requires. */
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

/** Returns the POSIX ustar header of a file. */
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
    printLine(file);
  }
}
