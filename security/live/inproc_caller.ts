/** Applies a server's certificate checks to a caller in the same process, which needs no TLS connection. */

import { type Access, mayUse } from "../../protocol/messages/types/operation_table.ts";
import type { Admitted, Refused } from "../peer_trust_policy.ts";
import { isSame } from "../x509/certificate.ts";
import type { TlsContext } from "./tls_context.ts";

/** The certificates that the caller would present in a handshake. */
type Shown = Pick<TlsContext, "certificate" | "chain">;

/**
 * A caller in the same process as the server. As with an open connection, its certificate is checked again
 * whenever the server reloads its certificates, but not when the certificate expires.
 */
export class InprocCaller implements Disposable {
  readonly #server: TlsContext;
  readonly #stopListening: () => void;
  #admitted: Shown & Admitted | undefined = undefined;

  /** @param server Context of the server that the caller would otherwise dial. */
  constructor(server: TlsContext) {
    this.#server = server;
    this.#stopListening = server.onChange(() => {
      if (this.#admitted !== undefined) this.#note(this.#admitted, server.trust.keep(this.#admitted.chain));
    });
  }

  /** Returns whether the server would accept the certificates, and allow an operation that needs `access`. */
  admit(shown: Shown, access: Access, now: Date): boolean {
    if (this.#admitted === undefined || !isSame(this.#admitted.certificate, shown.certificate)) {
      this.#note(shown, this.#server.trust.admit(shown.chain, { now, purpose: "client" }));
    }
    if (this.#admitted === undefined) return false;
    return this.#admitted.grant === undefined || mayUse(access, this.#admitted.grant);
  }

  #note({ certificate, chain }: Shown, verdict: Admitted | Refused): void {
    this.#admitted = "kind" in verdict ? undefined : { ...verdict, certificate, chain };
  }

  /** Stops following reloads. Idempotent. */
  [Symbol.dispose](): void {
    this.#stopListening();
  }
}
