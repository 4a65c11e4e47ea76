/**
 * Not in Dask: the messages of the relay, through which the scheduler connects callers to workers that accept
 * no connections (`docs/internals/wire.md`, "Relay").
 */

import {
  type Address,
  checkAddress,
  checkName,
  isRecord,
  isString,
  listOf,
  MessageError,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";
import { expecting, named, type Plain, THE_SCHEDULER, WORKERS } from "../types/operation_table.ts";

/**
 * Worker or nanny → scheduler: turns this connection into a tunnel, on which the scheduler opens channels.
 * The sender confirms the response, so that no record arrives together with it.
 */
export interface OpenTunnel extends Plain<"open_tunnel"> {
  /** The address that the tunnel serves. */
  readonly address: Address;
  /** The secret whose hash is part of a relayed `address`; otherwise that of {@linkcode TunnelRequest}. */
  readonly secret: string;
}

/** Scheduler → worker with an open port: asks for a tunnel, because a caller can't reach that port. */
export interface TunnelRequest {
  /** Operation name. */
  readonly op: "open-tunnel";
  /** Proves that the tunnel comes from this worker, also if others have the same certificate. */
  readonly secret: string;
}

/** Client or worker → scheduler: connects this comm to a worker. */
export interface RelayRequest extends Plain<"relay"> {
  /** Address of the worker. */
  readonly address: Address;
}

/** The response to {@linkcode OpenTunnel} and {@linkcode RelayRequest}. On success it has no reason. */
export interface RelayReply {
  /** Why the request is refused. Another attempt would be refused too. */
  readonly error?: string;
  /** Why the worker can't be reached at the moment. */
  readonly unavailable?: string;
  /** Set if the worker has joined by token. The caller does not see its certificate. */
  readonly joined?: true;
}

/** Scheduler → relayed worker: the first message on a channel of a tunnel, which says who is calling. */
export interface RelayedCaller {
  /** The address from which the caller connected to the scheduler. */
  readonly address: Address;
  /** The caller's handshake message, with its sandbox and job ticket. */
  readonly handshake: unknown;
  /** The caller's certificate and intermediates, DER. Null if the scheduler itself calls. */
  readonly chain: readonly Uint8Array[] | null;
}

const isChain = listOf((value): value is Uint8Array => value instanceof Uint8Array);

/** Parses a {@linkcode RelayedCaller}. Throws {@linkcode MessageError} if it is invalid. */
export function parseRelayedCaller(message: unknown): RelayedCaller {
  if (!isRecord(message)) throw new MessageError("The first message of a relayed connection must be a map");
  const { handshake, chain } = message;
  if (chain !== null && !isChain(chain)) refuse(message, "chain", "a list of certificates, or nil");
  return { address: checkAddress(message, "address"), handshake, chain };
}

/** Returns why a relayed worker refuses its caller; undefined if its first message is not a refusal. */
export function refusalIn(message: unknown): string | undefined {
  return isRelayReply(message) ? message.error : undefined;
}

function isRelayReply(value: unknown): value is RelayReply {
  return isRecord(value) && isString(value["error"] ?? "") && isString(value["unavailable"] ?? "");
}

const RESPONSE = {
  answer: "stream",
  reply: expecting("a response of the relay", isRelayReply),
  refusal: (error: string): RelayReply => ({ error }),
} as const;

/** The rows of the scheduler's table. */
export const RELAY_OPERATIONS = named({
  "open_tunnel": {
    ...RESPONSE,
    access: WORKERS,
    request: (message: RawMessage): OpenTunnel => ({
      op: "open_tunnel",
      address: checkAddress(message, "address"),
      secret: checkName(message, "secret"),
    }),
  },
  "relay": {
    ...RESPONSE,
    // The worker checks each request itself. Observers are left out, because a relayed connection can tie up
    // megabytes of the scheduler's memory.
    access: { client: "submit", roles: ["worker"] },
    request: (message: RawMessage): RelayRequest => ({
      op: "relay",
      address: checkAddress(message, "address"),
    }),
  },
});

/** The rows in the table of a worker's commands. */
export const RELAY_COMMANDS = {
  "open-tunnel": {
    access: THE_SCHEDULER,
    parse: (message: RawMessage): TunnelRequest => ({
      op: "open-tunnel",
      secret: checkName(message, "secret"),
    }),
  },
} as const;
