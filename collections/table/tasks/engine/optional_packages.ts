/**
 * Imports the npm packages that only some programs need. Deno downloads every package in a module graph, also
 * those imported for their types. So their specifiers are computed, and their APIs declared in this folder.
 */

import { messageOf } from "../../../../internal/errors.ts";
import { importModule } from "../../../../runtime/modules/import_module.ts";
import { IS_COMPILED } from "../../../../runtime/modules/package_files.ts";

/** An npm package. `package.json` lists it as an optional peer. */
export interface OptionalPackage {
  readonly name: string;
  readonly version: string;
}

/** Returns the command that installs a package for this copy of ours. */
export function installCommand({ name, version }: OptionalPackage): string {
  return IS_COMPILED ? `npm install ${name}@${version}` : `deno cache npm:${name}@${version}`;
}

/**
 * Returns the exports of a package.
 *
 * @param need Begins the error, as in "A Table needs DuckDB".
 * @throws {Error} If the package is missing, and can't be downloaded.
 */
export async function importOptional<Exports>(wanted: OptionalPackage, need: string): Promise<Exports> {
  try {
    return await importModule(IS_COMPILED ? wanted.name : `npm:${wanted.name}@${wanted.version}`) as Exports;
  } catch (cause) {
    const advice = `To install it, run \`${installCommand(wanted)}\` there`;
    throw new Error(`${need}, which this worker can't load. ${advice}: ${messageOf(cause)}`, { cause });
  }
}
