/** The view Overview: headline figures, progress, slowest tasks, and memory and tasks per worker. */

import { Columns, Line } from "./charts.js";
import { profileButton } from "./profile.js";
import { doneText, progressBar, setbacks, stepTable } from "./progress.js";
import { href } from "./route.js";
import { sinceStart } from "./scheduler_start.js";
import { addRuns, clearStream, drawStream } from "./task_stream.js";
import {
  bytes,
  clockTime,
  colourOf,
  compareNames,
  counted,
  createElement,
  number,
  patch,
  seconds,
  select,
  setText,
  workerLabel,
} from "./tools.js";
import { jobLink, link, note, stateMark, withCommas } from "./widgets.js";
import { noWorkersText, rowsOf, taskCounts } from "./workers.js";

/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").Moment} Moment */
/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").Present} Present */

/** Total bytes fetched at the previous sample, for computing the rate; NaN before the first sample. */
let fetched = NaN;

/** The samples of the last few seconds. A rate over one second would jump when tasks take about as long. */
let recent = /** @type {Moment[]} */ ([]);
const RATE_SECONDS = 5;

/** @param {Moment} moment */
function finishRate(moment) {
  recent = [...recent.filter(({ time }) => time > moment.time - RATE_SECONDS), moment];
  const span = recent.reduce((sum, { seconds }) => sum + seconds, 0);
  return span > 0 ? recent.reduce((sum, { finished }) => sum + finished, 0) / span : 0;
}

/**
 * The headline figures: title, value, formatter, and the note beside the value.
 *
 * @type {readonly [
 *   string, (moment: Moment) => number, (value: number) => string, (moment: Moment) => string
 * ][]}
 */
const FIGURES = [
  [
    "Time left",
    ({ left }) => left.seconds ?? 0,
    (value) => value === 0 ? "–" : value < 100 ? `${value} s` : seconds(value),
    ({ time, left: { tasks, seconds, isLowerBound } }) => {
      if (seconds === null) return tasks === 0 ? "nothing to do" : "not known yet";
      return `ends ${isLowerBound ? "after" : "about"} ${clockTime(time + seconds)}`;
    },
  ],
  [
    "Tasks finished",
    finishRate,
    (value) => `${number(value)} /s`,
    ({ totals: { workers } }) => `on ${counted(workers, "worker")}`,
  ],
  [
    "CPU",
    ({ totals: { cpu, threads } }) => cpu / Math.max(threads, 1),
    (value) => `${number(value)} %`,
    ({ totals: { threads } }) => `of ${counted(threads, "thread")}`,
  ],
  [
    "Memory",
    ({ totals: { managed, unmanaged, recent } }) => managed + unmanaged + recent,
    bytes,
    ({ totals: { limit, spilled } }) =>
      [limit > 0 && `of ${bytes(limit)}`, spilled > 0 && `${bytes(spilled)} on disk`].filter(Boolean).join(
        ", ",
      ),
  ],
  [
    "Transfers between workers",
    ({ totals, seconds }) => {
      const more = totals.fetched - fetched;
      fetched = totals.fetched;
      return seconds > 0 && more > 0 ? more / seconds : 0; // the total drops when a worker leaves
    },
    (value) => `${bytes(value)}/s`,
    ({ totals }) => `${bytes(totals.fetched)} in total`,
  ],
];

const figures = FIGURES.map(([name, valueOf, text, aside]) => {
  const value = createElement("strong", {}, "–");
  const remark = createElement("span");
  const chart = createElement("div", { class: "chart" });
  select("#figures").append(
    createElement(
      "section",
      { class: "panel", "aria-label": name },
      createElement("h2", {}, name),
      value,
      remark,
      chart,
    ),
  );
  let [latest, beside] = ["–", ""];
  const show = () => {
    setText(value, latest);
    setText(remark, beside);
  };
  const line = new Line(chart, (point, time) => {
    setText(value, text(point));
    setText(remark, `at ${clockTime(time)}`);
  }, show);
  return {
    line,
    show,
    /** @param {Moment} moment */
    add(moment) {
      const now = valueOf(moment);
      [latest, beside] = [text(now), aside(moment)];
      line.add(moment.time, now);
    },
  };
});

/** Memory categories: field, label and shade. Only functions get distinct colours. */
const MEMORY = /** @type {const} */ ([
  ["managed", "results", "strong"],
  ["unmanaged", "other", "medium"],
  ["recent", "other, recent", "weak"],
  ["spilled", "on disk", "disk"],
]);

/**
 * The worker of each bar of the charts.
 *
 * @type {import("../../../protocol/messages/monitoring/dashboard_data.ts").ShownWorker[]}
 */
let workers = [];

const memoryNote = select("#memory .note");
const memory = new Columns(select("#memory .chart"), MEMORY.map(([, , shade]) => shade), bytes, (bar) => {
  const worker = workers[bar ?? -1];
  if (worker === undefined) return memoryNote.replaceChildren(...legend(MEMORY));
  const parts = MEMORY.map(([name, text]) => `${bytes(worker[name])} ${text}`);
  setText(memoryNote, `${worker.name}: ${parts.join("; ")}`);
});

const PROCESSING =
  /** @type {const} */ ([["running", "running", "strong"], ["next", "next in line", "weak"]]);
const processingNote = select("#processing .note");
const processing = new Columns(
  select("#processing .chart"),
  PROCESSING.map(([, , shade]) => shade),
  number,
  (bar) => {
    const worker = workers[bar ?? -1];
    if (worker === undefined) return processingNote.replaceChildren(...legend(PROCESSING));
    setText(processingNote, `${worker.name}: ${taskCounts(worker)}`);
  },
);
memoryNote.append(...legend(MEMORY));
processingNote.append(...legend(PROCESSING));

/** @param {readonly (readonly [string, string, string])[]} parts */
function legend(parts) {
  return parts.map(([, text, shade]) =>
    createElement("span", { class: "key" }, createElement("i", { class: shade }), text)
  );
}

/** @param {Moment} moment */
export function addMoment(moment) {
  for (const figure of figures) figure.add(moment);
  addRuns(moment);
}

/** Clears the history, after the page has connected to a different scheduler. */
export function clearMoments() {
  for (const { line } of figures) line.clear();
  clearStream();
  recent = [];
  fetched = NaN;
}

/** @type {import("./router.js").View} */
export const overviewView = {
  render(_, __, present) {
    for (const { line, show } of figures) {
      line.draw();
      show();
    }
    drawStream();
    patch(select("#slowest-profile"), profileButton({}));
    if (present === undefined) return [];
    drawWorkers(present);
    drawHint(present);
    patch(select("#slowest ol"), ...present.slowest.map(slowRow));
    setText(
      select("#slowest-note"),
      present.slowest.length === 0 ? "No task of the current jobs has run" : "",
    );
    return progressOf(present);
  },
};

/** @param {Present} present */
function drawWorkers(present) {
  workers = rowsOf(present.workers).sort((a, b) => compareNames(a.name, b.name));
  const names = workers.map(({ name }) => workerLabel(name));
  memory.draw(names, ...MEMORY.map(([part]) => workers.map((worker) => worker[part])));
  processing.draw(
    names,
    workers.map((one) => one.running),
    workers.map((one) => one.processing - one.running),
  );
}

/**
 * Shows how to start a worker, if there is none.
 *
 * @param {Present} present
 */
function drawHint(present) {
  select("#hint").hidden = present.workerCount > 0;
  const scheduler = select("#address").textContent ?? "";
  const flags = scheduler.startsWith("tls")
    ? " --tls-ca-file ca.pem --tls-cert worker.pem --tls-key worker.key"
    : "";
  setText(select("#hint p"), `${noWorkersText(present)}. Start one on each machine with:`);
  setText(
    select("#hint code"),
    `deno run --allow-net --allow-read jsr:@dask/distributed/worker ${scheduler}${flags}`,
  );
}

/** @param {Present["slowest"][number]} run */
function slowRow({ key, text, index, worker, seconds: time, isRunning, hasFailed }) {
  const how = (index === null ? "" : `index ${index}, `) +
    (isRunning ? "running " : hasFailed ? "failed " : "");
  return createElement(
    "li",
    {},
    createElement("a", { href: href("task", key), title: text }, text),
    createElement("small", { class: hasFailed ? "bad" : undefined }, `${how}on ${workerLabel(worker)}`),
    createElement("b", {}, seconds(time)),
  );
}

/**
 * Returns the progress of the running jobs, or of the last one, by function.
 *
 * @param {Present} present
 */
function progressOf({ jobs, functions, functionCount }) {
  if (jobs.length === 0) return [note(`No job ${sinceStart()}. One appears when a client submits tasks`)];
  const rows = Map.groupBy(rowsOf(functions), ({ job }) => job);
  const sections = jobs.map((job) =>
    createElement(
      "div",
      { class: "job" },
      createElement("h3", {}, jobLink(job), " ", stateMark(job.state)),
      note(...withCommas(`${doneText(job.tasks)} tasks done`, ...setbacks(job.tasks, job.id, ""))),
      job.steps.length > 0 && stepTable(job.steps),
      createElement(
        "ul",
        {},
        ...(rows.get(job.id) ?? []).map((row) => functionRow(row, job.state === "running")),
      ),
    )
  );
  const omitted = functionCount - functions.name.length;
  return [
    ...sections,
    omitted > 0 && note(`${counted(omitted, "more function")}: see `, link("#jobs", "Jobs")),
  ];
}

/**
 * @param {import("../../../protocol/messages/monitoring/dashboard_data.ts").ShownFunction} row
 * @param {boolean} isRunning Whether its job is running. Otherwise the scheduler has forgotten the tasks.
 */
function functionRow(row, isRunning) {
  const { name, job, running, runs } = row;
  const more = withCommas(
    running > 0 && `${number(running)} running`,
    ...setbacks(row, job, name),
    runs > 0 && `${seconds(row.seconds / runs)} on average`,
  );
  return createElement(
    "li",
    {},
    link(isRunning ? href("tasks", "", { job, function: name }) : href("job", job), name),
    createElement("b", {}, doneText(row)),
    progressBar(row, colourOf(name)),
    createElement("small", {}, ...more),
  );
}
