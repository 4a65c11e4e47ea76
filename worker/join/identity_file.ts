/**
 * Stores a joined worker's identity in a directory that several workers may share. Each worker takes the
 * first file `worker-N.json` whose lock is free, so that no two running workers have the same identity.
 * That file has the identity that was used last. Those of other clusters wait in `worker-N.ISSUER.json`.
 */

import { join } from "node:path";
import { messageOf } from "../../internal/errors.ts";
import { files } from "../../internal/files.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { systemFaultOf } from "../../internal/system_errors.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { SecurityError } from "../../security/material/errors.ts";
import { isIdentity, issuerOf, type WorkerIdentity } from "./identity.ts";

const logger = getLogger("distributed.worker");

/** The file of one worker, which is locked until it is disposed of or the process ends. */
export class IdentityFile implements Disposable {
  /** Path of the file, which may not exist yet. */
  readonly path: string;
  readonly #lock: Deno.FsFile;

  private constructor(path: string, lock: Deno.FsFile) {
    this.path = path;
    this.#lock = lock;
  }

  /**
   * Creates `directory` if necessary, and locks a file in it.
   *
   * @throws {SecurityError} If the directory can't be used, or a permission is missing.
   */
  static async claim(directory: string): Promise<IdentityFile> {
    const what = `Cannot keep the worker's identity in "${directory}"`;
    for (const name of ["read", "write"] as const) {
      if (runtime.may({ name, path: directory })) continue;
      throw new SecurityError(`${what}: add --allow-${name}=${directory}`);
    }
    try {
      await Deno.mkdir(directory, { recursive: true, mode: 0o700 });
      for (let slot = 0;; slot++) {
        using stack = new DisposableStack();
        const stem = join(directory, `worker-${slot}`);
        const lock = stack.use(await Deno.open(`${stem}.lock`, { create: true, write: true, mode: 0o600 }));
        if (!await lock.tryLock(true)) continue;
        stack.move();
        return new IdentityFile(`${stem}.json`, lock);
      }
    } catch (cause) {
      throw new SecurityError(`${what}: ${messageOf(cause)}`, { cause });
    }
  }

  /**
   * Returns the stored identity from `issuer`, or else the one used last; undefined if there is none.
   *
   * @throws {SecurityError} If the file is damaged or can't be read. The error does not quote the file.
   */
  async read(issuer?: string): Promise<WorkerIdentity | undefined> {
    const last = await readIdentity(this.path);
    if (issuer === undefined || (last !== undefined && issuerOf(last) === issuer)) return last;
    return await readIdentity(this.#pathFor(issuer)) ?? last;
  }

  #pathFor(issuer: string): string {
    return this.path.replace(/json$/, `${issuer}.json`);
  }

  /**
   * Replaces the file atomically, with mode 0600. An identity of another cluster is kept beside it.
   *
   * @throws {SecurityError} If that fails; the file is then unchanged.
   */
  async write(identity: WorkerIdentity): Promise<void> {
    const temporary = `${this.path}.tmp`; // the lock covers this name too
    try {
      await files.writeText(temporary, `${JSON.stringify(identity, null, 2)}\n`);
      {
        using file = await Deno.open(temporary, { write: true });
        await file.sync();
      }
      // A damaged file has nothing to keep.
      const last = await this.read().then((stored) => stored && issuerOf(stored)).catch(() => undefined);
      if (last !== undefined && last !== issuerOf(identity)) {
        await Deno.rename(this.path, this.#pathFor(last));
        logger.warning(
          `The worker has changed its cluster or issuer. Its earlier identity is kept in "${
            this.#pathFor(last)
          }", ` +
            "and is used again with any token of that cluster",
        );
      }
      await Deno.rename(temporary, this.path);
    } catch (cause) {
      throw new SecurityError(`Cannot save the worker's identity in "${this.path}": ${messageOf(cause)}`, {
        cause,
      });
    }
  }

  /** Releases the lock. */
  [Symbol.dispose](): void {
    this.#lock.close();
  }
}

async function readIdentity(path: string): Promise<WorkerIdentity | undefined> {
  let value: unknown;
  try {
    value = JSON.parse(await files.readText(path));
  } catch (cause) {
    if (systemFaultOf(cause) === "absent") return undefined;
    // The message of a `SyntaxError` quotes the text, which has the key.
    if (!(cause instanceof SyntaxError)) throw new SecurityError(messageOf(cause), { cause });
  }
  if (isIdentity(value)) return value;
  throw new SecurityError("the file is damaged");
}
