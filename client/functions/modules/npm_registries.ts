/** Finds the registry that the program would ask for an npm package. */

import { homedir } from "node:os";
import { pathToFileURL } from "node:url";
import { foldersAbove, programUrl, readText } from "../../../runtime/modules/local_files.ts";
import { HOME, runtime } from "../../../internal/js_runtime_compat.ts";

/** The public registry, and JSR's for npm. */
const PUBLIC: ReadonlySet<string> = new Set(["https://registry.npmjs.org/", "https://npm.jsr.io/"]);
/** Matches a line such as `@corp:registry=https://npm.corp.example/`, with or without the scope. */
const REGISTRY = /^[ \t]*((?:@[^\s:]+:)?registry)[ \t]*=[ \t]*["']?([^\s"']+)/gm;

/** Returns the URL of a package's registry, without credentials; undefined for a public one. */
export function registryOf(name: string): string | undefined {
  const home = homeFolder();
  const folders = [...foldersAbove(programUrl()), ...home ? [pathToFileURL(`${home}/`).href] : []];
  const lines = folders.flatMap((folder) => [...(readText(`${folder}.npmrc`) ?? "").matchAll(REGISTRY)]);
  const setting = (wanted: string) => lines.find(([, key]) => key === wanted)?.[2];
  const given = setting(`${name.split("/", 1)[0]}:registry`) ?? variable("NPM_CONFIG_REGISTRY") ??
    setting("registry");
  const url = URL.parse(given?.replace(/\$\{(\w+)\}/g, (text, key) => variable(key) ?? text) ?? "");
  const registry = url ? `${url.origin}${url.pathname.replace(/\/?$/, "/")}` : given;
  return registry === undefined || PUBLIC.has(registry) ? undefined : registry;
}

function variable(name: string): string | undefined {
  return runtime.may({ name: "env", variable: name }) ? runtime.variable(name) || undefined : undefined;
}

/** Returns the user's home folder, if permissions allow. */
function homeFolder(): string | undefined {
  try {
    return variable(HOME) ?? (runtime.may({ name: "sys", kind: "homedir" }) ? homedir() : undefined);
  } catch { // the user has no home folder, as in a container
    return undefined;
  }
}
