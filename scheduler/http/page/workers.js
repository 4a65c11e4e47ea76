/** The view Workers: the workers of the cluster, and those that have left. */

import { changed, href } from "./route.js";
import { sinceStart } from "./scheduler_start.js";
import { bytes, compareNames, createElement, dateTime, number, seconds } from "./tools.js";
import { link, note, pageOf, pager, stateMark, table } from "./widgets.js";

/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").ShownWorker} ShownWorker */

/**
 * A column: heading, name in the URL, the value by which it sorts, and its content.
 *
 * @typedef {readonly [
 *   string, string, (worker: ShownWorker) => string | number,
 *   (worker: ShownWorker) => import("./tools.js").Child
 * ]} Column
 */

/** @type {readonly Column[]} */
const COLUMNS = [
  ["Name", "name", (w) => w.name, (w) => link(href("tasks", "", { worker: w.address }), w.name)],
  ["Status", "status", statusOf, statusCell],
  ["Threads", "threads", (w) => w.threads, (w) => number(w.threads)],
  ["Tasks", "tasks", (w) => w.processing, taskCounts],
  ["Work assigned", "work", (w) => w.occupancy, (w) => seconds(w.occupancy)],
  ["CPU", "cpu", (w) => w.cpu, (w) => `${number(w.cpu)} %`],
  ["Memory", "memory", memoryOf, (w) => `${bytes(memoryOf(w))}${w.limit ? ` of ${bytes(w.limit)}` : ""}`],
  ["Results", "results", (w) => w.results, (w) => number(w.results)],
  ["On disk", "disk", (w) => w.spilled, (w) => bytes(w.spilled)],
  ["Data fetched", "fetched", (w) => w.fetched, (w) => bytes(w.fetched)],
  ["Tasks handed over", "returned", (w) => w.returned, (w) => number(w.returned)],
  ["Last seen", "seen", (w) => w.silence, (w) => `${seconds(w.silence)} ago`],
  ["Address", "address", (w) => w.address, (w) => w.address],
];

/**
 * Shown if some worker has joined by token. Ids begin with the digits of their token, so they sort by it.
 *
 * @type {Column}
 */
const JOINED_COLUMN = ["Id and token", "id", (w) => w.joined?.id ?? "", joinedCell];

/** @type {import("./router.js").View} */
export const workersView = {
  render(route, _, present) {
    if (present === undefined) return [];
    const { workerCount, departed } = present;
    const { text = "", sort = "name", order = "ascending" } = route.query;
    /** @type {(worker: Pick<ShownWorker, "name" | "address"> & Partial<ShownWorker>) => boolean} */
    const matches = ({ name, address, joined }) =>
      [name, address, joined?.id, joined?.token].join(" ").toLowerCase().includes(text.toLowerCase());
    const all = rowsOf(present.workers);
    const columns = all.some(({ joined }) => joined) ? COLUMNS.toSpliced(2, 0, JOINED_COLUMN) : COLUMNS;
    const valueOf = columns.find(([, name]) => name === sort)?.[2] ?? (() => 0);
    const found = all.filter(matches).sort((a, b) => compare(valueOf(a), valueOf(b)));
    if (order === "descending") found.reverse();
    const heads = columns.map(([head, name]) => {
      const isDescending = name === sort ? order !== "descending" : name !== "name";
      const next = changed(route, { sort: name, order: isDescending ? "descending" : "" });
      const current = name !== sort ? "none" : order === "descending" ? order : "ascending";
      return createElement("th", { scope: "col", "aria-sort": current }, link(next, head));
    });
    const among = workerCount > all.length
      ? ` among the first ${number(all.length)} of ${number(workerCount)}`
      : "";
    const left = departed.filter(matches).map(({ name, time, hasDied, reason, address }) => {
      const log = link(href("log", "", { source: `worker ${address}` }), name);
      return [log, dateTime(time), [stateMark(hasDied ? "died" : "left"), `: ${reason}`], address];
    });
    return [
      workerCount === 0 ? note(noWorkersText(present)) : pager(route, found.length, "worker", among),
      table(
        "List of workers",
        heads,
        pageOf(route, found).map((one) => columns.map(([, , , cell]) => cell(one))),
      ),
      workerCount > 0 && departed.length === 0 && note(`No worker has left ${sinceStart()}`),
      left.length > 0 && createElement("h3", {}, `The last workers that left ${sinceStart()}`),
      table("List of workers that left", ["Name", "Time", "Reason", "Address"], left),
    ];
  },
};

/**
 * Turns columns into rows.
 *
 * @template {{ name: string }} Row
 * @param {import("../../../protocol/messages/monitoring/dashboard_data.ts").Columns<Row>} columns
 * @returns {Row[]}
 */
export function rowsOf(columns) {
  const entries = Object.entries(columns);
  return columns.name.map((
    _,
    i,
  ) => /** @type {Row} */ (Object.fromEntries(entries.map(([name, values]) => [name, values[i]]))));
}

/** @param {import("../../../protocol/messages/monitoring/dashboard_data.ts").Present} present */
export function noWorkersText({ departed }) {
  return departed.length === 0 ? `No worker has connected ${sinceStart()}` : "No workers are left";
}

/**
 * Describes the tasks that are assigned to a worker.
 *
 * @param {ShownWorker} worker
 */
export function taskCounts({ processing, running }) {
  const next = processing - running;
  return `${number(running)} running${next > 0 ? `, ${number(next)} next in line` : ""}`;
}

/** @param {ShownWorker} worker */
function statusOf({ status, isRelayed }) {
  return isRelayed ? `${status}, relayed` : status;
}

/** @param {ShownWorker} worker */
function statusCell(worker) {
  return createElement("span", { class: worker.status === "silent" ? "bad" : undefined }, statusOf(worker));
}

/** @param {ShownWorker} worker */
function joinedCell({ joined }) {
  return joined && createElement("small", {}, joined.id, createElement("br"), joined.token);
}

/** @param {ShownWorker} worker */
function memoryOf({ managed, unmanaged, recent }) {
  return managed + unmanaged + recent;
}

/**
 * @param {string | number} a
 * @param {string | number} b
 */
function compare(a, b) {
  return typeof a === "number" && typeof b === "number" ? a - b : compareNames(String(a), String(b));
}
