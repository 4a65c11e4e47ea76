/**
 * The plugins of a scheduler, which its program or operator gave it.
 *
 * @module
 */

import { getLogger } from "../runtime/config/logging.ts";
import type { Clock } from "../internal/async/clock.ts";
import type { Address } from "../protocol/messages/types/common.ts";
import { PluginSet } from "../runtime/plugins/plugin_set.ts";
import type { PluginScheduler, SchedulerPlugin } from "../runtime/plugins/plugins.ts";
import { passTransitions, type TransitionSource } from "../runtime/plugins/transitions.ts";
import type { SchedulerEvent } from "./state/model/effects.ts";

const logger = getLogger("distributed.scheduler");

/** The scheduler that has the plugins. */
export interface PluginHost {
  /** `Scheduler-<uuid>`. */
  readonly id: string;
  /** Its time. */
  readonly clock: Clock;
  /** Its address, which is known when it listens. */
  address(): Address;
  /** Closes it soon. */
  close(): void;
}

/** Tells plugins what happens. */
export class SchedulerPlugins {
  readonly #set: PluginSet<PluginScheduler, SchedulerPlugin>;
  readonly #source: TransitionSource;

  /** Makes an empty set. */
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

  /** Whether there are none. */
  get isEmpty(): boolean {
    return this.#set.isEmpty;
  }

  /** Sets plugins up. `signal` ends the wait. */
  async start(plugins: readonly SchedulerPlugin[], signal?: AbortSignal): Promise<void> {
    await this.#set.start(plugins, signal);
    passTransitions(this.#source, this.#set);
  }

  /** Tells plugins of peers that come and go. */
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

  /** Tells plugins that a client restarts the cluster. */
  onRestart(): void {
    this.#set.call("restart");
  }

  /** Tears all down. */
  async close(): Promise<void> {
    await this.#set.close();
  }
}
