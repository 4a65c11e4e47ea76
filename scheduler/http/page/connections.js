/** The view Connections: the certificates of the connected peers, and the peers that were refused. */

import { required } from "./requests.js";
import { target } from "./route.js";
import { sinceStart } from "./scheduler_start.js";
import { counted, createElement, dateTime, number, workerLabel } from "./tools.js";
import { note, pageOf, pager, panel, table } from "./widgets.js";
import { rowsOf } from "./workers.js";

/** @typedef {import("../../../protocol/messages/monitoring/cluster_info.ts").SecurityFacts} SecurityFacts */
/** @typedef {import("../../../protocol/messages/monitoring/cluster_info.ts").ConnectionInfo} ConnectionInfo */
/** @typedef {import("../../../protocol/messages/monitoring/cluster_info.ts").RefusedPeer} RefusedPeer */
/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").Present} Present */
/** @typedef {import("./tools.js").Child} Child */
/** @typedef {{ security: SecurityFacts | null, links: ConnectionInfo[] }} Connections */
/**
 * @template Value
 * @typedef {import("./requests.js").Reply<Value>} Reply
 */

const DAY_SECONDS = 86_400;

const NO_TLS =
  "TLS is off: connections are unencrypted, and anyone who can reach the port can use the cluster";

/** @type {Readonly<Record<keyof SecurityFacts["refused"], string>>} */
const REFUSAL_KINDS = {
  handshake: "in the TLS handshake",
  revoked: "with a revoked certificate",
  unauthorized: "with an unauthorized certificate",
  operation: "for a request beyond their rights",
  ended: "no longer trusted",
  kept_out: "by rate limits",
};

/** @type {import("./router.js").View<[Reply<Connections>, Reply<RefusedPeer[]>]>} */
export const connectionsView = {
  requests: () => [target("links"), target("refusals")],
  render(route, [reply, refusals], present) {
    const { security, links } = required(reply);
    if (security === null) {
      const peers = table("List of peers", ["Peer"], pageOf(route, links).map(({ peer }) => [peer]));
      return [panel("Connections", note(NO_TLS), pager(route, links.length, "connection"), peers)];
    }
    const counts = Object.entries(REFUSAL_KINDS).flatMap(([kind, text]) => {
      const count = security.refused[/** @type {keyof typeof REFUSAL_KINDS} */ (kind)];
      return count > 0 ? `${number(count)} ${text}` : [];
    });
    const { value: latest = [], refusal } = refusals;
    const rows = pageOf(route, latest).map(({ time, address, reason }) => [dateTime(time), address, reason]);
    return [
      panel("Certificates", certificateTable(security, links)),
      present && joinedPanel(present, links),
      panel(
        "Refused peers",
        note(`Refused ${sinceStart()}: ${counts.join(", ") || "none"}`),
        counts.length > 0 && refusal !== undefined && note(refusal),
        latest.length > 0 && pager(route, latest.length, "recent refusal", ", newest first"),
        table("List of refusals", ["Time", "Address", "Reason"], rows),
      ),
    ];
  },
};

/**
 * @param {SecurityFacts} security
 * @param {readonly ConnectionInfo[]} links
 */
function certificateTable({ certificate, ca, issuers, peers }, links) {
  const byCertificate = Map.groupBy(links, ({ tls }) => tls?.peer.fingerprint256 ?? "");
  /** @type {(facts: SecurityFacts["certificate"], whose: string) => Child[]} */
  const row = ({ name, fingerprint256, days_left: days, valid_to: expiry }, whose) => {
    const own = byCertificate.get(fingerprint256) ?? [];
    const grant = own[0]?.tls?.peer.grant;
    return [
      name,
      grant === undefined ? whose : grant.role === "client" ? `client (${grant.access})` : grant.role,
      own.length > 0 && number(own.length),
      createElement("span", { class: days < 14 ? "bad" : days < 60 ? "soon" : undefined }, number(days)),
      expiry,
    ];
  };
  return table(
    "List of certificates",
    ["Certificate", "Role", "Connections", "Days left", "Expires"],
    [
      row(certificate, "this scheduler"),
      ...ca.map((facts) => row(facts, "trusted authority")),
      ...issuers ? [row(issuers.worker, "issuer of workers"), row(issuers.token, "issuer of tokens")] : [],
      ...peers.map((facts) => row(facts, "peer")),
    ],
  );
}

/**
 * Lists the certificates of joined workers. A connection keeps showing the one with which it began, so the
 * expiry is the one that the worker reports.
 *
 * @param {Present} present
 * @param {readonly ConnectionInfo[]} links
 */
function joinedPanel({ time, workers, workerCount }, links) {
  const byId = Map.groupBy(links, ({ tls }) => tls?.peer.joined?.id);
  const rows = rowsOf(workers).flatMap(({ name, joined }) => {
    if (joined === null) return [];
    const { id, token, expiry } = joined;
    const days = Math.floor((expiry - time) / DAY_SECONDS);
    return [[
      id,
      workerLabel(name),
      token,
      number(byId.get(id)?.length ?? 0),
      createElement("span", { class: days < 0 ? "bad" : undefined }, number(days)),
      new Date(expiry * 1000).toISOString(),
    ]];
  });
  const heads = ["Certificate", "Worker", "Token", "Connections", "Days left", "Expires"];
  return rows.length > 0 && panel(
    "Joined workers",
    note("They renew their certificates themselves"),
    workerCount > workers.name.length && note(`Among the first ${counted(workers.name.length, "worker")}`),
    table("List of joined workers", heads, rows),
  );
}
