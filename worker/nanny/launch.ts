/**
 * Starts the processes of workers. One needs longer to load its modules than its nanny to load its own and to
 * register, so the first is started ahead, and waits to be told what to do. Nothing here loads the shell.
 *
 * @module
 */

import type { Config } from "../../runtime/config/config.ts";
import { relayedLine } from "../../runtime/config/logging.ts";
import { warnOfUnknownRegistries } from "../../runtime/config/npm_registries.ts";
import { needsPackageFiles } from "../../internal/modules/package_files.ts";
import { checkVariable } from "../../internal/variables.ts";
import { preloadsOf } from "../../runtime/plugins/preload.ts";
import { Child, type ChildOptions, passOn } from "../../runtime/processes/child.ts";
import { ownFlags } from "../../runtime/processes/flags.ts";
import { hasAuthority } from "../../security/live/seeding.ts";
import { executorFlags } from "../driver/executors.ts";
import { threadHeapOf } from "../driver/options.ts";
import { environmentOf, knownNeeds, mayStartThreads, type NannyOptions, nannyPreloads } from "./options.ts";
import type {} from "./worker_process.ts"; // for `deno install`: see `internal/modules/package_files.ts`
import type { Preparation, WorkerTask } from "./worker_task.ts";

/** What all processes of a nanny are started with. */
export interface Launch {
  /** Flags of Deno. */
  readonly flags: readonly string[];
  /** Environment variables. Plugins of the nanny may change them. */
  readonly env: Record<string, string>;
  /** What a process can get ready before it has its task. */
  readonly preparation: Preparation;
}

/** Who hears of a process. */
export type ProcessListener = Pick<ChildOptions, "onMessage" | "onLine">;

/**
 * Works out how processes are started.
 *
 * @throws {DistributedError} With code `"PROCESS"` or `"PERMISSION"`, if they can't be started, or can't get
 * what they need; `"BUNDLED"` in a bundle.
 * @throws {ConfigError} If a setting for them can't be used.
 */
export async function launchOf(options: NannyOptions, config: Config): Promise<Launch> {
  needsPackageFiles("A nanny");
  await Child.checkAllowed();
  const flags = await ownFlags({
    needed: ["net", "read"],
    withheld: ["run"],
    known: knownNeeds(options, config),
    // Not beside all permissions: with a limited `run`, Deno starts nothing while LD_LIBRARY_PATH is set.
    unlessAll: await executorFlags(options, config),
    given: options.denoFlags ?? [],
  });
  warnOfUnknownRegistries();
  const env = guarded(await environmentOf(options, config));
  return { flags, env, preparation: preparationOf(options, config) };
}

/** A wrong variable fails the plugin that sets it, instead of each later start of a worker. */
function guarded(env: Record<string, string>): Record<string, string> {
  return new Proxy(env, {
    set(target, name, value) {
      checkVariable("A plugin", String(name), value);
      return Reflect.set(target, name, value);
    },
  });
}

/** Not if the nanny has plugins: they prepare what a process finds, and may even change its user. */
export function mayStartAhead(options: NannyOptions, config: Config): boolean {
  const preloads = preloadsOf(nannyPreloads(options), config, "distributed.nanny");
  return preloads.length === 0 && (options.plugins ?? []).length === 0;
}

function preparationOf(options: NannyOptions, config: Config): Preparation {
  const speaksTls = hasAuthority(options.security, config);
  const { nthreads = navigator.hardwareConcurrency } = options;
  if (!mayStartThreads(options, config)) return { speaksTls, nthreads: 0, threadHeap: 0 };
  return { speaksTls, nthreads, threadHeap: threadHeapOf(options, config) };
}

/** The process of a worker until it has its task. Disposing ends it, unless it has one. */
export class WaitingProcess implements AsyncDisposable {
  /** Resolves when the process has ended. */
  readonly ended: Promise<void>;
  readonly #child: Child;
  #listener: ProcessListener | undefined;
  #isWaiting = true;

  /**
   * Starts it. `scheduler` and `name` are for those who list the processes of a machine.
   *
   * @throws {DistributedError} With code `"PROCESS"`, if it can't be started.
   */
  constructor({ flags, env, preparation }: Launch, scheduler: string | undefined, name: string | undefined) {
    this.#child = Child.start({
      module: import.meta.resolve("./worker_process.ts"),
      task: preparation,
      flags,
      args: [scheduler, name].filter((one) => one !== undefined),
      env,
      onMessage: (message) => this.#listener?.onMessage(message),
      onLine: (line) => {
        if (this.#listener !== undefined) return this.#listener.onLine(line);
        passOn({ ...line, text: relayedLine(line.text, name ?? `worker ${this.#child.pid}`) }); // from Deno
      },
    });
    this.ended = this.#child.ended.then(() => void (this.#isWaiting = false));
  }

  /** Starts the first process of a nanny with these options, if it may; throws as {@linkcode launchOf}. */
  static async start(
    scheduler: string | undefined,
    options: NannyOptions,
    config: Config,
  ): Promise<WaitingProcess | undefined> {
    if (!mayStartAhead(options, config)) return undefined;
    return new WaitingProcess(await launchOf(options, config), scheduler, options.name);
  }

  /** Whether it runs, and has no task yet. */
  get isWaiting(): boolean {
    return this.#isWaiting;
  }

  /** Gives it its task. From now on the caller owns the process. */
  begin(task: WorkerTask, listener: ProcessListener): Child {
    this.#isWaiting = false;
    this.#listener = listener;
    this.#child.send(task);
    return this.#child;
  }

  /** Ends it, unless it has a task. Idempotent. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#listener !== undefined) return;
    this.#isWaiting = false;
    await this.#child[Symbol.asyncDispose]();
  }
}
