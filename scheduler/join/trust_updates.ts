/** Tells workers and clients whom the scheduler trusts, when they register and after each change. */

import { isDeepStrictEqual } from "node:util";
import { isPython } from "../../comm/core/handshake.ts";
import type { ClusterTrust, TrustChanged } from "../../protocol/messages/requests/joining.ts";
import type { TlsContext } from "../../security/live/tls_context.ts";
import { type Peer, type PeerRegistry, sendAll } from "../driver/peer_registry.ts";

/** A worker or a client. */
export type TrustingPeer = Pick<Peer<TrustChanged>, "comm"> & {
  readonly stream: Pick<Peer<TrustChanged>["stream"], "closed" | "send" | "hurry">;
};

/** Sends `trust-changed` to the TypeScript peers of a scheduler that has TLS. */
export class TrustUpdates {
  readonly #context: TlsContext;
  readonly #peers: PeerRegistry;
  #current: ClusterTrust;

  constructor(context: TlsContext, peers: PeerRegistry) {
    this.#context = context;
    this.#peers = peers;
    this.#current = context.sharedPolicy();
    context.onChange(() => this.#changed());
  }

  /** What the peers were last told. */
  get current(): ClusterTrust {
    return this.#current;
  }

  /** Sends `trust` to those of `peers` that can apply it. */
  send(peers: Iterable<TrustingPeer>, trust: ClusterTrust = this.#current): void {
    for (const { comm, stream } of peers) {
      if (comm.tls === undefined || isPython(comm.peerInfo)) continue;
      sendAll(stream, [{ op: "trust-changed", trust }]);
      if (!stream.closed) stream.hurry(); // the context may be about to close connections
    }
  }

  #changed(): void {
    const trust = this.#context.sharedPolicy();
    if (isDeepStrictEqual(trust, this.#current)) return;
    this.#current = trust;
    this.send([...this.#peers.workers.values(), ...this.#peers.clients.values()]);
  }
}
