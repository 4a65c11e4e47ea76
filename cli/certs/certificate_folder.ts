/** Reads and writes the files in the folder of `dask certs`. */

import { messageOf } from "../../internal/errors.ts";
import { CertificateAuthority, type Pair } from "../../security/material/certificate_authority.ts";
import { textOf } from "../../security/material/pem.ts";

/** A file to write. */
export interface NewFile {
  readonly name: string;
  readonly text: string;
  readonly isSecret: boolean;
}

/** Returns the files `name.pem` and `name.key`. */
export function filesOf(name: string, { cert, key }: Pair): NewFile[] {
  return [
    { name: `${name}.pem`, text: cert, isSecret: false },
    { name: `${name}.key`, text: key, isSecret: true },
  ];
}

/** Returns a function that gives the path of a file in `folder`. */
export function path(folder: string): (name: string) => string {
  return (name) => `${folder.replace(/\/+$/, "")}/${name}`;
}

/** Throws if the permission to read or write `folder` is missing. Never prompts the user for it. */
export function checkPermissions(folder: string): void {
  const missing = (["read", "write"] as const)
    .filter((name) => Deno.permissions.querySync({ name, path: folder }).state !== "granted")
    .map((name) => `--allow-${name}=${folder}`);
  if (missing.length > 0) {
    throw new Error(`Cannot make certificates in "${folder}": add ${missing.join(" ")}`);
  }
}

/** Returns the text of a file in `folder`; undefined if it does not exist. */
export async function readText(folder: string, name: string): Promise<string | undefined> {
  const file = path(folder)(name);
  return await exists(file) ? textOf(`"${file}"`, await Deno.readFile(file)) : undefined;
}

/** Loads the CA that an earlier run wrote to `folder`. */
export async function authorityOf(folder: string, days: number): Promise<CertificateAuthority> {
  const read = async (name: string): Promise<string> => {
    try {
      return await Deno.readTextFile(`${folder}/${name}`);
    } catch (cause) {
      throw new Error(
        `Cannot read "${folder}/${name}", which is needed for signing: make a CA first, without --pair`,
        { cause },
      );
    }
  };
  const [pem, key] = [await read("ca.pem"), await read("ca.key")];
  try {
    return await CertificateAuthority.load(pem, key, days);
  } catch (cause) {
    throw new Error(`Cannot sign with "${folder}/ca.pem" and "${folder}/ca.key": ${messageOf(cause)}`, {
      cause,
    });
  }
}

/** Writes `files`. Unless `force` is set, it throws and writes none if one exists. */
export async function writeFiles(folder: string, files: readonly NewFile[], force: boolean): Promise<void> {
  await Deno.mkdir(folder, { recursive: true });
  const present: string[] = [];
  for (const { name } of files) if (await exists(`${folder}/${name}`)) present.push(name);
  if (present.length > 0 && !force) {
    throw new Error(
      `Cannot make certificates in "${folder}": ${present.join(", ")} would be replaced; ` +
        `choose another folder, or add --force`,
    );
  }
  for (const { name, text, isSecret } of files) {
    const path = `${folder}/${name}`;
    // Delete an existing file first, because overwriting it would keep its old file mode.
    if (present.includes(name)) await Deno.remove(path);
    await Deno.writeTextFile(path, text, { createNew: true, mode: isSecret ? 0o600 : 0o644 });
  }
}

/** Whether there is a file, folder or link at `path`. */
export async function exists(path: string): Promise<boolean> {
  try {
    await Deno.lstat(path);
    return true;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}
