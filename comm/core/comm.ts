/**
 * The interface of links that carry messages. Code above `comm/` does not depend on their scheme.
 *
 * A message is what `protocol/framing/message.ts` encodes: plain data, with opaque `Serialized` payloads
 * inside that stay opaque (a comm never decodes a value).
 *
 * @module
 */

import type { TlsInfo } from "../../security/peer.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import type { CommClosed } from "./errors.ts";
import type { MessageLimits } from "../../protocol/framing/message_limits.ts";
import type { LinkMessageLimits } from "./message_limits.ts";

/** The first message of each side on a new link (`distributed/comm/core.py`, `handshake_info`). */
export interface HandshakeInfo {
  /** Compression that this side prefers, or null. */
  readonly compression: string | null;
  /** Version of Python; `[0, 0, 0]` for this package. */
  readonly python: readonly number[];
  /** Highest pickle protocol that it can read. */
  readonly "pickle-protocol": number;
  /** Not in Dask: present if the peer is a role of this package. */
  readonly javascript?: JavascriptHandshake;
}

/** Additions of this package to the handshake; Python peers ignore them. */
export interface JavascriptHandshake {
  /** Always 1: version 0.1.0 takes a peer with another number for Python's. */
  readonly protocol: 1;
  /** Version of the additions in `docs/wire.md`: 22. Version 0.1.0 counts as 1, and is refused. */
  readonly wire: number;
  /** Names of the protocol extensions that the role supports; see `sharedFeatures`. Absent: none. */
  readonly features?: readonly string[];
  /** Limits on messages to this side. Absent: none. */
  readonly limits?: LinkMessageLimits;
  /** Id of the event loop that the role runs in (`internal/async/event_loop.ts`). */
  readonly loop?: string;
  /** Milliseconds of silence after which the role gives up its peer. Absent: never. */
  readonly silence?: number;
  /** No other code runs in the role's event loop, so it is never busy for long. */
  readonly alone?: true;
}

/** A link that carries messages. */
export interface Comm extends AsyncDisposable {
  /** This end, such as `tls://127.0.0.1:40112`. */
  readonly localAddress: Address;
  /** The other end: the dialled address, or for an accepted comm its ephemeral one. */
  readonly peerAddress: Address;
  /** IP address that a dialled link has reached; absent where there is none. */
  readonly peerIp?: string | undefined;
  /** The peer's first message. */
  readonly peerInfo: HandshakeInfo;
  /**
   * How large a message may be that is written here: what the other end told in its handshake, for what the
   * link is used for now. Infinite where it told nothing. Split what can be split; a larger message is
   * refused by {@linkcode Comm.write}.
   */
  readonly peerLimits: MessageLimits;
  /** TLS facts; absent unless the scheme is `tls`. */
  readonly tls?: TlsInfo;
  /** The link of which this is a channel, if it is one; see {@linkcode Comm.becomeCarrier}. */
  readonly carrier?: Comm | undefined;
  /** Whether the link has ended. */
  readonly closed: boolean;
  /**
   * Bytes that were written here and that the transport has not taken yet; absent where messages become no
   * bytes.
   */
  readonly queuedBytes?: number;
  /** Bytes that the transport has taken; absent as {@linkcode Comm.queuedBytes}. */
  readonly sentBytes?: number;
  /** Bytes that were received; absent as {@linkcode Comm.queuedBytes}. */
  readonly receivedBytes?: number;
  /**
   * Returns the next message. Only one call at a time.
   *
   * @throws {CommClosed} If the link ended, by either side.
   */
  read(): Promise<unknown>;
  /**
   * Sends a message. Resolves once its bytes are handed to the transport and there is room for more, which is
   * the back-pressure. Calls may overlap: messages keep the order of the calls.
   *
   * @throws {CommClosed} If the link ended before. A failed write aborts the comm, because it is unknown how
   * much was sent.
   * @throws {MessageTooLarge} If the message exceeds {@linkcode Comm.peerLimits}. Nothing was sent, and the
   * comm can still be used.
   */
  write(message: unknown): Promise<void>;
  /**
   * Returns a pause for other work if this process was busy for long; otherwise undefined. Code that handles
   * a large message calls this from time to time.
   */
  pause(): Promise<void> | undefined;
  /**
   * Call this before a request is handled. Returns what to wait for if this process is busy, and requests of
   * peers that have used less come first. Absent where messages come from this process.
   *
   * @param peer Name of the peer: what it uses on all of its links counts together.
   */
  turn?(peer: string): Promise<void> | undefined;
  /** Does a part of a request's work, and counts its time for {@linkcode Comm.turn}. */
  charge?<T>(peer: string, work: () => T): T;
  /**
   * Same as {@linkcode Comm.write} in two steps: encodes a message, and returns the function that sends it.
   * So an error in a message is known before the next one is written.
   *
   * @throws {MessageTooLarge} As {@linkcode Comm.write}.
   * @throws {MsgpackError} If a value in the message has no form on the wire.
   */
  prepare(message: unknown): () => Promise<void>;
  /**
   * Turns the link into a stream, on which messages may be larger. Both ends call this: the server before its
   * answer, the caller after it.
   */
  becomeStream(): void;
  /**
   * Turns the link into a carrier of channels, each of which is a comm to the same peer. Both ends call this
   * after the last message; from then on they can only close it. Absent where a link is made of no bytes.
   *
   * @param accept Gets the channels that the peer opens. Absent on the side that dialled, which opens them.
   * @throws {CommClosed} If the link ended, or the peer has sent more already.
   */
  becomeCarrier?(accept?: (channel: Comm) => void): Channels;
  /** Sends waiting messages, then ends the link. Idempotent. */
  close(): Promise<void>;
  /** As `ByteStream.askMachine`; absent where a link is made of no bytes. */
  askMachine?(): void;
  /** Ends the link at once. Pending reads and writes reject, with `reason` if there is one. Idempotent. */
  abort(reason?: CommClosed): void;
}

/** The channels of a link. */
export interface Channels {
  /** Resolves when the link has ended: to the reason, unless that was an orderly end. */
  readonly ended: Promise<Error | undefined>;
  /** Returns a new channel; undefined if the link has ended, or is to. */
  open(): Comm | undefined;
  /** Whether somebody still has a channel. */
  isInUse(): boolean;
  /** Opens no more channels, and closes the link when the last one has ended. */
  retire(): void;
  /** Ends the link at once. */
  abort(): void;
}

/** Accepts comms. */
export interface Listener extends AsyncDisposable {
  /** Address that it is bound to, such as `tls://0.0.0.0:8786`. */
  readonly listenAddress: Address;
  /** Address that peers connect to: `listenAddress` with a concrete host. */
  readonly contactAddress: Address;
  /** Stops accepting. Accepted comms stay open. Idempotent. */
  close(): Promise<void>;
}
