/** The overview page: headline figures, progress, slowest tasks, and memory and tasks per worker. */

import { Columns, Line } from "./charts.js";
import { taskCounts } from "./tables.js";
import { addRuns, clearStream, drawStream } from "./task_stream.js";
import {
  bytes,
  clockTime,
  colourOf,
  compareNames,
  counted,
  createElement,
  number,
  seconds,
  select,
  setText,
  workerLabel,
} from "./tools.js";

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
  const note = createElement("span", {}, "");
  const chart = createElement("div", { class: "chart" });
  select("#figures").append(
    createElement(
      "section",
      { class: "panel", "aria-label": name },
      createElement("h2", {}, name),
      value,
      note,
      chart,
    ),
  );
  let [latest, beside] = ["–", ""];
  const show = () => {
    setText(value, latest);
    setText(note, beside);
  };
  const line = new Line(chart, (point, time) => {
    setText(value, text(point));
    setText(note, `at ${clockTime(time)}`);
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

/** Memory categories: field, label and shade. Only task prefixes get distinct colours. */
const MEMORY = /** @type {const} */ ([
  ["managed", "results", "strong"],
  ["unmanaged", "other", "medium"],
  ["recent", "other, recent", "weak"],
  ["spilled", "on disk", "disk"],
]);

/** @type {Present["workers"] | undefined} */
let workers;
/** For each bar of the charts, the index of its worker in `workers`. */
let order = /** @type {number[]} */ ([]);

const memoryNote = select("#memory .note");
const memory = new Columns(select("#memory .chart"), MEMORY.map(([, , shade]) => shade), bytes, (bar) => {
  const i = order[bar ?? -1];
  if (i === undefined || workers === undefined) return memoryNote.replaceChildren(...legend(MEMORY));
  const parts = MEMORY.map(([name, text]) => `${bytes(workers?.[name][i] ?? 0)} ${text}`);
  setText(memoryNote, `${workers.name[i]}: ${parts.join("; ")}`);
});

const PROCESSING =
  /** @type {const} */ ([["running", "running", "strong"], ["next", "next in line", "weak"]]);
const processingNote = select("#processing .note");
const processing = new Columns(
  select("#processing .chart"),
  PROCESSING.map(([, , shade]) => shade),
  number,
  (bar) => {
    const i = order[bar ?? -1];
    if (i === undefined || workers === undefined) {
      return processingNote.replaceChildren(...legend(PROCESSING));
    }
    setText(processingNote, `${workers.name[i]}: ${taskCounts(workers, i)}`);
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

/** Draws the samples that were added. Called only while the overview is visible. */
export function drawMoments() {
  for (const { line, show } of figures) {
    line.draw();
    show();
  }
  drawStream();
}

/** Clears the history, after the page has connected to a different scheduler. */
export function clearMoments() {
  for (const { line } of figures) line.clear();
  clearStream();
  recent = [];
  fetched = NaN;
}

/** @param {Present} present */
export function drawPresent(present) {
  ({ workers } = present);
  const { name, running, processing: assigned } = workers;
  order = [...name.keys()].sort((a, b) => compareNames(name[a] ?? "", name[b] ?? ""));
  const names = order.map((i) => workerLabel(name[i] ?? ""));
  memory.draw(names, ...MEMORY.map(([part]) => order.map((i) => present.workers[part][i] ?? 0)));
  const waiting = order.map((i) => (assigned[i] ?? 0) - (running[i] ?? 0));
  processing.draw(names, order.map((i) => running[i] ?? 0), waiting);
  select("#hint").hidden = name.length > 0;
  const scheduler = select("#address").textContent ?? "";
  const flags = scheduler.startsWith("tls")
    ? " --tls-ca-file ca.pem --tls-cert worker.pem --tls-key worker.key"
    : "";
  setText(
    select("#hint code"),
    `deno run --allow-net --allow-read jsr:@dask/distributed/worker ${scheduler}${flags}`,
  );
  drawProgress(present);
  drawSlowest(present);
}

/** Rows of the list of the slowest tasks. Reused, so that a link does not vanish under the pointer. */
const slowRows =
  /** @type {{ row: HTMLElement, link: HTMLElement, where: HTMLElement, time: HTMLElement }[]} */ ([]);

/** @param {Present} present */
function drawSlowest({ slowest }) {
  for (const { row } of slowRows.splice(slowest.length)) row.remove();
  while (slowRows.length < slowest.length) {
    const [link, where, time] = [createElement("a"), createElement("small"), createElement("b")];
    const row = select("#slowest ol").appendChild(createElement("li", {}, link, where, time));
    slowRows.push({ row, link, where, time });
  }
  for (const [i, { link, where, time }] of slowRows.entries()) {
    const run = slowest[i];
    if (run === undefined) continue;
    setText(link, run.text);
    link.title = run.text;
    link.setAttribute("href", `#task/${encodeURIComponent(run.key)}`);
    setText(where, `${run.isRunning ? "running " : ""}on ${workerLabel(run.worker)}`);
    setText(time, seconds(run.seconds));
  }
  setText(select("#slowest .note"), slowest.length === 0 ? "None of the current tasks has run yet" : "");
}

/**
 * Draws the banner of unrunnable tasks, which appears above every view.
 *
 * @param {Present} present
 */
export function drawWaiting(present) {
  select("#waiting").hidden = present.waiting.length === 0;
  select("#waiting").replaceChildren(...present.waiting.map(({ tasks, graphs, reason }) => {
    return createElement("li", {}, `${counted(tasks + graphs, "task")} can't run: ${reason}`);
  }));
}

/** The segments of a progress bar from left to right: state and opacity. */
const PARTS = /** @type {const} */ ([["released", 1], ["memory", 1], ["erred", 1], ["running", 0.45]]);

/** Progress rows by prefix. Reused, because rebuilding them every second would lose the keyboard focus. */
const rows = /** @type {Map<string, ReturnType<typeof newRow>>} */ (new Map());

/** @param {string} name */
function newRow(name) {
  const parts = PARTS.map(([state, strength]) => {
    const part = createElement("i");
    part.style.background = state === "erred" ? "var(--failed)" : colourOf(name);
    part.style.opacity = String(strength);
    return part;
  });
  const [done, more] = [createElement("b"), createElement("small")];
  const link = createElement("a", { href: `#tasks?text=${encodeURIComponent(name)}` }, name);
  return {
    parts,
    done,
    more,
    row: createElement("li", {}, link, done, createElement("span", { class: "bar" }, ...parts), more),
  };
}

/** @param {Present} present */
function drawProgress({ prefixes, prefixCount, tasks, running }) {
  const list = select("#progress ul");
  prefixes.name.forEach((name, i) => {
    /** @param {Exclude<keyof typeof prefixes, "name">} state */
    const count = (state) => prefixes[state][i] ?? 0;
    const done = count("memory") + count("released");
    const all = done + count("erred") + count("processing") + count("waiting") + count("queued");
    const shown = rows.get(name) ?? newRow(name);
    rows.set(name, shown);
    PARTS.forEach(([state], part) => {
      const element = shown.parts[part];
      if (element !== undefined) element.style.width = `${100 * count(state) / Math.max(all, 1)}%`;
    });
    setText(shown.done, `${number(done)} of ${number(all)}`);
    const more = [
      count("running") > 0 && `${number(count("running"))} running`,
      count("erred") > 0 && `${number(count("erred"))} failed`,
      count("retried") > 0 && `${counted(count("retried"), "attempt")} failed and retried`,
      count("seconds") >= 0 && `${seconds(count("seconds"))} on average`,
    ];
    setText(shown.more, more.filter(Boolean).join(", "));
    if (list.children[i] !== shown.row) list.insertBefore(shown.row, list.children[i] ?? null);
  });
  for (const [name, { row }] of rows) {
    if (prefixes.name.includes(name)) continue;
    row.remove();
    rows.delete(name);
  }
  const isPart = prefixCount > prefixes.name.length;
  setText(
    select("#progress .note"),
    prefixCount === 0
      ? "No tasks. They appear as soon as a client submits some"
      : `${counted(tasks, "task")} of ${counted(prefixCount, "function")}, ${number(running)} running${
        isPart ? "; the largest are shown" : ""
      }`,
  );
}
