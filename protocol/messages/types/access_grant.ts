/** The role and access level that a peer is authorized for. */

/**
 * What a client may do. Each level includes the one before. `observe`: look at the cluster, but not at
 * results. `submit`: run tasks and fetch results. `administer`: retire workers, end the cluster.
 */
export type ClientAccess = "observe" | "submit" | "administer";

/** Role and rights that a peer's certificate gives it. */
export interface Grant {
  /** Role that the peer may play. A token has the role `join`, which may only request a certificate. */
  readonly role: "client" | "scheduler" | "worker" | "join";
  /** What a client may do; ignored for other roles. */
  readonly access: ClientAccess;
}

/** A peer whose certificate is a join token, or was signed for one. */
export interface JoinedPeer {
  /** Whose certificate it is: a token's, a joined worker's, or that of such a worker's tasks (`client`). */
  readonly kind: "token" | "worker" | "client";
  /** Id of the token (`token-T`) or the worker (`worker-T-W`). */
  readonly id: string;
  /** Id of the token, or of the token by which the worker joined. */
  readonly token: string;
  /** Id of the issuers, `issuer-I`. */
  readonly issuer: string;
  /** Whether the token lets tasks call actors and submit tasks. */
  readonly allowSubmit: boolean;
  /** How many workers a token admits; undefined if it has no limit, and for a worker. */
  readonly uses?: number | undefined;
  /**
   * Until when the worker has a certificate below the cluster's CA, as 0.3 signed them: this one or an
   * earlier one. Seconds since the epoch.
   */
  readonly belowCaUntil?: number;
}

/**
 * Returns the `identity` of a token or joined worker. It ignores the certificate's other names, and can't
 * equal the hash that is the identity of an ordinary certificate.
 */
export function joinedIdentity({ issuer, kind, id }: JoinedPeer): string {
  return `${issuer}/${kind}/${id}`;
}

/**
 * Returns a name for the credential behind an `identity`. All workers of one token have the same, because its
 * holder can get any number of ids. An ordinary certificate's is its identity.
 */
export function credentialOf(identity: string): string {
  return identity.replace(/(\/worker-[0-9a-f]+)-[0-9a-f]+$/, "$1");
}

/** Returns the ids of a joined worker and of its token; undefined for any other `identity`. */
export function joinedWorkerIds(identity: string): Pick<JoinedPeer, "id" | "token"> | undefined {
  const [, id, digits] = /\/(worker-([0-9a-f]+)-[0-9a-f]+)$/.exec(identity) ?? [];
  return id === undefined ? undefined : { id, token: `token-${digits}` };
}

const LEVELS: Readonly<Record<ClientAccess, number>> = { observe: 0, submit: 1, administer: 2 };

/** Whether the access level `has` includes `needs`. */
export function includes(has: ClientAccess, needs: ClientAccess): boolean {
  return LEVELS[has] >= LEVELS[needs];
}

/** Whether `now` allows everything that `before` allowed. */
export function covers(now: Grant, before: Grant): boolean {
  return now.role === before.role && (now.role !== "client" || includes(now.access, before.access));
}

/** Returns what both grants allow; undefined if they are for different roles. */
export function narrower(one: Grant, other: Grant): Grant | undefined {
  if (one.role !== other.role) return undefined;
  return covers(one, other) ? other : one;
}

/** Describes a grant for messages, such as `a client that may observe`. */
export function grantText({ role, access }: Grant): string {
  if (role === "join") return "a join token";
  return role === "client" ? `a client that may ${access}` : `a ${role}`;
}
