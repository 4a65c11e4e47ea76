/**
 * Warns about private npm registries that child processes won't use. They read only the user's `~/.npmrc`,
 * not the project's, so they would fetch private packages from the public registry and run whatever was
 * published there under that name (dependency confusion).
 *
 * @module
 */

import { homedir } from "node:os";
import { fileURLToPath, pathToFileURL } from "node:url";
import { foldersAbove, projectFileOf, readText } from "../../internal/modules/local_files.ts";
import { HOME, runtime } from "../../internal/js_runtime_compat.ts";
import { getLogger } from "./logging.ts";

const logger = getLogger("distributed.security");

const PUBLIC = "https://registry.npmjs.org";
/** The entry that `npx jsr add` writes. Deno has it built in. */
const JSR = ["@jsr:registry", "https://npm.jsr.io"] as const;
/** Matches a line such as `@corp:registry=https://npm.corp.example/`, with or without the scope. */
const REGISTRY = /^[ \t]*((?:@[^\s:]+:)?registry)[ \t]*=[ \t]*["']?([^\s"']+)/gm;

/** Files already warned about, so that a cluster with many nannies warns only once. */
const logged = new Set<string>();

/** Warns if an `.npmrc` in a folder above the main module sets registries that child processes won't use. */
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
  for (const folder of foldersAbove(program)) { // check all: any may be a workspace root
    const file = `${folder}.npmrc`;
    const unknown = [...registriesIn(file)].filter(([name, url]) => url !== (known.get(name) ?? PUBLIC));
    if (unknown.length === 0 || logged.has(file)) continue;
    logged.add(file);
    const path = fileURLToPath(file);
    const names = unknown.map(([name]) => `"${name}"`).join(", "); // a URL may hold a password
    logger.warning(
      `Child processes don't read "${path}", which sets ${names}. Unless ~/.npmrc sets the same registries, tasks get ` +
        "those packages from the public registry, where anybody can publish under their names",
    );
  }
}

/** Returns the user's home folder, if permissions allow. */
function homeFolder(): string | undefined {
  if (runtime.may({ name: "env", variable: HOME })) return runtime.variable(HOME);
  try {
    return runtime.may({ name: "sys", kind: "homedir" }) ? homedir() : undefined;
  } catch { // the user has no home folder, as in a container
    return undefined;
  }
}

/** Returns the registries that a file sets, by the names of their settings. */
function registriesIn(file: string): Map<string, string> {
  const lines = (readText(file) ?? "").matchAll(REGISTRY);
  return new Map(lines.map(([, name = "", url = ""]) => [name, url.replace(/\/$/, "")]));
}
