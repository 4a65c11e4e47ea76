/** A TCP proxy that injects network faults: it drops traffic, cuts connections, delays, or goes away. */

import { formatAddress, parseAddress } from "../../../comm/core/address.ts";
import type { Address } from "../../../protocol/messages/types/field_validators.ts";
import { acceptAll } from "../../../comm/transport/tcp.ts";

/** Listens on loopback, and forwards connections to one address. */
export class TcpProxy implements AsyncDisposable {
  /** The proxy's address, with the target's scheme. */
  readonly address: Address;
  #target: { readonly hostname: string; readonly port: number };
  readonly #listener: Deno.TcpListener;
  readonly #accepting: ReturnType<typeof acceptAll>;
  readonly #conns = new Set<Deno.TcpConn>();
  readonly #pumps = new Set<Promise<void>>();
  #isDropping = false;
  /** Number of connections accepted so far. */
  #accepted = 0;
  /** The numbers of single connections whose data is discarded. */
  readonly #silenced = new Set<number>();
  #closing: Promise<void> | undefined;
  /** Milliseconds that each piece of up to 64 KiB takes. */
  delayMs = 0;
  /** Called with each chunk that a connecting peer sends. */
  onBytes: (bytes: Uint8Array) => void = () => {};

  /** Forwards to `target`, such as `"tls://127.0.0.1:8786"`. */
  constructor(target: string) {
    const { scheme } = parseAddress(target);
    this.#target = hostAndPort(target);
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

  /** Discards all data from now on, and closes no connection. New connections are still accepted. */
  dropTraffic(): void {
    this.#isDropping = true;
  }

  /** Like `dropTraffic`, for one connection only. The first that was accepted has the number 0. */
  dropTrafficOf(number: number): void {
    this.#silenced.add(number);
  }

  /** Closes all connections. New ones are forwarded, also after `dropTraffic`. */
  cut(): void {
    for (const conn of this.#conns) conn.close();
    this.#conns.clear();
    this.#isDropping = false;
  }

  /** Forwards new connections to another address. */
  redirect(target: string): void {
    this.#target = hostAndPort(target);
  }

  async #forward(from: Deno.TcpConn): Promise<void> {
    const number = this.#accepted++;
    this.#conns.add(from);
    if (this.#isDropping) return;
    const to = await Deno.connect(this.#target);
    if (this.#closing !== undefined) return to.close();
    this.#conns.add(to);
    this.#run(this.#pump(number, from, to, (bytes) => this.onBytes(bytes)));
    this.#run(this.#pump(number, to, from));
  }

  async #pump(
    number: number,
    from: Deno.TcpConn,
    to: Deno.TcpConn,
    see?: (bytes: Uint8Array) => void,
  ): Promise<void> {
    const buffer = new Uint8Array(65_536);
    for (;;) {
      const count = await from.read(buffer);
      const isDropping = this.#isDropping || this.#silenced.has(number);
      if (isDropping && count !== null) continue;
      if (isDropping) return; // the other end does not see the close either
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

  /** Ends all connections, and refuses new ones, like a changed firewall rule. Idempotent. */
  close(): Promise<void> {
    return this.#closing ??= this.#close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    this.#accepting.abort();
    this.#listener.close();
    await this.#accepting.finished;
    for (const conn of this.#conns) conn.close();
    await Promise.all(this.#pumps);
  }
}

function hostAndPort(address: string): { readonly hostname: string; readonly port: number } {
  const { host, port = 0 } = parseAddress(address);
  return { hostname: host, port };
}
