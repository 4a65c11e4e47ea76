/**
 * The protocol by which a worker proxies connections for clients in its task threads and processes. The
 * worker dials and forwards the bytes, so tasks need none of its TLS keys.
 */

import type { SocketAddress } from "../../internal/node_socket_adapter.ts";
import type { ExpectedPeer } from "../../runtime/task_client_interface.ts";
import type { Permissions } from "../../protocol/messages/types/permissions.ts";

/** A message about one proxied connection, in either direction. */
export type ProxyMessage =
  | {
    /** Task → worker: open a connection. */
    readonly kind: "open";
    /** Id of the connection, chosen by the sender. */
    readonly id: number;
    /** Address to dial. */
    readonly address: string;
    /** The role that the peer must have. */
    readonly expect: ExpectedPeer;
  }
  | {
    /** Worker → task: the connection is open. */
    readonly kind: "opened";
    /** Id of the connection. */
    readonly id: number;
    /** Local address of the worker's socket. */
    readonly local: SocketAddress;
    /** Address of the peer. */
    readonly remote: SocketAddress;
  }
  | {
    /** A chunk of data to or from the peer. */
    readonly kind: "bytes";
    /** Id of the connection. */
    readonly id: number;
    /** The chunk. Its buffer may be transferred. */
    readonly bytes: ArrayBuffer;
  }
  | {
    /** Acknowledges data, for back-pressure. {@linkcode Receipts} decides which chunks are acknowledged. */
    readonly kind: "taken";
    /** Id of the connection. */
    readonly id: number;
  }
  | {
    /** The connection has closed, or must be closed. */
    readonly kind: "end";
    /** Id of the connection. */
    readonly id: number;
    /** The error message if the connection failed; null for a graceful close. */
    readonly error: string | null;
  };

/** The worker's side of the proxied connections of one thread or process. */
export interface ProxyServer {
  /** Handles a message from the thread or process. */
  handle(message: ProxyMessage): void;
  /** Closes all connections, because the thread or process has exited. */
  close(): void;
}

/** The permissions of the tasks whose connections are proxied. */
export interface ProxiedSandbox {
  /** Deno's permissions. */
  readonly permissions: Permissions;
  /** Whether somebody chose these permissions, as opposed to the worker's own. Subtasks then inherit them. */
  readonly isChosen: boolean;
}

/**
 * Creates the worker's side of the proxy. `answer` sends messages back to the tasks. Without `sandbox`, those
 * tasks have the permissions of the worker.
 */
export type StartProxy = (answer: (message: ProxyMessage) => void, sandbox?: ProxiedSandbox) => ProxyServer;

/** The error with which an executor that has no proxy refuses to open a connection. */
export const NO_PROXY_ERROR = "only tasks can open connections through the worker";

/** An acknowledgement is due after 32 KiB or 16 chunks, whichever comes first. */
const RECEIPT_BYTES = 32 * 1024;
const RECEIPT_PIECES = 16;

/**
 * Decides which chunks in one direction are acknowledged with `taken`, for which the sender waits. Both sides
 * count in the same way. Acknowledging every small chunk would double its cost.
 */
export class Receipts {
  #bytes = 0;
  #pieces = 0;

  /** Counts the next chunk. Returns whether it must be acknowledged. */
  count(bytes: number): boolean {
    this.#bytes += bytes;
    if (++this.#pieces < RECEIPT_PIECES && this.#bytes < RECEIPT_BYTES) return false;
    this.#bytes = this.#pieces = 0;
    return true;
  }
}
