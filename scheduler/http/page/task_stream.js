/** The task stream panel: one lane per thread, and one block per task run. */

import { axis, plot, SHOWN_SECONDS } from "./charts.js";
import {
  clockTime,
  colourOf,
  compareNames,
  counted,
  number,
  seconds,
  select,
  setText,
  themed,
  workerLabel,
} from "./tools.js";

/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").Moment} Moment */
/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").Present} Present */

/**
 * One run, or `count` short ones. Times are in seconds; a task ran during `busy` of them.
 *
 * @typedef {{
 *   lane: string, name: string, kind: typeof KINDS[number],
 *   start: number, stop: number, busy: number, count: number
 * }} Block
 */

/** The kinds of blocks, in the order of painting. Failures come last, so that nothing covers them. */
const KINDS = /** @type {const} */ (["transfer", "running", "finished", "failed"]);
/** The kind of a block, by the first character of its name in a sample. */
const MARKS = /** @type {Record<string, Block["kind"]>} */ ({ "!": "failed", ">": "transfer" });

/** Minimum width of the time axis, in seconds. */
const SECONDS_MIN = 5;
/** Sizes in pixels: a time label's width, a lane label's height and width, a failure's minimum width. */
const [TIME_WIDTH, LABEL_HEIGHT, LABEL_WIDTH, FAILURE_WIDTH] = [50, 13, 130, 3];
const LABEL_FONT = "11px system-ui, sans-serif";

/** @type {Block[]} */
let ended = [];
/** @type {Block[]} */
let running = [];
/** @type {Moment | undefined} */
let latest;
/** Time of the first sample, in seconds since the epoch. */
let since = Infinity;
/** The row of each lane. */
let rows = /** @type {Map<string, number>} */ (new Map());
/** The row labels that fit. */
let labels = /** @type {{ row: number, text: string }[]} */ ([]);
/**
 * The time span that the user has zoomed into, with its blocks, which stay while the history moves on.
 *
 * @type {{ range: [number, number], blocks: Block[] } | undefined}
 */
let zoom;
/** @type {Block | undefined} */
let pointed;

const note = select("#stream .note");
const element = select("#stream .chart");
const ruler = document.createElement("canvas").getContext("2d");

const chart = plot(element, {
  padding: [4, 8, 0, 0],
  cursor: { y: false, drag: { x: true, y: false, setScale: false }, points: { show: false } },
  scales: { x: { range: timeRange }, y: { range: () => [0, Math.max(rows.size, 1)], dir: -1 } },
  axes: [
    axis({
      space: 70,
      size: 24,
      grid: { show: false },
      incrs: [1, 2, 5, 10, 15, 30, 60, 120],
      // Hide labels that would be clipped at the right end.
      values: ({ over: { clientWidth }, valToPos }, ticks) =>
        ticks.map((time) => valToPos(time, "x") < clientWidth - TIME_WIDTH / 2 ? clockTime(time) : null),
    }),
    axis({
      grid: { show: false },
      size: () => Math.max(0, ...labels.map(({ text }) => widthOf(text))) + 12,
      splits: () => labels.map(({ row }) => row + 0.5),
      filter: (_, splits) => splits,
      values: () => labels.map(({ text }) => text),
    }),
  ],
  series: [{}, { width: 0, points: { show: false } }],
  hooks: {
    draw: [paint],
    setCursor: [({ cursor: { left = -1, top = -1 }, posToVal }) => {
      const [time, row] = [posToVal(left, "x"), Math.floor(posToVal(top, "y"))];
      const slack = posToVal(left + FAILURE_WIDTH, "x") - time;
      const near = left < 0 ? [] : shownBlocks().filter(({ lane, start, stop }) => {
        return start <= time && time <= Math.max(stop, start + slack) && rows.get(lane) === row;
      });
      pointed = near.sort((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind)).at(-1);
      drawNote();
    }],
    setSelect: [({ select: { left, width }, posToVal, setSelect }) => {
      if (width < 4) return;
      zoom = { range: [posToVal(left, "x"), posToVal(left + width, "x")], blocks: shownBlocks() };
      setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
      drawStream();
    }],
  },
});
chart.over.addEventListener("dblclick", () => {
  zoom = undefined;
  drawStream();
});

function shownBlocks() {
  return zoom?.blocks ?? ended.concat(running);
}

/**
 * Returns the span of the time axis: from the first block that is kept until now.
 *
 * @returns {[number, number]}
 */
function timeRange() {
  if (zoom !== undefined) return zoom.range;
  const now = latest?.time ?? 0;
  const first = shownBlocks().reduce((min, { start }) => Math.min(min, start), now - SECONDS_MIN);
  // Only running tasks are known from before the first sample, so the lanes would look idle there.
  return [Math.max(first, now - SHOWN_SECONDS, Math.min(since - 1, now - SECONDS_MIN)), now];
}

/** @param {import("uplot")} chart */
function paint({ ctx, bbox, valToPos }) {
  const pixel = devicePixelRatio;
  const height = bbox.height / Math.max(rows.size, 1);
  const gap = height > 6 * pixel ? Math.ceil(Math.min(height / 12, 4 * pixel)) : 0;
  /** @type {(row: number, left: number, width: number) => void} */
  const fill = (row, left, width) => {
    const top = Math.round(row * height);
    ctx.fillRect(left, bbox.top + top, width, Math.round((row + 1) * height) - top - gap);
  };
  ctx.save();
  ctx.beginPath();
  ctx.rect(bbox.left, bbox.top, bbox.width, bbox.height);
  ctx.clip();
  ctx.fillStyle = themed("ground");
  for (const row of rows.values()) fill(row, bbox.left, bbox.width);
  const blocks = shownBlocks();
  for (const kind of KINDS) {
    for (const block of blocks) {
      if (block.kind !== kind) continue;
      const { lane, name, start, stop, busy, count } = block;
      const left = Math.round(valToPos(start, "x", true));
      const width = Math.round(valToPos(stop, "x", true)) - left;
      // Leave a line between neighbours, if they are wide enough to be told apart.
      const inner = width > 4 * pixel ? width - pixel : width;
      const share = count > 1 && stop > start ? Math.min(busy / (stop - start), 1) : 1;
      ctx.globalAlpha = kind === "running" ? 0.45 : kind === "failed" ? 1 : 0.3 + 0.7 * share;
      ctx.fillStyle = kind === "failed" || kind === "transfer" ? themed(kind) : colourOf(name);
      fill(rows.get(lane) ?? 0, left, Math.max(inner, kind === "failed" ? FAILURE_WIDTH * pixel : 1));
    }
  }
  ctx.restore();
}

/** @param {string} text */
function widthOf(text) {
  if (ruler === null) return LABEL_WIDTH;
  ruler.font = LABEL_FONT;
  return Math.ceil(ruler.measureText(text).width);
}

/**
 * Labels every lane if there is room, and otherwise the first lane of as many workers as fit.
 *
 * @param {readonly string[]} lanes
 */
function labelsOf(lanes) {
  const rowsPerLabel = LABEL_HEIGHT * lanes.length / Math.max(element.clientHeight - 28, 1);
  const names = rowsPerLabel <= 1 ? lanes : lanes.map((lane) => lane.replace(/ · \d+$/, ""));
  let last = -Infinity;
  return names.flatMap((name, row) => {
    if (name === names[row - 1] || row - last < rowsPerLabel) return [];
    last = row;
    // Keep the end of a long name: addresses and numbered names differ there.
    let text = workerLabel(name).slice(-40);
    while (widthOf(text) > LABEL_WIDTH) text = `…${text.slice(2)}`;
    return [{ row, text }];
  });
}

/** @param {Block} block */
function describe({ lane, name, kind, busy, count }) {
  const what = { transfer: ", fetching inputs", running: ", still running", finished: "", failed: " failed" };
  const runs = count === 1 ? "" : ` (${counted(count, "short run")}, maybe of several functions)`;
  return `${name}${what[kind]}${runs}: ${seconds(busy)} on ${workerLabel(lane)}`;
}

function drawNote() {
  setText(note, pointed === undefined ? summary() : describe(pointed));
}

function summary() {
  if (latest === undefined) return "";
  if (zoom !== undefined) return "Zoomed in and paused. Double-click to go back";
  if (ended.length + running.length === 0) {
    return `No task has run since ${clockTime(Math.max(since, latest.time - SHOWN_SECONDS))}`;
  }
  const { runs: { lanes }, totals: { threads } } = latest;
  const failures = ended.reduce((sum, { kind, count }) => kind === "failed" ? sum + count : sum, 0);
  const shown = `${lanes.length < threads ? `${number(lanes.length)} of ` : ""}${counted(threads, "thread")}`;
  return `${shown}${failures > 0 ? `, ${counted(failures, "failed attempt")}` : ""}. Drag to zoom`;
}

/** @param {Moment} moment */
export function addRuns(moment) {
  const { time, runs } = latest = moment;
  since = Math.min(since, time);
  for (const [i, lane] of runs.lane.entries()) {
    const marked = runs.names[runs.name[i] ?? 0] ?? "";
    const kind = MARKS[marked.charAt(0)] ?? "finished";
    const name = kind === "finished" ? marked : marked.slice(1);
    const start = time + (runs.start[i] ?? 0) / 1000;
    const [stop, busy] = [start + (runs.length[i] ?? 0) / 1000, (runs.busy[i] ?? 0) / 1000];
    ended.push({ lane: runs.lanes[lane] ?? "", name, kind, start, stop, busy, count: runs.count[i] ?? 1 });
  }
  // Blocks are roughly in the order of their ends.
  const kept = ended.findIndex(({ stop }) => stop > time - SHOWN_SECONDS);
  ended.splice(0, kept < 0 ? ended.length : kept);
}

/** @param {Present} present */
export function setOpenRuns({ time, openRuns }) {
  running = openRuns.map(({ lane, name, length }) => {
    const busy = length / 1000;
    return { lane, name, kind: "running", start: time - busy, stop: time, busy, count: 1 };
  });
}

export function drawStream() {
  const lanes = new Set(latest?.runs.lanes);
  for (const { lane } of shownBlocks()) lanes.add(lane);
  const sorted = [...lanes].sort(compareNames);
  rows = new Map(sorted.map((lane, i) => [lane, i]));
  labels = labelsOf(sorted);
  chart.setData([timeRange(), [0, 0]]);
  drawNote();
}

export function clearStream() {
  [ended, running, latest, since, zoom] = [[], [], undefined, Infinity, undefined];
}
