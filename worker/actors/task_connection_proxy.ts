/**
 * Proxies connections for tasks that use a client: the worker dials with its own credentials, and relays
 * bytes between the socket and the task's thread or process.
 */

import { freeChunk } from "../../internal/free_chunk.ts";
import { addressHostPort, formatHostPort } from "../../comm/core/address.ts";
import { dialBytes } from "../../comm/core/dial.ts";
import type { HandshakeStamp } from "../../comm/core/comm.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import { withStamp } from "../../comm/core/stream_comm.ts";
import { probePort } from "../../comm/core/tcp_probe.ts";
import type { CommOptions } from "../../comm/core/connection_options.ts";
import { TlsRefusedError } from "../../security/tls_errors.ts";
import { DistributedError, messageOf } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { excessOf, type Permissions } from "../../protocol/messages/types/permissions.ts";
import type { ByteStream } from "../../comm/transport/byte_stream.ts";
import {
  type ProxiedSandbox,
  type ProxyMessage,
  type ProxyServer,
  Receipts,
} from "../executor/connection_proxy.ts";
import type { DespiteRestarts } from "./actor_routes.ts";
import { ConnectionRelay } from "./connection_relay.ts";

/** Connect timeout, in milliseconds. */
const DIAL_MS = 10_000;
const NOWHERE = { hostname: "", port: 0 };

/** A connection proxied for a task. */
interface ProxiedConnection {
  readonly closed: AbortController;
  stream?: ByteStream;
  /** Resolved when the connection is established. */
  readonly dialled: PromiseWithResolvers<void>;
  readonly relay: ConnectionRelay;
  /** Counts the bytes that the task sends, to decide when to acknowledge them. */
  readonly receipts: Receipts;
  /** Whether the next chunk is a handshake that must be stamped. */
  awaitsHandshake: boolean;
}

/** The limits that a proxy puts on connections. */
export interface ProxyRules {
  /** Throws if the address may not be dialled. */
  checkAddress(address: string): void;
  /**
   * Written into each handshake, where the sender can't remove it. Undefined if the peer needs to know
   * nothing.
   */
  readonly stamp: HandshakeStamp | undefined;
}

/** Returns the rules for tasks with these permissions. Default: whatever the worker may reach. */
export function rulesOfTasks(
  { permissions, isChosen }: ProxiedSandbox = { permissions: { net: true }, isChosen: false },
): ProxyRules {
  return {
    checkAddress: (address) => checkNet(address, permissions),
    stamp: isChosen ? { sandbox: permissions } : undefined,
  };
}

/** Proxies the connections of the tasks in one thread or process. */
export class TaskConnectionProxy implements ProxyServer {
  readonly #commOptions: () => Promise<CommOptions>;
  readonly #answer: (message: ProxyMessage) => void;
  readonly #rules: ProxyRules;
  readonly #despiteRestarts: DespiteRestarts;
  readonly #connections = new Map<number, ProxiedConnection>();

  /**
   * @param commOptions Returns the options to dial with; not called until a task opens a connection.
   * @param answer Sends a message to the thread or process.
   * @param rules Default: those of tasks without a sandbox.
   * @param despiteRestarts Repeats a dial of the scheduler while that restarts. Default: one attempt.
   */
  constructor(
    commOptions: () => Promise<CommOptions>,
    answer: (message: ProxyMessage) => void,
    rules: ProxyRules = rulesOfTasks(),
    despiteRestarts: DespiteRestarts = (attempt) => attempt(),
  ) {
    this.#despiteRestarts = despiteRestarts;
    this.#commOptions = commOptions;
    this.#answer = answer;
    this.#rules = rules;
  }

  handle(message: ProxyMessage): void {
    const { id } = message;
    if (message.kind === "open") {
      const before = this.#connections.get(id); // a task can forge an `open` with an ID in use
      if (before !== undefined) this.#end(id, before, false);
      const connection: ProxiedConnection = {
        closed: new AbortController(),
        dialled: Promise.withResolvers(),
        relay: new ConnectionRelay((bytes) => this.#answer({ kind: "bytes", id, bytes })),
        receipts: new Receipts(),
        awaitsHandshake: this.#rules.stamp !== undefined,
      };
      this.#connections.set(id, connection);
      void this.#open(message, connection);
      return;
    }
    const connection = this.#connections.get(id);
    if (connection === undefined) return; // already closed
    if (message.kind === "bytes") void this.#write(id, connection, message.bytes);
    else if (message.kind === "taken") connection.relay.onTaken();
    else if (message.kind === "end") this.#end(id, connection, message.error === null);
  }

  close(): void {
    for (const [id, connection] of this.#connections) this.#end(id, connection, false);
  }

  async #open(
    message: Extract<ProxyMessage, { kind: "open" }>,
    connection: ProxiedConnection,
  ): Promise<void> {
    const { id, address, expect } = message;
    try {
      this.#rules.checkAddress(address);
      const { signal } = connection.closed;
      if (expect === "machine") {
        // Probe with plain TCP instead of TLS. A busy peer would not answer a TLS handshake. An idle peer
        // would answer, and then mistake our disconnect for a rejection of its certificate.
        await probePort(address as Address, limited(signal), (await this.#commOptions()).route);
        return this.#answer({ kind: "opened", id, local: NOWHERE, remote: NOWHERE });
      }
      const dial = () => this.#dial(address, expect, signal);
      const stream = connection.stream =
        await (expect === "scheduler" ? this.#despiteRestarts(dial, signal) : dial());
      if (signal.aborted) return stream.abort();
      connection.dialled.resolve();
      this.#answer({ kind: "opened", id, local: stream.localAddr, remote: stream.remoteAddr });
      await connection.relay.run(stream);
      this.#answer({ kind: "end", id, error: null });
    } catch (error) {
      connection.stream?.abort();
      if (this.#connections.get(id) !== connection) return;
      this.#connections.delete(id);
      this.#answer({ kind: "end", id, error: messageOf(error) });
    }
  }

  async #dial(address: string, expect: "scheduler" | "worker", closed: AbortSignal): Promise<ByteStream> {
    const commOptions = await this.#commOptions();
    try {
      return await dialBytes(address, { ...commOptions, expect }, limited(closed));
    } catch (cause) {
      const isFinal = cause instanceof TlsRefusedError ? cause.final : cause instanceof DistributedError;
      if (closed.aborted || isFinal) throw cause;
      throw new CommClosed(address as Address, messageOf(cause), { cause });
    }
  }

  async #write(id: number, connection: ProxiedConnection, bytes: ArrayBuffer): Promise<void> {
    const getsReceipt = connection.receipts.count(bytes.byteLength);
    const chunks = connection.awaitsHandshake ? this.#stamp(id, connection, bytes) : [new Uint8Array(bytes)];
    if (chunks === undefined) return;
    try {
      // Await only if necessary, because the task may close the connection in this same event-loop turn.
      if (connection.stream === undefined) await connection.dialled.promise;
      await connection.stream?.write(chunks);
      freeChunk(bytes);
      if (getsReceipt) this.#answer({ kind: "taken", id });
    } catch {
      // Ignore the write error: the read loop in `#open` reports the broken connection.
    }
  }

  /**
   * Stamps a handshake. The peer then keeps what the sender submits inside its sandbox or its job. If the
   * chunk is no handshake, ends the connection instead.
   */
  #stamp(id: number, connection: ProxiedConnection, bytes: ArrayBuffer): readonly Uint8Array[] | undefined {
    connection.awaitsHandshake = false;
    try {
      return withStamp(new Uint8Array(bytes), this.#rules.stamp ?? {});
    } catch (error) {
      this.#end(id, connection, false);
      this.#answer({ kind: "end", id, error: messageOf(error) });
      return undefined;
    }
  }

  #end(id: number, connection: ProxiedConnection, isOrderly: boolean): void {
    this.#connections.delete(id);
    connection.closed.abort();
    connection.relay.stop();
    if (isOrderly) connection.stream?.close().catch(() => {}); // the task no longer listens for errors
    else connection.stream?.abort();
  }
}

/** Returns a signal that is also aborted when the time for a dial is over. */
function limited(signal: AbortSignal): AbortSignal {
  return AbortSignal.any([signal, AbortSignal.timeout(DIAL_MS)]);
}

/**
 * Throws if tasks lack net permission for `address`, so that the worker's proxy cannot bypass their sandbox.
 */
export function checkNet(address: string, permissions: Permissions): void {
  if (permissions.net === true) return;
  const { host, port } = addressHostPort(address);
  const place = formatHostPort(host === "" ? "127.0.0.1" : host, port);
  if (excessOf({ net: [place] }, permissions) === undefined) return;
  throw new Error(
    `Requires net access to "${place}", which the tasks of this worker lack (--task-permissions)`,
  );
}
