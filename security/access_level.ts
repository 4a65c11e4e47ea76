/** The access level that a client's certificate can have, as the URI `urn:dask:access:LEVEL`. Does no I/O. */

import type { ClientAccess } from "../protocol/messages/types/access_grant.ts";

/** The levels, from the lowest. */
export const ACCESS_LEVELS = ["observe", "submit", "administer"] as const;

const PREFIX = "urn:dask:access:";

/** Returns the level in a certificate's URIs: the lowest of several, and `observe` for an unknown one. */
export function levelIn(uris: readonly string[]): ClientAccess | undefined {
  const levels = uris.filter((uri) => uri.startsWith(PREFIX))
    .map((uri) => ACCESS_LEVELS.find((level) => uri === PREFIX + level) ?? "observe");
  return ACCESS_LEVELS.find((level) => levels.includes(level));
}

/** Returns `uris` with `level` in place of the one that they have. */
export function withLevel(uris: readonly string[], level: ClientAccess): string[] {
  return [...uris.filter((uri) => !uri.startsWith(PREFIX)), PREFIX + level];
}
