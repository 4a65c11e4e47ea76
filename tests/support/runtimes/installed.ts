/** Node and Bun with this package, installed as users do it: from a registry, into an empty folder. */

import { npmPackages } from "../../../tools/release/npm.ts";
import { cacheFolder } from "../../../tools/setup/cache_folder.ts";
import { run } from "../../../tools/common/run.ts";
import { startNpmRegistry } from "../servers/npm_registry.ts";

/** The versions of Node and Bun that the tests install from npm. */
const RUNTIMES = ["node@26.15.1", "bun@1.5.0"] as const;

/** What `npx jsr add @dask/distributed` asks its package manager for. */
const PACKAGE = "@dask/distributed@npm:@jsr/dask__distributed";

/** A runtime, and a folder in which programs for it can import `@dask/distributed`. */
export interface Installed {
  /** Its name. */
  readonly name: "Node" | "Bun";
  /** Its program. */
  readonly program: string;
  /** The folder. */
  readonly folder: string;
}

/** Installed runtimes; disposing of them removes the folders. */
export interface AllInstalled extends AsyncDisposable {
  /** Each of them. */
  readonly all: readonly Installed[];
}

/** Installs Node and Bun into the user's cache, unless they are there, and this package for each. */
export async function installAll(): Promise<AllInstalled> {
  const home = `${cacheFolder()}/dask-distributed/${RUNTIMES.join("-")}`;
  const [node, bun] = [`${home}/node_modules/node/bin/node`, `${home}/node_modules/.bin/bun`];
  if (!await works(node) || !await works(bun)) {
    await Deno.mkdir(home, { recursive: true });
    await Deno.writeTextFile(`${home}/package.json`, "{}");
    await mustRun(home, "npm", "install", "--no-audit", "--no-fund", ...RUNTIMES);
  }
  await using registry = startNpmRegistry(await npmPackages());
  const folder = await Deno.makeTempDir({ prefix: "dask-runtimes-" });
  const empty = async (name: string): Promise<string> => {
    const made = `${folder}/${name}`;
    await Deno.mkdir(made);
    await Deno.writeTextFile(`${made}/package.json`, `{ "type": "module" }`);
    await Deno.writeTextFile(`${made}/.npmrc`, registry.npmrc);
    return made;
  };
  const all = [
    { name: "Node", program: node, folder: await empty("node") },
    { name: "Bun", program: bun, folder: await empty("bun") },
  ] as const;
  await mustRun(all[0].folder, "npm", "install", "--no-audit", "--no-fund", PACKAGE, "@types/node@26.6.13");
  // Bun's own cache would keep an earlier build with the same version.
  await mustRun(all[1].folder, bun, "add", `--cache-dir=${folder}/cache`, PACKAGE);
  return { all, [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }) };
}

/** Those that `deno task test runtimes` installed for this run of tests. */
export function installedRuntimes(): readonly Installed[] {
  const given = Deno.env.get(VARIABLE);
  if (given === undefined) throw new Error("run these tests by `deno task test runtimes`");
  return JSON.parse(given) as readonly Installed[];
}

/** The variable that names installed runtimes, as JSON. */
export const VARIABLE = "DASK_RUNTIMES";

/** Puts a program of this checkout into the folder of a runtime; returns its path. */
export async function withProgram({ folder }: Installed, program: URL): Promise<string> {
  const text = await Deno.readTextFile(program);
  const path = `${folder}/${program.pathname.split("/").at(-1)}`;
  await Deno.writeTextFile(path, text.replaceAll('"../../../mod.ts"', '"@dask/distributed"'));
  return path;
}

async function works(program: string): Promise<boolean> {
  const ran = await run([program, "--version"], { quiet: true }).catch(() => undefined);
  return ran?.code === 0;
}

/** Runs a command in `cwd`, and throws with its output if it fails. */
export async function mustRun(cwd: string, ...command: readonly [string, ...string[]]): Promise<void> {
  const { code, output } = await run(command, { cwd: new URL(`file://${cwd}/`), quiet: true });
  if (code !== 0) throw new Error(`"${command.join(" ")}" ended with ${code}:\n${output}`);
}
