/**
 * Manages the plugins of one scheduler, worker or nanny (a "role"). Errors from a plugin are logged with its
 * name and do not propagate.
 */

import type { Logger } from "../config/logging.ts";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import type { Validator } from "../../internal/options/validators.ts";
import { classNameOf } from "../../internal/short_names.ts";
import { pluginContext, type RunAsPlugin, stackOf } from "./background_errors.ts";

/** What all plugins have in common. */
export interface AnyPlugin<Host> {
  /** The plugin replaces any other with the same name. */
  readonly name?: string;
  /** Called when the plugin is added. */
  setup?(host: Host): void | Promise<void>;
  /** Called when the plugin is removed. */
  teardown?(host: Host): void | Promise<void>;
}

/** Names of a plugin's event hooks: its methods other than `setup` and `teardown`. */
type Hook<Plugin> = Exclude<keyof Plugin & string, "name" | "setup" | "teardown">;

/** Validator for a plugin. */
export const PLUGIN: Validator = {
  wanted: "a plugin: an object with methods such as setup and teardown",
  accepts: (value) => {
    if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
    const { name } = value as { readonly name?: unknown };
    return name === undefined || (typeof name === "string" && name !== "");
  },
};

/** Seconds after which a slow setup or teardown is logged. */
const SLOW_SECONDS = 10;
/** Maximum seconds to wait for a plugin's teardown, when its host closes or another plugin replaces it. */
const TEARDOWN_SECONDS = 30;

/** A plugin whose setup has begun. */
interface Member<Plugin> {
  readonly plugin: Plugin;
  /** Calls the plugin's methods. */
  readonly run: RunAsPlugin;
  /** Hooks that have thrown. Only the first failure of each is logged, to avoid flooding the log. */
  readonly failed: Set<string>;
  /** Stops waiting for the plugin's setup, if it is still running. */
  giveUp(): void;
}

/** A pending call of {@linkcode PluginSet.add}. */
interface Adding {
  /** Outcome of the next call of `add` for the same plugin name, if there is one. */
  later?: Promise<unknown>;
}

/** A teardown in progress. */
interface Teardown {
  /** Resolves to the teardown's error, if any. */
  readonly done: Promise<unknown>;
  /** Stops waiting for the teardown. */
  giveUp(): void;
}

/** The plugins that a worker or nanny receives from the scheduler when it registers. */
export interface Registered<Shipped> {
  /** The plugins as they were sent, by name. */
  readonly shipped: Readonly<Record<string, Shipped>>;
  /** Adds one of the shipped plugins. */
  add(name: string, plugin: Shipped): Promise<unknown>;
}

const NONE_REGISTERED: Registered<unknown> = { shipped: {}, add: () => Promise.resolve() };

/** Plugins by name. */
export class PluginSet<Host, Plugin extends AnyPlugin<Host>> {
  readonly #role: string;
  readonly #host: Host;
  readonly #logger: Logger;
  readonly #clock: Clock;
  /** Active plugins, in the order in which their setups started. */
  readonly #plugins = new Map<string, Member<Plugin>>();
  /** For each plugin whose setup has not started, a function that cancels it, by name. */
  readonly #coming = new Map<string, () => void>();
  /** The latest pending call of {@linkcode add} for each name. */
  readonly #adding = new Map<string, Adding>();
  /** Teardowns in progress, by name. */
  readonly #leaving = new Map<string, Teardown>();
  /** Names added or removed while {@linkcode start} runs; undefined once it has finished. */
  #overtaken: Set<string> | undefined = new Set();
  #nameless = 0;
  #isClosed = false;

  /**
   * Creates an empty set.
   *
   * @param role Name of the role in log lines, such as `"Worker"`.
   * @param host The argument of each plugin's `setup` and `teardown`.
   */
  constructor(role: string, host: Host, logger: Logger, clock: Clock = systemClock) {
    this.#role = role;
    this.#host = host;
    this.#logger = logger;
    this.#clock = clock;
  }

  /** Number of plugins. */
  get size(): number {
    return this.#plugins.size;
  }

  /** Whether {@linkcode close} has nothing to do: no plugin is active, pending or being torn down. */
  get isEmpty(): boolean {
    return this.#plugins.size + this.#coming.size + this.#leaving.size === 0;
  }

  /** Returns a plugin by its name. */
  get(name: string): Plugin | undefined {
    return this.#plugins.get(name)?.plugin;
  }

  /** Returns a context for code of the plugin `name`, in which uncaught errors are only logged. */
  contextOf(name: string): RunAsPlugin {
    return pluginContext(`${this.#role} plugin ${name}`, this.#logger);
  }

  /** Whether any plugin implements `hook`. */
  has(hook: Hook<Plugin>): boolean {
    for (const { plugin } of this.#plugins.values()) if (plugin[hook] !== undefined) return true;
    return false;
  }

  /**
   * Sets up the initial plugins in sequence: first `own`, then those that the scheduler sent. Skips plugins
   * that a later call has replaced or removed. `signal` aborts the wait; {@linkcode close} then tears the
   * plugins down.
   */
  async start<Shipped>(
    own: readonly Plugin[],
    signal: AbortSignal | undefined,
    { shipped, add }: Registered<Shipped> = NONE_REGISTERED as Registered<Shipped>,
  ): Promise<void> {
    for (const plugin of own) {
      signal?.throwIfAborted();
      const name = plugin.name ?? this.#newName(plugin);
      if (this.#overtaken?.has(name) !== true) await orAborted(this.#replace(plugin, name), signal);
    }
    for (const [name, plugin] of Object.entries(shipped)) {
      if (this.#overtaken?.has(name) !== true) await orAborted(add(name, plugin), signal);
    }
    this.#overtaken = undefined;
  }

  /**
   * Sets up a plugin, replacing any with the same name. Resolves to the error that its setup threw, or to
   * `undefined` on success. Rejects if the promise `making` rejects.
   *
   * The last call for a name wins: a plugin that is removed or replaced while pending is never set up. If it
   * was replaced, this call has the same outcome as the call that replaced it, because several clients may
   * register the same plugin at once.
   */
  add(making: Plugin | Promise<Plugin>, name: string): Promise<unknown> {
    this.#overtaken?.add(name);
    const call: Adding = {};
    const outcome = this.#replace(making, name)
      .finally(() => this.#adding.get(name) === call && this.#adding.delete(name))
      .then((error) => error instanceof RemovedEarly ? call.later ?? error : error);
    const earlier = this.#adding.get(name);
    if (earlier !== undefined) earlier.later = outcome;
    this.#adding.set(name, call);
    return outcome;
  }

  async #replace(making: Plugin | Promise<Plugin>, name: string): Promise<unknown> {
    if (this.#isClosed) return void await making; // skip setup, as no teardown would follow
    const dropped = Promise.withResolvers<undefined>();
    const drop = () => dropped.resolve(undefined);
    const isLatest = () => this.#coming.get(name) === drop;
    this.#drop(name);
    this.#coming.set(name, drop);
    let plugin: Plugin | undefined;
    try {
      plugin = making instanceof Promise ? await Promise.race([making, dropped.promise]) : making;
      if (isLatest()) void this.#tearDown(name); // tracked in `#leaving` until done
      const before = this.#leaving.get(name);
      if (isLatest() && before !== undefined) await this.#awaitTeardowns(before.done, () => [before]);
      if (plugin === undefined || !isLatest()) return new RemovedEarly();
    } finally {
      if (isLatest()) this.#coming.delete(name);
    }
    return await this.#setUp(plugin, name);
  }

  /** Cancels the pending plugin for `name`, if any. */
  #drop(name: string): void {
    this.#coming.get(name)?.();
    this.#coming.delete(name);
  }

  async #setUp(plugin: Plugin, name: string): Promise<unknown> {
    this.#logger.info(`Starting ${this.#role} plugin ${name}`);
    const removal = Promise.withResolvers<never>();
    removal.promise.catch(() => {}); // avoid an unhandled rejection if setup throws synchronously
    const giveUp = () => removal.reject(new RemovedEarly());
    const run = this.contextOf(name);
    this.#plugins.set(name, { plugin, run, failed: new Set(), giveUp });
    // Stop waiting if the plugin is removed, so that a setup that never finishes can't keep its host from
    // closing.
    const setUp = () => Promise.race([run(() => plugin.setup?.(this.#host)), removal.promise]);
    return await this.#try(name, "set up", setUp);
  }

  /** Tears a plugin down. Resolves to the teardown's error, or `undefined` on success. */
  remove(name: string): Promise<unknown> {
    this.#overtaken?.add(name);
    this.#drop(name);
    return this.#tearDown(name);
  }

  async #tearDown(name: string): Promise<unknown> {
    const member = this.#plugins.get(name);
    if (member === undefined) return undefined;
    this.#plugins.delete(name);
    member.giveUp();
    this.#logger.info(`Removing ${this.#role} plugin ${name}`);
    const limit = Promise.withResolvers<never>();
    limit.promise.catch(() => {}); // avoid an unhandled rejection if teardown throws synchronously
    const { plugin, run } = member;
    const tearDown = () => Promise.race([run(() => plugin.teardown?.(this.#host)), limit.promise]);
    const done = this.#try(name, "tear down", tearDown);
    const text =
      `The plugin's teardown did not end within ${TEARDOWN_SECONDS} s, so the ${this.#role} stopped waiting for it`;
    this.#leaving.set(name, { done, giveUp: () => limit.reject(new Error(text)) });
    const error = await done;
    this.#leaving.delete(name);
    return error;
  }

  /** Calls a method of all plugins that have it, in the order in which they were added. */
  call(hook: Hook<Plugin>, ...args: unknown[]): void {
    for (const [name, { plugin, run, failed }] of this.#plugins) {
      const method = plugin[hook] as ((...args: unknown[]) => unknown) | undefined;
      if (method === undefined) continue;
      try {
        const result = run(() => method.apply(plugin, args));
        if (result instanceof Promise) result.catch((error) => this.#onThrown(name, failed, hook, error));
      } catch (error) {
        this.#onThrown(name, failed, hook, error);
      }
    }
  }

  /**
   * Tears down all plugins in reverse order, and accepts no new ones. Waits at most 30 s for each teardown.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const name of [...this.#coming.keys()]) this.#drop(name);
    const all = () => [...this.#leaving.values()];
    for (const name of [...this.#plugins.keys()].reverse()) {
      await this.#awaitTeardowns(this.remove(name), all);
    }
    if (this.#leaving.size > 0) await this.#awaitTeardowns(Promise.all(all().map(({ done }) => done)), all);
  }

  /** Waits for `teardowns`. After the timeout, abandons the teardowns that `late` returns. */
  async #awaitTeardowns(teardowns: Promise<unknown>, late: () => readonly Teardown[]): Promise<void> {
    const cancel = this.#clock.timer(TEARDOWN_SECONDS * 1000, () => {
      for (const teardown of late()) teardown.giveUp();
    });
    await teardowns;
    cancel();
  }

  /** Generates a name for an unnamed plugin, from its class name and a counter. */
  #newName(plugin: Plugin): string {
    return `${classNameOf(plugin)}-${++this.#nameless}`;
  }

  #onThrown(name: string, failed: Set<string>, hook: string, error: unknown): void {
    if (failed.has(hook)) return;
    failed.add(hook);
    this.#logger.error(
      `${this.#role} plugin ${name} failed at "${hook}": ${
        stackOf(error)
      } (further failures of this hook are not logged)`,
    );
  }

  async #try(name: string, what: string, act: () => unknown): Promise<unknown> {
    const cancel = this.#clock.timer(SLOW_SECONDS * 1000, () => {
      this.#logger.warning(
        `Still waiting after ${SLOW_SECONDS} s for ${this.#role} plugin ${name} to ${what}`,
      );
    });
    try {
      await act();
      return undefined;
    } catch (error) {
      if (error instanceof RemovedEarly) return error;
      this.#logger.error(`${this.#role} plugin ${name} failed to ${what}: ${stackOf(error)}`);
      return error ?? new Error("The plugin threw null or undefined");
    } finally {
      cancel();
    }
  }
}

/** A plugin was removed or replaced before its setup finished. This is not a failure of the plugin. */
class RemovedEarly extends Error {
  constructor() {
    super("The plugin was removed before it was set up");
  }
}
