/**
 * The plugins of a worker: those of its program, and those that clients sent.
 *
 * @module
 */

import { getLogger } from "../runtime/config/logging.ts";
import type { Clock } from "../internal/async/clock.ts";
import { isName } from "../protocol/messages/types/common.ts";
import { NAME } from "../protocol/messages/types/names.ts";
import type { PluginReply } from "../protocol/messages/requests/plugins.ts";
import { PluginSet } from "../runtime/plugins/plugin_set.ts";
import type { PluginWorker, WorkerPlugin } from "../runtime/plugins/plugins.ts";
import { passTransitions, type TransitionSource } from "../runtime/plugins/transitions.ts";
import { addShipped, isPickle, replyOf } from "./shipped_plugin.ts";

const logger = getLogger("distributed.worker");

/** Plugins of one registration of a worker. */
export class WorkerPlugins {
  readonly #set: PluginSet<PluginWorker, WorkerPlugin>;
  readonly #source: TransitionSource;

  readonly #refusal: string | undefined;

  /** Makes an empty set. `refusal`: why it takes no plugins from clients; undefined if it does. */
  constructor(worker: PluginWorker, source: TransitionSource, refusal: string | undefined, clock: Clock) {
    const logEvent = (topic: string, message: unknown) => {
      // The scheduler would end the link. A throw would end the worker, too, if this is called by a timer.
      if (isName(topic)) worker.logEvent(topic, copyOf(message));
      else logger.error(`An event of a plugin is left out: its topic must be ${NAME.wanted}`);
    };
    this.#set = new PluginSet("Worker", { ...worker, logEvent }, logger, clock);
    this.#source = source;
    this.#refusal = refusal;
  }

  /** Sets up plugins of the program, then those from the scheduler, by name. `signal` ends the wait. */
  async start(
    own: readonly WorkerPlugin[],
    shipped: Readonly<Record<string, Uint8Array>>,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    await this.#set.start(own, signal, { shipped, add: (name, plugin) => this.add(name, plugin) });
    passTransitions(this.#source, this.#set);
  }

  /** Adds a plugin that a client sent. Returns what became of it. */
  async add(name: string, plugin: Uint8Array): Promise<PluginReply> {
    if (isPickle(plugin)) {
      // Dask gives the first one to every worker.
      const level = name === "shuffle" ? "debug" : "warning";
      logger[level](`Plugin ${name} is left out: only workers of Python can run it`);
      return { status: "OK" };
    }
    const reply = await addShipped(this.#set, name, plugin, this.#refusal, logger);
    passTransitions(this.#source, this.#set);
    return reply;
  }

  /** Removes a plugin. */
  async remove(name: string): Promise<PluginReply> {
    return replyOf(await this.#set.remove(name));
  }

  /** Whether there are none, and none comes or goes. */
  get isEmpty(): boolean {
    return this.#set.isEmpty;
  }

  /** Tears all down. */
  async close(): Promise<void> {
    await this.#set.close();
  }
}

/** A message is sent later, and the plugin may change it meanwhile. */
function copyOf(message: unknown): unknown {
  try {
    return structuredClone(message);
  } catch {
    return message; // if it can't be sent either, the stream says why
  }
}
