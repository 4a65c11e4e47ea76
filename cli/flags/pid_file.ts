/** `--pid-file`, for supervisors that find a role by its process id. */

import { absolutePath } from "../../internal/absolute_path.ts";
import { messageOf } from "../../internal/errors.ts";
import type { Flags, ParsedFlags } from "./flags.ts";

/** Definition of `--pid-file`. */
export const PID_FILE_FLAG: Flags = {
  "pid-file": {
    type: "string",
    value: "PATH",
    help: "File to write the process id to; it is removed at the end. Needs --allow-write=PATH",
    mayBeEmpty: true,
  },
};

/**
 * Writes the pid file, if the flags name one, and starts a role. The file is removed when the process exits.
 * If start-up fails, the previous contents are restored, because they may belong to a process that still
 * runs.
 *
 * @throws {Deno.errors.NotCapable} If the program may not write there. It does not prompt for permission.
 */
export async function withPidFile<Role>({ text }: ParsedFlags, start: () => Promise<Role>): Promise<Role> {
  const given = text["pid-file"];
  if (given === undefined) return await start();
  const path = absolutePath(given); // a preload may change the working directory
  const before = contentOf(path);
  write(path);
  let restored: Uint8Array | undefined;
  globalThis.addEventListener("unload", () => {
    try {
      if (restored === undefined) Deno.removeSync(path);
      // Do not recreate a missing file: the process that owned it has exited and removed it.
      else Deno.writeFileSync(path, restored, { create: false });
    } catch {
      // Another process has removed the file.
    }
  });
  try {
    return await start();
  } catch (error) {
    const isGivenUp = error instanceof DOMException && error.name === "AbortError";
    if (!isGivenUp) restored = before;
    throw error;
  }
}

/** Reads a file. Returns undefined if it is missing or may not be read. */
function contentOf(path: string): Uint8Array | undefined {
  if (Deno.permissions.querySync({ name: "read", path }).state !== "granted") return undefined;
  try {
    return Deno.statSync(path).isFile ? Deno.readFileSync(path) : undefined;
  } catch {
    return undefined;
  }
}

function write(path: string): void {
  if (Deno.permissions.querySync({ name: "write", path }).state !== "granted") {
    throw new Deno.errors.NotCapable(`Cannot write pid file "${path}": add --allow-write=${path}`);
  }
  try {
    Deno.writeTextFileSync(path, `${Deno.pid}\n`);
  } catch (cause) {
    throw new Error(`Cannot write pid file "${path}": ${messageOf(cause)}`, { cause });
  }
}
