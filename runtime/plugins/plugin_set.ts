/**
 * The plugins of one role. What they throw is logged with their name, and goes no further.
 *
 * @module
 */

import type { Logger } from "../config/logging.ts";
import { type Clock, systemClock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { messageOf } from "../../internal/errors.ts";
import type { Validator } from "../../internal/options/kinds.ts";
import { classNameOf } from "../../internal/short_names.ts";

/** What all plugins have in common. */
export interface AnyPlugin<Host> {
  /** Takes the place of a plugin with the same name. */
  readonly name?: string;
  /** Called when it is added. */
  setup?(host: Host): void | Promise<void>;
  /** Called when it is removed. */
  teardown?(host: Host): void | Promise<void>;
}

/** Names of a plugin's methods that are called again and again, beside `setup` and `teardown`. */
type Hook<Plugin> = Exclude<keyof Plugin & string, "name" | "setup" | "teardown">;

/** What a plugin must be. */
export const PLUGIN: Validator = {
  wanted: "a plugin: an object with methods such as setup and teardown",
  accepts: (value) => {
    if (typeof value !== "object" || value === null || Array.isArray(value)) return false;
    const { name } = value as { readonly name?: unknown };
    return name === undefined || (typeof name === "string" && name !== "");
  },
};

/** Seconds after which the log names a plugin that others wait for. */
const SLOW_SECONDS = 10;
/** Seconds that a role that ends, or a plugin of the same name, waits for a teardown. */
const TEARDOWN_SECONDS = 30;

/** A plugin whose setup has begun. */
interface Member<Plugin> {
  readonly plugin: Plugin;
  /** Hooks that have thrown: each is logged once, or a log would be full of it. */
  readonly failed: Set<string>;
  /** Ends the wait for its setup, if that still runs. */
  giveUp(): void;
}

/** A call of {@linkcode PluginSet.add} that has not ended. */
interface Adding {
  /** Outcome of the next call for the same name. */
  later?: Promise<unknown>;
}

/** A teardown that runs. */
interface Teardown {
  /** Resolves to what it threw. */
  readonly done: Promise<unknown>;
  /** Ends the wait for it. */
  giveUp(): void;
}

/** Plugins that the scheduler had when a role registered. */
export interface Registered<Shipped> {
  /** The plugins as they were sent, by name. */
  readonly shipped: Readonly<Record<string, Shipped>>;
  /** Adds one of them. */
  add(name: string, plugin: Shipped): Promise<unknown>;
}

const NONE_REGISTERED: Registered<unknown> = { shipped: {}, add: () => Promise.resolve() };

/** Plugins by name. */
export class PluginSet<Host, Plugin extends AnyPlugin<Host>> {
  readonly #role: string;
  readonly #host: Host;
  readonly #logger: Logger;
  readonly #clock: Clock;
  /** In the order in which their setups began. */
  readonly #plugins = new Map<string, Member<Plugin>>();
  /** Cancels each plugin whose setup has not begun, by name. */
  readonly #coming = new Map<string, () => void>();
  /** The last call of {@linkcode add} for each name, until it has ended. */
  readonly #adding = new Map<string, Adding>();
  /** Teardowns that run, by name. */
  readonly #leaving = new Map<string, Teardown>();
  /** Names that were added or removed before {@linkcode start} has ended; undefined after that. */
  #overtaken: Set<string> | undefined = new Set();
  #nameless = 0;
  #isClosed = false;

  /**
   * Makes an empty set.
   *
   * @param role For the log, such as `"Worker"`.
   * @param host What the plugins get.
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

  /** Whether {@linkcode close} has nothing to do: there is no plugin, and none comes or goes. */
  get isEmpty(): boolean {
    return this.#plugins.size + this.#coming.size + this.#leaving.size === 0;
  }

  /** Returns a plugin by its name. */
  get(name: string): Plugin | undefined {
    return this.#plugins.get(name)?.plugin;
  }

  /** Whether a plugin has a method. */
  has(hook: Hook<Plugin>): boolean {
    for (const { plugin } of this.#plugins.values()) if (plugin[hook] !== undefined) return true;
    return false;
  }

  /**
   * Sets up the plugins with which a role starts, one after the other: its own, then those of the scheduler.
   * It leaves out those that a later call has replaced or removed. `signal` ends the wait; {@linkcode close}
   * then tears them down.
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
   * Sets a plugin up, in place of one with the same name. Returns what it threw; `undefined` if nothing.
   * Rejects if `making` does. The last call for a name counts: a plugin that is removed or replaced before
   * its turn is never set up. A call whose plugin is replaced ends as the later call does, since several
   * programs may bring the same plugin at once.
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
    if (this.#isClosed) return void await making; // nothing would tear it down
    const dropped = Promise.withResolvers<undefined>();
    const drop = () => dropped.resolve(undefined);
    const isLatest = () => this.#coming.get(name) === drop;
    this.#drop(name);
    this.#coming.set(name, drop);
    let plugin: Plugin | undefined;
    try {
      plugin = making instanceof Promise ? await Promise.race([making, dropped.promise]) : making;
      if (isLatest()) void this.#tearDown(name); // it is in `#leaving` until it is done
      const before = this.#leaving.get(name);
      if (isLatest() && before !== undefined) await this.#outwait(before.done, () => [before]);
      if (plugin === undefined || !isLatest()) return new RemovedEarly();
    } finally {
      if (isLatest()) this.#coming.delete(name);
    }
    return await this.#setUp(plugin, name);
  }

  /** Forgets the plugin that was about to get a name. */
  #drop(name: string): void {
    this.#coming.get(name)?.();
    this.#coming.delete(name);
  }

  async #setUp(plugin: Plugin, name: string): Promise<unknown> {
    this.#logger.info(`Starting ${this.#role} plugin ${name}`);
    const removal = Promise.withResolvers<never>();
    removal.promise.catch(() => {}); // a setup that throws at once does not wait for it
    const giveUp = () => removal.reject(new RemovedEarly());
    this.#plugins.set(name, { plugin, failed: new Set(), giveUp });
    // A plugin that never finishes must not keep its role from ending.
    const setUp = () => Promise.race([plugin.setup?.(this.#host), removal.promise]);
    return await this.#try(name, "set up", setUp);
  }

  /** Tears a plugin down. Returns what it threw; `undefined` if nothing. */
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
    limit.promise.catch(() => {}); // a teardown that throws at once does not wait for it
    const tearDown = () => Promise.race([member.plugin.teardown?.(this.#host), limit.promise]);
    const done = this.#try(name, "tear down", tearDown);
    const text =
      `It did not end within ${TEARDOWN_SECONDS} s: the ${this.#role} goes on without waiting for it`;
    this.#leaving.set(name, { done, giveUp: () => limit.reject(new Error(text)) });
    const error = await done;
    this.#leaving.delete(name);
    return error;
  }

  /** Calls a method of all plugins that have it, in the order in which they were added. */
  call(hook: Hook<Plugin>, ...args: unknown[]): void {
    for (const [name, { plugin, failed }] of this.#plugins) {
      const method = plugin[hook] as ((...args: unknown[]) => unknown) | undefined;
      if (method === undefined) continue;
      try {
        const result = method.apply(plugin, args);
        if (result instanceof Promise) result.catch((error) => this.#onThrown(name, failed, hook, error));
      } catch (error) {
        this.#onThrown(name, failed, hook, error);
      }
    }
  }

  /** Tears all plugins down, the last one first, and takes no more. It gives up on a teardown after 30 s. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const name of [...this.#coming.keys()]) this.#drop(name);
    const all = () => [...this.#leaving.values()];
    for (const name of [...this.#plugins.keys()].reverse()) await this.#outwait(this.remove(name), all);
    if (this.#leaving.size > 0) await this.#outwait(Promise.all(all().map(({ done }) => done)), all);
  }

  /** Waits for teardowns; when the time is over, gives up on those that `late` returns. */
  async #outwait(teardowns: Promise<unknown>, late: () => readonly Teardown[]): Promise<void> {
    const cancel = this.#clock.timer(TEARDOWN_SECONDS * 1000, () => {
      for (const teardown of late()) teardown.giveUp();
    });
    await teardowns;
    cancel();
  }

  /** Returns a name for a plugin without one: that of its class, with a number. */
  #newName(plugin: Plugin): string {
    return `${classNameOf(plugin)}-${++this.#nameless}`;
  }

  #onThrown(name: string, failed: Set<string>, hook: string, error: unknown): void {
    if (failed.has(hook)) return;
    failed.add(hook);
    this.#logger.error(
      `${this.#role} plugin ${name} failed at "${hook}": ${
        textOf(error)
      } (further failures there are not logged)`,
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
      this.#logger.error(`${this.#role} plugin ${name} failed to ${what}: ${textOf(error)}`);
      return error ?? new Error("it threw nothing");
    } finally {
      cancel();
    }
  }
}

/** A plugin was removed or replaced before its setup ended. That is no fault of the plugin. */
class RemovedEarly extends Error {
  constructor() {
    super("It was removed before it was set up");
  }
}

function textOf(error: unknown): string {
  return error instanceof Error ? error.stack ?? error.message : messageOf(error);
}
