/**
 * Stores the worker and nanny plugins that clients register, and sends them to current and future workers and
 * nannies. The scheduler runs none of them.
 */

import { orAborted } from "../../internal/async/deadline.ts";
import type { RawMessage } from "../../protocol/messages/types/field_validators.ts";
import type { ByWorker, FAN_OUT_REQUESTS } from "../../protocol/messages/requests/fan_out.ts";
import type { Named } from "../../protocol/messages/types/operation_table.ts";
import type { Runtime } from "../../protocol/messages/types/run_spec.ts";
import type { Handlers } from "../../comm/rpc/handlers.ts";
import type { Broadcast } from "../driver/broadcast.ts";
import { isNoOpPlugin, SHUFFLE_PLUGIN } from "../python/plugins.ts";
import type { Driver } from "../driver/driver.ts";
import type { Fact, FactId } from "../state/model/journal_facts.ts";
import { DistributedError } from "../../internal/errors.ts";

type PluginOperation =
  | "register_worker_plugin"
  | "unregister_worker_plugin"
  | "register_nanny_plugin"
  | "unregister_nanny_plugin"
  | "register_scheduler_plugin"
  | "unregister_scheduler_plugin";

/** Serialized plugins by name: pickles, or the encoding of TypeScript clients. */
export type PluginBytes = Readonly<Record<string, Uint8Array>>;

/** The serialized plugins for one kind of peer. The scheduler does not decode them. */
class PluginStore {
  readonly #bytes: Map<string, Uint8Array>;

  constructor(plugins: PluginBytes = {}) {
    this.#bytes = new Map(Object.entries(plugins));
  }

  has(name: string): boolean {
    return this.#bytes.has(name);
  }

  /** Adds or replaces a plugin. */
  set(name: string, bytes: Uint8Array): void {
    this.#bytes.set(name, bytes.slice()); // copy: a view would keep the whole message in memory
  }

  /** Removes a plugin. Returns false if there is none of that name. */
  delete(name: string): boolean {
    return this.#bytes.delete(name);
  }

  /** Returns all plugins, for a peer that joins. */
  all(): PluginBytes {
    return Object.fromEntries(this.#bytes);
  }
}

/** Plugins of workers or of nannies, by the runtime that can run them. */
type Stores = Readonly<Record<Runtime, PluginStore>>;

/** The plugins that clients have registered for workers and nannies. */
export class WorkerPluginRegistry {
  readonly #broadcast: Broadcast;
  readonly #driver: Pick<Driver, "handle" | "committed">;
  #registrations = 0;
  readonly #workers: Stores = {
    python: new PluginStore({ shuffle: SHUFFLE_PLUGIN }),
    deno: new PluginStore(),
  };
  readonly #nannies: Stores = { python: new PluginStore(), deno: new PluginStore() };

  /** Nannies that are still starting. They may have received their plugins already. */
  readonly #starting = new Set<object>();
  #started = Promise.withResolvers<void>();

  constructor(broadcast: Broadcast, driver: Pick<Driver, "handle" | "committed">) {
    this.#broadcast = broadcast;
    this.#driver = driver;
  }

  /** Adds the plugins that a journal lists. */
  restore(facts: readonly Fact<"plugin">[]): void {
    for (
      const { id: [role, runtime, name], value } of facts.toSorted((a, b) => a.value.order - b.value.order)
    ) {
      (role === "worker" ? this.#workers : this.#nannies)[runtime].set(name, value.plugin);
      this.#registrations = value.order + 1;
    }
  }

  /** Commits the registration of a plugin to the journal, if there is one; null stands for its removal. */
  async #commit(id: FactId<"plugin">, plugin: Uint8Array | null, signal: AbortSignal): Promise<void> {
    const value = plugin === null ? null : { plugin, order: this.#registrations++ };
    this.#driver.handle([{ op: "fact-changed", change: { kind: "plugin", id, value } }]);
    const refusal = await this.#driver.committed(signal);
    if (refusal === undefined || plugin === null) return;
    throw new DistributedError("JOURNAL_FILE", `Plugin ${id[2]} would not survive a restart: ${refusal}`);
  }

  /** Marks a nanny as starting, until the returned object is disposed of. */
  nannyStarts(): Disposable {
    const nanny = {};
    this.#starting.add(nanny);
    return {
      [Symbol.dispose]: () => {
        this.#starting.delete(nanny);
        this.#started.resolve();
        this.#started = Promise.withResolvers();
      },
    };
  }

  /** Plugins for a worker that joins. */
  forWorker(runtime: Runtime): PluginBytes {
    return this.#workers[runtime].all();
  }

  /** Plugins for a nanny that joins. */
  forNanny(runtime: Runtime): PluginBytes {
    return this.#nannies[runtime].all();
  }

  /** Handlers of requests, by operation. */
  readonly handlers: Pick<Handlers<Named<typeof FAN_OUT_REQUESTS>>, PluginOperation> = {
    register_worker_plugin: async ({ plugin, name, idempotent, runtime }, _comm, signal) => {
      const store = this.#workers[runtime];
      if (store.has(name) && idempotent) return {};
      store.set(name, plugin);
      await this.#commit(["worker", runtime, name], plugin, signal);
      return await this.#ask({ op: "plugin-add", plugin, name }, runtime, false, signal);
    },
    unregister_worker_plugin: async ({ name, runtime }, _comm, signal) => {
      if (!this.#workers[runtime].delete(name)) throw missing("worker", name);
      await this.#commit(["worker", runtime, name], null, signal);
      return await this.#ask({ op: "plugin-remove", name }, runtime, false, signal);
    },
    register_nanny_plugin: async ({ plugin, name, idempotent, runtime }, _comm, signal) => {
      const store = this.#nannies[runtime];
      if (store.has(name) && idempotent) return {};
      store.set(name, plugin);
      await this.#commit(["nanny", runtime, name], plugin, signal);
      while (this.#starting.size > 0) await orAborted(this.#started.promise, signal);
      return await this.#ask({ op: "plugin_add", plugin, name }, runtime, true, signal);
    },
    unregister_nanny_plugin: async ({ name, runtime }, _comm, signal) => {
      if (!this.#nannies[runtime].delete(name)) throw missing("nanny", name);
      await this.#commit(["nanny", runtime, name], null, signal);
      return await this.#ask({ op: "plugin_remove", name }, runtime, true, signal);
    },
    register_scheduler_plugin: ({ plugin, name }) => {
      if (isNoOpPlugin(plugin)) return null;
      throw Object.assign(
        new Error(`Scheduler plugin "${name}" can't be used: this scheduler runs no Python`),
        { name: "NotImplementedError" },
      );
    },
    unregister_scheduler_plugin: ({ name }) => {
      throw missing("scheduler", name);
    },
  };

  #ask(request: RawMessage, runtime: Runtime, isNanny: boolean, signal: AbortSignal): Promise<ByWorker> {
    return this.#broadcast.askAll(request, this.#broadcast.ofRuntime(runtime, isNanny), "raise", signal);
  }
}

function missing(kind: string, name: string): Error {
  return Object.assign(new Error(`The ${kind} plugin ${name} does not exist`), { name: "ValueError" });
}
