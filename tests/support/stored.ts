/** Access to the files that earlier releases wrote, in `tests/stored/testdata/`. */

import { assertEquals } from "@std/assert";
import { readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { root } from "../../tools/common/package.ts";
import { Folder } from "./files/files.ts";
import { runToEnd } from "./processes.ts";

/** Returns the path of a stored file. */
export function testFile(name: string): string {
  return fileURLToPath(new URL(`tests/stored/testdata/${name}`, root));
}

/** Copies the files of a release into a new folder, as private as that release made them. */
export function copiedRelease(version: string): Folder {
  const folder = new Folder();
  for (const name of readdirSync(testFile(version), { recursive: true, encoding: "utf8" })) {
    const source = testFile(`${version}/${name}`);
    if (Deno.statSync(source).isFile) Deno.chmodSync(folder.file(name, Deno.readFileSync(source)), 0o600);
  }
  return folder;
}

/** Runs the `dask` command, and returns its standard output. */
export async function dask(...args: string[]): Promise<string> {
  const command = [Deno.execPath(), "run", "-A", "dask.ts", ...args] as const;
  const { code, stdout, stderr } = await runToEnd({ command, cwd: root });
  assertEquals(code, 0, stdout + stderr);
  return stdout;
}
