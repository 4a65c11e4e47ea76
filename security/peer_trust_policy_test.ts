import { assertEquals } from "@std/assert";
import type { Grant } from "../protocol/messages/types/access_grant.ts";
import { captureLog } from "../tests/support/logs.ts";
import { TestCa } from "../tests/support/pki/pki.ts";
import { type Authorization, AuthorizationRules } from "./authorization.ts";
import { OpenConnections } from "./live/open_connections.ts";
import { Refusals } from "./live/refusals.ts";
import { parseLists, Revocation } from "./revocation.ts";
import { PeerTrustPolicy } from "./peer_trust_policy.ts";
import { parseCertificate } from "./x509/certificate.ts";

const DAY_MS = 86_400_000;
/** One minute ahead, because a busy machine creates some certificates seconds after this line. */
const NOW = new Date(Date.now() + 60_000);
const NOTHING = new Revocation([], []);

function rules(...given: Authorization["rules"]): AuthorizationRules {
  return new AuthorizationRules({ rules: given });
}

Deno.test("PeerTrustPolicy.admit refuses new peers when the revocation list has expired, but PeerTrustPolicy.keep does not", async () => {
  const ca = await TestCa.make();
  const leaf = parseCertificate((await ca.issue("somebody")).cert);
  const nextUpdate = new Date(NOW.getTime() + DAY_MS);
  const lists = parseLists(await ca.crl([], { nextUpdate }), "x");
  const root = parseCertificate(ca.pem);
  const trust = new PeerTrustPolicy([root], new Revocation(lists, []), undefined);
  const admitted = { grant: undefined, path: [leaf, root] };
  assertEquals(trust.admit([leaf], { now: NOW, purpose: "client" }), admitted);
  const later = new Date(NOW.getTime() + 2 * DAY_MS);
  assertEquals(trust.admit([leaf], { now: later, purpose: "client" }), {
    kind: "revoked",
    reason:
      'its certificate "CN=somebody,O=test" can\'t be checked: the revocation list of "CN=test-ca" has ' +
      "expired; fetch the current one",
  });
  assertEquals(trust.keep([leaf]), admitted);
});

Deno.test("OpenConnections.recheck closes connections whose CA or rule was removed, or whose rights were reduced", async () => {
  const ca = await TestCa.make();
  const other = await TestCa.make("other-ca");
  const cas = [parseCertificate(ca.pem)];
  const submit: Grant = { role: "client", access: "submit" };
  const ann = parseCertificate((await ca.issue("ann")).cert);
  const ended = (trust: PeerTrustPolicy, grant: Grant | undefined): string => {
    const connections = new OpenConnections();
    let reason = "";
    const forget = connections.add({
      peer: { way: "accept", address: "10.0.0.7:4711", own: "" },
      chain: [ann],
      grant,
      end: (error) => reason = error.message.replace(/^.* refused: /, ""),
    });
    const refusals = new Refusals();
    const lines = captureLog(() => connections.recheck(trust, refusals));
    assertEquals([refusals.ended, refusals.latest.length], reason === "" ? [0, 0] : [1, 1]);
    assertEquals(lines.length, reason === "" ? 0 : 1);
    forget();
    assertEquals([...connections.peers()], []);
    return reason;
  };
  assertEquals(ended(new PeerTrustPolicy(cas, NOTHING, undefined), undefined), "");
  assertEquals(
    ended(new PeerTrustPolicy([parseCertificate(other.pem)], NOTHING, undefined), undefined),
    'its certificate "CN=ann,O=test" does not lead to the CA in "tlsCaFile" any more',
  );
  assertEquals(
    ended(new PeerTrustPolicy(cas, new Revocation([], [ann.serial]), undefined), undefined),
    `its certificate "CN=ann,O=test" is revoked by "tlsRevoked" (serial ${ann.serial})`,
  );
  const by = (given: AuthorizationRules, before: Grant | undefined) =>
    ended(new PeerTrustPolicy(cas, NOTHING, given), before);
  assertEquals(
    by(rules({ cn: "bob", role: "client" }), submit),
    'no rule of "authorization" fits its certificate "CN=ann,O=test"',
  );
  const less = '"authorization" now grants its certificate fewer rights than when it connected';
  assertEquals(by(rules({ cn: "ann", role: "client", access: "observe" }), submit), less);
  assertEquals(by(rules({ cn: "ann", role: "worker" }), submit), less);
  assertEquals(by(rules({ cn: "ann", role: "client" }), submit), "");
  assertEquals(by(rules({ cn: "ann", role: "client", access: "administer" }), submit), "");
  // A connection that was admitted with full rights does not keep them once there are rules.
  const again = 'it connected before "authorization" was configured, and must reconnect';
  assertEquals(by(rules({ cn: "ann", role: "client" }), undefined), again);
});
