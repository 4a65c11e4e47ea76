/**
 * Spawns worker processes. Loading a worker's modules takes longer than starting and registering its nanny.
 * To save time, the first worker process is spawned early, and waits for its start message. This module must
 * not import the nanny's shell, because loading that would delay the spawn.
 */

import { workingDirectory } from "../../internal/absolute_path.ts";
import type { Config } from "../../runtime/config/config.ts";
import { relayedLine } from "../../runtime/config/logging.ts";
import { needsPackageFiles, packageModule } from "../../runtime/modules/package_files.ts";
import { defaultHeapLimit } from "../../runtime/memory/policy.ts";
import { checkVariable } from "../../internal/environment_variables.ts";
import { preloadsOf } from "../../runtime/plugins/preload.ts";
import { Child, type ChildOptions, passOn } from "../../runtime/processes/child.ts";
import { childFlags } from "../../runtime/processes/permission_flags.ts";
import { coreCount } from "../../runtime/processes/cgroup_limits.ts";
import { hasAuthority } from "../../security/live/tls_warm_up.ts";
import { executorFlags } from "../driver/executor_selection.ts";
import { threadHeapOf } from "../driver/options.ts";
import { joinsByToken } from "../driver/join_options.ts";
import { machineMemory, parseMemoryLimit } from "../memory/memory_limit.ts";
import {
  environmentOf,
  mayStartThreads,
  type NannyOptions,
  nannyPreloads,
  optionalPermissions,
  supervisorOptions,
} from "./options.ts";
import type {} from "./worker_process.ts"; // for `deno install`: see `runtime/modules/package_files.ts`
import type { Preparation, WorkerStartMessage } from "./ipc_messages.ts";

/** The spawn parameters shared by all worker processes of a nanny. */
export interface Launch {
  /** Command-line flags for Deno. */
  readonly flags: readonly string[];
  /** Environment variables. Plugins of the nanny may change them. */
  readonly env: Record<string, string>;
  /** The working directory. */
  readonly directory: string;
  /** The warm-up that a process can do before it receives its start message. */
  readonly preparation: Preparation;
}

/** Callbacks for a process's messages and output. */
export type ProcessListener = Pick<ChildOptions, "onMessage" | "onLine">;

/**
 * Computes the spawn parameters for worker processes.
 *
 * @throws {DistributedError} With code `"PROCESS"` or `"PERMISSION"`, if processes cannot be spawned or given
 * the permissions they need; `"BUNDLED"` in a bundle.
 * @throws {ConfigError} If a setting for them is invalid.
 */
export async function launchOf(options: NannyOptions, config: Config): Promise<Launch> {
  needsPackageFiles("A nanny");
  const directory = workingDirectory();
  await Child.checkAllowed();
  const flags = await childFlags({
    needed: ["net", "read"],
    withheld: ["run"],
    known: optionalPermissions(options, config),
    // The executor's flags are omitted if the process gets `--allow-all`. They would narrow `--allow-run` to
    // one program, and task processes would then lose variables such as LD_LIBRARY_PATH.
    unlessAll: await executorFlags(options, config),
    given: options.denoFlags ?? [],
  });
  const env = guarded(await environmentOf(options, config));
  return { flags, env, directory, preparation: await preparationOf(options, config) };
}

/**
 * Wraps `env` so that writes to it are validated. A plugin that sets an invalid variable then fails at once,
 * instead of making every later spawn fail.
 */
function guarded(env: Record<string, string>): Record<string, string> {
  return new Proxy(env, {
    set(target, name, value) {
      checkVariable("A plugin", String(name), value);
      return Reflect.set(target, name, value);
    },
  });
}

/**
 * Whether the first process may be spawned early. Not if the nanny has plugins, because they set up the
 * process's environment and may even change its user.
 */
export function mayStartAhead(options: NannyOptions, config: Config): boolean {
  const preloads = preloadsOf(nannyPreloads(options), config, "distributed.nanny");
  return preloads.length === 0 && (options.plugins ?? []).length === 0;
}

async function preparationOf(options: NannyOptions, config: Config): Promise<Preparation> {
  const speaksTls = joinsByToken(options) || hasAuthority(options.security, config);
  const { nthreads = coreCount() } = options;
  if (!mayStartThreads(options, config)) return { speaksTls, nthreads: 0, threadHeap: 0 };
  let limit = 0;
  try {
    limit = parseMemoryLimit(options.memoryLimit ?? "auto", nthreads, await machineMemory());
  } catch { // the worker reports that, unless it has a permission that this process lacks
  }
  const killBytes = (limit || Infinity) * supervisorOptions(options, config).terminate;
  const threadHeap = threadHeapOf(options, config) ?? defaultHeapLimit(killBytes, nthreads);
  return { speaksTls, nthreads, threadHeap };
}

/**
 * A spawned worker process that awaits its start message. Disposing of it kills it, unless it was started.
 */
export class WaitingProcess implements AsyncDisposable {
  /** Resolves when the process has exited. */
  readonly ended: Promise<void>;
  readonly #child: Child;
  #listener: ProcessListener | undefined;
  #isWaiting = true;

  /**
   * Spawns the process. `scheduler` and `name` only label it in process listings such as `ps`.
   *
   * @throws {DistributedError} With code `"PROCESS"`, if it cannot be spawned.
   */
  constructor({ flags, env, preparation }: Launch, scheduler: string | undefined, name: string | undefined) {
    this.#child = Child.start({
      module: packageModule("worker/nanny/worker_process.ts"),
      task: preparation,
      flags,
      args: [scheduler, name].filter((one) => one !== undefined),
      env,
      onMessage: (message) => this.#listener?.onMessage(message),
      onLine: (line) => {
        if (this.#listener !== undefined) return this.#listener.onLine(line);
        // The worker has not started yet, so this output comes from Deno itself. Relay it with the worker's
        // name.
        passOn({ ...line, text: relayedLine(line.text, name ?? `worker ${this.#child.pid}`) });
      },
    });
    this.ended = this.#child.ended.then(() => void (this.#isWaiting = false));
  }

  /** Spawns a nanny's first process early, if that is allowed. Throws as {@linkcode launchOf} does. */
  static async start(
    scheduler: string | undefined,
    options: NannyOptions,
    config: Config,
  ): Promise<WaitingProcess | undefined> {
    if (!mayStartAhead(options, config)) return undefined;
    return new WaitingProcess(await launchOf(options, config), scheduler, options.name);
  }

  /** Whether the process is alive and has not received its start message. */
  get isWaiting(): boolean {
    return this.#isWaiting;
  }

  /** Sends the start message. From then on, the caller owns the process. */
  begin(task: WorkerStartMessage, listener: ProcessListener): Child {
    this.#isWaiting = false;
    this.#listener = listener;
    this.#child.send(task);
    return this.#child;
  }

  /** Kills the process, unless it was started. Idempotent. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#listener !== undefined) return;
    this.#isWaiting = false;
    await this.#child[Symbol.asyncDispose]();
  }
}
