/**
 * Plugins that a client installs on workers and nannies. A plugin is sent as a factory function and its
 * arguments.
 */

import { TIMER_MAX_MS } from "../internal/async/clock.ts";
import { DistributedError } from "../internal/errors.ts";
import { BOOLEAN, FINITE, FUNCTION, oneOf, RECORD, TIMEOUT } from "../internal/options/validators.ts";
import { checkArgument, checkOptions, type Validators } from "../runtime/options/options.ts";
import { timeoutMs } from "../internal/async/deadline.ts";
import { checkVariable } from "../internal/environment_variables.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../runtime/options/wait_options.ts";
import { isRecord } from "../protocol/messages/types/field_validators.ts";
import { NAME } from "../protocol/messages/types/name_validators.ts";
import { untyped } from "../protocol/messages/types/operation_table.ts";
import type { NannyPlugin, WorkerPlugin } from "../runtime/plugins/plugins.ts";
import { encodeMsgpack } from "../protocol/msgpack/msgpack.ts";
import { decodeError } from "../protocol/values/errors/remote_error.ts";
import { SerializationError } from "../protocol/msgpack/serialized.ts";
import { serializeArguments } from "../protocol/values/serialize.ts";
import { argumentsFor, functionBody } from "./functions/function_source.ts";
import type { Session } from "./session/session.ts";

/** A serialized plugin, for `Client.registerPlugin`. */
export interface ClusterPlugin {
  /** The role that runs the plugin. */
  readonly kind: "worker" | "nanny";
  /** The plugin's name. It replaces a registered plugin with the same name. */
  readonly name: string;
  /** The serialized factory function and its arguments. */
  readonly content: Uint8Array;
}

/** Options of {@linkcode Client.registerPlugin}. */
export interface RegisterPluginOptions extends WaitOptions {
  /** Whether to keep an existing plugin with the same name, and ignore this one. Default: false. */
  idempotent?: boolean;
}

const REGISTER_OPTIONS: Validators<RegisterPluginOptions> = { ...WAIT_OPTIONS, idempotent: BOOLEAN };

const PLUGIN = {
  wanted: "a plugin from workerPlugin, nannyPlugin, environ or killWorker",
  accepts: (value: unknown) =>
    isRecord(value) && NAME.accepts(value["name"]) &&
    (value["kind"] === "worker" || value["kind"] === "nanny"),
};

/**
 * Creates a plugin for all workers of a cluster, for `Client.registerPlugin`.
 *
 * ```ts
 * import { Client, workerPlugin } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * const greeter = workerPlugin("greeter", (greeting: string) => ({
 *   setup: (worker) => worker.logEvent("greetings", `${greeting} from ${worker.name}`),
 * }), "hello");
 * await client.registerPlugin(greeter);
 * ```
 *
 * @param name The plugin's name. It replaces a registered plugin with the same name.
 * @param make Runs in the main thread of each worker, and returns the plugin. Like a task function, it must
 * not use variables of the enclosing scope, unless it comes from `remoteModule`.
 * @param args Arguments for `make`: plain data.
 * @throws {FunctionSourceError} If `make` uses variables of the enclosing scope.
 * @throws {SerializationError} If `args` are not plain data.
 */
export function workerPlugin<Args extends readonly unknown[]>(
  name: string,
  make: (...args: Args) => WorkerPlugin | Promise<WorkerPlugin>,
  ...args: Args
): ClusterPlugin {
  return clusterPlugin("workerPlugin", "worker", name, make, args);
}

/**
 * Like {@linkcode workerPlugin}, but for nannies, which run the plugin before their worker starts.
 *
 * ```ts
 * import { nannyPlugin } from "jsr:@dask/distributed";
 *
 * const plugin = nannyPlugin("set-home", () => ({ setup: ({ env }) => void (env["HOME"] = "/tmp") }));
 * console.log(plugin.kind); // nanny
 * ```
 */
export function nannyPlugin<Args extends readonly unknown[]>(
  name: string,
  make: (...args: Args) => NannyPlugin | Promise<NannyPlugin>,
  ...args: Args
): ClusterPlugin {
  return clusterPlugin("nannyPlugin", "nanny", name, make, args);
}

function clusterPlugin(
  what: string,
  kind: ClusterPlugin["kind"],
  name: string,
  make: (...args: never[]) => unknown,
  args: readonly unknown[],
): ClusterPlugin {
  checkArgument(what, "name", name, NAME);
  checkArgument(what, "make", make, FUNCTION);
  const made = functionBody(make);
  const packed = serializeArguments(argumentsFor(made, args));
  if (!(packed instanceof Uint8Array)) {
    throw new SerializationError(`Cannot send plugin "${name}": its arguments must be plain data`);
  }
  return { kind, name, content: encodeMsgpack({ body: made.body, args: packed }) };
}

/**
 * Creates a plugin that sets environment variables of workers, which are restarted for that. It needs
 * nannies, and tasks need `--allow-env` to read the variables. Dask calls it `Environ`. As in Dask, each such
 * plugin has a unique name, so it adds to earlier ones.
 *
 * ```ts
 * import { environ } from "jsr:@dask/distributed";
 *
 * const plugin = environ({ OMP_NUM_THREADS: "1" }); // for client.registerPlugin(plugin)
 * console.log(plugin.kind); // nanny
 * ```
 *
 * @throws {TypeError} If a value is not a string, a name is empty or contains `=`, or either contains a NUL.
 */
export function environ(variables: Readonly<Record<string, string>>): ClusterPlugin {
  checkArgument("environ", "variables", variables, RECORD);
  for (const [name, value] of Object.entries(variables)) checkVariable("environ", name, value);
  return nannyPlugin(`environ-${crypto.randomUUID()}`, (given: Readonly<Record<string, string>>) => ({
    restart: true,
    setup: ({ env }) => void Object.assign(env, given),
  }), variables);
}

/** Options of {@linkcode killWorker}. */
export interface KillWorkerOptions {
  /** Mean lifetime of a worker: milliseconds, or a string such as `"100s"`. Default: 100 s. */
  delay?: number | string;
  /**
   * `"kill"` kills the worker's process, which needs a nanny; a worker without one just closes. `"graceful"`
   * first moves the worker's results to other workers. Default: `"kill"`.
   */
  mode?: "kill" | "graceful";
}

const KILL_OPTIONS: Validators<KillWorkerOptions> = { delay: TIMEOUT, mode: oneOf("kill", "graceful") };

/**
 * Creates a chaos-testing plugin that stops workers at random times. Dask calls it `KillWorker`.
 *
 * ```ts
 * import { killWorker } from "jsr:@dask/distributed";
 *
 * const chaos = killWorker({ delay: "5 minutes" }); // for client.registerPlugin(chaos)
 * console.log(chaos.kind); // worker
 * ```
 */
export function killWorker(options: KillWorkerOptions = {}): ClusterPlugin {
  checkOptions("killWorker", options, KILL_OPTIONS);
  const delay = timeoutMs(options.delay ?? "100s");
  checkArgument("killWorker", "delay", delay, FINITE);
  return workerPlugin(
    "kill-worker",
    (mean: number, isGraceful: boolean, timerMax: number): WorkerPlugin => {
      let timer: ReturnType<typeof setTimeout> | undefined;
      // `setTimeout` fires immediately if the delay exceeds its maximum, so wait in steps.
      const after = (milliseconds: number, act: () => unknown) => {
        const rest = milliseconds - timerMax;
        timer = setTimeout(rest > 0 ? () => after(rest, act) : act, Math.min(milliseconds, timerMax));
      };
      return {
        setup: (worker) => {
          after(-Math.log(1 - Math.random()) * mean, async () => {
            if (isGraceful) worker.closeGracefully();
            else if (!worker.hasNanny) worker.close();
            else {
              const { kill, pid } = await import("node:process");
              kill(pid, "SIGKILL");
            }
          });
        },
        teardown: () => clearTimeout(timer),
      };
    },
    delay,
    options.mode === "graceful",
    TIMER_MAX_MS,
  );
}

/**
 * Ends the error message for plugin calls to Dask's Python scheduler. They are refused because that scheduler
 * would send TypeScript plugins to Python workers.
 */
const NO_PLUGINS = "supports only Python plugins";

export async function registerPlugin(
  session: Session,
  plugin: ClusterPlugin,
  options: RegisterPluginOptions = {},
): Promise<void> {
  checkArgument("Client.registerPlugin", "plugin", plugin, PLUGIN);
  checkOptions("Client.registerPlugin", options, REGISTER_OPTIONS);
  session.scheduler.refuseOnDask(NO_PLUGINS);
  const { kind, name, content } = plugin;
  const { idempotent = false, ...wait } = options;
  const operation = untyped(`register_${kind}_plugin`);
  const request = { name, plugin: content, idempotent, runtime: "deno" };
  check(name, "set up", await session.scheduler.ask(operation, request, wait, operation.op));
}

export async function unregisterPlugin(
  session: Session,
  plugin: Pick<ClusterPlugin, "kind" | "name">,
  options?: WaitOptions,
): Promise<void> {
  checkArgument("Client.unregisterPlugin", "plugin", plugin, PLUGIN);
  checkOptions("Client.unregisterPlugin", options, WAIT_OPTIONS);
  session.scheduler.refuseOnDask(NO_PLUGINS);
  const operation = untyped(`unregister_${plugin.kind}_plugin`);
  const request = { name: plugin.name, runtime: "deno" };
  check(plugin.name, "tear down", await session.scheduler.ask(operation, request, options, operation.op));
}

/** Throws if any worker replied with an error. */
function check(name: string, what: string, answers: unknown): void {
  const failures = Object.entries(isRecord(answers) ? answers : {}).flatMap(([worker, answer]) => {
    if (!isRecord(answer) || answer["status"] !== "error") return [];
    const { name: kind, message } = decodeError(answer["exception"]);
    return [`${worker}: ${kind}: ${message}`];
  });
  if (failures.length === 0) return;
  const rest = what === "set up"
    ? ". It stays registered for other and future workers until it is unregistered"
    : "";
  throw new DistributedError("PLUGIN", `Plugin "${name}" failed to ${what} at ${failures.join("; ")}${rest}`);
}
