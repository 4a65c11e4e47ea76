/** The command line of workers. */

import { withoutPort } from "../comm/core/address.ts";
import { RESOURCES } from "../protocol/messages/types/name_validators.ts";
import { permissionsFrom } from "../protocol/messages/types/permissions.ts";
import { sandboxFault } from "../runtime/processes/sandbox_fault.ts";
import { EXECUTOR_OPTIONS, type ExecutorChoice } from "../worker/driver/executor_selection.ts";
import type { Validator } from "../internal/options/validators.ts";
import { MEMORY_LIMIT, RETIRE_TIMEOUT_MS, THREAD_HEAP } from "../worker/driver/options.ts";
import type { HttpOptions } from "../comm/http/options.ts";
import { mayHaveNanny } from "../worker/nanny/permission_check.ts";
import { Nanny } from "../worker/nanny/nanny.ts";
import type { NannyOptions } from "../worker/nanny/options.ts";
import { announceOwnProcess } from "../worker/registration/exit_on_stuck_threads.ts";
import { Worker, type WorkerOptions } from "../worker/worker.ts";
import {
  durationMs,
  type Flags,
  helpText,
  type ParsedFlags,
  parseFlags,
  protocolFrom,
  refusedFlag,
  UsageError,
  wholeNumber,
} from "./flags/flags.ts";
import { commandLine } from "./program/command_name.ts";
import { CONFIG_FLAGS, roleConfigFromFlags } from "./flags/config_flags.ts";
import { hostFromFlags, INTERFACE_FLAG, readableAddress } from "./flags/host_flags.ts";
import { httpFlags, httpFromFlags } from "./flags/http_flags.ts";
import { JOIN_FLAGS, joinFromFlags, refuseTokenArguments } from "./flags/join_flags.ts";
import { PID_FILE_FLAG, withPidFile } from "./flags/pid_file.ts";
import { PRELOAD_FLAGS, preloadFromFlags } from "./flags/preload_flags.ts";
import { printText, type RunningRole, VERSION } from "./program/run_as_process.ts";
import { SCHEDULER_FILE_FLAG, schedulerFromFlags } from "./flags/scheduler_address.ts";
import { securityFromFlags, securityOfFlags, TLS_FLAGS } from "./flags/security_flags.ts";
import { codeOf, messageOf } from "../internal/errors.ts";
import { getLogger } from "../runtime/config/logging.ts";
import { coreCount } from "../runtime/processes/cgroup_limits.ts";

/**
 * Maximum values of `--nworkers`, `--nthreads` and `--tasks-per-thread`, so that a typo does not freeze the
 * machine.
 */
const [WORKERS_MAX, THREADS_MAX, TASKS_MAX] = [1024, 1024, 1000];

/** The worker's flags, including Dask's unsupported ones. */
export const WORKER_FLAGS: Flags = {
  ...JOIN_FLAGS,
  host: {
    type: "string",
    value: "HOST",
    help: "Name or address to listen on [the interface towards the scheduler]",
    mayBeEmpty: true,
  },
  ...INTERFACE_FLAG,
  "worker-port": {
    type: "string",
    value: "PORT|FROM:TO",
    help: "Port to listen on, or a range to choose from [any]",
  },
  "listen-address": {
    type: "string",
    value: "ADDRESS",
    help:
      "Address to listen on, such as tls://0.0.0.0:9000, in place of --host, --worker-port and --protocol",
  },
  "contact-address": {
    type: "string",
    value: "ADDRESS",
    help: "Address that peers dial, if it differs from --listen-address, which it needs",
  },
  protocol: { type: "string", value: "tcp|tls", help: "Scheme of the worker's address [the scheduler's]" },
  nthreads: {
    type: "string",
    value: "N",
    help: "Number of tasks that a worker runs at once [0: 1 per core, divided among the workers]",
  },
  "tasks-per-thread": {
    type: "string",
    value: "N",
    help: "Number of asynchronous tasks that overlap in a thread, while they wait for something [1]",
  },
  nworkers: {
    type: "string",
    value: "N|auto",
    help: "Number of workers, each with its own threads [1]; -1: 1 per core, -2: 1 less, …; " +
      "auto: by the number of cores, as their threads",
  },
  name: {
    type: "string",
    value: "NAME",
    help: "Unique name in the cluster; with several workers: NAME-0, NAME-1, …",
    mayBeEmpty: true,
  },
  "memory-limit": {
    type: "string",
    value: "BYTES",
    help:
      "Memory that each worker may use: such as 4GiB, 0.5 (of the machine's), 0 (no limit) [auto, as its " +
      "part of the cores, with --allow-sys=systemMemoryInfo]",
  },
  "thread-heap": {
    type: "string",
    value: "BYTES",
    help: "JavaScript heap that each thread may use, without the contents of typed arrays, such as 4GiB " +
      "[2GiB, or with a nanny what --memory-limit allows]",
  },
  "local-directory": {
    type: "string",
    value: "FOLDER",
    help:
      "Folder for results spilled to disk; needs --allow-read and --allow-write [the system's temporary folder]",
  },
  resources: {
    type: "string",
    value: "NAME=AMOUNT …",
    help: 'Abstract resources for tasks that need some, such as "GPU=2 MEM=10e9"',
    mayBeEmpty: true,
  },
  "death-timeout": {
    type: "string",
    value: "TIME",
    help: "Time to wait for a scheduler [no limit], also after a lost connection [30s; 5m with a journal]",
  },
  nanny: {
    type: "boolean",
    help:
      "Run each worker in a process of its own, and replace it when it dies or hangs [if --allow-run is given]",
  },
  "nanny-port": {
    type: "string",
    value: "PORT|FROM:TO",
    help: "Port that the nanny listens on, or a range to choose from [any]",
  },
  lifetime: {
    type: "string",
    value: "TIME",
    help: "Time after which the worker moves its results to others and ends, such as 1h [no limit]",
  },
  "lifetime-stagger": {
    type: "string",
    value: "TIME",
    help: "Maximum random offset added to or subtracted from --lifetime [0]",
  },
  "lifetime-restart": {
    type: "boolean",
    help: "Restart the worker when its lifetime ends; needs a nanny",
  },
  "deno-flags": {
    type: "string",
    value: "FLAGS",
    help:
      'Flags of Deno for the process of a worker with a nanny, as in --deno-flags="--allow-ffi --allow-read=/data" ' +
      "[the permissions that were given without limits, but not --allow-run]",
  },
  ...httpFlags("any port"),
  ...PRELOAD_FLAGS,
  "preload-nanny": {
    type: "string",
    value: "MODULE",
    isList: true,
    help: "As --preload, for the nanny",
  },
  executor: {
    type: "string",
    value: "threads|processes",
    help: "Where tasks run; processes can always be stopped, and need --allow-run=deno [threads]",
  },
  "task-permissions": {
    type: "string",
    value: "none|LIST",
    help:
      "What tasks in processes may do, as Deno's permissions: such as read=/data,net=example.com [what the " +
      "worker may without limits]",
  },
  "tasks-per-process": {
    type: "string",
    value: "N",
    help: "Number of tasks after which a process is replaced; 1: each task has a new one [no limit]",
  },
  ...SCHEDULER_FILE_FLAG,
  "scheduler-sni": {
    type: "string",
    value: "NAME",
    help:
      "Name to send in the TLS handshake with the scheduler, for a proxy that routes by it [host in ADDRESS]",
  },
  ...CONFIG_FLAGS,
  ...TLS_FLAGS,
  ...PID_FILE_FLAG,
  help: { type: "boolean", help: "Show this help and exit" },
  version: { type: "boolean", help: "Show the version and exit" },
  "nanny-contact-address": refusedFlag("string", "nannies are reached where they listen"),
  "worker-class": refusedFlag("string", "there is only one class of workers"),
};

const ABOUT =
  "Starts workers for the scheduler at ADDRESS, such as tls://10.0.0.5:8786, until SIGINT or SIGTERM.\n" +
  "With --join, they need neither ADDRESS nor certificates.";

/**
 * Starts workers from a command line. Returns `undefined` after `--help` or `--version`.
 *
 * @param signal Aborts start-up.
 */
export async function startWorkers(
  args: readonly string[],
  signal?: AbortSignal,
): Promise<RunningRole | undefined> {
  await refuseTokenArguments(args);
  const flags = parseFlags(args, WORKER_FLAGS);
  if (flags.on["help"] === true) {
    return void printText(helpText(`${commandLine("worker")} [OPTIONS] ADDRESS`, ABOUT, WORKER_FLAGS));
  }
  if (flags.on["version"] === true) return void printText(`${VERSION}\n`);
  const host = hostFromFlags(flags);
  const { protocol, "death-timeout": deathTimeout, "worker-port": port } = flags.text;
  const { "scheduler-sni": schedulerSni } = flags.text;
  const { "memory-limit": memoryLimit, "local-directory": localDirectory, resources } = flags.text;
  const { count, nthreads } = sizesFromFlags(flags, coreCount());
  const config = roleConfigFromFlags("worker", flags);
  const joining = await joinFromFlags(flags);
  const security = joining ? securityOfFlags("worker", flags) : securityFromFlags("worker", flags, config);
  const { given, rest } = argumentsOf(flags);
  const { address, schedulerFile } = joining ? { address: given } : schedulerFromFlags(flags, config, given);
  if (count > 1 && host !== undefined && host !== withoutPort(host) && !host.endsWith(":0")) {
    throw new UsageError(
      `--host specifies a single port, which ${count} workers (--nworkers) can't share: give a range of ports with --worker-port`,
    );
  }
  const { "tasks-per-thread": tasksPerThread, "thread-heap": threadHeap } = flags.text;
  const options: Omit<WorkerOptions, "plugins"> = {
    nthreads,
    ...tasksPerThread !== undefined && {
      tasksPerThread: wholeNumber("tasks-per-thread", tasksPerThread, 1, TASKS_MAX),
    },
    ...host !== undefined && { host },
    ...port !== undefined && { port: portRange(port, "worker-port", count) },
    ...protocol !== undefined && { protocol: protocolFrom(protocol) },
    ...security !== undefined && { security },
    ...schedulerFile !== undefined && { schedulerFile },
    ...schedulerSni !== undefined && { schedulerSni },
    ...memoryLimit !== undefined && { memoryLimit: checked("memory-limit", memoryLimit, MEMORY_LIMIT) },
    ...threadHeap !== undefined && { threadHeap: checked("thread-heap", threadHeap, THREAD_HEAP) },
    ...localDirectory !== undefined && { localDirectory },
    ...resources !== undefined && { resources: resourcesFrom(resources) },
    ...deathTimeout !== undefined && { deathTimeout: durationMs("death-timeout", deathTimeout) },
    ...joining,
    ...lifetimeFromFlags(flags),
    ...preloadFromFlags(flags, rest),
    ...executorFromFlags(flags),
    ...httpOfEach(flags, count),
    ...addressesFromFlags(flags, count),
    config,
    ...signal !== undefined && { signal },
  };
  return await withPidFile(flags, () => startEach(address, options, flags, count));
}

/**
 * Splits the positional arguments into ADDRESS and the arguments for preload modules. Everything after `--`
 * goes to the preload modules.
 */
function argumentsOf({ positional, beforeDashes, lists }: ParsedFlags) {
  const hasAddress = beforeDashes !== 0 || lists["preload"] === undefined;
  return { given: hasAddress ? positional[0] : undefined, rest: positional.slice(hasAddress ? 1 : 0) };
}

/** Starts `count` workers with the same options, either all with a nanny or all without. */
async function startEach(
  address: string | undefined,
  options: Omit<WorkerOptions, "plugins">,
  flags: ParsedFlags,
  count: number,
): Promise<RunningRole> {
  const { name } = flags.text;
  const names = Array.from({ length: count }, (_, i) => {
    return name === undefined ? {} : { name: count === 1 ? name : `${name}-${i}` };
  });
  if (flags.on["nanny"] ?? await mayHaveNanny()) {
    const own = nannyFromFlags(flags, count);
    const start = (one: { name?: string }) => Nanny.start(address, { ...options, ...own, ...one });
    return together(await startAll(names.map(start)), Nanny.closeGracefully);
  }
  const own = Object.entries(nannyFromFlags(flags, count));
  const useless = own.find(([, value]) => value !== false)?.[0];
  if (useless !== undefined) {
    throw new UsageError(`--${dashed(useless)} needs a nanny, which needs --allow-run`);
  }
  announceOwnProcess();
  const start = (one: { name?: string }) => Worker.start(address, { ...options, ...one });
  return together(
    await startAll(names.map(start)),
    (workers) => Worker.closeGracefully(workers, { timeout: RETIRE_TIMEOUT_MS }),
  );
}

/** Converts an option's camelCase name to its flag name. */
function dashed(option: string): string {
  return option.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

function lifetimeFromFlags({ text }: ParsedFlags): Pick<WorkerOptions, "lifetime" | "lifetimeStagger"> {
  const { lifetime, "lifetime-stagger": stagger } = text;
  return {
    ...lifetime !== undefined && { lifetime: durationMs("lifetime", lifetime) },
    ...stagger !== undefined && { lifetimeStagger: durationMs("lifetime-stagger", stagger) },
  };
}

function nannyFromFlags({ text, on, lists }: ParsedFlags, count: number): NannyOptions {
  const { "nanny-port": port, "deno-flags": denoFlags } = text;
  const restart = on["lifetime-restart"];
  const { "preload-nanny": preloadNanny } = lists;
  return {
    ...preloadNanny !== undefined && { preloadNanny },
    ...port !== undefined && { nannyPort: portRange(port, "nanny-port", count) },
    ...denoFlags !== undefined && { denoFlags: denoFlags.split(/\s+/).filter((flag) => flag !== "") },
    ...restart !== undefined && { lifetimeRestart: restart },
  };
}

/**
 * Returns the number of workers and of threads per worker, from `--nworkers` and `--nthreads`. Source:
 * `distributed/cli/dask_worker.py`; unlike in Dask, `--nthreads` also applies with `--nworkers auto`.
 */
export function sizesFromFlags(
  { text: { nworkers = "1", nthreads = "0" } }: ParsedFlags,
  cores: number,
): { readonly count: number; readonly nthreads: number } {
  const threads = wholeNumber("nthreads", nthreads, 0, THREADS_MAX);
  const count = nworkers === "auto"
    ? Math.max(1, Math.floor(cores / (threads === 0 ? threadsByCores(cores) : threads)))
    : /^-\d+$/.test(nworkers)
    ? cores + 1 + Number(nworkers)
    : workersFrom(nworkers);
  if (count < 1) {
    throw new UsageError(`--nworkers ${nworkers} leaves no worker, because there are ${cores} cores`);
  }
  return { count, nthreads: threads === 0 ? Math.max(1, Math.floor(cores / count)) : threads };
}

function workersFrom(text: string): number {
  try {
    return wholeNumber("nworkers", text, 1, WORKERS_MAX);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(
      `${error.message}; -1 starts one worker per core, and "auto" starts fewer workers with more threads each`,
      {
        cause: error,
      },
    );
  }
}

/**
 * Returns the threads per worker for `--nworkers auto`: at most the square root of `cores` (Dask's
 * `nprocesses_nthreads`).
 */
function threadsByCores(cores: number): number {
  if (cores <= 4) return 1;
  let workers = Math.ceil(Math.sqrt(cores));
  while (cores % workers !== 0) workers++;
  return cores / workers;
}

/** Parses `--executor`, `--task-permissions` and `--tasks-per-process`. */
function executorFromFlags({ text }: ParsedFlags): ExecutorChoice {
  const { executor, "task-permissions": taskPermissions, "tasks-per-process": tasksPerProcess } = text;
  const check = (name: keyof ExecutorChoice, flag: string, value: unknown) => {
    const { accepts, wanted, fault } = EXECUTOR_OPTIONS[name];
    if (value !== undefined && !accepts(value)) {
      const given = fault?.(value) ?? `"${text[flag]}"`;
      throw new UsageError(`--${flag} must be ${wanted}, got ${given}`);
    }
  };
  check("executor", "executor", executor);
  check("taskPermissions", "task-permissions", taskPermissions);
  const permissions = permissionsFrom(taskPermissions);
  const hole = permissions && sandboxFault(permissions);
  if (hole !== undefined) throw new UsageError(`Cannot use --task-permissions: ${hole}`);
  const tasks = tasksPerProcess === undefined ? undefined : Number(tasksPerProcess);
  check("tasksPerProcess", "tasks-per-process", tasks);
  return {
    ...executor !== undefined && { executor: executor as "threads" | "processes" },
    ...taskPermissions !== undefined && { taskPermissions },
    ...tasks !== undefined && { tasksPerProcess: tasks },
  };
}

/**
 * Returns each worker's HTTP options. Throws {@linkcode UsageError} if several workers would share a port.
 */
function httpOfEach(flags: ParsedFlags, count: number): HttpOptions {
  const options = httpFromFlags(flags);
  const isFixed = (address: string | undefined) =>
    address !== undefined && /(^|:)0*[1-9]\d*\/*$/.test(address);
  const taken = isFixed(options.dashboardAddress) ? "dashboard-address" : "probe-address";
  if (count > 1 && (isFixed(options.dashboardAddress) || options.probeAddress !== undefined)) {
    throw new UsageError(
      `--${taken} specifies a single port, which ${count} workers (--nworkers) can't share: use one worker with more threads`,
    );
  }
  return options;
}

/** Parses `--listen-address` and `--contact-address`, with the checks of `distributed/cli/dask_worker.py`. */
function addressesFromFlags(
  { text }: ParsedFlags,
  count: number,
): Pick<WorkerOptions, "listenAddress" | "contactAddress"> {
  const { "listen-address": listenAddress, "contact-address": contactAddress } = text;
  if (listenAddress === undefined) {
    if (contactAddress === undefined) return {};
    throw new UsageError("--contact-address needs --listen-address as well");
  }
  if (count > 1) {
    throw new UsageError("--listen-address can't be used with more than one worker (--nworkers)");
  }
  const other = ["host", "interface", "worker-port", "protocol"].find((flag) => text[flag] !== undefined);
  if (other !== undefined) {
    throw new UsageError(`--listen-address is a complete address: leave --${other} out`);
  }
  for (const address of [listenAddress, contactAddress]) {
    if (address !== undefined) readableAddress(address, { strict: true });
  }
  return { listenAddress, ...contactAddress !== undefined && { contactAddress } };
}

/**
 * Parses `"9000"` or `"9000:9010"`. Throws {@linkcode UsageError} unless there is a port for each of `count`
 * workers.
 */
export function portRange(
  text: string,
  flag = "worker-port",
  count = 1,
): readonly [from: number, to: number] {
  const [, first = "", last] = /^(\d+)(?::(\d+))?$/.exec(text) ?? [];
  const [from, to] = [Number(first), Number(last ?? first)];
  if (first === "" || Math.max(from, to) > 65535 || (last !== undefined && to <= from)) {
    throw new UsageError(`--${flag} must be a port or FROM:TO, got "${text}"`);
  }
  if (from > 0 && to - from + 1 < count) {
    throw new UsageError(
      `--${flag} ${text} has too few ports for ${count} workers: use ${from}:${from + count - 1}`,
    );
  }
  return [from, to];
}

/** Parses `"GPU=2 MEM=10e9"`; commas also separate, as in Dask. Throws {@linkcode UsageError}. */
export function resourcesFrom(text: string): Record<string, number> {
  const pairs = text.split(/[\s,]+/).filter((pair) => pair !== "").map((pair) => {
    const [, name = "", amount = ""] = /^([^=]+)=(.+)$/.exec(pair) ?? [];
    return [name, amount === "" ? NaN : Number(amount)] as const;
  });
  const resources = Object.fromEntries(pairs);
  if (RESOURCES.accepts(resources)) return resources;
  throw new UsageError(`--resources must be like "GPU=2 MEM=10e9", got "${text}"`);
}

/** Returns a flag's value if the validator accepts it. Throws {@linkcode UsageError} otherwise. */
function checked(flag: string, text: string, { accepts, wanted }: Validator): string {
  if (accepts(text)) return text;
  throw new UsageError(`--${flag} must be ${wanted}, got "${text}"`);
}

/** A worker, or a nanny with its worker. */
type Member = Pick<Worker | Nanny, "finished" | "close" | "reloadSecurity">;

/**
 * Waits until all workers have started. If one fails to start, closes the others and throws its error. A
 * revoked identity concerns only one worker, so it is only logged if another worker has started.
 */
async function startAll<T extends Member>(starting: readonly Promise<T>[]): Promise<T[]> {
  const started = await Promise.allSettled(starting);
  const members = started.flatMap((result) => result.status === "fulfilled" ? [result.value] : []);
  const failures = started.filter((result) => result.status === "rejected");
  const failed = failures.find(({ reason }) => members.length === 0 || !isRevocation(reason));
  if (failed === undefined) {
    for (const { reason } of failures) {
      getLogger("distributed.worker").error(`Starting one worker fewer: ${messageOf(reason)}`);
    }
    return members;
  }
  await Promise.all(members.map((member) => member.close()));
  throw failed.reason;
}

function isRevocation(error: unknown): boolean {
  return codeOf(error) === "CERTIFICATE_REVOKED";
}

/** Combines several workers into one `RunningRole`, so that they close together. */
function together<T extends Member>(
  members: readonly T[],
  closeGracefully: (members: readonly T[]) => Promise<void>,
): RunningRole {
  return {
    finished: untilAllEnded(members),
    close: async () => void await Promise.all(members.map((member) => member.close())),
    reloadSecurity: async () => void await Promise.all(members.map((member) => member.reloadSecurity())),
    closeGracefully: () => closeGracefully(members),
  };
}

/**
 * Resolves when all workers have finished. If one fails, closes the others and throws its error. A revocation
 * concerns only one worker, so its error is thrown once the others have finished too.
 */
async function untilAllEnded(members: readonly Member[]): Promise<void> {
  const unlessRevoked = (error: unknown) => {
    if (!isRevocation(error)) throw error;
  };
  try {
    await Promise.all(members.map((member) => member.finished.catch(unlessRevoked)));
    await Promise.all(members.map((member) => member.finished));
  } catch (error) {
    await Promise.all(members.map((member) => member.close()));
    throw error;
  }
}
