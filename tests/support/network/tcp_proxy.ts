/**
 * A TCP proxy that can fall silent, like a network that fails, or a tunnel that lost its other end. It can
 * also cut its connections, and be slow.
 */

import { formatAddress, parseAddress } from "../../../comm/core/address.ts";
import type { Address } from "../../../protocol/messages/types/field_validators.ts";
import { acceptAll } from "../../../comm/transport/tcp.ts";

/** Forwards connections to one address until it falls silent. */
export class TcpProxy implements AsyncDisposable {
  /** Where it listens: as the target, with another port. */
  readonly address: Address;
  #target: { readonly hostname: string; readonly port: number };
  readonly #listener: Deno.TcpListener;
  readonly #accepting: ReturnType<typeof acceptAll>;
  readonly #conns = new Set<Deno.TcpConn>();
  readonly #pumps = new Set<Promise<void>>();
  #isSilent = false;
  /** Milliseconds that each piece of up to 64 KiB takes. */
  delayMs = 0;
  /** Called with the bytes that those who connect send, as they come. */
  onBytes: (bytes: Uint8Array) => void = () => {};

  /** Forwards to `target`, such as `"tls://127.0.0.1:8786"`. */
  constructor(target: string) {
    const { scheme } = parseAddress(target);
    this.#target = placeOf(target);
    this.#listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    this.address = formatAddress(scheme, "127.0.0.1", this.#listener.addr.port);
    this.#accepting = acceptAll(
      () => this.#listener.accept(),
      (conn) => this.#run(this.#forward(conn)),
      (error) => {
        throw error;
      },
    );
  }

  /** From now on nothing arrives at either end, and no end is told. New connections are accepted. */
  dropTraffic(): void {
    this.#isSilent = true;
  }

  /** Ends all connections, as a machine does that goes down. New ones are forwarded, also after a silence. */
  cut(): void {
    for (const conn of this.#conns) conn.close();
    this.#conns.clear();
    this.#isSilent = false;
  }

  /** Forwards new connections to another address. */
  redirect(target: string): void {
    this.#target = placeOf(target);
  }

  async #forward(from: Deno.TcpConn): Promise<void> {
    this.#conns.add(from);
    if (this.#isSilent) return;
    const to = await Deno.connect(this.#target);
    this.#conns.add(to);
    this.#run(this.#pump(from, to, (bytes) => this.onBytes(bytes)));
    this.#run(this.#pump(to, from));
  }

  async #pump(from: Deno.TcpConn, to: Deno.TcpConn, see?: (bytes: Uint8Array) => void): Promise<void> {
    const buffer = new Uint8Array(65_536);
    for (;;) {
      const count = await from.read(buffer);
      if (this.#isSilent && count !== null) continue;
      if (this.#isSilent) return; // what ends is not told either
      if (this.delayMs > 0) await new Promise((resolve) => setTimeout(resolve, this.delayMs));
      if (count === null) return await to.closeWrite();
      see?.(buffer.subarray(0, count));
      for (let sent = 0; sent < count;) sent += await to.write(buffer.subarray(sent, count));
    }
  }

  #run(work: Promise<void>): void {
    const done = work.catch(() => {}).finally(() => this.#pumps.delete(done));
    this.#pumps.add(done);
  }

  /** Ends all connections. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#accepting.abort();
    this.#listener.close();
    await this.#accepting.finished;
    for (const conn of this.#conns) conn.close();
    await Promise.all(this.#pumps);
  }
}

function placeOf(address: string): { readonly hostname: string; readonly port: number } {
  const { host, port = 0 } = parseAddress(address);
  return { hostname: host, port };
}
