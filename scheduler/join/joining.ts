/** The scheduler's side of joining by token: signing, revocation and the updates of workers. */

import type { Handlers } from "../../comm/rpc/handlers.ts";
import type { JOIN_OPERATIONS } from "../../protocol/messages/requests/joining.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { TlsContext } from "../../security/live/tls_context.ts";
import type { JoinSettings } from "../driver/options.ts";
import type { StoredFacts } from "../state/model/journal_facts.ts";
import { CertificateRequests, type RedeemToken } from "./certificate_requests.ts";
import { type RevocationHost, Revocations } from "./revocations.ts";
import { TrustUpdates } from "./trust_updates.ts";

const logger = getLogger("distributed.scheduler");

/** What joining needs from its scheduler. */
export interface JoinHost extends Omit<RevocationHost, "context" | "updates" | "saveInFile"> {
  /** Undefined without TLS; all operations are then refused. */
  readonly context: TlsContext | undefined;
}

/** Serves the operations of joining. */
export class Joining {
  /** Handlers by operation. */
  readonly handlers: Handlers<typeof JOIN_OPERATIONS>;
  readonly #host: JoinHost;
  readonly #updates: TrustUpdates | undefined;

  /** Applies the revocations in `facts`, so it must be created before the scheduler listens. */
  constructor(
    host: JoinHost,
    { lifetimeMs, config }: JoinSettings,
    facts: StoredFacts,
    redeemToken: RedeemToken = () => true,
  ) {
    const { context, peers, clock } = host;
    this.#host = host;
    const requests = new CertificateRequests(context, clock, lifetimeMs, redeemToken);
    const updates = this.#updates = context && new TrustUpdates(context, peers);
    const saveInFile = async (id: string) => {
      if (config === undefined) throw new Error('its option "tlsRevoked" overrides the configuration');
      return await (await import("./revocation_file.ts")).saveRevocation(config, id);
    };
    const restored = facts.of("revoked").map(({ id: [id] }) => id);
    const revocations = context && updates &&
      new Revocations({ ...host, context, updates, saveInFile }, restored);
    this.handlers = {
      join_cluster: (request, comm, signal) => requests.answer(request, comm, signal),
      renew_certificate: (request, comm, signal) => requests.answer(request, comm, signal),
      revoke: (request, comm) => {
        if (revocations !== undefined) return revocations.revoke(request, comm);
        const text =
          `Cannot revoke "${request.name}": the scheduler has no TLS, so no worker joined by token`;
        throw Object.assign(new Error(text), { name: "KeyError" });
      },
    };
  }

  /** Tells a worker that has just registered whom to trust. Logs a joined worker's id, for `dask revoke`. */
  workerRegistered(address: Address, name: string): void {
    this.#updates?.welcome(address);
    const id = this.#host.peers.workers.get(address)?.comm.tls?.peer.joined?.id;
    if (id !== undefined) logger.info(`Worker "${name}" at ${address} has the id ${id}`);
  }
}
