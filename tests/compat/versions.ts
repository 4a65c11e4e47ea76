/**
 * The current source of the package, and earlier versions of it from the git history.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { fileURLToPath, pathToFileURL } from "node:url";
import { runToEnd, TestProcess } from "../support/processes.ts";
import { cacheFolder } from "../../tools/interop.ts";
import { readManifest, root } from "../../tools/package.ts";

/** A commit that the current source must stay compatible with. */
export interface Revision {
  /** Name in test names and errors. */
  readonly name: string;
  /** Full hash. */
  readonly commit: string;
  /** A replacement in one source file. Default: none. */
  readonly patch?: { readonly file: string; readonly from: string; readonly to: string };
}

/** The first release. Its programs keep working; its processes have wire version 1 and are refused. */
export const FIRST_RELEASE: Revision = { name: "0.1.0", commit: "edd15119f66ee2f43c6c1a498d38c0068c984314" };

/** The baseline of wire version 22. Its programs keep working, and its processes can join a cluster. */
export const BASELINE: Revision = { name: "f4abc92f", commit: "f4abc92fd083ad88c742183fdfc553150ac6afcc" };

/**
 * The baseline, as it can run on this Deno. Its workers let TLS sockets read straight into shared memory,
 * which Deno 2.9.10 leaves partly unwritten, so they corrupt large messages from any peer. After Deno 2.9.6,
 * a patch makes sockets read into their own buffers. The wire protocol is unchanged.
 */
export const RUNNABLE_BASELINE: Revision = Deno.version.deno === "2.9.6" ? BASELINE : {
  ...BASELINE,
  patch: {
    file: "comm/transport/tls/receive_buffer.ts",
    from: "ROOM_BYTES_MIN = 16 * 1024",
    to: "ROOM_BYTES_MIN = Infinity",
  },
};

/** The source of one version in a folder. Tests reach it only through the export map, as users do. */
export class Version {
  /** Name in test names and errors. */
  readonly name: string;
  /** Paths of the exported modules, by their names in the export map, such as `./worker`. */
  readonly entries: ReadonlyMap<string, string>;
  readonly #folder: URL;

  private constructor(name: string, folder: URL, exports: Readonly<Record<string, string>>) {
    this.name = name;
    this.#folder = folder;
    this.entries = new Map(
      Object.entries(exports).map(([entry, file]) => [entry, fileURLToPath(new URL(file, folder))]),
    );
  }

  /** Returns the version in this checkout. */
  static async current(): Promise<Version> {
    return new Version("the current version", root, (await readManifest()).exports);
  }

  /**
   * Returns an earlier version. The first call copies its files from git into the user's cache.
   *
   * @throws {Error} If the clone does not have the commit.
   */
  static async at(revision: Revision): Promise<Version> {
    const id = createHash("sha256").update(JSON.stringify(revision)).digest("hex").slice(0, 12);
    const path = `${cacheFolder()}/dask-distributed/source-${revision.name}-${id}`;
    if (!existsSync(path)) await extract(revision, path);
    const folder = pathToFileURL(`${path}/`);
    return new Version(revision.name, folder, (await readManifest(folder)).exports);
  }

  /**
   * Returns the path of an exported module.
   *
   * @throws {Error} If the export map does not have it.
   */
  entry(name: string): string {
    const path = this.entries.get(name);
    if (path === undefined) throw new Error(`The export map of ${this.name} has no "${name}"`);
    return path;
  }

  /** Starts a module with this version's import map, the permissions of a role, and `permissions`. */
  start(module: string, args: readonly string[], permissions: readonly string[] = []): TestProcess {
    const config = fileURLToPath(new URL("deno.json", this.#folder));
    const flags = ["--no-prompt", "--config", config, "--allow-net", "--allow-read", ...permissions];
    return new TestProcess({
      command: [Deno.execPath(), "run", ...flags, module, ...args],
      name: `${module} (${this.name})`,
    });
  }

  /**
   * Runs a module to its end, and returns its standard output. The parameters are those of `start`.
   *
   * @throws {Error} With all its output, if its exit code is not 0.
   */
  async run(module: string, args: readonly string[], permissions: readonly string[] = []): Promise<string> {
    await using process = this.start(module, args, permissions);
    const { code } = await process.ended;
    if (code === 0) return process.stdout;
    throw new Error(`${process.name} ended with exit code ${code}:\n${process.stdout}${process.stderr}`);
  }
}

async function extract({ commit, patch }: Revision, path: string): Promise<void> {
  const parent = path.slice(0, path.lastIndexOf("/"));
  await Deno.mkdir(parent, { recursive: true });
  const scratch = await Deno.makeTempDir({ dir: parent, prefix: "extracting-" });
  try {
    const archive = `${scratch}/source.tar`;
    const git = await runToEnd({
      command: ["git", "archive", "--prefix=source/", `--output=${archive}`, commit],
      cwd: root,
    });
    if (git.code !== 0) {
      throw new Error(
        `The compatibility tests need commit ${commit}, and git cannot read it (${git.stderr.trim()}). ` +
          `If the clone is shallow, run "git fetch --unshallow"; in GitHub Actions, set "fetch-depth: 0".`,
      );
    }
    const tar = await runToEnd({ command: ["tar", "-xf", "source.tar"], cwd: scratch });
    if (tar.code !== 0) throw new Error(`Cannot unpack ${archive}: ${tar.stderr}`);
    if (patch !== undefined) {
      const file = `${scratch}/source/${patch.file}`;
      await Deno.writeTextFile(file, (await Deno.readTextFile(file)).replace(patch.from, patch.to));
    }
    await Deno.rename(`${scratch}/source`, path).catch((error: unknown) => {
      if (!existsSync(path)) throw error; // otherwise, a concurrent run has put the same files there
    });
  } finally {
    await Deno.remove(scratch, { recursive: true });
  }
}
