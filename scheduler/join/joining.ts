/** The scheduler's side of joining by token: signing, revocation and the updates of its peers. */

import type { Comm } from "../../comm/core/comm.ts";
import { isPython } from "../../comm/core/handshake.ts";
import type { Handlers } from "../../comm/rpc/handlers.ts";
import type { JOIN_OPERATIONS } from "../../protocol/messages/requests/joining.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { TlsContext } from "../../security/live/tls_context.ts";
import type { JoinSettings } from "../driver/options.ts";
import type { StoredFacts } from "../state/model/journal_facts.ts";
import { CertificateRequests, type ClusterTokens } from "./certificate_requests.ts";
import { type AdmissionHost, PythonAdmission } from "./python_admission.ts";
import { type RevocationHost, Revocations } from "./revocations.ts";
import { listTokens } from "./token_list.ts";
import { type TrustingPeer, TrustUpdates } from "./trust_updates.ts";

const logger = getLogger("distributed.scheduler");

/** What joining needs from its scheduler. */
export interface JoinHost
  extends Omit<RevocationHost, "context" | "updates">, Pick<AdmissionHost, "graphs" | "pool"> {
  /** Undefined without TLS; all operations are then refused. */
  readonly context: TlsContext | undefined;
}

/** Serves the operations of joining. */
export class Joining {
  /** Handlers by operation. */
  readonly handlers: Handlers<typeof JOIN_OPERATIONS>;
  /** Undefined without TLS. */
  readonly python: PythonAdmission | undefined;
  readonly #host: JoinHost;
  readonly #updates: TrustUpdates | undefined;

  /** Applies the saved revocations, so it must be created before the scheduler listens. */
  constructor(
    host: JoinHost,
    { lifetimeMs }: JoinSettings,
    facts: StoredFacts,
    tokens: ClusterTokens | undefined,
  ) {
    const { context, peers, clock, records } = host;
    this.#host = host;
    const requests = new CertificateRequests(context, clock, lifetimeMs, tokens, records);
    const updates = this.#updates = context && new TrustUpdates(context, peers);
    const revocations = context && updates &&
      new Revocations({ ...host, context, updates });
    this.python = context && new PythonAdmission({ ...host, context }, facts, lifetimeMs);
    this.handlers = {
      get_trust: () => updates?.current ?? { revoked: [] },
      join_cluster: (request, comm, signal) => requests.answer(request, comm, signal),
      worker_settings: (_, comm) => requests.settings(comm),
      renew_certificate: (request, comm, signal) => {
        this.python?.saw(comm);
        return requests.answer(request, comm, signal);
      },
      list_tokens: () =>
        context === undefined ? { tokens: [], revoked: [] } : listTokens({ ...host, context }),
      revoke: (request, comm) => {
        if (revocations !== undefined) return revocations.revoke(request, comm);
        const text =
          `Cannot revoke "${request.name}": the scheduler has no TLS, so no worker joined by token`;
        throw Object.assign(new Error(text), { name: "KeyError" });
      },
    };
  }

  /** Takes note of a worker's certificate before it registers. Returns why it is refused, if it is. */
  workerRefusal(comm: Comm): string | undefined {
    this.python?.saw(comm);
    if (!isPython(comm.peerInfo)) return undefined;
    // Python workers read the graphs of Python clients, and return them as pickles.
    return comm.tls?.peer.joined === undefined
      ? this.python?.refusal()
      : "Python workers can't join by token";
  }

  /** Takes note of a worker or client that has just registered, and tells it whom to trust. */
  welcome(peer: TrustingPeer): void {
    this.python?.saw(peer.comm);
    this.#updates?.send([peer]);
  }

  /** Logs the id of a joined worker that has just registered, for `dask revoke`. */
  workerRegistered(address: Address, name: string): void {
    const id = this.#host.peers.workers.get(address)?.comm.tls?.peer.joined?.id;
    if (id !== undefined) logger.info(`Worker "${name}" at ${address} has the id ${id}`);
  }
}
