/** Imports the functions that bodies of kind `module` refer to. */

import { importModule } from "../../../../runtime/modules/import_module.ts";
import { isRecord } from "../../../../protocol/messages/types/field_validators.ts";
import { suggestReadFolder } from "../guards/missing_permission.ts";
import { fetchModule } from "../modules/fetch_module.ts";
import { explainImportError } from "../modules/import_errors.ts";
import {
  checkPresent,
  importFailure,
  type ModuleVersions,
  setHooks,
  versionedUrl,
  withoutVersions,
} from "../modules/module_versions.ts";
import { importablePackage, isPackages, NO_PACKAGES, preparePackage } from "../modules/package_pins.ts";
import { checkImport, importsCheck, isWebPins, prepareWebModules } from "../modules/remote_module_hashes.ts";
import { callingProgram } from "../programs/program.ts";
import { FunctionLoadError } from "./function_load_error.ts";
import { localCode } from "./local_code.ts";

/** A function that is ready to be called. */
export interface Imported {
  readonly fn: (...args: unknown[]) => unknown;
  /** Verifies the remote modules imported so far against the lock file; undefined if there are none. */
  readonly check?: (() => Promise<void> | undefined) | undefined;
}

/**
 * Validates a body of kind `module`. Returns a function that imports the export.
 *
 * @throws {FunctionLoadError} If the body is damaged.
 */
export function importerOf(body: Readonly<Record<string, unknown>>): () => Promise<Imported> {
  const { url, export: name } = body;
  if (typeof url !== "string" || typeof name !== "string") {
    throw new FunctionLoadError(`Cannot load a function: its fields "url" and "export" must be strings`);
  }
  const versions = versionsOf(body, `"${name}" of "${url}"`);
  return () => importFunction(url, name, versions, body["is_value"] === true);
}

/** Whether a function was declared with `class`. */
export function isClass(fn: unknown): fn is new (...args: unknown[]) => unknown {
  return /^class\b/.test(Function.prototype.toString.call(fn));
}

/** Combines the checks of several imports into one; undefined if none of them has one. */
export function allChecks(imports: readonly Pick<Imported, "check">[]): Imported["check"] {
  const checks = imports.flatMap(({ check }) => check ?? []);
  return checks.length === 0 ? undefined : async () => void await Promise.all(checks.map((check) => check()));
}

function versionsOf(body: Readonly<Record<string, unknown>>, what: string): ModuleVersions | undefined {
  const { files, imports, scopes, texts, typescript, web, packages } = body;
  const hasVersions = isRecord(files) && isRecord(imports);
  if (web !== undefined && !(hasVersions && isWebPins(web))) {
    throw new FunctionLoadError(
      `Cannot load ${what}: the function's field "web" must have the maps "remote", "redirects" and ` +
        `"specifiers" and the list "roots", and come with "files" and "imports"`,
    );
  }
  if (packages !== undefined && !(hasVersions && isPackages(packages))) {
    throw new FunctionLoadError(`Cannot load ${what}: the function's field "packages" is damaged`);
  }
  return hasVersions
    ? {
      files,
      imports,
      ...isRecord(scopes) && { scopes },
      ...isRecord(texts) && { texts, typescript: typescript === true },
      ...web !== undefined && { web },
      ...packages !== undefined && { packages },
    } as ModuleVersions
    : undefined;
}

/**
 * Prepares the import of a module that a client has resolved. The module is not evaluated.
 *
 * @param target The module's `url`, with the fields that a body of kind `module` has for it.
 * @throws {FunctionLoadError} If the fields are damaged, or the module's packages can't be fetched.
 */
export async function prepareImport(target: Readonly<Record<string, unknown>>): Promise<Located> {
  const url = String(target["url"]);
  const versions = versionsOf(target, `"${url}"`);
  try {
    return await locate(url, versions);
  } catch (failure) {
    throw await importError(failure, url, versions);
  }
}

/** A module that can be imported in the version that the client saw. */
export interface Located extends Pick<Imported, "check"> {
  /** The specifier to import. */
  readonly specifier: string;
}

async function locate(url: string, versions: ModuleVersions | undefined): Promise<Located> {
  const own = localCode.getStore()?.specifierOf(url, versions);
  if (own !== undefined) return { specifier: own };
  if (!url.startsWith("node:") || url === "node:module") callingProgram().hasLoadedState = true;
  if (versions === undefined) checkPresent(url);
  const { web, packages = NO_PACKAGES } = versions ?? {};
  setHooks();
  if (/^(?:npm|jsr):/.test(url)) {
    await preparePackage(url, packages);
    return { specifier: importablePackage(url, packages) };
  }
  // Prepare remote modules before calling `versionedUrl`, which may fetch them. The versions of a remote
  // module's packages are fixed when it is fetched.
  if (web !== undefined) await prepareWebModules(web, packages);
  const specifier = versions === undefined ? url : await versionedUrl(url, versions);
  if (web === undefined) return { specifier };
  checkImport(import.meta.url, specifier, web);
  const check = importsCheck(specifier, web);
  // A module's source is final only once it is loaded. If loading fails, the import reports why.
  await fetchModule(specifier).then(check, () => {});
  return { specifier, check };
}

async function importError(
  failure: unknown,
  url: string,
  versions: ModuleVersions | undefined,
): Promise<FunctionLoadError> {
  const cause = await importFailure(failure);
  explainImportError(cause);
  suggestReadFolder(cause, url, Object.keys(versions?.files ?? {}));
  const description = cause instanceof Error ? `${cause.name}: ${cause.message}` : String(cause);
  // Deno wraps the errors of hooks and of its parser.
  const reason = description.replace(/^TypeError: (?:Error: |(?=SyntaxError: ))/, "");
  const where = localCode.getStore() === undefined ? "on this worker" : "in this process";
  return new FunctionLoadError(`Cannot import "${url}" ${where}: ${withoutVersions(reason)}`, { cause });
}

async function importFunction(
  url: string,
  name: string,
  versions: ModuleVersions | undefined,
  isValue: boolean,
): Promise<Imported> {
  let exports: Readonly<Record<string, unknown>>;
  let check: Imported["check"];
  try {
    const located = await locate(url, versions);
    check = located.check;
    exports = await importModule(located.specifier);
    await check?.();
  } catch (failure) {
    throw await importError(failure, url, versions);
  }
  const found = isValue && name === "*" ? exports : Object.hasOwn(exports, name) ? exports[name] : undefined;
  if (typeof found === "function" || (isValue && (name === "*" || Object.hasOwn(exports, name)))) {
    return { fn: found as Imported["fn"], check };
  }
  throw new FunctionLoadError(
    `Cannot load "${name}" of "${url}": the module exports ${
      found === undefined ? "nothing of that name" : "no function by that name"
    } (it has ${Object.keys(exports).join(", ") || "no exports"})`,
  );
}
