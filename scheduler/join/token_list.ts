/** The reply to `list_tokens`. */

import type { ListedToken, TokenList } from "../../protocol/messages/requests/joining.ts";
import { TlsContext } from "../../security/live/tls_context.ts";
import type { RevocationHost } from "./revocations.ts";

/** Lists the tokens that have not expired or have connected workers, and all revocations. */
export async function listTokens(host: Omit<RevocationHost, "updates">): Promise<TokenList> {
  const { context, records, state, peers, clock } = host;
  await records.read();
  const { revocation } = context.trust;
  const issuer = TlsContext.material(context).issuers?.id;
  const workers = Map.groupBy(
    state.workers.ofRuntime("deno").flatMap(({ address, name }) => {
      const joined = peers.workers.get(address)?.comm.tls?.peer.joined;
      return joined === undefined ? [] : [{ name, joined }];
    }),
    ({ joined }) => joined.token,
  );
  const known = records.tokens;
  const tokens = [...new Set([...known.keys(), ...workers.keys()])].flatMap((id): ListedToken[] => {
    const [entry, own = []] = [known.get(id), workers.get(id)];
    const hasExpired = entry !== undefined && Date.parse(entry.expires) <= clock.time() * 1000;
    const terms = entry ?? own[0]?.joined;
    if (terms === undefined || (own.length === 0 && (hasExpired || terms.issuer !== issuer))) return [];
    const uses = entry?.uses ?? null;
    const left = uses === null ? null : Math.max(uses - records.usesOf(id), 0);
    const stateOf = (): ListedToken["state"] => {
      if (revocation.refusalOfId({ ...terms, uses: undefined, kind: "token", id, token: id })) {
        return "revoked";
      }
      if (entry === undefined) return "unknown";
      return hasExpired ? "expired" : left === 0 ? "used up" : "valid";
    };
    return [{
      id,
      state: stateOf(),
      expires: entry?.expires ?? null,
      uses,
      uses_left: left,
      allow_submit: terms.allowSubmit,
      workers: own.map(({ name, joined }) => ({ name, id: joined.id })),
    }];
  });
  const requests = new Map(records.of("revoked").map((entry) => [entry.id, entry]));
  const revoked = Array.from(revocation.entries, (id) => {
    const { at = null, by = null } = requests.get(id) ?? {};
    return { id, at, by };
  });
  return { tokens, revoked };
}
