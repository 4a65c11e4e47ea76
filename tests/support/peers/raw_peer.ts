/** A peer without a `Comm`, which can send bytes that break the protocol. */

import { parseAddress } from "../../../comm/core/address.ts";
import { decodeMessage, encodeMessage } from "../../../protocol/framing/message.ts";
import { encodeFrames, FrameReader } from "../../../protocol/framing/frames.ts";
import type { TlsContext } from "../../../security/live/tls_context.ts";
import type { ByteStream } from "../../../comm/transport/byte_stream.ts";
import { dialTcp } from "../../../comm/transport/tcp.ts";
import { nodeTls } from "../../../comm/transport/tls/node_tls.ts";

/** One connection, on which a test sends any bytes or messages. */
export class RawPeer implements Disposable {
  readonly #stream: ByteStream;
  readonly #reader = new FrameReader();

  private constructor(stream: ByteStream) {
    this.#stream = stream;
  }

  /** Connects to `address`, and sends nothing. `context`: certificates, for `tls://`. */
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

  /** Next message; `undefined` if the connection ended. */
  async read(): Promise<unknown> {
    for (;;) {
      const frames = this.#reader.next();
      if (frames !== undefined) return decodeMessage(frames);
      const chunk = await this.#stream.read().catch(() => null);
      if (chunk === null) return undefined;
      this.#reader.push(chunk.slice());
    }
  }

  /** Ends the connection. Idempotent. */
  close(): void {
    this.#stream.abort();
  }

  /** Ends the connection. */
  [Symbol.dispose](): void {
    this.close();
  }
}

/** The handshake that Python's `distributed` sends to a peer on the same host. */
export const PYTHON_HANDSHAKE: Readonly<Record<string, unknown>> = {
  compression: null,
  python: [3, 11, 2],
  "pickle-protocol": 5,
};
