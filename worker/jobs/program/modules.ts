/**
 * Makes the uploaded modules of a job importable under their original URLs, so that `import.meta.url` and
 * stack traces are as on the submitter's machine. Nothing is written to disk.
 *
 * In a temporary folder, paths that are built from `import.meta.url` would point into that folder, and output
 * written there would be lost.
 */

import process from "node:process";
import { fileURLToPath } from "node:url";
import { VERSION } from "../../../internal/versions.ts";
import { type DetachedProgram, exportsReport } from "../../../runtime/detached_program.ts";
import { OWN_PACKAGE, type UploadedProgram } from "../../../runtime/modules/uploaded_program.ts";
import { setImportHooks } from "../../../runtime/modules/import_hooks.ts";
import { importModule } from "../../../runtime/modules/import_module.ts";
import { PACKAGE, packageModule } from "../../../runtime/modules/package_files.ts";
import { packageName, packageParts } from "../../../runtime/modules/package_versions.ts";
import { importFailure, versionedUrl } from "../../executor/guest/modules/module_versions.ts";
import { PROGRAM } from "./channel.ts";

/** The entry points of this package whose files are not named like their subpaths. */
const ENTRY_FILES: Readonly<Record<string, string>> = {
  "": "mod",
  "/security": "security/mod",
  "/security/create": "security_create",
};

/** Returns the URL of this worker's own module, if `target` names an entry point of this package. */
function ownModule(target: string): string | undefined {
  if (packageName(target) !== OWN_PACKAGE) return undefined;
  const { path } = packageParts(target);
  // Only a plain name, because this module is loaded with more permissions than the program has.
  const file = ENTRY_FILES[path] ?? /^\/(\w+)$/.exec(path)?.[1];
  return file && packageModule(`${file}.ts`);
}

/** Loads the entry points of this package that the program imports, which it may not be allowed to read. */
export async function loadOwnModules({ scopes }: UploadedProgram): Promise<void> {
  const urls = Object.values(scopes).flatMap(Object.values).flatMap((target) => ownModule(target) ?? []);
  for (const url of new Set(urls)) await importModule(url);
}

/** Returns what the program's clients need to send its functions to workers. */
export function uploadedFiles(
  { texts, locks, scopes }: UploadedProgram,
): Pick<DetachedProgram, "source" | "resolve" | "exports"> {
  const sources = new Map(Object.entries({ ...texts, ...locks }));
  return {
    source: (url) => sources.get(url),
    exports: new Map(),
    resolve(name, importer) {
      const names = scopes[importer] ?? {};
      const target = Object.hasOwn(names, name) ? names[name] : undefined;
      const isOwn = target !== undefined && packageName(target) === OWN_PACKAGE;
      // Pin the release that other workers get from the registry. In a checkout, they have the plain name.
      return isOwn && PACKAGE.protocol !== "file:"
        ? `${OWN_PACKAGE}@${VERSION}${packageParts(target).path}`
        : target;
    },
  };
}

/** Downloads the program's packages, and sets up this thread as `deno run MAIN ARGS` would. */
export async function prepareMain(program: UploadedProgram, args: readonly string[]): Promise<void> {
  const { main, texts, scopes } = program;
  Object.defineProperties(Deno, { args: { value: args }, mainModule: { value: main } });
  process.argv.length = 1; // in place, because `import { argv }` has this array
  for (const arg of [fileURLToPath(main), ...args]) process.argv.push(arg);
  await versionedUrl(main, {
    ...program,
    files: mapValues(texts, () => ["", ""] as const),
    imports: {},
    scopes: mapValues(scopes, (names) => mapValues(names, (target) => ownModule(target) ?? target)),
    // On the first line, so that line numbers stay the same. A `#!` is valid only at the very start.
    texts: { ...texts, [main]: `import.meta.main = true;${texts[main]?.replace(/^#!/, "//")}` },
    typescript: true,
  });
  setImportHooks({
    resolve: (name, context, next) =>
      name === PROGRAM ? { url: main, shortCircuit: true } : next(name, context),
    load(url, context, next) {
      const loaded = next(url, context);
      if (loaded.format !== "module" || !Object.hasOwn(texts, url)) return loaded;
      return { ...loaded, source: `${loaded.source}${exportsReport(url)}` };
    },
  });
}

/** Runs the main module in a sandbox's thread. Throws the program's own error, or why it can't be loaded. */
export async function runInThread({ main }: UploadedProgram): Promise<void> {
  // After a top-level `await`, Deno may reject `import()` with a copy of the error that lacks its stack and
  // cause. Importing the failed module again does not run it, and rejects with the original.
  await importModule(main).catch(() => importModule(main)).catch(async (failure) => {
    throw await importFailure(failure);
  });
}

function mapValues<From, To>(
  record: Readonly<Record<string, From>>,
  convert: (value: From) => To,
): Record<string, To> {
  return Object.fromEntries(Object.entries(record).map(([name, value]) => [name, convert(value)]));
}
