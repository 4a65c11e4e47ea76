/**
 * Rewrites Deno's permission errors to say how to grant the permission to a task. Deno's message suggests its
 * own flags, but a task's permissions are set by its worker or client.
 */

import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { PACKAGE } from "../../../../runtime/modules/package_files.ts";
import { permissionsFrom } from "../../../../protocol/messages/types/permissions.ts";
import { holeIn, NPM_HOST } from "../../../../protocol/messages/types/sandbox.ts";
import type { GivenPermissions, TaskSettings } from "../../task_settings.ts";

/** Matches Deno's error message for a missing permission. */
const MISSING = /Requires (\w+) access(?: to "([^"\n]*)")?, run again with the --allow-\w+ flag/g;
/** Deno's error message for an npm import under `--no-npm`. */
const NO_NPM = "npm specifiers were requested; but --no-npm is specified";
/** The error for a task that may not read every file. It suggests no grant: that would void the limit. */
const NPM_REFUSAL = "This task may not import from npm, because Deno would then let it read every file: " +
  "bundle the package into the task's module";
/** Maximum depth to which an error's `cause` chain is rewritten. */
const CAUSES_MAX = 10;

/**
 * This package's directory, if it is local. Errors suggest read permission for this whole directory, because
 * a task that loads one of the package's modules needs the others too.
 */
const OWN = PACKAGE.protocol === "file:" ? fileURLToPath(PACKAGE).replace(/(.)[/\\]$/, "$1") : undefined;

/**
 * Rewrites permission errors in an error and its causes to name the flag or option that grants the
 * permission.
 *
 * @param given Permissions of the task; undefined for those of its worker.
 * @param local Where the worker runs, if the user's program started it as part of a local cluster.
 */
export function explainPermissionError(
  error: unknown,
  given: GivenPermissions | undefined,
  local?: TaskSettings["localCluster"],
): void {
  const explain = (name: string, value: string | undefined) => {
    const place = name === "read" && OWN !== undefined && isBelow(value, OWN) ? OWN : value;
    const access = `Requires ${name} access${place === undefined ? "" : ` to "${place}"`}`;
    const wanted = place === undefined
      ? name
      : `${name}=${/[^\w./:@~*\\-]/.test(place) ? `"${place}"` : place}`;
    const all = given === undefined || given.text === "none" ? wanted : `${given.text},${wanted}`;
    const hole = given && holeIn(permissionsFrom(all) ?? {}); // never suggest what would be refused
    if (hole !== undefined && given?.chosen !== undefined) {
      return name === "import" ? NPM_REFUSAL : `${access}, which this task lacks, and ${hole}`;
    }
    if (local !== undefined && given?.byClient !== true) {
      return `${access}, ${localAdvice(name, wanted, given, local)}`;
    }
    if (given === undefined || hole !== undefined) {
      const flag = given === undefined ? wanted : name; // processes inherit only unrestricted permissions
      return `${access}, which this worker lacks: add --allow-${flag} to its flags, to --deno-flags ` +
        'if it has a nanny, or to "remoteFlags" of its SSHCluster or SlurmCluster';
    }
    if (given.byClient) {
      return `${access}, which the task's client did not ask for: add ${wanted} to its permissions`;
    }
    return `${access}, which tasks of this worker lack: start it with --task-permissions ${all}`;
  };
  rewrite(error, explain);
  if (given !== undefined) {
    rewriteError(error, (text) => text.replace(NO_NPM, () => explain("import", NPM_HOST)));
  }
}

/**
 * Says how to grant a permission on a local cluster. The flag is unrestricted, because child processes
 * inherit no others.
 */
function localAdvice(
  name: string,
  wanted: string,
  given: GivenPermissions | undefined,
  local: TaskSettings["localCluster"],
): string {
  if (given !== undefined) {
    return `which tasks of this LocalCluster lack: run your program with --allow-${name}, and add ${wanted} ` +
      `to the option "taskPermissions" if you set it`;
  }
  if (name === "run" && local === "processes") {
    return 'which worker processes do not inherit: start the LocalCluster without "processes"';
  }
  return `which your program lacks: add --allow-${name} to your deno command`;
}

/**
 * Rewrites a read-permission error to name the directory that contains the module `url` and all its
 * dependencies.
 *
 * @param others URLs of the module's dependencies.
 */
export function suggestReadFolder(error: unknown, url: string, others: readonly string[]): void {
  const [own, ...folders] = [url, ...others].filter((one) => one.startsWith("file:"))
    .map((one) => dirname(fileURLToPath(one)));
  if (own === undefined) return;
  let folder = own;
  while (folder !== dirname(folder) && !folders.every((one) => isBelow(one, folder))) {
    folder = dirname(folder);
  }
  const shown = dirname(folder) === folder ? own : folder; // never suggest the root directory
  rewrite(error, (name, value, match) => {
    return name === "read" && isBelow(value, shown) ? match.replace(`"${value}"`, () => `"${shown}"`) : match;
  });
}

function rewrite(
  error: unknown,
  write: (name: string, value: string | undefined, match: string) => string,
): void {
  rewriteError(error, (text) => {
    return text.replace(MISSING, (match: string, name: string, value?: string) => write(name, value, match));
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
    // The error is frozen, or its getters threw: leave it unchanged.
  }
}

function isBelow(path: string | undefined, folder: string): boolean {
  if (path === undefined) return false;
  return path === folder ||
    path.startsWith(folder) && /^[/\\]/.test(path.slice(folder.replace(/[/\\]$/, "").length));
}
