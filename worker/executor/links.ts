/**
 * What a place where tasks run and its worker say to each other about links that the worker opens for tasks.
 * The worker dials, and passes bytes on; so tasks need none of its keys.
 *
 * @module
 */

import type { SocketPlace } from "../../internal/node_conn.ts";
import type { ExpectedPeer } from "../../internal/task_place.ts";
import type { Permissions } from "../../protocol/messages/types/permissions.ts";

/** A message about one link, in either direction. */
export type LinkMessage =
  | {
    /** Task → worker: open a link. */
    readonly kind: "open";
    /** Number of the link, chosen by the sender. */
    readonly id: number;
    /** Address to dial. */
    readonly address: string;
    /** What the peer must be. */
    readonly expect: ExpectedPeer;
  }
  | {
    /** Worker → task: the link is up. */
    readonly kind: "opened";
    /** Number of the link. */
    readonly id: number;
    /** The worker's end. */
    readonly local: SocketPlace;
    /** The peer's end. */
    readonly remote: SocketPlace;
  }
  | {
    /** Bytes to the peer, or from it. */
    readonly kind: "bytes";
    /** Number of the link. */
    readonly id: number;
    /** The bytes; they may be moved. */
    readonly bytes: ArrayBuffer;
  }
  | {
    /** A receipt for bytes: the back-pressure. {@linkcode Receipts} says after which pieces. */
    readonly kind: "taken";
    /** Number of the link. */
    readonly id: number;
  }
  | {
    /** The link has ended, or is to end. */
    readonly kind: "end";
    /** Number of the link. */
    readonly id: number;
    /** Why, if it broke; null if it ended in order. */
    readonly error: string | null;
  };

/** The worker's half of the links of one thread or process. */
export interface LinkServer {
  /** Takes a message. */
  handle(message: LinkMessage): void;
  /** Ends all links, because the thread or process has ended. */
  close(): void;
}

/**
 * Creates the worker's half; `answer` sends messages back. `permissions` are those of the tasks; absent: the
 * worker's.
 */
export type ServeLinks = (answer: (message: LinkMessage) => void, permissions?: Permissions) => LinkServer;

/** Why a function without a worker around it has no links. */
export const NO_LINKS = "there are no links for functions that are no tasks";

/** Frees the bytes of a message at once. As garbage, those of large values would cause full collections. */
export function freePiece(bytes: ArrayBuffer): void {
  if (bytes.byteLength >= 16 * 1024) bytes.transfer(0);
}

/** A receipt is due after so many bytes, or so many pieces. */
const RECEIPT_BYTES = 32 * 1024;
const RECEIPT_PIECES = 16;

/**
 * Tells which pieces of one direction are answered with `taken`; the sender waits for that. Both ends count
 * alike. A receipt for each small piece would cost as much as the piece.
 */
export class Receipts {
  #bytes = 0;
  #pieces = 0;

  /** Counts the next piece. Returns whether it gets a receipt. */
  count(bytes: number): boolean {
    this.#bytes += bytes;
    if (++this.#pieces < RECEIPT_PIECES && this.#bytes < RECEIPT_BYTES) return false;
    this.#bytes = this.#pieces = 0;
    return true;
  }
}
