/**
 * Judges a caller that needs no link, as it is in the same process.
 *
 * @module
 */

import { type Access, mayUse } from "../../messages/operations.ts";
import type { Admitted, Trust } from "../trust.ts";
import { type Certificate, isSame } from "../x509/certificate.ts";
import type { TlsContext } from "./context.ts";

/** What a caller would show in a handshake. */
type Shown = Pick<TlsContext, "certificate" | "chain">;

/** It counts like a link that stays open: each reload judges it again, but its certificate may expire. */
export class LocalCaller {
  #last: Admitted & { readonly trust: Trust; readonly certificate: Certificate } | undefined = undefined;

  /** Whether a server with `trust` would let it use an operation that needs `access`. */
  may(access: Access, trust: Trust, { certificate, chain }: Shown, now: Date): boolean {
    let last = this.#last;
    if (last?.trust !== trust || last.certificate !== certificate) {
      const isKnown = last !== undefined && isSame(last.certificate, certificate);
      const verdict = isKnown ? trust.keep(chain) : trust.admit(chain, { now, purpose: "client" });
      last = this.#last = "kind" in verdict ? undefined : { ...verdict, trust, certificate };
    }
    return last !== undefined && (last.grant === undefined || mayUse(access, last.grant));
  }
}
