/**
 * Not in Dask: the messages with which a worker joins by token and renews its certificates, an administrator
 * revokes it, and all roles learn whom to trust (`docs/internals/wire.md`).
 */

import {
  checkName,
  isName,
  isRecord,
  isString,
  listOf,
  MessageError,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";
import { ADMINISTER, expecting, named, THE_SCHEDULER, TOKENS, WORKERS } from "../types/operation_table.ts";

/** Maximum bytes of a public key or a signature. Real ones have about a hundred. */
const BYTES_MAX = 2048;

/** Whom the scheduler trusts: a `SharedPolicy` of `security/`, which validates the contents. */
export interface ClusterTrust {
  /** Entries of `tlsRevoked`, and the ids that `dask revoke` has added. */
  readonly revoked: readonly string[];
  /** The rules of `authorization`, each with its patterns. Absent: there are none. */
  readonly rules?: readonly { readonly role: "client" | "scheduler" | "worker" }[];
  /** The CAs' revocation lists, DER. */
  readonly crls?: readonly Uint8Array[];
  /** The trusted CAs, PEM. */
  readonly ca?: string;
  /** The roots that only TypeScript roles trust, PEM. */
  readonly roots?: readonly string[];
}

/** The certificates of a joined worker. Both are for the key of its request. */
export interface JoinedCertificates {
  /** The worker's certificate followed by its issuer's, PEM. */
  readonly worker: string;
  /** The same for its tasks' clients; null unless the token allows them to submit. */
  readonly client: string | null;
}

/** Worker → scheduler: asks for certificates, with a token or to renew the ones that it has. */
export interface CertificateRequest<Op extends "join_cluster" | "renew_certificate"> {
  /** Operation name. */
  readonly op: Op;
  /** The worker's public key, and the proof that it has the private key. The scheduler chooses all else. */
  readonly request: { readonly publicKey: Uint8Array; readonly proof: Uint8Array };
}

/** The reply to a {@linkcode CertificateRequest}. */
export interface Joined {
  /** The worker's new certificates. */
  readonly certificates: JoinedCertificates;
  /** What it must apply before it serves anyone. */
  readonly trust: ClusterTrust;
}

/** Client → scheduler: revokes a joined worker, or a token with all its workers. */
export interface Revoke {
  /** Operation name. */
  readonly op: "revoke";
  /** What `name` stands for. */
  readonly kind: "worker" | "token";
  /** A worker's name, address or id; or a token's id. */
  readonly name: string;
}

/** The reply to {@linkcode Revoke}. The revocation is in effect, even if it could not be saved. */
export interface Revoked {
  /** The id that is now revoked. */
  readonly id: string;
  /** Names of the registered workers that it has ended. */
  readonly workers: readonly string[];
  /** The scheduler's files that have the revocation. */
  readonly saved_in: readonly string[];
  /** Why the revocation would not survive a restart; null if it would. */
  readonly unsaved: string | null;
}

/** A token in a {@linkcode TokenList}. */
export interface ListedToken {
  /** `token-T`. */
  readonly id: string;
  /** Whether it admits workers. `unknown`: the scheduler has seen only its workers. */
  readonly state: "valid" | "expired" | "used up" | "revoked" | "unknown";
  /** When it expires, as an ISO date; null if that is unknown. */
  readonly expires: string | null;
  /** How many workers it admits in all; null without a limit. */
  readonly uses: number | null;
  /** How many more it admits; null without a limit. */
  readonly uses_left: number | null;
  /** Whether the tasks of its workers may submit. */
  readonly allow_submit: boolean;
  /** Its registered workers. */
  readonly workers: readonly { readonly id: string; readonly name: string }[];
}

/** The reply to `list_tokens`. */
export interface TokenList {
  /** The tokens that have not expired, or have registered workers. */
  readonly tokens: readonly ListedToken[];
  /** All revoked ids and certificates. Those of `dask revoke` have an ISO date, and the name of who asked. */
  readonly revoked: readonly {
    readonly id: string;
    readonly at: string | null;
    readonly by: string | null;
  }[];
}

/**
 * Scheduler → TypeScript worker or client: replaces the {@linkcode ClusterTrust} that the scheduler sent
 * before. Sent at registration, and after each change.
 */
export interface TrustChanged {
  /** Operation name. */
  readonly op: "trust-changed";
  /** The complete new state. */
  readonly trust: ClusterTrust;
}

const isStrings = listOf(isString);
const isByteArrays = listOf((value): value is Uint8Array => value instanceof Uint8Array);

function isClusterTrust(value: unknown): value is ClusterTrust {
  if (!isRecord(value)) return false;
  const { revoked, rules = [], crls = [], ca = "", roots = [] } = value;
  return isStrings(revoked) && listOf(isRecord)(rules) && isByteArrays(crls) && isString(ca) &&
    isStrings(roots);
}

function isShortBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array && value.length <= BYTES_MAX;
}

function isStringOrNull(value: unknown): value is string | null {
  return value === null || isString(value);
}

function isJoinedCertificates(value: unknown): value is JoinedCertificates {
  return isRecord(value) && isString(value["worker"]) && isStringOrNull(value["client"]);
}

function isJoined(value: unknown): value is Joined {
  return isRecord(value) && isJoinedCertificates(value["certificates"]) && isClusterTrust(value["trust"]);
}

function isTokenList(value: unknown): value is TokenList {
  const hasId = (one: unknown): one is Record<string, unknown> => isRecord(one) && isString(one["id"]);
  const isToken = (one: unknown): one is unknown => hasId(one) && listOf(hasId)(one["workers"]);
  return isRecord(value) && listOf(isToken)(value["tokens"]) && listOf(hasId)(value["revoked"]);
}

function isRevoked(value: unknown): value is Revoked {
  return isRecord(value) && isName(value["id"]) && isStrings(value["workers"]) &&
    isStrings(value["saved_in"]) &&
    isStringOrNull(value["unsaved"]);
}

function certificateRequest<const Op extends "join_cluster" | "renew_certificate">(
  op: Op,
): (message: RawMessage) => CertificateRequest<Op> {
  return (message) => {
    const { request } = message;
    const { publicKey, proof, ...others } = isRecord(request) ? request : {};
    if (!isShortBytes(publicKey) || !isShortBytes(proof)) {
      refuse(message, "request", `a public key and a proof of at most ${BYTES_MAX} bytes each`);
    }
    if (Object.keys(others).length > 0) {
      throw new MessageError(
        `Cannot handle "${op}": field "request" must be only a public key and a proof, because the ` +
          "scheduler chooses the certificate's names, role and lifetime",
      );
    }
    // Copy, because a view would keep the whole message in memory while the request waits.
    return { op, request: { publicKey: publicKey.slice(), proof: proof.slice() } };
  };
}

function parseRevoke(message: RawMessage): Revoke {
  const { kind } = message;
  if (kind !== "worker" && kind !== "token") refuse(message, "kind", '"worker" or "token"');
  return { op: "revoke", kind, name: checkName(message, "name") };
}

/** The rows of the scheduler's table. A request for certificates waits while signing is at its rate limit. */
export const JOIN_OPERATIONS = named({
  "join_cluster": {
    access: TOKENS,
    answer: "small",
    request: certificateRequest("join_cluster"),
    reply: expecting("certificates, and whom to trust", isJoined),
    mayWait: true,
  },
  "worker_settings": {
    access: TOKENS,
    answer: "question",
    request: () => ({ op: "worker_settings" as const }),
    reply: expecting("a worker's settings, as text", isString),
  },
  "renew_certificate": {
    access: WORKERS,
    answer: "small",
    request: certificateRequest("renew_certificate"),
    reply: expecting("certificates, and whom to trust", isJoined),
    mayWait: true,
  },
  "get_trust": {
    access: WORKERS,
    answer: "question",
    request: () => ({ op: "get_trust" as const }),
    reply: expecting("CAs, revocations and rules", isClusterTrust),
  },
  "list_tokens": {
    access: ADMINISTER,
    answer: "question",
    request: () => ({ op: "list_tokens" as const }),
    reply: expecting("tokens and revocations", isTokenList),
  },
  "revoke": {
    access: ADMINISTER,
    answer: "small",
    request: parseRevoke,
    reply: expecting("the outcome of a revocation", isRevoked),
  },
});

/** The rows in the tables of the streams to workers and clients. */
export const TRUST_COMMANDS = {
  "trust-changed": {
    access: THE_SCHEDULER,
    parse(message: RawMessage): TrustChanged {
      const { trust } = message;
      if (!isClusterTrust(trust)) refuse(message, "trust", "CAs, revocations and rules");
      return { op: "trust-changed", trust };
    },
  },
} as const;
