/** Pairs of connected comms for tests. */

import type { Comm, Listener } from "../../../comm/core/comm.ts";
import { connect } from "../../../comm/core/connect.ts";
import type { CommOptions } from "../../../comm/core/connection_options.ts";
import { listen } from "../../../comm/core/listen.ts";
import { loadTlsContext } from "../../../security/live/tls_context.ts";
import { Security } from "../../../security/security.ts";

/** An address to listen on, for each scheme. */
export const SCHEMES: Readonly<Record<"tcp" | "tls" | "inproc", string>> = {
  tcp: "tcp://127.0.0.1:0",
  tls: "tls://127.0.0.1:0",
  inproc: "inproc://",
};

/** Options of the dialling and of the listening side. */
export interface CommSides {
  /** The connecting side. */
  readonly client: CommOptions;
  /** The listening side. */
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

/** The options that connections of `scheme` need. */
export async function sidesOf(scheme: keyof typeof SCHEMES): Promise<CommSides> {
  return scheme === "tls" ? await tlsSides() : { client: {}, server: {} };
}

/** Two ends of one connection. */
export class CommPair implements AsyncDisposable {
  /** The connecting side. */
  readonly client: Comm;
  /** The listening side. */
  readonly server: Comm;
  readonly #listener: Listener;

  private constructor(client: Comm, server: Comm, listener: Listener) {
    this.client = client;
    this.server = server;
    this.#listener = listener;
  }

  /** Connects a pair. */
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
