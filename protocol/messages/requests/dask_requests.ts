/**
 * Requests that Dask's own scheduler sends to workers: it copies and frees results by them
 * (`Client.replicate`, `Client.rebalance`), where schedulers of this package use a worker's stream. These
 * send only `gather`, for broadcasts to workers of Python.
 *
 * @module
 */

import { type Address, checkKeys, checkWhoHas, type Key, type RawMessage } from "../types/common.ts";
import { nothing, type Operation, THE_SCHEDULER } from "../types/operations.ts";

/** Scheduler → worker: fetches copies of these results, and answers when they are there. */
export interface GatherCopies {
  /** Operation. */
  readonly op: "gather";
  /** Holders of each. */
  readonly who_has: Readonly<Record<Key, readonly Address[]>>;
}

/** Answer to {@linkcode GatherCopies}, with the keys that no holder gave. */
export type GatherCopiesReply =
  | { readonly status: "OK" }
  | { readonly status: "partial-fail"; readonly keys: readonly Key[] };

/** Scheduler → worker: these results are no longer needed. */
export interface FreeWorkerKeys {
  /** Operation. */
  readonly op: "free_keys";
  /** Keys. */
  readonly keys: readonly Key[];
}

/** Worker → Dask's own scheduler: adds a plugin that is written in Python. */
export interface RegisterDaskPlugin {
  /** Operation. */
  readonly op: "register_scheduler_plugin";
  /** Pickle of the plugin. */
  readonly plugin: Uint8Array;
  /** Its name. */
  readonly name: string;
  /** Whether nothing happens if there is one of this name. */
  readonly idempotent: boolean;
}

/** The operation `register_scheduler_plugin` of Dask's own scheduler, which takes no other fields. */
export const REGISTER_DASK_PLUGIN: Operation<RegisterDaskPlugin, null> = {
  op: "register_scheduler_plugin",
  access: { roles: ["worker"] },
  answer: "small",
  request: (message) => message as unknown as RegisterDaskPlugin,
  reply: nothing,
};

/** The requests, by operation. */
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
