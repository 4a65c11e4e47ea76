/**
 * Requests with which Dask's Python scheduler copies and frees results on workers (`Client.replicate`,
 * `Client.rebalance`). This package's scheduler uses the worker's stream instead, except that it sends
 * `gather` to broadcast values to Python workers.
 */

import {
  type Address,
  checkKeys,
  checkWhoHas,
  type Key,
  type RawMessage,
} from "../types/field_validators.ts";
import { nothing, type Operation, THE_SCHEDULER } from "../types/operation_table.ts";

/** Scheduler → worker: fetches replicas of these results, and responds once they have arrived. */
export interface GatherCopies {
  /** Operation name. */
  readonly op: "gather";
  /** Addresses of the workers that hold each key. */
  readonly who_has: Readonly<Record<Key, readonly Address[]>>;
}

/** Response to {@linkcode GatherCopies}, with the keys that could not be fetched. */
export type GatherCopiesReply =
  | { readonly status: "OK" }
  | { readonly status: "partial-fail"; readonly keys: readonly Key[] };

/** Scheduler → worker: these results are no longer needed. */
export interface FreeWorkerKeys {
  /** Operation name. */
  readonly op: "free_keys";
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
}

/** Worker → Dask's Python scheduler: registers a plugin written in Python. */
export interface RegisterDaskPlugin {
  /** Operation name. */
  readonly op: "register_scheduler_plugin";
  /** Pickle of the plugin. */
  readonly plugin: Uint8Array;
  /** Name of the plugin. */
  readonly name: string;
  /** Whether to do nothing if a plugin with this name is already registered. */
  readonly idempotent: boolean;
}

/** The operation `register_scheduler_plugin` of Dask's Python scheduler, which accepts no other fields. */
export const REGISTER_DASK_PLUGIN: Operation<RegisterDaskPlugin, null> = {
  op: "register_scheduler_plugin",
  access: { roles: ["worker"] },
  answer: "small",
  request: (message) => message as unknown as RegisterDaskPlugin,
  reply: nothing,
};

/** The rows for these requests in the worker's operation table. */
export const DASK_REQUESTS = {
  "gather": {
    access: THE_SCHEDULER,
    answer: "small",
    request: (message: RawMessage): GatherCopies => ({
      op: "gather",
      who_has: checkWhoHas(message, "who_has"),
    }),
    reply: (value: unknown): GatherCopiesReply => value as GatherCopiesReply,
    mayWait: true,
  },
  "free_keys": {
    access: THE_SCHEDULER,
    answer: "small",
    request: (message: RawMessage): FreeWorkerKeys => ({ op: "free_keys", keys: checkKeys(message, "keys") }),
    reply: nothing,
  },
} as const;
