/** Renders the HTML of a performance report: one file that needs neither a network nor scripts. */

import { Markup, printableMarkup as markup } from "../../internal/html_template_tags.ts";
import { sum } from "../../internal/sum.ts";
import { bytesText } from "../../internal/units.ts";
import { keySplit } from "../../protocol/messages/types/key_split.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import type { SchedulerInfo, TaskRun } from "../cluster_queries.ts";
import * as charts from "./charts.ts";
import { formatSeconds, highest, type Series } from "./charts.ts";

/** Maximum number of rows in a table. */
const ROWS_MAX = 1000;
/** Number of runs in the tables of longest runs and of failed runs. */
const LISTED = 20;
/** Number of task prefixes in the task stream's legend; the others appear only in the table. */
const NAMED = 12;

/** The data that a report is rendered from. */
export interface ReportData extends charts.Period {
  /** The scheduler and its workers at the end of the period. */
  readonly cluster: SchedulerInfo;
  /** The task runs in the period. */
  readonly runs: readonly TaskRun[];
  /** Memory of all workers over time, by measure. */
  readonly memory: Readonly<Record<string, Series>>;
  /** Process memory of each worker over time, by address. */
  readonly ofWorkers: ReadonlyMap<string, Series>;
}

/** Totals over the runs of one task prefix. */
interface Total {
  readonly prefix: string;
  readonly runs: number;
  readonly failed: number;
  /** Total compute time. This and the next two fields are in seconds. */
  readonly compute: number;
  readonly longest: number;
  readonly transfer: number;
  /** Total size of the results in bytes. */
  readonly nbytes: number;
}

/** Returns the report's HTML. */
export function reportPage(data: ReportData): string {
  const totals = totalsOf(data.runs);
  return markup`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta http-equiv="content-security-policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>Dask performance report</title>
<style>${new Markup(STYLE)}</style>
<h1>Performance report</h1>
${summary(data, totals)}
<h2>Task stream</h2>
${data.runs.length === 0 ? markup`<p>No task ended in this time.</p>` : taskStream(data, totals)}
<h2>Tasks by prefix</h2>
${prefixTable(totals)}
<h2>Memory</h2>
${charts.memoryChart(data.memory, data)}
<h2>Workers</h2>
${workerTable(data)}
${longestTable(data.runs)}
${failedTable(data.runs)}
</html>
`.text;
}

function summary({ cluster, runs, start, stop }: ReportData, totals: readonly Total[]): Markup {
  const seconds = (stop - start) / 1000;
  const compute = sum(totals, (total) => total.compute);
  const { totalThreads: threads, nWorkers: workers } = cluster;
  const share = threads * seconds === 0 ? 0 : Math.min(compute / threads / seconds, 1);
  const rows = {
    "From": new Date(start).toISOString(),
    "Duration": formatSeconds(seconds),
    "Scheduler": cluster.address,
    "Workers": `${workers}, with ${threads} threads`,
    "Tasks": `${runs.length} ran, ${sum(totals, ({ failed }) => failed)} of them failed`,
    "Compute time": `${formatSeconds(compute)}, ${Math.round(share * 100)} % of the threads' capacity`,
    "Transfer time": formatSeconds(sum(totals, ({ transfer }) => transfer)),
  };
  return markup`<dl>${Object.entries(rows).map(([name, value]) => markup`<dt>${name}<dd>${value}\n`)}</dl>`;
}

function taskStream({ cluster, runs, start, stop }: ReportData, totals: readonly Total[]): Markup {
  const styles = charts.stylesOf(totals.map(({ prefix }) => prefix));
  const names = new Map(
    Object.entries(cluster.workers).map(([address, { name }]) => [address, String(name)]),
  );
  const legend = totals.slice(0, NAMED).map(({ prefix }) => {
    return markup`<span class="${styles.get(prefix) ?? ""}">${prefix}</span> `;
  });
  return markup`${charts.taskChart(runs, { start, stop }, styles, names)}
<p class="legend">${legend}<span class="transfer">transfer</span> <span class="disk-read">disk</span>
<span class="error">failed</span></p>`;
}

/** Returns the totals by task prefix, sorted by compute time, largest first. */
export function totalsOf(runs: readonly TaskRun[]): Total[] {
  const byPrefix = Map.groupBy(runs, ({ key }) => keySplit(keyText(key)));
  return Array.from(byPrefix, ([prefix, own]) => ({
    prefix,
    runs: own.length,
    failed: own.filter(({ status }) => status === "error").length,
    compute: sum(own, (run) => secondsIn(run, "compute")),
    longest: own.reduce((most, run) => Math.max(most, secondsIn(run, "compute")), 0),
    transfer: sum(own, (run) => secondsIn(run, "transfer")),
    nbytes: sum(own, ({ nbytes = 0 }) => nbytes),
  })).sort((a, b) => b.compute - a.compute);
}

function secondsIn({ startstops }: TaskRun, action: string): number {
  return sum(startstops, (step) => step.action === action ? step.seconds : 0);
}

function prefixTable(totals: readonly Total[]): Markup {
  return table(
    ["prefix", "runs", "failed", "compute", "mean", "longest", "transfer", "results"],
    totals.map((total) => [
      total.prefix,
      total.runs,
      total.failed,
      formatSeconds(total.compute),
      formatSeconds(total.compute / total.runs),
      formatSeconds(total.longest),
      formatSeconds(total.transfer),
      bytesText(total.nbytes),
    ]),
  );
}

function workerTable({ cluster, ofWorkers, start, stop }: ReportData): Markup {
  const most = ofWorkers.values().reduce((top, series) => Math.max(top, highest(series)), 1);
  return table(
    ["name", "address", "threads", "memory", "at most", "limit", "results", "on disk", "over time"],
    Object.entries(cluster.workers).map(([address, { name, nthreads, memoryLimit, metrics }]) => {
      const series = ofWorkers.get(address) ?? [];
      return [
        String(name),
        address,
        nthreads,
        bytesText(metrics?.memory),
        series.length === 0 ? "-" : bytesText(highest(series)),
        memoryLimit === null ? "none" : bytesText(memoryLimit),
        bytesText(metrics?.managedBytes),
        bytesText(metrics?.spilledBytes?.disk),
        charts.sparkline(series, { start, stop }, most),
      ];
    }),
  );
}

function longestTable(runs: readonly TaskRun[]): Markup {
  if (runs.length === 0) return markup``;
  const timed = runs.map((run) => ({ run, seconds: secondsIn(run, "compute") }));
  const longest = timed.sort((a, b) => b.seconds - a.seconds).slice(0, LISTED);
  const rows = longest.map(({ run, seconds }) => [run.key, formatSeconds(seconds), run.worker]);
  return markup`<h2>Longest runs</h2>\n${table(["task", "compute", "worker"], rows)}`;
}

function failedTable(runs: readonly TaskRun[]): Markup {
  const failed = runs.filter(({ status }) => status === "error");
  if (failed.length === 0) return markup``;
  const rows = failed.slice(0, LISTED).map((
    { key, exceptionText = "", worker },
  ) => [key, exceptionText, worker]);
  const all = table(["task", "error", "worker"], rows, failed.length);
  return markup`<h2>Failed runs</h2>\n${all}`;
}

type Cell = string | number | Markup;

/** Renders a table. `count` is the total number of rows, if `rows` has only some of them. */
function table(titles: readonly string[], rows: readonly (readonly Cell[])[], count = rows.length): Markup {
  const shown = rows.slice(0, ROWS_MAX);
  const head = titles.map((title) => markup`<th>${title}`);
  const body = shown.map((row) => markup`<tr>${row.map((cell) => markup`<td>${cell}`)}\n`);
  const left = count - shown.length;
  return markup`<div class="wide"><table><thead><tr>${head}</thead><tbody>
${body}</tbody></table></div>${left > 0 ? markup`<p>… and ${left} more.</p>` : ""}`;
}

/** The report's CSS. */
const STYLE = `
:root { color-scheme: light dark; font: 15px/1.45 system-ui, sans-serif; --line: light-dark(#ddd, #444) }
body { margin: 2rem auto; padding: 0 1rem; max-width: 80rem }
h1, h2 { font-weight: 600; line-height: 1.2 } h2 { margin-top: 2.5rem }
dl { display: grid; grid-template-columns: max-content 1fr; gap: .2rem 1.5rem } dt { opacity: .7 } dd { margin: 0 }
svg { width: 100%; border: 1px solid var(--line); display: block } svg.spark { width: 10rem; border: 0 }
rect { fill: var(--c) }
polyline { fill: none; stroke: var(--c); stroke-width: 1.5; vector-effect: non-scaling-stroke }
.wide { overflow-x: auto } table { border-collapse: collapse; font-variant-numeric: tabular-nums }
th, td { text-align: left; padding: .25rem 1rem .25rem 0; border-bottom: 1px solid var(--line); white-space: nowrap }
th { opacity: .7; font-weight: 500 }
.legend span { margin-right: 1.2em; display: inline-block }
.legend span::before { content: ""; display: inline-block; width: .8em; height: .8em; margin-right: .4em;
  background: var(--c) }
.p0 { --c: #4477aa } .p1 { --c: #66ccee } .p2 { --c: #228833 } .p3 { --c: #ccbb44 } .p4 { --c: #aa3377 }
.p5 { --c: #77aadd } .p6 { --c: #44bb99 } .p7 { --c: #aaaa00 } .p8 { --c: #99ddff } .p9 { --c: #bbcc33 }
.p10 { --c: #8877bb } .p11 { --c: #999933 }
.transfer { --c: #ee6677 } .disk-read, .disk-write { --c: #ee8866 } .deserialize { --c: #bbbbbb }
.error { --c: light-dark(#000, #fff) }
.process { --c: #4477aa } .managed { --c: #228833 } .spilled { --c: #ee8866 }
`;
