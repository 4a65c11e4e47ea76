/** The IPC messages between a nanny and its worker's process, sent through `runtime/processes/`. */

import { type ClusterTrust, TRUST_COMMANDS } from "../../protocol/messages/requests/joining.ts";
import type { WorkerIdentity } from "../join/identity.ts";
import type { PipeContents } from "../../internal/user_files.ts";
import type { ConfigRecipe } from "../../runtime/config/load.ts";
import { isNumber, isRecord, isString } from "../../protocol/messages/types/field_validators.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { Security } from "../../security/security.ts";
import type { WorkerOptions } from "../driver/options.ts";

/**
 * Warm-up parameters that a process receives when it is spawned, before its {@linkcode WorkerStartMessage}.
 */
export interface Preparation {
  /** Whether the worker will need TLS. */
  readonly speaksTls: boolean;
  /** Number of threads to pre-start; 0 if that is not allowed. */
  readonly nthreads: number;
  /** JavaScript heap limit of each thread, in bytes. */
  readonly threadHeap: number;
}

/** A `ClusterTrust` that survives JSON: its revocation lists are in base64. */
export type TrustAsJson = Omit<ClusterTrust, "crls"> & { readonly crls?: readonly string[] };

/** Prepares `trust` for a message. */
export function trustToJson({ crls, ...rest }: ClusterTrust): TrustAsJson {
  return { ...rest, ...crls && { crls: crls.map((list) => list.toBase64()) } };
}

/** Reverses {@linkcode trustToJson}. Throws if the value is malformed. */
export function trustFromJson({ crls, ...rest }: TrustAsJson): ClusterTrust {
  const trust = { ...rest, ...crls && { crls: crls.map((list) => Uint8Array.fromBase64(list)) } };
  return TRUST_COMMANDS["trust-changed"].parse({ op: "trust-changed", trust }).trust;
}

/** The start message, which describes the worker to run. It may contain private keys. */
export interface WorkerStartMessage {
  /** Address of the scheduler, as it was given. */
  readonly scheduler: string | undefined;
  /** Options of the worker. */
  readonly options: Omit<WorkerOptions, "config" | "plugins" | "signal">;
  /** Instructions for rebuilding the worker's configuration. */
  readonly config: ConfigRecipe;
  /** The nanny's working directory when it started. Its program may have changed that since. */
  readonly directory?: string;
  /** Contents of the worker's files that are pipes, which the nanny has already read. */
  readonly pipes?: PipeContents;
  /** The key and certificates, if the nanny has joined by token. The token itself stays in the nanny. */
  readonly identity?: WorkerIdentity | undefined;
  /** What the scheduler last said that it trusts. */
  readonly trust?: TrustAsJson | undefined;
  /** Address of the nanny. */
  readonly nanny: Address;
  /** Address of the nanny if the worker is relayed. */
  readonly relayedNanny?: Address | undefined;
  /** Whether an earlier worker of this nanny was relayed. */
  readonly wasRelayed?: boolean | undefined;
  /** Whether the worker is restarted when its lifetime expires. */
  readonly restartsAfterLifetime: boolean;
  /** Whether the worker replaces an earlier one, in which case the scheduler should already be up. */
  readonly isReplacement: boolean;
  /** Whether the previous worker was stopped by a signal that the nanny did not send. */
  readonly followsSignalled: boolean;
}

/** Nanny → worker's process. */
export type ToWorker =
  /** Close the worker, without waiting for running tasks. */
  | { readonly op: "close" }
  /** The nanny has renewed the certificates that it got by token. */
  | { readonly op: "renewed"; readonly identity: WorkerIdentity }
  /** Reload the certificates. */
  | { readonly op: "reload-security"; readonly security: Security | undefined };

/** Worker's process → nanny. */
export type FromWorker =
  /**
   * The scheduler has accepted the worker. This comes ahead of `up`, so that the nanny knows the address by
   * the time that `Client.restart` returns.
   */
  | { readonly op: "registered"; readonly address: Address }
  /** The worker has set up its plugins, and takes tasks; sent again after each reconnect. */
  | {
    readonly op: "up";
    readonly name: string;
    readonly memoryLimit: number;
    readonly scheduler: Address;
  }
  /** The scheduler has sent its revocations and rules, which also apply to the nanny's connections. */
  | { readonly op: "trust"; readonly trust: TrustAsJson }
  /** A heartbeat from the main thread. `memory` is the process's usage in bytes. */
  | { readonly op: "alive"; readonly memory: number }
  /** The worker is closing, and must not be restarted. */
  | { readonly op: "leaving" }
  /** The scheduler has told the worker to restart. */
  | { readonly op: "restart" }
  /** The process received a termination signal. */
  | { readonly op: "signalled" }
  /** The worker could not start, or has lost its scheduler. */
  | { readonly op: "failed"; readonly message: string };

/**
 * Validates a message from a worker's process; returns undefined if it is invalid. Tasks run in that process,
 * so it is trusted no more than any other peer.
 */
export function fromWorker(message: unknown): FromWorker | undefined {
  if (!isRecord(message)) return undefined;
  const { op, address, name, memoryLimit, scheduler, memory, trust, message: text } = message;
  if (op === "registered" && isString(address)) return { op, address: address as Address };
  if (op === "up" && isString(name) && isNumber(memoryLimit) && isString(scheduler)) {
    return { op, name, memoryLimit, scheduler: scheduler as Address };
  }
  if (op === "trust" && isRecord(trust)) return { op, trust: trust as TrustAsJson }; // see `trustFromJson`
  if (op === "alive" && isNumber(memory)) return { op, memory };
  if (op === "leaving" || op === "restart" || op === "signalled") return { op };
  return op === "failed" && isString(text) ? { op, message: text } : undefined;
}
