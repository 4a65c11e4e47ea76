/** The overview page: headline figures, task stream, progress, and memory and tasks per worker. */

import { Blocks, Columns, Line } from "./charts.js";
import {
  bytes,
  clockTime,
  colourOf,
  counted,
  createElement,
  number,
  seconds,
  select,
  setText,
} from "./tools.js";

/** @typedef {import("../../../protocol/messages/types/dashboard_data.ts").Moment} Moment */
/** @typedef {import("../../../protocol/messages/types/dashboard_data.ts").Present} Present */

/** Total bytes fetched at the previous sample, for computing the rate; NaN before the first sample. */
let fetched = NaN;

/**
 * The headline figures: title, value, formatter, and the note beside the value.
 *
 * @type {readonly [
 *   string, (moment: Moment) => number, (value: number) => string, (moment: Moment) => string
 * ][]}
 */
const FIGURES = [
  [
    "Tasks",
    ({ finished, failed, seconds }) => seconds > 0 ? (finished + failed) / seconds : 0,
    (value) => `${number(value)} /s`,
    ({ totals: { processing, workers } }) => `${number(processing)} on ${counted(workers, "worker")}`,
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
      [limit > 0 && `of ${bytes(limit)}`, spilled > 0 && `${bytes(spilled)} spilled`].filter(Boolean).join(
        ", ",
      ),
  ],
  [
    "Transfers",
    ({ totals, seconds }) => {
      const more = totals.fetched - fetched;
      fetched = totals.fetched;
      return seconds > 0 && more > 0 ? more / seconds : 0; // the total drops when a worker leaves
    },
    (value) => `${bytes(value)}/s`,
    ({ totals }) => `${bytes(totals.fetched)} in total`,
  ],
  [
    "Occupancy",
    ({ totals: { occupancy, threads } }) => threads > 0 ? occupancy / threads : 0,
    seconds,
    ({ totals: { returned } }) => returned > 0 ? `per thread; ${number(returned)} stolen` : "per thread",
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

const streamNote = select("#stream .note");
let streamText = "";
/** Times of the first and the latest sample, in seconds since the epoch. */
let [since, until] = [Infinity, 0];
const stream = new Blocks(
  select("#stream .chart"),
  (block) => setText(streamNote, block?.text ?? streamText),
);

/** Memory categories: field, label and shade. Only task prefixes get distinct colours. */
const MEMORY = /** @type {const} */ ([
  ["managed", "managed", "strong"],
  ["unmanaged", "unmanaged (old)", "medium"],
  ["recent", "unmanaged (recent)", "weak"],
  ["spilled", "spilled", "disk"],
]);

/** @type {Present["workers"] | undefined} */
let workers;

const memoryNote = select("#memory .note");
const memory = new Columns(select("#memory .chart"), MEMORY.map(([, , shade]) => shade), bytes, (i) => {
  if (i === null || workers?.name[i] === undefined) return memoryNote.replaceChildren(...legend(MEMORY));
  const parts = MEMORY.map(([name, text]) => `${bytes(workers?.[name][i] ?? 0)} ${text}`);
  setText(memoryNote, `${workers.name[i]}: ${parts.join(", ")}`);
});

const PROCESSING = /** @type {const} */ ([["running", "running", "strong"], ["next", "waiting", "weak"]]);
const processingNote = select("#processing .note");
const processing = new Columns(
  select("#processing .chart"),
  PROCESSING.map(([, , shade]) => shade),
  number,
  (i) => {
    if (i === null || workers?.name[i] === undefined) {
      return processingNote.replaceChildren(
        ...legend(PROCESSING),
      );
    }
    const work = `${counted(workers.processing[i] ?? 0, "task")} for ${
      counted(workers.threads[i] ?? 0, "thread")
    }`;
    setText(processingNote, `${workers.name[i]}: ${work}, ${seconds(workers.occupancy[i] ?? 0)} of work`);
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
  const { time, runs } = moment;
  since = Math.min(since, time);
  until = time;
  stream.add(
    time,
    runs.lane.map((lane, i) => {
      const mark = runs.names[runs.name[i] ?? 0] ?? "";
      const name = mark.replace(/^[!>]/, "");
      const [start = 0, length = 0, busy = 0, count = 1] = [
        runs.start[i],
        runs.length[i],
        runs.busy[i],
        runs.count[i],
      ];
      const row = runs.lanes[lane] ?? "";
      const what = mark.startsWith("!") ? " failed" : mark.startsWith(">") ? " (input transfer)" : "";
      return {
        row,
        start: time + start / 1000,
        stop: time + (start + length) / 1000,
        colour: mark.startsWith("!") ? FAILED : mark.startsWith(">") ? FETCHING : colourOf(name),
        share: length > 0 ? Math.min(busy / length, 1) : 1,
        text: count === 1
          ? `${name}${what}: ${seconds(length / 1000)} on ${row}`
          : `${name} and others, ${counted(count, "run")}: ${seconds(busy / 1000)} on ${row}`,
      };
    }),
  );
  const { threads } = moment.totals;
  streamText = moment.runs.hidden > 0
    ? `${runs.lanes.length} of ${number(threads)} threads; short tasks share a block`
    : `The last minute of ${counted(threads, "thread")}`;
}

const FAILED = "#d92d3a";
const FETCHING = "#8c8fa366";

/** Draws the samples that were added. Called only while the overview is visible. */
export function drawMoments() {
  for (const { line, show } of figures) {
    line.draw();
    show();
  }
  stream.draw();
  setText(streamNote, stream.rows === 0 ? idleText() : streamText);
}

function idleText() {
  if (since === Infinity) return ""; // no sample has arrived yet
  return until - since < 60
    ? `No task has finished since ${clockTime(since)}`
    : "No task has finished in the last minute";
}

/** Clears the history, after the page has connected to a different scheduler. */
export function clearMoments() {
  for (const { line } of figures) line.clear();
  stream.clear();
  since = Infinity;
  fetched = NaN;
}

/** @param {Present} present */
export function drawPresent(present) {
  ({ workers } = present);
  const { threads, processing: given, name } = workers;
  memory.draw(name, ...MEMORY.map(([part]) => present.workers[part]));
  const running = given.map((count, i) => Math.min(count, threads[i] ?? 0));
  processing.draw(name, running, given.map((count, i) => count - (running[i] ?? 0)));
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
const PARTS = /** @type {const} */ ([["released", 1], ["memory", 1], ["erred", 1], ["processing", 0.55]]);

/** Progress rows by prefix. Reused, because rebuilding them every second would lose the keyboard focus. */
const rows = /** @type {Map<string, ReturnType<typeof newRow>>} */ (new Map());

/** @param {string} name */
function newRow(name) {
  const parts = PARTS.map(([state, strength]) => {
    const part = createElement("i");
    part.style.background = state === "erred" ? FAILED : colourOf(name);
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
function drawProgress({ prefixes, prefixCount, tasks }) {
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
      count("erred") > 0 && `${number(count("erred"))} failed`,
      count("processing") > 0 && `${number(count("processing"))} running`,
      count("seconds") >= 0 && `${seconds(count("seconds"))} each`,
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
      : `${counted(tasks, "task")} of ${counted(prefixCount, "function")}${
        isPart ? "; the largest are shown" : ""
      }`,
  );
}
