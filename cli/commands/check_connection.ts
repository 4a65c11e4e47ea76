/** The `client.ts check ADDRESS` command: explains why a connection works or fails. */

import { addressHostPort, parseAddress } from "../../comm/core/address.ts";
import type { Comm } from "../../comm/core/comm.ts";
import { connect, type ConnectOptions } from "../../comm/core/connect.ts";
import { messageOf, TimeoutError } from "../../internal/errors.ts";
import { printable } from "../../internal/escape_for_display.ts";
import { systemFaultOf } from "../../internal/system_errors.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { dialTcp } from "../../comm/transport/tcp.ts";
import { Deadline, orAborted } from "../../internal/async/deadline.ts";
import { type Grant, grantText } from "../../protocol/messages/types/access_grant.ts";
import { isRecord } from "../../protocol/messages/types/field_validators.ts";
import { untyped } from "../../protocol/messages/types/operation_table.ts";
import { ownFaults, type TlsContext } from "../../security/live/tls_context.ts";
import type { Refused } from "../../security/peer_trust_policy.ts";
import { diagnose } from "../../security/x509/explain_rejection.ts";
import { findPath } from "../../security/x509/path_validation.ts";
import { probe } from "../../comm/transport/tls/certificate_probe.ts";
import {
  type Certificate,
  certificateName,
  fingerprint256,
  nameText,
} from "../../security/x509/certificate.ts";
import { printText } from "../program/run_as_process.ts";
import { type CommandTarget, parseCommand, type Subcommand } from "./subcommand.ts";

const DAY_MS = 86_400_000;
/**
 * Maximum number of connection attempts. If the peer closes the connection at every attempt, it is assumed to
 * refuse our certificate (see `comm/core/retry.ts`).
 */
const TRIES = 3;

type Line = readonly [what: string, text: string];

/** The `check` command. */
export const CHECK: Subcommand = {
  about: "Why a connection works or fails: both certificates, TLS, policy, role",
  run: async (args) => {
    const question = await parseCommand("check", `${CHECK.about}.`, args);
    if (question === undefined) return;
    const { lines, failure } = await checkConnection(question);
    printText(`${lines.map(([what, text]) => `${what.padEnd(20)}${printable(text)}`).join("\n")}\n`);
    if (failure !== undefined) throw new Error(failure);
    printText(`The connection works\n`);
  },
};

/** Result of checking a connection. */
export interface ConnectionReport {
  /** Each step of the check with its result, in order. */
  readonly lines: readonly Line[];
  /** Why the connection fails; undefined if it works. */
  readonly failure: string | undefined;
}

/** Connects as a client would. If that fails, probes the peer to find the reason. */
export async function checkConnection(
  { address, commOptions, timeoutMs }: CommandTarget,
): Promise<ConnectionReport> {
  using deadline = new Deadline(
    { timeout: timeoutMs },
    (ms) => new TimeoutError(`"${address}" did not answer within ${ms / 1000} s`),
  );
  const signal = deadline.signal ?? AbortSignal.timeout(timeoutMs);
  const lines: Line[] = [];
  const { scheme } = parseAddress(address);
  const context = scheme === "tls" ? commOptions.context : undefined;
  if (context !== undefined) describeOwn(context, lines);
  try {
    // Keep 30 % of the timeout for diagnosing a failure.
    const options = { ...commOptions, timeout: timeoutMs * 0.7, tries: TRIES, signal };
    await using comm = await connect(address, options);
    lines.push(["network", `${address} accepts connections`]);
    if (context !== undefined) {
      describeChain([...context.connections.chains()][0] ?? [], context.trust.cas, lines);
    }
    describeTls(comm, lines);
    const { type, text } = await roleOf(comm, signal);
    lines.push(["peer", text]);
    return { lines, failure: type === "Scheduler" ? await clientRefusal(comm, options) : undefined };
  } catch (error) {
    return { lines, failure: await whyFailed(address, context, error, signal, lines) };
  }
}

/**
 * Tries to register as a client. Returns why the client and the scheduler refuse each other, or undefined if
 * the registration succeeds.
 */
async function clientRefusal(comm: Comm, options: ConnectOptions): Promise<string | undefined> {
  const { signal } = options;
  try {
    await using own = await connect(comm.peerAddress, { ...options, expect: "scheduler" });
    const client = `Client-check-${crypto.randomUUID()}`;
    await own.write({ op: "register-client", client, versions: {}, reply: false });
    const answer: unknown = await orAborted(own.read(), signal);
    const start: unknown = Array.isArray(answer) ? answer[0] : undefined;
    const error = isRecord(start) ? start["error"] : undefined;
    await own.write([{ op: "close-client" }]);
    return typeof error === "string" && error !== "" ? `A client would be refused: ${error}` : undefined;
  } catch (error) {
    return `A client could not register: ${messageOf(error)}`;
  }
}

/** Finds the most specific reason why connecting failed with `error`. */
async function whyFailed(
  address: string,
  context: TlsContext | undefined,
  error: unknown,
  signal: AbortSignal,
  lines: Line[],
): Promise<string> {
  if (lines.some(([what]) => what === "network")) return messageOf(error);
  try {
    await reach(address, signal);
  } catch (unreachable) {
    return messageOf(unreachable);
  }
  lines.push(["network", `${address} accepts connections`]);
  if (context === undefined) return messageOf(error);
  const { host, port } = addressHostPort(address);
  const { chain, failure } = await probe(host, port, context, signal);
  if (failure !== undefined && chain.length === 0) {
    lines.push(["peer's certificate", `none: the TLS handshake failed (${failure})`]);
  }
  describeChain(chain, context.trust.cas, lines);
  const why = diagnose(chain, context.trust.cas, new Date(), "server");
  if (why !== undefined) return `This client refuses "${address}": its ${why}`;
  const own = faultsOf(context);
  return own.length === 0
    ? messageOf(error)
    : `${messageOf(error)}. Check this client's own certificate first: ${own.join("; ")}`;
}

/** Opens a bare TCP connection, to see whether anything listens at `address`. */
async function reach(address: string, signal: AbortSignal): Promise<void> {
  const { host, port } = addressHostPort(address);
  try {
    (await dialTcp({ hostname: host, port, signal })).abort();
  } catch (cause) {
    // A permission error is rethrown, because its message already says which flag to add.
    if (systemFaultOf(cause) === "unpermitted") throw cause;
    throw new Error(
      `Nothing accepts connections at "${address}": ${messageOf(cause)}; ` +
        `check that the role is running, its host and port, and any firewalls`,
      { cause },
    );
  }
}

function describeOwn(context: TlsContext, lines: Line[]): void {
  const { certificate, trust } = context;
  lines.push(["own certificate", certificateText(certificate)]);
  for (const why of faultsOf(context)) lines.push(["will be refused", why]);
  const rights = trust.rightsOf(certificate);
  if (rights !== undefined) lines.push(["own role", grantLine(rights, trust.hasRules)]);
  for (const ca of trust.cas) lines.push(["trusted CA", certificateText(ca)]);
}

/** Returns the reasons why peers with the same security settings would refuse this client's certificate. */
function faultsOf({ chain, role, trust }: TlsContext): readonly string[] {
  const verdict = trust.keep(chain);
  const faults = ownFaults(chain, role, trust.anchors(), new Date());
  return "kind" in verdict && verdict.kind !== "handshake" ? [...faults, verdict.reason] : faults;
}

function grantLine(rights: Grant | Refused, hasRules: boolean): string {
  if ("kind" in rights) return `none: ${rights.reason}`;
  return `by ${hasRules ? '"authorization"' : "its certificate"} ${grantText(rights)}`;
}

/** Describes the peer's certificate chain. Issuers are found by signature, because CAs can share a name. */
function describeChain(chain: readonly Certificate[], cas: readonly Certificate[], lines: Line[]): void {
  const [leaf, ...rest] = findPath(chain, cas) ?? chain;
  if (leaf !== undefined) lines.push(["peer's certificate", certificateText(leaf)]);
  for (const issuer of rest) lines.push(["signed by", certificateText(issuer)]);
}

function describeTls({ tls }: Comm, lines: Line[]): void {
  lines.push([
    "TLS",
    tls === undefined ? "no: plain text, anybody on the way can read it" : `${tls.protocol}, ${tls.cipher}`,
  ]);
  const { grant, joined } = tls?.peer ?? {};
  if (grant === undefined) return;
  lines.push([
    "peer's role",
    joined ? `${grantText(grant)} that joined by ${joined.token}` : grantLine(grant, true),
  ]);
}

async function roleOf(comm: Comm, signal: AbortSignal): Promise<{ type: unknown; text: string }> {
  const identity: unknown = await call(comm, untyped("identity"), {}, signal);
  if (!isRecord(identity)) {
    return { type: undefined, text: "speaks Dask's protocol, but does not identify itself" };
  }
  const { type, id, n_workers: workers } = identity;
  const more = typeof workers === "number" ? `, ${workers} ${workers === 1 ? "worker" : "workers"}` : "";
  return { type, text: `${String(type)} ${String(id)}${more}` };
}

/** Formats a certificate as one line. */
function certificateText(certificate: Certificate, now: number = Date.now()): string {
  const { issuer, version, validFrom, validTo, extensions, raw } = certificate;
  const days = Math.floor((validTo.getTime() - now) / DAY_MS);
  const validity = validFrom.getTime() > now
    ? `NOT VALID before ${validFrom.toISOString()}`
    : days < 0
    ? `EXPIRED on ${validTo.toISOString()}`
    : `${days} days left`;
  const names = [
    ...extensions.dnsNames.map((name) => `DNS:${name}`),
    ...extensions.uris.map((uri) => `URI:${uri}`),
  ];
  return [
    certificateName(certificate),
    `signed by ${nameText(issuer)}`,
    ...names.length > 0 ? [names.join(" ")] : [],
    `X.509 v${version}${version === 3 ? "" : ", which is refused"}`,
    validity,
    `SHA-256 ${fingerprint256(raw).slice(0, 23)}…`,
  ].join("; ");
}
