/** Runs the scheduler's own plugins: those from the `plugins` option and from preload modules. */

import { getLogger } from "../runtime/config/logging.ts";
import type { Clock } from "../internal/async/clock.ts";
import type { Address } from "../protocol/messages/types/field_validators.ts";
import { PluginSet } from "../runtime/plugins/plugin_set.ts";
import type { PluginScheduler, SchedulerPlugin } from "../runtime/plugins/plugins.ts";
import { passTransitions, type TransitionSource } from "../runtime/plugins/transitions.ts";
import type { SchedulerEvent } from "./state/model/effects.ts";

const logger = getLogger("distributed.scheduler");

/** What plugins need from the scheduler. */
export interface PluginHost {
  /** Id of the scheduler: `Scheduler-<uuid>`. */
  readonly id: string;
  /** Clock for timeouts. */
  readonly clock: Clock;
  /** Returns the scheduler's address, which is known once it listens. */
  address(): Address;
  /** Closes the scheduler on a later event-loop turn. */
  close(): void;
}

/** Calls the hooks of scheduler plugins. */
export class SchedulerPlugins {
  readonly #set: PluginSet<PluginScheduler, SchedulerPlugin>;
  readonly #source: TransitionSource;

  constructor({ id, clock, address, close }: PluginHost, source: TransitionSource) {
    const seen: PluginScheduler = {
      id,
      get address() {
        return address();
      },
      close,
    };
    this.#set = new PluginSet("Scheduler", seen, logger, clock);
    this.#source = source;
  }

  /** Whether there are no plugins. */
  get isEmpty(): boolean {
    return this.#set.isEmpty;
  }

  /** Sets up the plugins. `signal` cancels the wait. */
  async start(plugins: readonly SchedulerPlugin[], signal?: AbortSignal): Promise<void> {
    await this.#set.start(plugins, signal);
    passTransitions(this.#source, this.#set);
  }

  /** Notifies plugins of clients and workers that join or leave. */
  onEvent(event: SchedulerEvent): void {
    switch (event.event) {
      case "client-added":
        return this.#set.call("addClient", event.client);
      case "client-removed":
        return this.#set.call("removeClient", event.client);
      case "worker-added":
        return this.#set.call("addWorker", event.worker);
      case "worker-removed":
        return this.#set.call("removeWorker", event.worker, { stimulusId: event.stimulusId });
    }
  }

  /** Notifies plugins that a client is restarting the cluster. */
  onRestart(): void {
    this.#set.call("restart");
  }

  /** Tears down all plugins. */
  async close(): Promise<void> {
    await this.#set.close();
  }
}
