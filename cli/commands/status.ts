/** The `client.ts status ADDRESS` command: summarizes a cluster on one screen. */

import { printable } from "../../internal/escape_for_display.ts";
import { bytesText, durationText } from "../../internal/units.ts";
import type { ConnectionInfo } from "../../protocol/messages/monitoring/cluster_info.ts";
import { isRelayed } from "../../protocol/messages/types/address.ts";
import type { TlsInfo } from "../../security/tls_session_info.ts";
import { type ClusterStatus, requestStatus } from "./cluster_status.ts";
import { durationMs, type Flags, UsageError } from "../flags/flags.ts";
import { asciiJson } from "../program/json.ts";
import { jobTable } from "./job_text.ts";
import { parseClusterOrDump } from "./cluster_or_dump_args.ts";
import { printText } from "../program/run_as_process.ts";
import { type CommandTarget, searchOf, type Subcommand } from "./subcommand.ts";
import { table } from "../program/table.ts";
import { watch, WATCH_FLAGS } from "./periodic_redraw.ts";

/** Maximum number of rows in each table, so that the output fits on a screen. */
const LISTED = 30;

/** Task states in lifecycle order. */
const STATES = ["released", "waiting", "no-worker", "queued", "processing", "memory", "erred"] as const;

/** The `status` command. */
export const STATUS: Subcommand = {
  about: "Workers, jobs, tasks by state, memory and connections of a cluster",
  run: async (args) => {
    const look = await parseClusterOrDump("status", `${STATUS.about}.`, args, { flags: FLAGS });
    if (look === undefined) return;
    const { on, text } = look.flags;
    const toText = on["json"] === true ? asciiJson : statusText;
    const isWatching = on["watch"] === true || text["interval"] !== undefined;
    if (look.dump !== undefined) {
      if (isWatching) {
        throw new UsageError(
          "--watch and --interval can't be combined with --from, because a dump file does not change",
        );
      }
      return printText(toText(look.dump.status));
    }
    if (!isWatching) return printText(toText(await fetchStatus(look)));
    if (on["json"] === true) throw new UsageError("--watch can't be combined with --json");
    return watch(look, durationMs("interval", text["interval"] ?? "2s"), async (comm, signal) => {
      return statusText(await requestStatus(comm, look.address, signal));
    });
  },
};

const FLAGS: Flags = {
  json: { type: "boolean", help: "Print the full status as JSON" },
  ...WATCH_FLAGS,
};

type SchedulerInfo = ClusterStatus["identity"];
type WorkerInfo = SchedulerInfo["workers"][string];

/** Connects to the scheduler and requests the cluster's status. */
export async function fetchStatus(question: CommandTarget): Promise<ClusterStatus> {
  using search = searchOf(question);
  await using comm = await search.reach();
  return await requestStatus(comm, question.address, search.signal);
}

/** Returns the text that `status` prints. */
export function statusText(status: ClusterStatus): string {
  const { identity, tasks, jobs, connections, tls, now } = status;
  const sections = [
    head(identity, tls, now),
    section("Workers", workerTable(identity, now)),
    ...heldThreads(identity),
    ...waiting(identity),
    ...jobs === undefined ? [] : [section("Jobs", jobTable(jobs, now))],
    ...tasks === undefined ? [] : [section("Tasks", taskTable(tasks))],
    ...connections === undefined
      ? []
      : [section("Connections of the scheduler", connectionTable(connections, identity))],
  ];
  return `${sections.join("\n\n")}\n`;
}

function section(title: string, content: string): string {
  return `${title}\n\n${content}`;
}

function head(identity: SchedulerInfo, tls: TlsInfo | undefined, now: number): string {
  const { address, id, nWorkers: workers, totalThreads: threads, started } = identity;
  const security = tls === undefined
    ? "plain text, no certificates"
    : `${tls.protocol}, ${tls.cipher}; ${tls.peer.name}, signed by ${tls.peer.issuer}`;
  return [
    `Scheduler  ${address}, ${id}, up ${durationText(now - started)}`,
    `Workers    ${workers}, with ${threads} ${threads === 1 ? "thread" : "threads"}`,
    `Security   ${security}`,
    ...identity.security === undefined ? [] : [`Expiry     ${expiries(identity.security, now)}`],
  ].map(printable).join("\n");
}

/** Says when the certificates of the scheduler and its CAs expire. */
function expiries({ certificate, ca }: NonNullable<SchedulerInfo["security"]>, now: number): string {
  const text = ({ validTo }: typeof certificate) => expiryText(Date.parse(validTo) / 1000, now);
  return [`scheduler ${text(certificate)}`, ...ca.map((one) => `CA ${text(one)}`)].join(", ");
}

function expiryText(time: number | undefined, now: number): string {
  if (time === undefined) return "-";
  return time < now ? "expired" : `in ${durationText(time - now)}`;
}

function workerTable({ workers }: SchedulerInfo, now: number): string {
  const all = Object.entries(workers);
  const hasExpiry = all.some(([, worker]) => worker.certificateExpiry !== undefined);
  const isExpired = ({ certificateExpiry = Infinity }: WorkerInfo) => Number(certificateExpiry < now);
  all.sort(([, a], [, b]) => isExpired(b) - isExpired(a)); // so that a shortened table shows them
  const rows = all.slice(0, LISTED).map(([address, worker]) => [
    String(worker.name),
    address,
    `${worker.status ?? "?"}${isRelayed(address) ? ", relayed" : ""}`,
    worker.nthreads,
    ...loadCells(worker),
    `${durationText(Math.max(0, now - worker.lastSeen))} ago`,
    ...hasExpiry ? [expiryText(worker.certificateExpiry, now)] : [],
  ]);
  const title = [
    "name",
    "address",
    "status",
    "threads",
    "tasks",
    "results",
    "on disk",
    "memory",
    "limit",
    "cpu",
    "seen",
    ...hasExpiry ? ["expiry"] : [],
  ];
  return listed(title, rows, all.length, "workers");
}

/**
 * Returns the section on threads held by cancelled or timed-out tasks that keep running, if there are any.
 */
function heldThreads({ workers }: SchedulerInfo): string[] {
  const rows = Object.values(workers).flatMap(({ name, metrics }) =>
    Object.entries(metrics?.heldThreads ?? {}).map(([key, seconds]) => [
      String(name),
      `held by a task that should have stopped, ${key}`,
      `for ${durationText(Number(seconds))}`,
    ])
  );
  if (rows.length === 0) return [];
  const title = ["worker", "thread", ""];
  return [
    section("Threads that take no tasks", listed(title, rows.slice(0, LISTED), rows.length, "threads")),
  ];
}

/** Returns the section on tasks and graphs that no worker can run, if there are any. */
function waiting({ waiting: groups = [] }: SchedulerInfo): string[] {
  if (groups.length === 0) return [];
  const rows = groups.slice(0, LISTED).map(({ reason, tasks, graphs }) => [tasks, graphs, reason]);
  return [
    section("Waiting for a worker", listed(["tasks", "graphs", "because"], rows, groups.length, "reasons")),
  ];
}

/**
 * Returns a worker's table cells: task counts, bytes of results in memory and on disk, process memory, memory
 * limit, and CPU load.
 */
function loadCells({ metrics, memoryLimit: limit }: WorkerInfo): (string | number)[] {
  const failed = metrics?.failedRuns ?? 0;
  const counts = { ...metrics?.taskCounts, [failed === 1 ? "failed run" : "failed runs"]: failed };
  const tasks = Object.entries(counts).filter(([, count]) => count > 0)
    .map(([state, count]) => `${count} ${state}`).join(", ");
  return [
    tasks === "" ? "-" : tasks,
    bytesText(metrics?.managedBytes),
    bytesText(metrics?.spilledBytes.disk),
    bytesText(metrics?.memory),
    bytesText(limit ?? undefined),
    metrics?.cpu === undefined ? "-" : `${Math.round(metrics.cpu)} %`,
  ];
}

function taskTable(tasks: NonNullable<ClusterStatus["tasks"]>): string {
  const used = STATES.filter((state) => Object.values(tasks).some((counts) => (counts[state] ?? 0) > 0));
  const rows = Object.entries(tasks)
    .map(([name, counts]): [string, ...number[]] => [name, ...used.map((state) => counts[state] ?? 0)])
    .sort((a, b) => a[0] < b[0] ? -1 : 1);
  if (rows.length === 0) return "none";
  const total = used.map((_, i) => rows.reduce((sum, row) => sum + Number(row[i + 1]), 0));
  const shown = listed(["prefix", ...used], rows.slice(0, LISTED), rows.length, "prefixes");
  return `${shown}\n\n${total.map((count, i) => `${count} ${used[i]}`).join(", ")}`;
}

function connectionTable(connections: readonly ConnectionInfo[], { workers }: SchedulerInfo): string {
  const rows = connections.slice(0, LISTED).map(({ peer, dialled, tls }) => [
    dialled ? "to" : "from",
    workers[peer] === undefined ? peer : `${peer} (${workers[peer].name})`,
    tls?.protocol ?? "plain text",
    tls?.cipher ?? "",
    tls === undefined ? "" : `${tls.peer.name}, signed by ${tls.peer.issuer}`,
  ]);
  return listed(["", "peer", "TLS", "cipher", "certificate"], rows, connections.length, "connections");
}

function listed(
  title: readonly string[],
  rows: readonly (readonly (string | number)[])[],
  count: number,
  what: string,
): string {
  if (count === 0) return "none";
  const rest = count > rows.length ? `\n… and ${count - rows.length} more ${what}` : "";
  return table(title, rows) + rest;
}
