/**
 * Decides whether a worker can run the program of a job, and spawns its process within the limits on tasks.
 */

import { resolve } from "node:path";
import { messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import type { CheckJob, JobLaunch } from "../../protocol/messages/requests/detached_jobs.ts";
import { excessOf, type Permissions } from "../../protocol/messages/types/permissions.ts";
import { readEnvironment } from "../../runtime/config/sources.ts";
import { moduleUrl } from "../../runtime/modules/import_module.ts";
import { packageModule } from "../../runtime/modules/package_files.ts";
import { spawnCommand } from "../../runtime/processes/deno_command.ts";
import { fetchLibraries, needsLibraries } from "../executor/processes/deny_npm.ts";
import { cacheEntry, denoArguments, denoCommand, ownPermissions } from "../executor/processes/launch.ts";
import { LOOPBACK, PROGRAM } from "./program/channel.ts";
import type {} from "./program/entry.ts"; // for `deno install`: see `runtime/modules/package_files.ts`
import type {} from "./program/sandbox_entry.ts";

const ENTRY = packageModule("worker/jobs/program/entry.ts");

/** Matches the variables that can hold a worker's keys or their paths. */
const OF_CREDENTIALS = /^DASK_(?:.*_TLS(?:_|$)|CONFIG$|INTERNAL_INHERIT_CONFIG$|DISTRIBUTED(?:__COMM)?$)/i;

/** A worker's limits on its tasks, which also apply to each program. */
export interface JobLimits {
  /** The option `taskPermissions`; undefined if the worker has no sandbox. */
  readonly sandbox: Permissions | undefined;
  /** Bytes of memory; 0 for no limit. */
  readonly memoryBytes: number;
  /** Limit of the JavaScript heap, in MiB. */
  readonly heapMib: number;
}

/** Returns why this worker can't run a job, and what to do; null if it can. */
export async function jobRefusal(
  { cwd, variables }: Omit<CheckJob, "op">,
  { sandbox }: JobLimits,
): Promise<string | null> {
  if (await denoCommand().catch(() => undefined) === undefined) {
    return "it may not start processes. Give the worker --allow-run=deno; a worker with a nanny needs " +
      "--deno-flags=--allow-run=deno, or --executor processes";
  }
  if (!runtime.may({ name: "net", host: `${LOOPBACK}:0` })) {
    return `it may not listen on loopback. Give the worker --allow-net=${LOOPBACK}`;
  }
  // Deno itself obeys many variables, and ignores permissions then: `HTTP_PROXY` would reach any host.
  const excess = sandbox && excessOf({ env: variables }, sandbox);
  if (excess !== undefined) {
    return `its sandbox lacks the permission "${excess}". Add that to its --task-permissions, or leave out that --env`;
  }
  if (!runtime.may({ name: "read", path: cwd })) {
    return `it may not read the working directory "${cwd}". Give the worker --allow-read for that, or use --cwd`;
  }
  const fault = await Deno.stat(cwd).then(
    ({ isDirectory }) => isDirectory ? undefined : "not a directory",
    (error) => error instanceof Deno.errors.NotFound ? "no such directory" : messageOf(error),
  );
  return fault === undefined
    ? null
    : `it lacks the working directory "${cwd}" (${fault}). Create it there, or name another with --cwd`;
}

/** Downloads what the process of a job needs. Returns a function that spawns it, given the channel's port. */
export async function prepareLaunch(
  { cwd, env, time_zone }: JobLaunch,
  { sandbox, heapMib }: JobLimits,
): Promise<(port: number) => Deno.ChildProcess> {
  const command = await denoCommand();
  await cacheEntry(command, ENTRY);
  const ofTasks = sandbox ?? await ownPermissions(ENTRY);
  if (needsLibraries(ofTasks)) await fetchLibraries();
  // The program may read the variables that it is given. A sandbox allows that already.
  const permissions = withValues(withAbsolutePaths(ofTasks), "env", Object.keys(env));
  return (port) => {
    const place = `${LOOPBACK}:${port}`;
    const ownPort = excessOf({ net: [place] }, permissions) && place;
    const atStart = withValues(permissions, "net", ownPort === undefined ? [] : [ownPort]);
    const options = {
      entry: ENTRY,
      main: moduleUrl(`import "${PROGRAM}";`),
      heapMib,
      isolatesStorage: sandbox !== undefined,
    };
    const inherited = environmentWithoutCredentials();
    return spawnCommand(command, {
      args: denoArguments(options, atStart, { ownPort }),
      cwd,
      ...inherited,
      env: { ...inherited.env, ...time_zone && { TZ: time_zone } }, // the process runs only this program
      detached: true, // makes a process group, which the program's children join
      stdin: "piped",
      stdout: "piped",
      stderr: "piped",
    });
  };
}

/**
 * Signals a process from {@linkcode prepareLaunch}, and its children. Never rejects.
 *
 * Signalling a group needs an unrestricted `--allow-run`. A worker that has given its sandbox that permission
 * without having it can still start Deno to send the signal. Any other program can't have children.
 */
export async function signalGroup(
  child: Deno.ChildProcess,
  signal: "SIGTERM" | "SIGKILL",
  { sandbox }: JobLimits,
): Promise<void> {
  try {
    if (Deno.build.os === "windows") return child.kill(signal);
    if (Deno.permissions.querySync({ name: "run" }).state === "granted") return Deno.kill(-child.pid, signal);
    if (sandbox?.run === undefined) return child.kill(signal);
    await spawnCommand(await denoCommand(), {
      args: ["eval", "--no-config", "--no-lock", `Deno.kill(${-child.pid}, "${signal}")`],
      stdin: "null",
      stdout: "null",
      stderr: "null",
    }).status;
  } catch {
    // The group is empty, or no process could be started. In that case, signal at least the program.
    await Promise.try(() => child.kill(signal)).catch(() => {});
  }
}

function withValues(permissions: Permissions, name: "env" | "net", values: readonly string[]): Permissions {
  const given = permissions[name] ?? [];
  return given === true || values.length === 0
    ? permissions
    : { ...permissions, [name]: [...given, ...values] };
}

/** Resolves relative paths here. Deno would resolve them in the directory that the submitter has chosen. */
function withAbsolutePaths(permissions: Permissions): Permissions {
  const paths = (["read", "write", "ffi"] as const).flatMap((name) => {
    const given = permissions[name];
    return given === undefined || given === true ? [] : [[name, given.map((path) => resolve(path))]];
  });
  return { ...permissions, ...Object.fromEntries(paths) };
}

/** Returns the worker's environment without its TLS settings. If it can't be listed, they are emptied. */
function environmentWithoutCredentials(): Pick<Deno.CommandOptions, "env" | "clearEnv"> {
  const clearEnv = runtime.may({ name: "env" });
  const entries = Object.entries(readEnvironment().env).flatMap(([name, value]) => {
    if (!OF_CREDENTIALS.test(name)) return [[name, value]];
    return clearEnv ? [] : [[name, ""]];
  });
  return { clearEnv, env: { ...Object.fromEntries(entries), NO_COLOR: "1" } };
}
