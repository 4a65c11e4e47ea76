/**
 * Says what gives a task the permission that it lacks. Deno's errors name its own flags as if the task was a
 * program, but what it may do is up to its worker.
 *
 * @module
 */

import { dirname } from "node:path";
import { fileURLToPath } from "node:url";

/** Permissions of tasks in a process. */
export interface GivenPermissions {
  /** The permissions, as `--task-permissions` has them. */
  readonly text: string;
  /** Whether the client wanted no more. */
  readonly byClient: boolean;
}

/** What Deno says of a missing permission. */
const MISSING = /Requires (\w+) access(?: to "([^"\n]*)")?, run again with the --allow-\w+ flag/g;
/** What Deno says if it was started without npm. */
const NO_NPM = "npm specifiers were requested; but --no-npm is specified";
/** In the permission `import`, the host that stands for all packages of npm, from whichever registry. */
export const NPM_HOST = "registry.npmjs.org";
/** Causes of an error that are looked at. */
const CAUSES_MAX = 10;

/** Folder of this package, if it is in one: a task that needs one of its modules needs the others, too. */
const OWN = import.meta.url.startsWith("file:")
  ? fileURLToPath(new URL("../../../..", import.meta.url)).replace(/(.)[/\\]$/, "$1")
  : undefined;

/**
 * Rewrites an error, and its causes, if they are about a missing permission.
 *
 * @param given Permissions of the task; undefined for those of its worker.
 */
export function nameWorkerFlag(error: unknown, given: GivenPermissions | undefined): void {
  const explain = (name: string, value: string | undefined) => {
    const place = name === "read" && OWN !== undefined && isBelow(value, OWN) ? OWN : value;
    const access = `Requires ${name} access${place === undefined ? "" : ` to "${place}"`}`;
    const wanted = place === undefined
      ? name
      : `${name}=${/[^\w./:@~*\\-]/.test(place) ? `"${place}"` : place}`;
    if (given === undefined) {
      return `${access}, which this worker lacks: add --allow-${wanted} to its flags, or to --deno-flags ` +
        "if it has a nanny";
    }
    if (given.byClient) {
      return `${access}, which its client did not ask for: add ${wanted} to its permissions`;
    }
    const all = given.text === "none" ? wanted : `${given.text},${wanted}`;
    return `${access}, which tasks of this worker lack: start it with --task-permissions ${all}`;
  };
  rewrite(error, explain);
  if (given !== undefined) {
    rewriteError(
      error,
      (text) => text.replace(NO_NPM, () => `${explain("import", NPM_HOST)} (then tasks can read any file)`),
    );
  }
}

/**
 * Has an error about the module `url`, or about one that it needs, name the folder that has all of them.
 *
 * @param others URLs of the modules that it needs.
 */
export function nameFolder(error: unknown, url: string, others: readonly string[]): void {
  const [own, ...folders] = [url, ...others].filter((one) => one.startsWith("file:"))
    .map((one) => dirname(fileURLToPath(one)));
  if (own === undefined) return;
  let folder = own;
  while (folder !== dirname(folder) && !folders.every((one) => isBelow(one, folder))) {
    folder = dirname(folder);
  }
  const shown = dirname(folder) === folder ? own : folder; // nobody should allow everything
  rewrite(error, (name, value, said) => {
    return name === "read" && isBelow(value, shown) ? said.replace(`"${value}"`, () => `"${shown}"`) : said;
  });
}

function rewrite(
  error: unknown,
  write: (name: string, value: string | undefined, said: string) => string,
): void {
  rewriteError(error, (text) => {
    return text.replace(MISSING, (said: string, name: string, value?: string) => write(name, value, said));
  });
}

/** Rewrites the messages of an error and of its causes. */
export function rewriteError(error: unknown, rewritten: (text: string) => string): void {
  try {
    for (let one = error, i = 0; one instanceof Error && i < CAUSES_MAX; one = one.cause, i++) {
      const { message, stack } = one;
      const better = rewritten(message);
      if (better === message) continue;
      one.message = better;
      if (stack !== undefined) one.stack = rewritten(stack);
    }
  } catch {
    // It is frozen, or its own methods fail: it stays as it is.
  }
}

function isBelow(path: string | undefined, folder: string): boolean {
  if (path === undefined) return false;
  return path === folder ||
    path.startsWith(folder) && /^[/\\]/.test(path.slice(folder.replace(/[/\\]$/, "").length));
}
