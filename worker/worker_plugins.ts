/** Manages a worker's plugins: those from its options, and those sent by clients. */

import { getLogger } from "../runtime/config/logging.ts";
import type { Clock } from "../internal/async/clock.ts";
import { isName } from "../protocol/messages/types/field_validators.ts";
import { NAME } from "../protocol/messages/types/name_validators.ts";
import type { PluginReply } from "../protocol/messages/requests/plugins.ts";
import { PluginSet } from "../runtime/plugins/plugin_set.ts";
import type { PluginWorker, WorkerPlugin } from "../runtime/plugins/plugins.ts";
import { passTransitions, type TransitionSource } from "../runtime/plugins/transitions.ts";
import { addClientPlugin, isPickle, replyOf } from "./plugin_instantiation.ts";
import { hasSameBytes } from "../internal/bytes.ts";

const logger = getLogger("distributed.worker");

/** Plugins of one registration of a worker. */
export class WorkerPlugins {
  readonly #set: PluginSet<PluginWorker, WorkerPlugin>;
  readonly #source: TransitionSource;

  readonly #refusal: string | undefined;
  /** The plugins that clients have sent, by name. */
  readonly #shipped = new Map<string, Uint8Array>();

  /** Creates an empty set. `refusal` is the reason why client plugins are rejected, if they are. */
  constructor(worker: PluginWorker, source: TransitionSource, refusal: string | undefined, clock: Clock) {
    const logEvent = (topic: string, message: unknown) => {
      // The scheduler would disconnect on an invalid topic. Log rather than throw, because a throw inside a
      // plugin's timer would crash the worker.
      if (isName(topic)) worker.logEvent(topic, copyOf(message));
      else logger.error(`Dropping an event from a plugin: its topic must be ${NAME.wanted}`);
    };
    this.#set = new PluginSet("Worker", { ...worker, logEvent }, logger, clock);
    this.#source = source;
    this.#refusal = refusal;
  }

  /**
   * Sets up the worker's `own` plugins, then the `shipped` ones from the scheduler. `signal` aborts the wait.
   */
  async start(
    own: readonly WorkerPlugin[],
    shipped: Readonly<Record<string, Uint8Array>>,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    await this.#set.start(own, signal, { shipped, add: (name, plugin) => this.add(name, plugin) });
    passTransitions(this.#source, this.#set);
  }

  /**
   * Applies the changes to the `shipped` plugins that a scheduler committed, but died before it sent them.
   */
  async catchUp(shipped: Readonly<Record<string, Uint8Array>>): Promise<void> {
    const removed = [...this.#shipped.keys()].filter((name) => !Object.hasOwn(shipped, name));
    const added = Object.entries(shipped).filter(([name, plugin]) => {
      const known = this.#shipped.get(name);
      return known === undefined || !hasSameBytes(known, plugin);
    });
    await Promise.all([...removed.map((name) => this.remove(name)), ...added.map((one) => this.add(...one))]);
  }

  /** Adds a plugin that a client sent. Returns the reply for the client. */
  async add(name: string, plugin: Uint8Array): Promise<PluginReply> {
    this.#shipped.set(name, plugin);
    if (isPickle(plugin)) {
      // Dask's scheduler sends its "shuffle" plugin to every worker, so that one deserves no warning.
      const level = name === "shuffle" ? "debug" : "warning";
      logger[level](`Plugin ${name} was not added: only Python workers can run it`);
      return { status: "OK" };
    }
    const reply = await addClientPlugin(this.#set, name, plugin, this.#refusal, logger);
    passTransitions(this.#source, this.#set);
    return reply;
  }

  /** Removes a plugin. */
  async remove(name: string): Promise<PluginReply> {
    this.#shipped.delete(name);
    return replyOf(await this.#set.remove(name));
  }

  /** Whether there are no plugins, and none is being added or removed. */
  get isEmpty(): boolean {
    return this.#set.isEmpty;
  }

  /** Tears down all plugins. */
  async close(): Promise<void> {
    await this.#set.close();
  }
}

/** Clones an event's message, because it is sent later and the plugin may mutate it meanwhile. */
function copyOf(message: unknown): unknown {
  try {
    return structuredClone(message);
  } catch {
    return message; // if it cannot be serialized either, the stream logs the error
  }
}
