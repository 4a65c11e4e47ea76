/**
 * Makes the uploaded modules of a job importable under their original URLs, so that `import.meta.url` and
 * stack traces are as on the submitter's machine. Nothing is written to disk.
 */

import process from "node:process";
import { fileURLToPath } from "node:url";
import { VERSION } from "../../../internal/versions.ts";
import type { DetachedProgram } from "../../../runtime/detached_program.ts";
import { OWN_PACKAGE, type UploadedProgram } from "../../../runtime/modules/uploaded_program.ts";
import { importModule, tryResolveHere } from "../../../runtime/modules/import_module.ts";
import { PACKAGE, packageModule } from "../../../runtime/modules/package_files.ts";
import { packageName, packageParts } from "../../../runtime/modules/package_versions.ts";
import { versionedUrl } from "../../executor/guest/modules/module_versions.ts";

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
  return packageModule(`${ENTRY_FILES[path] ?? path.slice(1)}.ts`);
}

/** Loads the entry points of this package that the program imports, which it may not be allowed to read. */
export async function loadOwnModules({ scopes }: UploadedProgram): Promise<void> {
  const urls = Object.values(scopes).flatMap(Object.values).flatMap((target) => ownModule(target) ?? []);
  for (const url of new Set(urls)) await importModule(url);
}

/** Returns what the program's clients need to send its functions to workers. */
export function uploadedFiles(
  { texts, locks, scopes }: UploadedProgram,
): Pick<DetachedProgram, "source" | "resolve"> {
  const sources = new Map(Object.entries({ ...texts, ...locks }));
  return {
    source: (url) => sources.get(url),
    resolve(name, importer) {
      const names = scopes[importer] ?? {};
      const target = Object.hasOwn(names, name) ? names[name] : undefined;
      const own = target && ownModule(target);
      if (target === undefined || !own) return target;
      if (PACKAGE.protocol === "file:") return tryResolveHere(target) ?? own;
      return `${OWN_PACKAGE}@${VERSION}${packageParts(target).path}`;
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
}

function mapValues<From, To>(
  record: Readonly<Record<string, From>>,
  convert: (value: From) => To,
): Record<string, To> {
  return Object.fromEntries(Object.entries(record).map(([name, value]) => [name, convert(value)]));
}
