/** Makes revocation lists. */

import { der, derInteger, Tag } from "../../../security/x509/der.ts";
import {
  derName,
  derTime,
  type Issuer,
  SIGNATURE_ALGORITHM,
  signed,
} from "../../../security/x509/issue_certificate.ts";

/** Contents of a revocation list. */
export interface RevocationListContent {
  /** Extensions of the list, DER. */
  readonly extensions?: readonly Uint8Array[];
  /** The signer. */
  readonly issuer: Issuer;
  /** When it is made. */
  readonly thisUpdate: Date;
  /** When there will be another. */
  readonly nextUpdate: Date;
  /** Serial numbers, hexadecimal. */
  readonly serials: readonly string[];
}

/** A signed revocation list, DER. */
export async function makeRevocationList(content: RevocationListContent): Promise<Uint8Array<ArrayBuffer>> {
  const entries = content.serials.map((serial) =>
    der(
      Tag.sequence,
      derInteger(Uint8Array.fromHex(serial.padStart(serial.length + serial.length % 2, "0"))),
      derTime(content.thisUpdate),
    )
  );
  const tbs = der(
    Tag.sequence,
    derInteger(Uint8Array.of(1)),
    SIGNATURE_ALGORITHM,
    derName(content.issuer.name),
    derTime(content.thisUpdate),
    derTime(content.nextUpdate),
    ...entries.length > 0 ? [der(Tag.sequence, ...entries)] : [],
    ...content.extensions === undefined ? [] : [der(Tag.context, der(Tag.sequence, ...content.extensions))],
  );
  return await signed(tbs, content.issuer);
}
