/** A TCP forwarder that can be shut, to simulate a changed firewall rule. */

import { addressHostPort } from "../../../comm/core/address.ts";

/** Forwards connections. Disposing it shuts it. */
export class Gate implements AsyncDisposable {
  /** Port on 127.0.0.1. */
  readonly port: number;
  readonly #listener: Deno.TcpListener;
  readonly #conns = new Set<Deno.TcpConn>();
  readonly #serving: Promise<void>;
  #target = 0;

  /** Opens one that leads nowhere yet. */
  constructor() {
    this.#listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    this.port = this.#listener.addr.port;
    this.#serving = this.#serve();
  }

  /** Leads to the port of an address on this machine. */
  leadTo(address: string): void {
    this.#target = addressHostPort(address).port;
  }

  /** Ends all connections, and accepts no more. Idempotent. */
  async shut(): Promise<void> {
    try {
      this.#listener.close();
    } catch {
      return; // it was shut before
    }
    for (const conn of this.#conns) close(conn);
    await this.#serving;
  }

  /** As {@linkcode Gate.shut}. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.shut();
  }

  async #serve(): Promise<void> {
    const pairs: Promise<void>[] = [];
    try {
      for await (const conn of this.#listener) pairs.push(this.#forward(conn));
    } catch {
      // It was shut.
    }
    await Promise.all(pairs);
  }

  async #forward(conn: Deno.TcpConn): Promise<void> {
    this.#conns.add(conn);
    try {
      const other = await Deno.connect({ hostname: "127.0.0.1", port: this.#target });
      this.#conns.add(other);
      await Promise.allSettled([pipe(conn, other), pipe(other, conn)]);
      close(other);
    } catch {
      // Nobody is there.
    }
    close(conn);
  }
}

async function pipe(from: Deno.TcpConn, to: Deno.TcpConn): Promise<void> {
  await from.readable.pipeTo(to.writable);
}

function close(conn: Deno.TcpConn): void {
  try {
    conn.close();
  } catch {
    // It ended already.
  }
}
