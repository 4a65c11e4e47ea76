/**
 * Collects a program for `dask job submit`. This process has another configuration than the program, so
 * `deno info` resolves the imports, as `deno run` would in the program's folder.
 */

import { realpathSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { parseModule } from "../../../analysis/functions/parse_function.ts";
import { isFromWeb, webPins } from "../../../client/functions/modules/http_modules.ts";
import { absolute } from "../../../client/functions/modules/import_map.ts";
import { pinsOf, runnable } from "../../../client/functions/modules/module_graph.ts";
import { noteInstalled } from "../../../client/functions/modules/package_tree.ts";
import { DistributedError, messageOf, wrongArgument } from "../../../internal/errors.ts";
import { dependencyOf, isInPackage } from "../../../runtime/modules/installed_packages.ts";
import { foldersAbove, readBytes, readText, stringFromUtf8 } from "../../../runtime/modules/local_files.ts";
import { isOwnEntry, PACKAGE } from "../../../runtime/modules/package_files.ts";
import { packageId, packageParts, splitBareName } from "../../../runtime/modules/package_versions.ts";
import { isTypeScript } from "../../../runtime/modules/source_maps.ts";
import { OWN_PACKAGE, type UploadedProgram } from "../../../runtime/modules/uploaded_program.ts";
import { spawnCommand } from "../../../runtime/processes/deno_command.ts";
import { denoCommand } from "../../../worker/executor/processes/launch.ts";

/** Matches the specifiers of this package, and captures the subpath. */
const OWN_SPECIFIER = /^(?:jsr:\/?|npm:\/?)?@dask\/distributed(?:@[^/]*)?(\/.*)?$/;

/** Matches a module that is named without an import, as for `remoteModule`, and captures its path. */
const NAMED_MODULE =
  /(?:import\.meta\.resolve\(|new URL\((?=[^()]*import\.meta\.url))\s*["'](\.\.?\/[^"']+\.m?[jt]s)["']/g;

/** The parts of the output of `deno info --json` that matter here. */
interface Info {
  readonly modules: readonly { specifier: string; error?: string; dependencies?: readonly Dependency[] }[];
  readonly redirects: Readonly<Record<string, string>>;
  /** The exact JSR packages, by the ranges that the program has. */
  readonly packages?: Readonly<Record<string, string>>;
}

interface Dependency {
  readonly specifier: string;
  /** Absent if only types are imported. */
  readonly code?: { readonly specifier?: string; readonly error?: string };
  readonly isDynamic?: boolean;
  /** The import attribute `type`. */
  readonly assertionType?: string;
}

/**
 * Reads the program at `path`, with its local modules and the versions of its packages.
 *
 * @throws {TypeError} If a module is missing, has a syntax error, or is of a kind that can't be uploaded.
 */
export async function readProgram(path: string): Promise<UploadedProgram> {
  const given = pathToFileURL(path).href;
  textOf(given);
  const main = pathToFileURL(realpathSync(path)).href;
  const texts: Record<string, string> = {};
  const scopes: Record<string, Record<string, string>> = {};
  const graph = new DenoGraph(dirname(fileURLToPath(main)));
  const urls = new Set([main]);
  for (const url of urls) { // also visits URLs added during the loop
    const text = texts[url] = sourceOf(url);
    for (const { specifier, code, isDynamic, assertionType } of await graph.dependenciesOf(url)) {
      if (code === undefined) continue;
      const target = graph.targetOf(specifier, code, url);
      if (target instanceof Error && isDynamic !== true) throw target;
      if (target instanceof Error) continue; // the program may expect this import to fail
      if (target !== absolute(specifier, url) || !/^(?:file|node|data):/.test(target)) {
        (scopes[url] ??= {})[specifier] = target;
      }
      if (!target.startsWith("file:")) continue;
      if (assertionType === "text") texts[target] = textOf(target);
      else urls.add(target);
    }
    for (const [, name = ""] of text.matchAll(NAMED_MODULE)) {
      if (readText(absolute(name, url)) !== undefined && !isOwnEntry(absolute(name, url))) {
        urls.add(absolute(name, url));
      }
    }
  }
  const targets = Object.values(scopes).flatMap(Object.values).filter((one) => !OWN_SPECIFIER.test(one));
  const pins = pinsOf(targets, targets.filter(isFromWeb).map((url) => webPins(url, main)), main);
  const lock = foldersAbove(main).map((folder) => `${folder}deno.lock`).find((url) => readText(url));
  return { main, texts, scopes, locks: lock === undefined ? {} : { [lock]: readText(lock) ?? "" }, ...pins };
}

function textOf(url: string): string {
  const bytes = readBytes(url);
  if (!(bytes instanceof Uint8Array)) {
    throw wrongArgument(`Cannot upload "${url}": ${bytes.isAbsent ? "there is no such file" : bytes.why}`);
  }
  return stringFromUtf8(bytes);
}

/** Returns the text of a module. Throws if a worker can't run it. */
function sourceOf(url: string): string {
  const text = textOf(url);
  const code = runnable(url, text);
  if (isTypeScript(url) && parseModule(code) === undefined) {
    throw wrongArgument(
      `Cannot upload "${url}": it has decorators, or other syntax that workers can't compile`,
    );
  }
  return text;
}

/** What `deno info` has found out about the program's modules. */
class DenoGraph {
  readonly #folder: string;
  readonly #modules = new Map<string, Info["modules"][number]>();
  readonly #redirects: Record<string, string> = {};
  readonly #jsr: Record<string, string> = {};

  /** @param folder Where Deno starts to look for its configuration. */
  constructor(folder: string) {
    this.#folder = folder;
  }

  async dependenciesOf(url: string): Promise<readonly Dependency[]> {
    if (!this.#modules.has(url)) await this.#add(url);
    const { error, dependencies = [] } = this.#modules.get(url) ?? {};
    if (error !== undefined) throw wrongArgument(`Cannot upload "${url}": ${error}`);
    return dependencies;
  }

  async #add(url: string): Promise<void> {
    const command = await denoCommand().catch((cause) => {
      const text = 'Cannot read the program, which takes "deno info": run this command with --allow-run=deno';
      throw new DistributedError("PERMISSION", text, { cause });
    });
    const { success, stdout, stderr } = await spawnCommand(command, {
      args: ["info", "--json", "--quiet", "--allow-import", url],
      cwd: this.#folder,
      env: { NO_COLOR: "1" },
      stdin: "null",
      stdout: "piped",
      stderr: "piped",
    }).output();
    if (!success) throw wrongArgument(`Cannot upload "${url}": ${stringFromUtf8(stderr).trim()}`);
    const { modules, redirects, packages } = JSON.parse(stringFromUtf8(stdout)) as Info;
    for (const module of modules) this.#modules.set(module.specifier, module);
    Object.assign(this.#redirects, redirects);
    Object.assign(this.#jsr, packages);
  }

  /** Returns a name for an import that means the same on a worker, or why the import fails. */
  targetOf(
    name: string,
    { specifier: url, error }: NonNullable<Dependency["code"]>,
    at: string,
  ): string | Error {
    const own = OWN_SPECIFIER.exec(name) ?? OWN_SPECIFIER.exec(url ?? "");
    if (own !== null) return OWN_PACKAGE + (own[1] ?? "");
    const found = this.#redirects[url ?? ""] ?? url;
    const failure = error ?? this.#modules.get(found ?? "")?.error;
    if (url === undefined || found === undefined || failure !== undefined) {
      return wrongArgument(`Cannot upload "${at}", which imports "${name}": ${messageOf(failure)}`);
    }
    if (isOwnEntry(url)) return OWN_PACKAGE + `/${url.slice(PACKAGE.href.length, -3)}`.replace(/^\/mod$/, "");
    if (found.startsWith("npm:")) return found.replace("npm:/", "npm:");
    if (url.startsWith("jsr:") && isFromWeb(found)) {
      const { name: base, path } = packageParts(url);
      const versions = Object.values(this.#jsr).filter((one) => one.startsWith(`${base}@`));
      const exact = versions.find((one) => found.includes(`/${base}/${one.slice(base.length + 1)}/`));
      return (exact === undefined ? packageId(url) : `jsr:${exact}`) + path;
    }
    if (!found.startsWith("file:")) return url;
    const [bare, path] = splitBareName(name);
    const installed = isInPackage(found) ? dependencyOf(bare, at) : undefined;
    return installed === undefined ? found : noteInstalled(installed) + path;
  }
}
