/** Applies the rights of an operation, and `blocked-handlers`, to the HTTP routes that name it. */

import type { GuardedOperation } from "../../protocol/messages/requests/http_routes.ts";
import { mayUse } from "../../protocol/messages/types/operation_table.ts";
import type { TlsContext } from "../../security/live/tls_context.ts";
import { blockedText, certificateRefusal, type CertifiedPeer, type ServerRole } from "../rpc/access_guard.ts";

/** Checks the HTTP requests of one role. */
export class RouteGuard {
  readonly #role: ServerRole;
  readonly #context: TlsContext | undefined;
  readonly #blocked: readonly string[];

  /**
   * @param blocked The role's `blocked-handlers`.
   * @param context The TLS context that holds the refusal counters.
   */
  constructor(role: ServerRole, blocked: readonly string[], context: TlsContext | undefined) {
    this.#role = role;
    this.#context = context;
    this.#blocked = blocked;
  }

  /** Returns why a peer may not use an operation; undefined if it may. Logs and counts as for RPC. */
  refusal(operation: GuardedOperation, peer: CertifiedPeer): string | undefined {
    const { op, access } = forClients(operation);
    return certificateRefusal({ role: this.#role, context: this.#context }, op, access, peer) ??
      (this.#blocked.includes(op) ? blockedText(op, `the ${this.#role}`) : undefined);
  }

  /** Whether a peer may use an operation. For parts of a page, which are left out without a refusal. */
  allows(operation: GuardedOperation, { tls }: CertifiedPeer): boolean {
    const { op, access } = forClients(operation);
    const grant = tls?.peer.grant;
    return (grant === undefined || mayUse(access, grant)) && !this.#blocked.includes(op);
  }
}

/** HTTP is for clients: other roles may use some operations only for themselves, which no route checks. */
function forClients({ op, access: { roles: _, ...access } }: GuardedOperation): GuardedOperation {
  return { op, access };
}
