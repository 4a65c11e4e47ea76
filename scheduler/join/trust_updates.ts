/** Tells workers whom the scheduler trusts, when they register and after each change. */

import { isDeepStrictEqual } from "node:util";
import { isPython } from "../../comm/core/handshake.ts";
import type { ClusterTrust } from "../../protocol/messages/requests/joining.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { joinIdKind } from "../../security/join_ids.ts";
import type { TlsContext } from "../../security/live/tls_context.ts";
import type { PeerRegistry } from "../driver/peer_registry.ts";

/** Sends `trust-changed` to the Deno workers of a scheduler that has TLS. */
export class TrustUpdates {
  readonly #context: TlsContext;
  readonly #peers: PeerRegistry;
  /** What joined workers were told. */
  #trust: ClusterTrust;

  constructor(context: TlsContext, peers: PeerRegistry) {
    this.#context = context;
    this.#peers = peers;
    this.#trust = context.sharedPolicy();
    context.onChange(() => this.#changed());
  }

  /** Informs a worker that has just registered. It may still have what an earlier scheduler sent. */
  welcome(address: Address): void {
    this.send([address], this.#trust);
  }

  /** Sends `trust` to joined workers. Other Deno workers have their own files, and get only revoked ids. */
  send(addresses: Iterable<Address>, trust: ClusterTrust): void {
    const ids = { revoked: trust.revoked.filter((entry) => joinIdKind(entry) !== undefined) };
    const concernsAll = this.#context.acceptsJoins || ids.revoked.length > 0;
    for (const address of addresses) {
      const comm = this.#peers.workers.get(address)?.comm;
      if (comm?.tls === undefined || isPython(comm.peerInfo)) continue;
      const isJoined = comm.tls.peer.joined !== undefined;
      if (!isJoined && !concernsAll) continue;
      this.#peers.sendToWorker(address, [{ op: "trust-changed", trust: isJoined ? trust : ids }]);
      this.#peers.hurry(address); // the context is about to close the connections that it no longer trusts
    }
  }

  #changed(): void {
    const trust = this.#context.sharedPolicy();
    if (isDeepStrictEqual(trust, this.#trust)) return;
    this.#trust = trust;
    this.send(this.#peers.workers.keys(), trust);
  }
}
