/** Pairs of connected comms, and raw peers that misbehave, for tests. */

import { parseAddress } from "../../../comm/core/address.ts";
import type { Comm, Listener } from "../../../comm/core/comm.ts";
import { connect } from "../../../comm/core/connect.ts";
import type { CommOptions } from "../../../comm/core/connection_options.ts";
import { listen } from "../../../comm/core/listen.ts";
import { decodeMessage, encodeMessage } from "../../../protocol/framing/message.ts";
import { encodeFrames, FrameReader } from "../../../protocol/framing/frames.ts";
import { loadTlsContext, type TlsContext } from "../../../security/live/tls_context.ts";
import { Security } from "../../../security/security.ts";
import type { ByteStream } from "../../../comm/transport/byte_stream.ts";
import { dialTcp } from "../../../comm/transport/tcp.ts";
import { nodeTls } from "../../../comm/transport/tls/node_tls.ts";

/** Kinds of links, each with an address to listen on. */
export const SCHEMES: Readonly<Record<"tcp" | "tls" | "inproc", string>> = {
  tcp: "tcp://127.0.0.1:0",
  tls: "tls://127.0.0.1:0",
  inproc: "inproc://",
};

/** Options of the dialling and of the listening side. */
export interface CommSides {
  /** Who dials. */
  readonly client: CommOptions;
  /** Who listens. */
  readonly server: CommOptions;
}

let shared: Promise<CommSides> | undefined;

async function makeTlsSides(): Promise<CommSides> {
  const security = await Security.temporary();
  return {
    client: { context: await loadTlsContext(security, "client") },
    server: { context: await loadTlsContext(security, "scheduler") },
  };
}

/** Certificates of one CA for both sides; made once per process. */
export function tlsSides(): Promise<CommSides> {
  return shared ??= makeTlsSides();
}

/** The options that links of `scheme` need. */
export async function sidesOf(scheme: keyof typeof SCHEMES): Promise<CommSides> {
  return scheme === "tls" ? await tlsSides() : { client: {}, server: {} };
}

/** Two ends of one link. */
export class CommPair implements AsyncDisposable {
  /** Who dialled. */
  readonly client: Comm;
  /** Who accepted. */
  readonly server: Comm;
  readonly #listener: Listener;

  private constructor(client: Comm, server: Comm, listener: Listener) {
    this.client = client;
    this.server = server;
    this.#listener = listener;
  }

  /** Makes a link. */
  static async make(scheme: keyof typeof SCHEMES, options: CommOptions = {}): Promise<CommPair> {
    const sides = await sidesOf(scheme);
    const accepted = Promise.withResolvers<Comm>();
    const listener = await listen(SCHEMES[scheme], { ...sides.server, ...options, onComm: accepted.resolve });
    const client = await connect(listener.contactAddress, { ...sides.client, ...options });
    return new CommPair(client, await accepted.promise, listener);
  }

  /** Drops both ends. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.client.abort();
    this.server.abort();
    await this.#listener.close();
    // A socket is gone once the system says so.
    await Promise.all([this.client.close(), this.server.close()]);
  }
}

/** A peer that sends what a test likes, whatever the other end takes. */
export class RawPeer implements Disposable {
  readonly #stream: ByteStream;
  readonly #reader = new FrameReader();

  private constructor(stream: ByteStream) {
    this.#stream = stream;
  }

  /** Connects to `address`, and says nothing. `context`: certificates, for `tls://`. */
  static async dial(address: string, context?: TlsContext): Promise<RawPeer> {
    const { host, port = 0 } = parseAddress(address);
    const where = { hostname: host, port };
    return new RawPeer(
      context === undefined ? await dialTcp(where) : await nodeTls.dial({ ...where, context }),
    );
  }

  /** Connects, and exchanges handshakes. */
  static async greet(
    address: string,
    handshake: unknown = PYTHON_HANDSHAKE,
    context?: TlsContext,
  ): Promise<RawPeer> {
    const peer = await RawPeer.dial(address, context);
    await peer.write(handshake);
    await peer.read();
    return peer;
  }

  /** Sends bytes as they are. */
  async send(bytes: Uint8Array): Promise<void> {
    await this.#stream.write([bytes]);
  }

  /** Sends a message. */
  async write(message: unknown): Promise<void> {
    await this.#stream.write(encodeFrames(encodeMessage(message)));
  }

  /** Next message; `undefined` if the link ended. */
  async read(): Promise<unknown> {
    for (;;) {
      const frames = this.#reader.next();
      if (frames !== undefined) return decodeMessage(frames);
      const chunk = await this.#stream.read().catch(() => null);
      if (chunk === null) return undefined;
      this.#reader.push(chunk.slice());
    }
  }

  /** Ends the link. Idempotent. */
  close(): void {
    this.#stream.abort();
  }

  /** Ends the link. */
  [Symbol.dispose](): void {
    this.close();
  }
}

/** What Python's `distributed` says first on one host. */
export const PYTHON_HANDSHAKE: Readonly<Record<string, unknown>> = {
  compression: null,
  python: [3, 11, 2],
  "pickle-protocol": 5,
};
