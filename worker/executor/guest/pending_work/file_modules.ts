/**
 * Stand-ins for `node:fs` and `node:fs/promises`, for the module hooks. The named exports of a built-in
 * module can't be replaced, so a stand-in exports the functions that `watch_io.ts` has wrapped.
 */

import fs from "node:fs";
import { areHooksSuspended } from "../../../../runtime/modules/import_hooks.ts";
import { fileMethods } from "./watch_io.ts";

const PREFIX = "watched:";

/** Returns the URL that `parent` must import instead of `url`, if there is one. */
export function standInFor(url: string, parent: string): string | undefined {
  const isFileModule = url === "node:fs" || url === "node:fs/promises";
  return isFileModule && !parent.startsWith(PREFIX) && !areHooksSuspended() ? PREFIX + url : undefined;
}

/** Returns the source of a module, if it is a stand-in. */
export function standInSource(url: string): string | undefined {
  if (!url.startsWith(PREFIX)) return undefined;
  const name = url.slice(PREFIX.length);
  const wrapped = [...fileMethods(fs), "createWriteStream"].filter((key) =>
    name === "node:fs" || key in fs.promises
  );
  return `import all from "${name}"; export * from "${name}"; export default all; ` +
    `export const { ${wrapped.join(", ")} } = all;`;
}
