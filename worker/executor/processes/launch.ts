/**
 * Spawns the Deno processes that run tasks: builds their flags, and checks that this process may spawn them.
 */

import { existsSync } from "node:fs";
import { join, resolve, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { DistributedError, messageOf } from "../../../internal/errors.ts";
import { IS_COMPILED, PACKAGE } from "../../../runtime/modules/package_files.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { PERMISSION_NAMES, type Permissions } from "../../../protocol/messages/types/permissions.ts";
import { mayUseNpm, NPM_HOST } from "../../../protocol/messages/types/sandbox.ts";
import { spawnCommand } from "../../../runtime/processes/deno_command.ts";
import type { Sandbox, TaskSettings } from "../task_settings.ts";
import type { GuestOptions } from "../runners/guest_handle.ts";
import type {} from "./sandbox_entry.ts"; // for `deno install`: see `runtime/modules/package_files.ts`
import type { StartPermissions } from "./start_permissions.ts";
import { flagsWithoutNpm, importMapFlag, readFlags } from "./deny_npm.ts";

/**
 * The command-line argument of a task process. All users of the machine can see it, so it must hold no
 * secrets.
 */
export interface EntryArguments extends StartPermissions {
  /** Settings for running tasks. */
  readonly settings: TaskSettings;
  /** Memory limit of the process in bytes; 0 for none. */
  readonly memoryBytes: number;
}

/** Options common to all task processes of a worker. */
export interface ProcessOptions extends EntryArguments, GuestOptions {
  /** The command that runs Deno. */
  readonly command: string;
  /** URL of `entry.ts`. */
  readonly entry: string;
  /** Limit of a process's JavaScript heap, in MiB. */
  readonly heapMib: number;
}

/** A spawned task process. */
export interface Launched extends Pick<Deno.ChildProcess, "pid" | "stdin" | "status" | "kill"> {
  /** Carries the process's reports. */
  readonly stdout: ReadableStream<Uint8Array>;
  /** Carries all other output. */
  readonly stderr: ReadableStream<Uint8Array>;
}

/** Milliseconds to wait before retrying after the system failed to spawn a process. */
const REFUSED_MS = 1000;

/** The folders of this package with the code that Bags and Tables load. Sandboxed tasks may read them. */
const COLLECTION_FOLDERS: readonly URL[] = [
  "collections",
  "internal",
  "protocol",
  "runtime/memory",
  "storage",
  ...IS_COMPILED ? ["vendor"] : [],
]
  .map((name) => new URL(`${name}/`, PACKAGE));

/** Hosts from which Deno allows imports by default. */
const IMPORT_HOSTS = [
  "deno.land:443",
  "jsr.io:443",
  "esm.sh:443",
  "cdn.jsdelivr.net:443",
  "raw.githubusercontent.com:443",
  "gist.githubusercontent.com:443",
];

/**
 * Spawns a process whose tasks have these permissions. It exits when its stdin closes. If spawning fails,
 * returns a stub that behaves like a process that fails at start-up.
 */
export function launch(
  { command, entry, heapMib, settings: common, memoryBytes }: ProcessOptions,
  { name: text, permissions, byClient, isChosen }: Sandbox,
): Launched {
  const settings = { ...common, permissions: { text, byClient, ...isChosen && { chosen: permissions } } };
  const given: EntryArguments = { settings, memoryBytes };
  const options: Deno.CommandOptions = {
    args: denoArguments({ entry, heapMib, isolatesStorage: true }, permissions, given),
    stdin: "piped",
    stdout: "piped",
    stderr: "piped",
  };
  try {
    return spawnCommand(command, options);
  } catch (error) {
    return refused(messageOf(error));
  }
}

/** What a process runs. */
interface ProcessEntry extends Pick<ProcessOptions, "entry" | "heapMib"> {
  /** Whether it gets a web storage of its own. */
  readonly isolatesStorage: boolean;
  /** A main module, for which `entry` is only a preload. It is not used with a `sandbox_entry`. */
  readonly main?: string;
}

/**
 * Returns the arguments with which Deno runs `entry`, or the `sandbox_entry` beside it, with these
 * permissions. The module's one argument is the JSON of `given`, with the {@linkcode StartPermissions} that
 * it must revoke.
 */
export function denoArguments(
  { entry, heapMib, isolatesStorage, main }: ProcessEntry,
  permissions: Permissions,
  given: StartPermissions,
): string[] {
  const { protocol, host } = new URL(entry);
  const ownHost = permissions.import === undefined && /^https?:$/.test(protocol) ? host : undefined;
  const { read = [] } = permissions;
  const ownFolder = read === true ? undefined : unreadableFolder(read);
  return [
    ...["run", "--quiet", "--no-prompt", "--no-lock"],
    ...mayUseNpm(permissions) ? configFlags() : flagsWithoutNpm(permissions),
    `--v8-flags=--max-old-space-size=${heapMib}`,
    // Deno keys its web storage by location, so each process gets a unique one. Otherwise a thread that a
    // task starts could read data that other tasks have stored.
    ...isolatesStorage ? [`--location=http://${crypto.randomUUID()}.invalid`] : [],
    ...permissionFlags(permissions, ownHost),
    ...ownFolder === undefined ? [] : [`--allow-read=${ownFolder}`, ...readFlags(COLLECTION_FOLDERS)],
    ...read !== true ? [sandboxEntry(entry)] : main === undefined ? [entry] : [`--preload=${entry}`, main],
    JSON.stringify({ ...given, ownHost, ownFolder }),
  ];
}

function sandboxEntry(entry: string): string {
  return entry.replace(/[^/]*(\.[jt]s)$/, "sandbox_entry$1");
}

/**
 * Returns this package's directory, which the process may read only during start-up. Returns undefined if a
 * path in `readable` already contains the directory: revoking the start-up permission would then also revoke
 * the tasks' permission for that path.
 */
function unreadableFolder(readable: readonly string[]): string | undefined {
  if (PACKAGE.protocol !== "file:") return undefined;
  const folder = fileURLToPath(PACKAGE);
  if (readable.some((path) => folder.startsWith(join(resolve(path), sep)))) return undefined;
  return folder.replace(/[^/\\]*,.*/s, ""); // Deno splits paths at commas, so use an ancestor without one
}

/**
 * Returns a stub for a process that failed to spawn. It exits after a delay, in case the error is transient.
 */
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
 * Returns the config flags for a task process. A task may load the client, which imports names such as
 * `@std/yaml`. In a checkout, only `deno.json` resolves those, and in `node_modules` an import map does. On
 * JSR, the registry has rewritten them.
 */
function configFlags(): string[] {
  if (IS_COMPILED) return ["--no-config", importMapFlag()];
  const path = new URL("deno.json", PACKAGE);
  const isOfUse = path.protocol === "file:" &&
    runtime.may({ name: "read", path: fileURLToPath(path) }) && existsSync(path);
  return [isOfUse ? `--config=${fileURLToPath(path)}` : "--no-config"];
}

/**
 * Converts permissions to Deno flags. Without the `import` permission, nothing may be loaded from the
 * network. `--deny-import` alone is not enough, as Deno 2.9 still contacts some hosts.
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
 * Returns this process's unrestricted permissions. Those limited to certain paths or hosts are omitted, as
 * Deno can't list the values.
 */
export async function ownPermissions(entry: string): Promise<Permissions> {
  const own: Record<string, true | readonly string[]> = {};
  for (const name of PERMISSION_NAMES) {
    const { state, partial } = await Deno.permissions.query({ name } as Deno.PermissionDescriptor);
    if (state === "granted" && !partial) own[name] = true; // partial: some values are denied
  }
  own["import"] ??= await importHosts(new URL(entry).host);
  return own;
}

async function importHosts(own: string): Promise<readonly string[]> {
  const hosts = [NPM_HOST]; // Deno requires no permission for npm
  for (const host of own === "" ? IMPORT_HOSTS : [own, ...IMPORT_HOSTS]) {
    const { state } = await Deno.permissions.query({ name: "import", host } as Deno.PermissionDescriptor);
    if (state === "granted") hosts.push(host);
  }
  return hosts;
}

/**
 * Downloads the entry modules into Deno's cache if they are remote. Processes without the `import` permission
 * can load only cached modules.
 *
 * @throws {DistributedError} With code `"NO_PROCESSES"`, if the modules can't be downloaded.
 */
export async function cacheEntry(command: string, entry: string): Promise<void> {
  const { protocol, host } = new URL(entry);
  if (!/^https?:$/.test(protocol)) return;
  const { success, stderr } = await spawnCommand(command, {
    args: [
      "cache",
      "--quiet",
      "--no-config",
      "--no-lock",
      `--allow-import=${host}`,
      entry,
      sandboxEntry(entry),
    ],
    stdin: "null",
    stdout: "null",
    stderr: "piped",
  }).output();
  if (!success) throw refusal(`"${entry}" can't be loaded: ${new TextDecoder().decode(stderr).trim()}`);
}

/**
 * Returns the command that runs Deno: this process's executable if it may be run, and otherwise `deno` from
 * the PATH. The two differ when `deno` is a wrapper script, as with `npx`.
 *
 * @throws {DistributedError} With code `"NO_PROCESSES"`, if neither may be run; the message says what to do.
 */
export async function denoCommand(): Promise<string> {
  if ((Deno.build as { readonly standalone?: boolean }).standalone === true) {
    throw refusal("this program was made by `deno compile`, so it has no Deno executable to start");
  }
  for (const command of [Deno.execPath(), "deno"]) {
    if ((await Deno.permissions.query({ name: "run", command })).state === "granted") return command;
  }
  throw refusal(
    `this process may not start Deno; add --allow-run=deno, ` +
      `or, if no "deno" is in the PATH, --allow-run=${Deno.execPath()}`,
  );
}

function refusal(reason: string): DistributedError {
  return new DistributedError("NO_PROCESSES", `Cannot run tasks in processes: ${reason}`);
}
