/**
 * What a nanny and the process of its worker tell each other, over `runtime/processes/`.
 *
 * @module
 */

import type { ConfigRecipe } from "../../runtime/config/load.ts";
import { isNumber, isRecord, isText } from "../../protocol/messages/types/common.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import type { Security } from "../../security/security.ts";
import type { WorkerOptions } from "../driver/options.ts";

/** What the process is told when it is started. Its task is the first message after that. */
export interface Preparation {
  /** Whether it will need TLS. */
  readonly speaksTls: boolean;
  /** Number of threads that it starts ahead; 0 if it may start none. */
  readonly nthreads: number;
  /** Bytes of JavaScript heap of each. */
  readonly threadHeap: number;
}

/** What the process is to do. It may have private keys in it. */
export interface WorkerTask {
  /** Address of the scheduler, as it was given. */
  readonly scheduler: string | undefined;
  /** Options of the worker. */
  readonly options: Omit<WorkerOptions, "config" | "plugins" | "signal">;
  /** Its configuration. */
  readonly config: ConfigRecipe;
  /** Address of the nanny. */
  readonly nanny: Address;
  /** Whether another worker follows when its lifetime is over. */
  readonly restartsAfterLifetime: boolean;
  /** Whether it takes the place of another one, so that its scheduler should be there. */
  readonly isReplacement: boolean;
  /** Whether somebody else than the nanny ended the worker before it by a signal. */
  readonly followsSignalled: boolean;
}

/** Nanny → worker's process. */
export type ToWorker =
  /** The worker ends, without waiting for running tasks. */
  | { readonly op: "close" }
  /** The worker reads certificates again. */
  | { readonly op: "reload-security"; readonly security: Security | undefined };

/** Worker's process → nanny. */
export type FromWorker =
  /** The worker is registered with its scheduler; said again when it has lost that and found one. */
  | {
    readonly op: "up";
    readonly address: Address;
    readonly name: string;
    readonly memoryLimit: number;
    readonly scheduler: Address;
  }
  /** The main thread runs. `memory`: bytes that the process uses. */
  | { readonly op: "alive"; readonly memory: number }
  /** The worker ends, and no other one is to follow. */
  | { readonly op: "leaving" }
  /** The process got a signal to end. */
  | { readonly op: "signalled" }
  /** The worker could not start. */
  | { readonly op: "failed"; readonly message: string };

/**
 * Returns a message of a worker's process; undefined if it is none. Tasks run in that process, so it is not
 * trusted more than other peers.
 */
export function fromWorker(message: unknown): FromWorker | undefined {
  if (!isRecord(message)) return undefined;
  const { op, address, name, memoryLimit, scheduler, memory, message: text } = message;
  if (op === "up" && isText(address) && isText(name) && isNumber(memoryLimit) && isText(scheduler)) {
    return { op, address: address as Address, name, memoryLimit, scheduler: scheduler as Address };
  }
  if (op === "alive" && isNumber(memory)) return { op, memory };
  if (op === "leaving" || op === "signalled") return { op };
  return op === "failed" && isText(text) ? { op, message: text } : undefined;
}
