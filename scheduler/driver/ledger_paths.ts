/** Where a scheduler keeps its tokens and revocations; `scheduler/join/ledger.ts` has the format. */

import { dirname, resolve } from "node:path";
import { Config } from "../../runtime/config/config.ts";
import { filesOf } from "../../runtime/config/load.ts";

/**
 * Returns the paths of a scheduler's copies: beside each configuration file with TLS settings, and beside its
 * journal. It needs both, because a configuration may be read-only, and a journal's folder may be emptied.
 */
export function ledgerPaths(config: Config, journal?: string): string[] {
  const files = filesOf(config);
  const withTls = config.layers.filter((layer) =>
    files.includes(layer.source) && new Config([layer]).isGiven("distributed.comm.tls")
  );
  const neighbours = [...withTls.map(({ source }) => source), ...journal === undefined ? [] : [journal]];
  return [...new Set(neighbours.map((file) => resolve(dirname(file), "dask-tokens.jsonl")))];
}
