/** Signs the certificates of workers that join by token, and renews them. */

import type { Comm } from "../../comm/core/comm.ts";
import type { Clock } from "../../internal/async/clock.ts";
import type { CertificateRequest, Joined } from "../../protocol/messages/requests/joining.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { TlsContext } from "../../security/live/tls_context.ts";
import { refusal } from "../streams/authorization.ts";
import { SigningQueue } from "./signing_queue.ts";
import type { TokenRecords } from "./token_records.ts";

const logger = getLogger("distributed.scheduler");

type Request = CertificateRequest<"join_cluster" | "renew_certificate">;

/** For each operation, the kind of certificate that may use it, and the refusal of all others. */
const REQUESTERS = {
  join_cluster: { kind: "token", refused: "only a token can join; make one with `dask token`" },
  renew_certificate: {
    kind: "worker",
    refused: "only a worker that joined by token can renew its certificate",
  },
} as const;

/** The tokens of a cluster that makes one for each worker that it starts. */
export interface ClusterTokens {
  /** Called with the id of a valid token that asks to join. Returns false if the token is used up. */
  redeem(id: string): boolean;
  /** Returns the settings of a token's worker, once; undefined after that, or if the token is used up. */
  takeSettings(id: string): string | undefined;
}

const USED = "was already used, or its job has ended";

/** Answers the requests for certificates. */
export class CertificateRequests {
  readonly #context: TlsContext | undefined;
  readonly #clock: Clock;
  readonly #lifetimeMs: number;
  readonly #tokens: ClusterTokens | undefined;
  readonly #records: TokenRecords;
  readonly #queue: SigningQueue;

  /** @param lifetimeMs How long the certificates are valid. */
  constructor(
    context: TlsContext | undefined,
    clock: Clock,
    lifetimeMs: number,
    tokens: ClusterTokens | undefined,
    records: TokenRecords,
  ) {
    this.#records = records;
    this.#context = context;
    this.#clock = clock;
    this.#lifetimeMs = lifetimeMs;
    this.#tokens = tokens;
    this.#queue = new SigningQueue(clock);
  }

  /**
   * Returns the settings of the worker that a cluster has made the peer's token for.
   *
   * @throws {Error} If there are none; a `PermissionError` if the peer is no token, or has asked before.
   */
  settings(comm: Comm): string {
    const { kind, id = "" } = comm.tls?.peer.joined ?? {};
    const refuse = (why: string) => refusal(comm, "worker_settings", why, this.#context?.refusals);
    if (kind !== "token") throw refuse("this needs a join token");
    if (this.#tokens === undefined) {
      throw new Error(`${id} has no settings: only the token of a Slurm job has`);
    }
    const settings = this.#tokens.takeSettings(id);
    if (settings === undefined) throw refuse(`${id} ${USED}`);
    return settings;
  }

  /**
   * Returns certificates for the request's key: with a new id for a token, and with its own id for a worker.
   *
   * @throws {Error} A `PermissionError` if the peer may not ask; a `SecurityError` if signing is refused.
   */
  async answer({ op, request }: Request, comm: Comm, signal: AbortSignal): Promise<Joined> {
    const context = this.#context;
    const { joined, validTo = "" } = comm.tls?.peer ?? {};
    // Without rules, the access guard admits ordinary certificates to every operation.
    if (context === undefined || joined?.kind !== REQUESTERS[op].kind) {
      throw refusal(comm, op, REQUESTERS[op].refused, context?.refusals);
    }
    // A connection stays open after its certificate has expired.
    if (joined.kind === "token" && !(Date.parse(validTo) > this.#clock.time() * 1000)) {
      throw refusal(comm, op, `${joined.id} expired at ${validTo}; make a new token`, context.refusals);
    }
    if (joined.kind === "token" && this.#tokens?.redeem(joined.id) === false) {
      throw refusal(comm, op, `${joined.id} ${USED}`, context.refusals);
    }
    // Grouped by token, because its holder can get any number of worker ids.
    await this.#queue.turn(`${op} ${joined.token}`, signal);
    const { signRequest } = await import("../../security/join/sign_request.ts");
    const signed = await signRequest(context, joined, request, this.#lifetimeMs);
    // Counted last, so that an invalid request takes no use.
    const fault = joined.kind === "token" ? await this.#records.use(joined, validTo, signed.id) : undefined;
    if (fault !== undefined) throw refusal(comm, op, fault, context.refusals);
    const what = joined.kind === "token" ? `joined with ${joined.token}` : "renewed its certificate";
    logger.info(
      `Worker ${signed.id} ${what} from ${comm.peerAddress}, valid until ${signed.validTo.toISOString()}` +
        (signed.clientCert === undefined ? "" : ". Its tasks may submit"),
    );
    return {
      certificates: { worker: signed.workerCert, client: signed.clientCert ?? null },
      trust: context.sharedPolicy(),
    };
  }
}
