/**
 * The `Comm` interface: a connection that carries messages. Code above `comm/` does not depend on the
 * transport.
 *
 * A message is anything that `protocol/framing/message.ts` encodes: plain data that may contain `Serialized`
 * payloads. A comm never deserializes these payloads.
 */

import type { JobTicket } from "../../protocol/messages/requests/detached_jobs.ts";
import type { PeerCertificate, TlsInfo } from "../../security/tls_session_info.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { Permissions } from "../../protocol/messages/types/permissions.ts";
import type { CommClosed } from "./errors.ts";
import type { MessageLimits } from "../../protocol/framing/message_limits.ts";
import type { CommMessageLimits } from "./message_limits.ts";

/**
 * The first message that each side sends on a new connection (`distributed/comm/core.py`, `handshake_info`).
 */
export interface HandshakeInfo {
  /** The sender's preferred compression, or null. */
  readonly compression: string | null;
  /** Version of Python; `[0, 0, 0]` for this package. */
  readonly python: readonly number[];
  /** Highest pickle protocol that the sender can read. */
  readonly "pickle-protocol": number;
  /** Extra fields, present if the sender runs this package rather than Python's Dask. */
  readonly javascript?: JavascriptHandshake;
}

/** Additions of this package to the handshake; Python peers ignore them. */
export interface JavascriptHandshake {
  /** Always 1. Without it, releases before 0.3 would take the sender for Python instead of refusing it. */
  readonly protocol: 1;
  /** Sent and never read. Without it, release 0.2 would hang up before it hears why it is refused. */
  readonly wire?: 22;
  /** The sender's version of this package, such as `"0.4.0"`. A peer without one is refused. */
  readonly version?: string;
  /** Limits on the messages that the sender accepts. Absent: no limits. */
  readonly limits?: CommMessageLimits;
  /** Id of the event loop that the role runs in (`internal/async/event_loop_id.ts`). */
  readonly loop?: string;
  /** Milliseconds without incoming data after which the sender drops its peer. Absent: no timeout. */
  readonly silence?: number;
  /** The sender's permissions, if it is a sandboxed task. The task's worker writes this field. */
  readonly sandbox?: Permissions;
  /** Present if the sender is the program of a detached job. The job's worker writes this field. */
  readonly job?: JobTicket;
}

/** The fields that a worker writes into the handshake of a connection that it proxies. */
export type HandshakeStamp = Pick<JavascriptHandshake, "sandbox" | "job">;

/** A connection that carries messages. */
export interface Comm extends AsyncDisposable {
  /** Address of the local end, such as `tls://127.0.0.1:40112`. */
  readonly localAddress: Address;
  /** Address of the peer: the dialled address, or the peer's ephemeral address for an accepted comm. */
  readonly peerAddress: Address;
  /** IP address that an outgoing connection reached; absent for other comms. */
  readonly peerIp?: string | undefined;
  /** The peer's handshake message. */
  readonly peerInfo: HandshakeInfo;
  /**
   * Size limits on outgoing messages, as announced in the peer's handshake for the comm's current use
   * (requests or stream). Infinite if the peer announced none. {@linkcode Comm.write} rejects larger
   * messages, so callers should split them.
   */
  readonly peerLimits: MessageLimits;
  /** Details of the TLS session; absent unless the scheme is `tls`. */
  readonly tls?: TlsInfo;
  /**
   * The underlying connection, if this comm is a multiplexed channel; see {@linkcode Comm.startMultiplexing}.
   */
  readonly carrier?: Comm | undefined;
  /** Whether the connection is closed. */
  readonly closed: boolean;
  /**
   * Number of bytes written to this comm that the transport has not sent yet; absent for in-process comms.
   */
  readonly queuedBytes?: number;
  /** Number of bytes that the transport has sent; absent for in-process comms. */
  readonly sentBytes?: number;
  /** Number of bytes received; absent for in-process comms. */
  readonly receivedBytes?: number;
  /**
   * Returns the next message. Calls must not overlap.
   *
   * @throws {CommClosed} If either side closed the connection.
   */
  read(): Promise<unknown>;
  /**
   * Sends a message. Resolves once its bytes are handed to the transport and there is room for more, which
   * provides back-pressure. Calls may overlap: messages are sent in call order.
   *
   * @throws {CommClosed} If the connection closed first. A failed write aborts the comm, because it is
   * unknown how much was sent.
   * @throws {MessageTooLarge} If the message exceeds {@linkcode Comm.peerLimits}. Nothing was sent, and the
   * comm can still be used.
   */
  write(message: unknown): Promise<void>;
  /**
   * If this process has been busy for a long time, returns a promise to await, which lets other event-loop
   * work run. Otherwise returns undefined. Code that handles a large message calls this periodically.
   */
  pause(): Promise<void> | undefined;
  /**
   * Schedules requests fairly among peers; call it before handling a request. Returns a promise to await if
   * this process is busy and peers that have used less CPU time go first. Absent for in-process comms.
   *
   * @param peer Name of the peer. CPU time is summed over all of the peer's connections.
   */
  turn?(peer: string): Promise<void> | undefined;
  /** Runs `work` for a request, and charges its CPU time to `peer`; see {@linkcode Comm.turn}. */
  charge?<T>(peer: string, work: () => T): T;
  /**
   * {@linkcode Comm.write} in two steps: encodes a message now, and returns a function that sends it. The
   * caller thus learns of an encoding error before it writes the next message.
   *
   * @throws {MessageTooLarge} If the message exceeds {@linkcode Comm.peerLimits}.
   * @throws {MsgpackError} If a value in the message cannot be encoded.
   */
  prepare(message: unknown): () => Promise<void>;
  /**
   * Switches the comm from request/response use to stream use, which allows larger messages. Both ends call
   * this: the server before it sends its response, the caller after receiving it.
   */
  becomeStream(): void;
  /**
   * Switches the connection to multiplexing channels, each of which is a comm to the same peer. Both ends
   * call this after their last message; afterwards they can only close this comm. Absent for in-process
   * comms.
   *
   * @param accept Receives the channels that the peer opens. Absent on the side that opens them.
   * @throws {CommClosed} If the connection is closed, or the peer has already sent more data.
   */
  startMultiplexing?(accept?: (channel: Comm) => void): Channels;
  /**
   * Forwards everything between this comm and `other`, with back-pressure and without decoding it, until
   * either closes. Then closes both. Never rejects. Neither may have a read pending. Absent for in-process
   * comms.
   */
  splice?(other: Comm, watcher?: SpliceWatcher): Promise<void>;
  /**
   * Returns a comm that continues this connection with the peer at the far end of the relay, beginning with
   * requests. Only that comm may be used afterwards. Absent for in-process comms.
   *
   * @throws {CommClosed} If the connection is closed, or the peer has already sent more data.
   */
  redirect?(peer: RelayedPeer): Comm;
  /** Makes {@linkcode Comm.tls} name the party for which the peer acts. Absent for in-process comms. */
  actAs?(peer: PeerCertificate): void;
  /** Flushes queued messages, then closes the connection. Idempotent. */
  close(): Promise<void>;
  /** Probes the peer's machine; see `ByteStream.sendKeepAliveProbe`. Absent for in-process comms. */
  sendKeepAliveProbe?(): void;
  /**
   * Drops the connection immediately. Pending reads and writes reject, with `reason` if given. Idempotent.
   */
  abort(reason?: CommClosed): void;
}

/** Observes and bounds what {@linkcode Comm.splice} holds in memory. */
export interface SpliceWatcher {
  /** Size in bytes beyond which the flow-control window of a channel does not grow. */
  readonly windowBytes: number;
  /** Called with the number of bytes of each chunk. */
  onForwarded(bytes: number): void;
  /** Called when the number of bytes that wait for the peer of `to` changes. It may abort both comms. */
  onQueued(to: Comm, bytes: number): void;
}

/** The peer at the far end of a relayed connection. */
export interface RelayedPeer {
  /** Its address. */
  readonly address: Address;
  /** Its handshake message. */
  readonly info: HandshakeInfo;
  /** Whether it sends the requests. */
  readonly isCaller: boolean;
  /** Its certificate. Default: the relay's. */
  readonly certificate?: PeerCertificate | undefined;
  /** Whether the relay says that it is a joined worker. */
  readonly isJoined?: boolean | undefined;
}

/** The channels that are multiplexed over one connection. */
export interface Channels {
  /** Resolves when the connection has closed: to the error, or to undefined after a graceful close. */
  readonly ended: Promise<Error | undefined>;
  /** Opens a new channel. Returns undefined if the connection is closed or retired. */
  open(): Comm | undefined;
  /** Whether any channel is still open. */
  isInUse(): boolean;
  /** Stops opening new channels, and closes the connection once the last channel has closed. */
  retire(): void;
  /** Drops the connection immediately. */
  abort(): void;
}

/** Accepts incoming connections. */
export interface Listener extends AsyncDisposable {
  /** Address that the listener is bound to, such as `tls://0.0.0.0:8786`. */
  readonly listenAddress: Address;
  /** Address that peers connect to: `listenAddress` with a concrete host. */
  readonly contactAddress: Address;
  /** Stops accepting. Accepted comms stay open. Idempotent. */
  close(): Promise<void>;
}
