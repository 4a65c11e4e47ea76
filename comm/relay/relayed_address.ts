/**
 * Makes and checks relayed addresses. An address contains the hash of a secret, so it is unique although
 * private addresses collide, and its owner can prove it to a scheduler that has restarted.
 */

import { createHash } from "node:crypto";
import type { Ids } from "../../internal/ids.ts";
import { hostOf, RELAY_DOMAIN } from "../../protocol/messages/types/address.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { formatAddress, parseAddress } from "../core/address.ts";

/** Number of hexadecimal digits of the hash. */
const HASH_DIGITS = 16;
/** Maximum length of a label in a host name. */
const LABEL_MAX = 63;

/** A relayed address, and the secret that proves it. */
export interface RelayedAddress {
  /** Such as `tls://10-0-0-7.5f3a9c0e12d47b68.relay.invalid:40112`. */
  readonly address: Address;
  /** Known only to the address's owner, and to the scheduler. */
  readonly secret: string;
}

/**
 * Returns a new relayed address.
 *
 * @param own The address that can't be dialled. Its host and port are kept, so that people recognize it.
 * @param scheduler Address of the scheduler, which decides the scheme.
 */
export function newRelayedAddress(own: Address, scheduler: Address, ids: Ids): RelayedAddress {
  const secret = ids.uuid();
  const { host, port } = parseAddress(own);
  const label = host.toLowerCase().match(/[a-z\d]+/g)?.join("-").slice(0, LABEL_MAX) ?? "host";
  return { address: formatAddress(parseAddress(scheduler).scheme, label + suffixOf(secret), port), secret };
}

/** Whether the address was made from the secret. */
export function isProven({ address, secret }: RelayedAddress): boolean {
  return hostOf(address).endsWith(suffixOf(secret));
}

function suffixOf(secret: string): string {
  return `.${createHash("sha256").update(secret).digest("hex").slice(0, HASH_DIGITS)}${RELAY_DOMAIN}`;
}
