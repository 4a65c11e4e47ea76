/** The nanny's RPC handlers. */

import { recentLines } from "../../runtime/config/logging.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { TimeoutError } from "../../internal/errors.ts";
import { type Address, MessageError } from "../../protocol/messages/types/field_validators.ts";
import type { ConnectionInfo } from "../../protocol/messages/monitoring/cluster_info.ts";
import type { NANNY_OPERATIONS } from "../../protocol/messages/requests/nanny_operations.ts";
import type { PluginReply } from "../../protocol/messages/requests/plugins.ts";
import type { Handlers } from "../../comm/rpc/handlers.ts";

/** The view of a nanny that the RPC handlers use. */
export interface ServedNanny {
  /** Name of the worker, or the nanny's address while that is unknown. */
  readonly name: string;
  /** Address of the scheduler. */
  readonly schedulerAddress: Address;
  /** Address of the worker; null while there is none. */
  readonly workerAddress: Address | null;
  /** Describes the open connections. */
  links(): ConnectionInfo[];
  /** Stops the worker's process, and waits until its replacement has registered. */
  restart(reason: string, signal?: AbortSignal): Promise<void>;
  /** Stops the worker's process, and waits until it has exited. A replacement is still started. */
  kill(reason: string, signal?: AbortSignal): Promise<void>;
  /** Waits until a worker has registered. */
  untilUp(signal?: AbortSignal): Promise<void>;
  /** Declares that the worker is closing by itself and must not be restarted. */
  disableRestart(): void;
  /** Adds a plugin that a client sent. */
  addPlugin(name: string, plugin: Uint8Array): Promise<PluginReply>;
  /** Removes a plugin. */
  removePlugin(name: string): Promise<PluginReply>;
  /** Closes the worker and the nanny. */
  close(): Promise<void>;
}

/** Returns the RPC handlers, keyed by operation. `nanny` returns undefined while the nanny is starting. */
export function nannyOperations(nanny: () => ServedNanny | undefined): Handlers<typeof NANNY_OPERATIONS> {
  const started = (): ServedNanny => {
    const found = nanny();
    if (found === undefined) throw new MessageError("This nanny is still starting");
    return found;
  };
  return {
    close: () => "OK",
    identity: () => {
      const { name, schedulerAddress, workerAddress } = started();
      return { type: "Nanny", id: name, scheduler: schedulerAddress, worker: workerAddress };
    },
    echo: ({ data }) => data,
    links: () => started().links(),
    kill: async ({ timeout, reason }, _comm, signal) => {
      await within(timeout, signal, (end) => started().kill(reason, end));
      return null;
    },
    instantiate: async ({ timeout }, _comm, signal) => {
      return await within(timeout, signal, (end) => started().untilUp(end)) ? "running" : "starting";
    },
    restart: async ({ timeout, reason }, _comm, signal) => {
      return await within(timeout, signal, (end) => started().restart(reason, end)) ? "OK" : "timed out";
    },
    terminate: () => {
      const closing = started();
      queueMicrotask(() => void closing.close());
      return "OK";
    },
    close_gracefully: () => {
      started().disableRestart();
      return null;
    },
    plugin_add: ({ name, plugin }) => started().addPlugin(name, plugin),
    plugin_remove: ({ name }) => started().removePlugin(name),
    get_logs: ({ n }) => recentLines("distributed.nanny", n),
  };
}

/** Returns whether `act` finished within `seconds`. A timeout ends only the wait, not the action. */
async function within(
  seconds: number | null,
  signal: AbortSignal,
  act: (signal: AbortSignal | undefined) => Promise<void>,
): Promise<boolean> {
  const late = new TimeoutError("The nanny operation timed out");
  using deadline = new Deadline({ signal, timeout: (seconds ?? Infinity) * 1000 }, () => late);
  try {
    await act(deadline.signal);
    return true;
  } catch (error) {
    if (error !== late) throw error;
    return false;
  }
}
