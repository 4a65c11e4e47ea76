/**
 * Processes read no `.npmrc` but that of the user. They would ask the public registry for a program's private
 * packages, and run what anybody has published there (`docs/decisions/0125-registries-of-processes.md`).
 *
 * @module
 */

import { homedir } from "node:os";
import { fileURLToPath, pathToFileURL } from "node:url";
import { foldersAbove, projectFileOf, readText } from "../../internal/modules/local_text.ts";
import { HOME, runtime } from "../../internal/runtime.ts";
import { getLogger } from "./logging.ts";

const logger = getLogger("distributed.security");

const PUBLIC = "https://registry.npmjs.org";
/** What `npx jsr add` writes. Deno knows it by itself. */
const JSR = ["@jsr:registry", "https://npm.jsr.io"] as const;
/** Such as `@corp:registry=https://npm.corp.example/`, or the same without a scope. */
const REGISTRY = /^[ \t]*((?:@[^\s:]+:)?registry)[ \t]*=[ \t]*["']?([^\s"']+)/gm;

/** Files that were warned of: a cluster has many nannies. */
const told = new Set<string>();

/** Warns if an `.npmrc` above a program names registries that its processes won't know. */
export function warnOfUnknownRegistries(
  mainModule: string = runtime.mainModule,
  home: string | undefined = homeFolder(),
): void {
  const program = projectFileOf(mainModule);
  if (!program.startsWith("file:")) return;
  const known = new Map([
    JSR,
    ...home === undefined ? [] : registriesIn(pathToFileURL(`${home}/.npmrc`).href),
  ]);
  for (const folder of foldersAbove(program)) { // all of them: the root of a workspace may be any
    const file = `${folder}.npmrc`;
    const unknown = [...registriesIn(file)].filter(([name, url]) => url !== (known.get(name) ?? PUBLIC));
    if (unknown.length === 0 || told.has(file)) continue;
    told.add(file);
    const path = fileURLToPath(file);
    const names = unknown.map(([name]) => `"${name}"`).join(", "); // a URL may hold a password
    logger.warning(
      `Processes don't read "${path}", which sets ${names}. Unless ~/.npmrc does the same, their tasks get ` +
        "packages of those names from the public registry, where anybody can publish them",
    );
  }
}

/** Returns the folder of the user, if this program may know it. */
function homeFolder(): string | undefined {
  if (runtime.may({ name: "env", variable: HOME })) return runtime.variable(HOME);
  try {
    return runtime.may({ name: "sys", kind: "homedir" }) ? homedir() : undefined;
  } catch { // a user without one, as in a container
    return undefined;
  }
}

/** Returns the registries that a file sets, by the names of their settings. */
function registriesIn(file: string): Map<string, string> {
  const lines = (readText(file) ?? "").matchAll(REGISTRY);
  return new Map(lines.map(([, name = "", url = ""]) => [name, url.replace(/\/$/, "")]));
}
