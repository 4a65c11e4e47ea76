/**
 * Starts Deno for tasks: with which flags, and whether this process may.
 *
 * @module
 */

import { existsSync } from "node:fs";
import { join, resolve, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { DistributedError, messageOf } from "../../../internal/errors.ts";
import { runtime } from "../../../internal/runtime.ts";
import {
  PERMISSION_NAMES,
  type Permissions,
  permissionsText,
} from "../../../protocol/messages/types/permissions.ts";
import { NPM_HOST } from "../guest/guards/missing_permission.ts";
import type { TaskRules } from "../channel/task_rules.ts";
import type { CallActor } from "../executor.ts";
import type { ServeLinks } from "../links.ts";
import type {} from "./sandbox_entry.ts"; // for `deno install`: see `internal/modules/package_files.ts`
import type { StartPermissions } from "./start_permissions.ts";
import { flagsWithoutNpm, mayUseNpm } from "./without_npm.ts";

/** What a process of tasks is told on its command line, which all users of the machine can see. */
export interface EntryArguments extends StartPermissions {
  /** How it runs tasks. */
  readonly rules: TaskRules;
  /** Limit of all of its memory; 0 for none. */
  readonly memoryBytes: number;
}

/** What all processes of a worker are started with. */
export interface ProcessOptions extends EntryArguments {
  /** What runs Deno. */
  readonly command: string;
  /** URL of `entry.ts`. */
  readonly entry: string;
  /** Limit of its JavaScript heap in MiB. */
  readonly heapMib: number;
  /** Bytes of operands that it may keep for further tasks. */
  readonly keptBytes: number;
  /** Opens links for its tasks, if they can have any. */
  readonly serveLinks?: ServeLinks | undefined;
  /** Calls actors for its tasks. */
  readonly callActor?: CallActor | undefined;
}

/** A process of tasks. */
export interface Launched extends Pick<Deno.ChildProcess, "pid" | "stdin" | "status" | "kill"> {
  /** Its reports. */
  readonly stdout: ReadableStream<Uint8Array>;
  /** What else it writes. */
  readonly stderr: ReadableStream<Uint8Array>;
}

/** Milliseconds until another process is tried after the system refused one. */
const REFUSED_MS = 1000;

/** Hosts that Deno imports from without a permission, if none is given for imports. */
const IMPORT_HOSTS = [
  "deno.land:443",
  "jsr.io:443",
  "esm.sh:443",
  "cdn.jsdelivr.net:443",
  "raw.githubusercontent.com:443",
  "gist.githubusercontent.com:443",
];

/**
 * Starts a process whose tasks have these permissions. It ends when its stdin does. If the system refuses,
 * what is returned ends as a process does that can't start.
 *
 * @param byClient Whether a client wanted no more than these.
 */
export function launch(
  { command, entry, heapMib, rules: common, memoryBytes }: ProcessOptions,
  permissions: Permissions,
  byClient: boolean,
): Launched {
  const { protocol, host } = new URL(entry);
  const ownHost = permissions.import === undefined && /^https?:$/.test(protocol) ? host : undefined;
  const rules = { ...common, permissions: { text: permissionsText(permissions), byClient } };
  const { read = [] } = permissions;
  const ownFolder = read === true ? undefined : unreadableFolder(entry, read);
  const told: EntryArguments = { rules, memoryBytes, ownHost, ownFolder };
  const process = new Deno.Command(command, {
    args: [
      ...["run", "--quiet", "--no-prompt", "--no-lock"],
      ...mayUseNpm(permissions) ? [configFlag(entry)] : flagsWithoutNpm(permissions),
      `--v8-flags=--max-old-space-size=${heapMib}`,
      // The name of what Deno stores for a program: threads of tasks would find what others have left there.
      `--location=http://${crypto.randomUUID()}.invalid`,
      ...permissionFlags(permissions, ownHost),
      ...ownFolder === undefined ? [] : [`--allow-read=${ownFolder}`],
      read === true ? entry : sandboxEntry(entry),
      JSON.stringify(told),
    ],
    stdin: "piped",
    stdout: "piped",
    stderr: "piped",
  });
  try {
    return process.spawn();
  } catch (error) {
    return refused(messageOf(error));
  }
}

function sandboxEntry(entry: string): string {
  return new URL("sandbox_entry.ts", entry).href;
}

/**
 * Returns the folder of this package, unless it is in one of `readable`. To give up a folder would take those
 * around it along.
 */
function unreadableFolder(entry: string, readable: readonly string[]): string | undefined {
  if (!entry.startsWith("file:")) return undefined;
  const folder = fileURLToPath(new URL("../../../", entry));
  if (readable.some((path) => folder.startsWith(join(resolve(path), sep)))) return undefined;
  return folder.replace(/[^/\\]*,.*/s, ""); // Deno would split it at a comma, so it is a folder above that
}

/** Stands for a process that did not start. It ends after a pause, in which the fault may pass. */
function refused(why: string): Launched {
  const { promise: status, resolve } = Promise.withResolvers<Deno.CommandStatus>();
  const kill = () => {
    clearTimeout(timer);
    resolve({ success: false, code: 1, signal: null });
  };
  const timer = setTimeout(kill, REFUSED_MS);
  const [stdout, stderr] = [new Blob([]).stream(), new Blob([why]).stream()];
  return { pid: NaN, stdin: new WritableStream(), stdout, stderr, status, kill };
}

/**
 * In a checkout, names such as `@std/yaml` mean something by its `deno.json` only, and a task that may import
 * can load the client, which uses them. Where a registry has the package, it has put that into the modules.
 */
function configFlag(entry: string): string {
  const path = new URL("../../../deno.json", entry);
  const isOfUse = path.protocol === "file:" &&
    runtime.may({ name: "read", path: fileURLToPath(path) }) && existsSync(path);
  return isOfUse ? `--config=${fileURLToPath(path)}` : "--no-config";
}

/**
 * Flags for permissions. Without the permission to import, nothing is loaded from other machines.
 * `--deny-import` is not enough for that: Deno 2.9 asks some hosts nevertheless.
 */
function permissionFlags(permissions: Permissions, ownHost: string | undefined): string[] {
  const flags = PERMISSION_NAMES.flatMap((name) => {
    const value = permissions[name];
    if (value === undefined) return [];
    return value === true ? [`--allow-${name}`] : [`--allow-${name}=${value.join(",")}`];
  });
  if (permissions.import !== undefined) return flags;
  const own = ownHost === undefined ? ["--deny-import", "--no-remote"] : [`--allow-import=${ownHost}`];
  return [...flags, ...own, "--cached-only"];
}

/**
 * The permissions of this process that are not limited to some values: Deno does not tell which values those
 * are.
 */
export async function ownPermissions(entry: string): Promise<Permissions> {
  const own: Record<string, true | readonly string[]> = {};
  for (const name of PERMISSION_NAMES) {
    const { state, partial } = await Deno.permissions.query({ name } as Deno.PermissionDescriptor);
    if (state === "granted" && !partial) own[name] = true; // partial: something is denied
  }
  own["import"] ??= await importHosts(new URL(entry).host);
  return own;
}

async function importHosts(own: string): Promise<readonly string[]> {
  const hosts = [NPM_HOST]; // Deno asks no permission for npm
  for (const host of own === "" ? IMPORT_HOSTS : [own, ...IMPORT_HOSTS]) {
    const { state } = await Deno.permissions.query({ name: "import", host } as Deno.PermissionDescriptor);
    if (state === "granted") hosts.push(host);
  }
  return hosts;
}

/**
 * Loads the code of processes from another machine, if it comes from there: processes without the permission
 * to import use what is here.
 *
 * @throws {DistributedError} With code `"NO_PROCESSES"`, if it can't be loaded.
 */
export async function cacheEntry(command: string, entry: string): Promise<void> {
  const { protocol, host } = new URL(entry);
  if (!/^https?:$/.test(protocol)) return;
  const { success, stderr } = await new Deno.Command(command, {
    args: [
      "cache",
      "--quiet",
      "--no-config",
      "--no-lock",
      `--allow-import=${host}`,
      entry,
      sandboxEntry(entry),
    ],
    stdout: "null",
  }).output();
  if (!success) throw refusal(`"${entry}" can't be loaded: ${new TextDecoder().decode(stderr).trim()}`);
}

/**
 * Returns the command that runs Deno: the one of this process, or, if only that is allowed, the `deno` that
 * is found by its name. They differ where the name leads to a script, as with `npx`.
 *
 * @throws {DistributedError} With code `"NO_PROCESSES"`, if there is none; the message says what to do.
 */
export async function denoCommand(): Promise<string> {
  if ((Deno.build as { readonly standalone?: boolean }).standalone === true) {
    throw refusal("this program was made by `deno compile`, and has no Deno to run them with");
  }
  for (const command of [Deno.execPath(), "deno"]) {
    if ((await Deno.permissions.query({ name: "run", command })).state === "granted") return command;
  }
  throw refusal(`add --allow-run=deno, or, if no "deno" is in the PATH, --allow-run=${Deno.execPath()}`);
}

function refusal(reason: string): DistributedError {
  return new DistributedError("NO_PROCESSES", `Cannot run tasks in processes: ${reason}`);
}
