/** The view Graph: draws tasks, or groups of tasks, with their dependencies. */

import { columnsOf, place } from "./graph_layout.js";
import { required } from "./requests.js";
import { href, target } from "./route.js";
import { colourOf, counted, createElement, number, select, setText, themed } from "./tools.js";
import { link, note } from "./widgets.js";

/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").TaskGraph} TaskGraph */

/** Maximum number of functions in the legend. */
const LEGEND_MAX = 24;
/** Line height of labels, and minimum radius of failed and selected nodes, in pixels. */
const [LABEL_HEIGHT, MARKED_RADIUS] = [16, 4];

/**
 * The words for the scheduler's states that are not pending.
 *
 * @type {Readonly<Record<string, string>>}
 */
const ENDED = { memory: "done", erred: "failed", released: "released" };

const canvas = /** @type {HTMLCanvasElement} */ (select("#graph-view canvas"));
const caption = select("#graph-caption");

/** @type {TaskGraph | undefined} */
let graph;
let columns = /** @type {number[][]} */ ([]);
let centres = /** @type {(readonly [x: number, y: number])[]} */ ([]);
/** Key of the node that was selected with the keyboard. Its index changes as tasks are forgotten. */
let selected = /** @type {string | undefined} */ (undefined);

/** @type {import("./router.js").View<[import("./requests.js").Reply<TaskGraph>]>} */
export const graphView = {
  requests: () => [target("graph")],
  render(_, [reply]) {
    if (required(reply) !== graph) {
      graph = required(reply);
      columns = columnsOf(graph.keys.length, graph.edges);
      draw();
    }
    return [note(summaryOf(graph)), legendOf(graph)];
  },
};

/** @param {TaskGraph} graph */
function summaryOf({ nodes, total, nodeCount, keys }) {
  if (total === 0) return "No tasks. The graph has the tasks that are pending, or whose results are needed";
  if (nodes === "tasks") {
    return `${counted(total, "task")}. Filled: done. Pale: released. Ringed: assigned to a worker. ` +
      "Hollow: waiting. Red: failed";
  }
  const part = keys.length < nodeCount ? `the first ${number(keys.length)} of ` : "";
  return `${number(total)} tasks are too many to draw. Showing ${part}their ${
    counted(nodeCount, "group")
  }, ` +
    "filled by the share that is no longer pending. Ringed: some are assigned. Red: some failed";
}

/** @param {TaskGraph} graph */
function legendOf({ names, counts }) {
  const sums = /** @type {Map<string, number>} */ (new Map());
  names.forEach((name, node) => sums.set(name, (sums.get(name) ?? 0) + (counts[node] ?? 0)));
  const keys = [...sums].slice(0, LEGEND_MAX).map(([name, count]) =>
    createElement(
      "span",
      { class: "key" },
      createElement("i", { style: `background: ${colourOf(name)}` }),
      link(href("tasks", "", { function: name }), name),
      ` ${number(count)}`,
    )
  );
  return note(...keys, sums.size > LEGEND_MAX && `and ${number(sums.size - LEGEND_MAX)} more`);
}

function draw() {
  const context = canvas.getContext("2d");
  const [width, height, scale] = [canvas.clientWidth, canvas.clientHeight, devicePixelRatio];
  if (graph === undefined || context === null || width === 0) return;
  canvas.width = width * scale;
  canvas.height = height * scale;
  context.scale(scale, scale);
  const placed = place(columns, width, height);
  centres = placed.centres;
  drawEdges(context, graph);
  // Failed nodes come last, so that nothing covers them.
  const { erred = [], other = [] } = Object.groupBy(
    graph.states.keys(),
    (node) => graph?.states[node] === "erred" ? "erred" : "other",
  );
  for (const node of [...other, ...erred]) drawNode(context, graph, node, placed.radius);
  if (graph.nodes === "groups") drawLabels(context, graph, placed.radius);
  const node = selectedNode();
  if (node < 0) return;
  circle(context, node, Math.max(placed.radius, MARKED_RADIUS) + 4);
  [context.strokeStyle, context.lineWidth] = [themed("accent"), 2];
  context.stroke();
  describe(node);
}

/**
 * @param {CanvasRenderingContext2D} context
 * @param {TaskGraph} graph
 */
function drawEdges(context, { edges }) {
  context.strokeStyle = themed("soft");
  context.globalAlpha = Math.min(0.5, Math.max(0.03, 100 / edges.length));
  context.beginPath();
  for (const [from, to] of edges) {
    const [[x, y], [x2, y2]] = [centres[from] ?? [0, 0], centres[to] ?? [0, 0]];
    context.moveTo(x, y);
    context.bezierCurveTo((x + x2) / 2, y, (x + x2) / 2, y2, x2, y2);
  }
  context.stroke();
  context.globalAlpha = 1;
}

/**
 * @param {CanvasRenderingContext2D} context
 * @param {TaskGraph} graph
 * @param {number} node
 * @param {number} radius
 */
function drawNode(context, { nodes, names, states, counts, pending }, node, radius) {
  const state = states[node];
  const colour = state === "erred" ? themed("failed") : colourOf(names[node] ?? "");
  circle(context, node, state === "erred" ? Math.max(radius, MARKED_RADIUS) : radius);
  context.fillStyle = themed("panel");
  context.fill();
  const ended = 1 - (pending[node] ?? 0) / Math.max(counts[node] ?? 1, 1);
  context.globalAlpha = state === "erred" ? 1 : nodes === "tasks" && state === "released" ? 0.35 : ended;
  context.fillStyle = colour;
  context.fill();
  context.globalAlpha = 1;
  context.strokeStyle = state === "processing" ? themed("ink") : colour;
  context.lineWidth = state === "processing" ? 2 : 1;
  context.stroke();
}

/**
 * @param {CanvasRenderingContext2D} context
 * @param {TaskGraph} graph
 * @param {number} radius
 */
function drawLabels(context, graph, radius) {
  /** @type {(readonly [left: number, right: number, y: number])[]} */
  const labels = [];
  context.fillStyle = themed("ink");
  context.font = "12px system-ui, sans-serif";
  centres.forEach(([x, y], node) => {
    const text = textOf(graph, node);
    const wide = context.measureText(text).width;
    const left = Math.max(Math.min(x - wide / 2, canvas.clientWidth - wide), 0);
    let below = y + radius + LABEL_HEIGHT;
    // Move a label down if it would overlap another, as happens on a phone.
    const overlaps = (/** @type {typeof labels[number]} */ [from, to, y]) =>
      left < to && from < left + wide && Math.abs(y - below) < LABEL_HEIGHT;
    while (labels.some(overlaps)) below += LABEL_HEIGHT;
    labels.push([left, left + wide + 6, below]);
    context.fillText(text, left, below);
  });
}

/**
 * @param {CanvasRenderingContext2D} context
 * @param {number} node
 * @param {number} radius
 */
function circle(context, node, radius) {
  const [x, y] = centres[node] ?? [0, 0];
  context.beginPath();
  context.arc(x, y, radius, 0, 2 * Math.PI);
}

/**
 * @param {TaskGraph} graph
 * @param {number} node
 */
function textOf({ nodes, keys, names, states, counts, pending }, node) {
  if (nodes === "tasks") return `${keys[node]} (${names[node]}): ${ENDED[states[node] ?? ""] ?? "pending"}`;
  return `${names[node]} · ${number(pending[node] ?? 0)} of ${number(counts[node] ?? 0)} pending`;
}

/** @param {number} node -1 for none. */
function describe(node) {
  setText(caption, node < 0 || graph === undefined ? "" : textOf(graph, node));
}

/** @param {number} node -1 for none. */
function open(node) {
  if (node < 0 || graph === undefined) return;
  location.hash = graph.nodes === "tasks"
    ? href("task", graph.keys[node] ?? "")
    : href("tasks", "", { function: graph.names[node] ?? "" });
}

function selectedNode() {
  return selected === undefined ? -1 : graph?.keys.indexOf(selected) ?? -1;
}

/** @param {MouseEvent} event */
function nodeUnder({ offsetX, offsetY }) {
  let [found, nearest] = [-1, 15];
  centres.forEach(([x, y], node) => {
    const distance = Math.hypot(x - offsetX, y - offsetY);
    if (distance < nearest) [found, nearest] = [node, distance];
  });
  return found;
}

/** The steps of the arrow keys, in columns and in rows. */
const STEPS = /** @type {Record<string, readonly [number, number]>} */ ({
  ArrowLeft: [-1, 0],
  ArrowRight: [1, 0],
  ArrowUp: [0, -1],
  ArrowDown: [0, 1],
});

/**
 * Returns the node that an arrow key leads to; the first one if none is selected.
 *
 * @param {number} node
 * @param {readonly [number, number]} step
 */
function neighbour(node, [right, down]) {
  const at = columns.findIndex((column) => column.includes(node));
  const own = columns[at];
  if (own === undefined) return columns[0]?.[0] ?? -1;
  const next = columns[at + right] ?? own;
  return next[Math.floor((own.indexOf(node) + 0.5) / own.length * next.length) + down] ?? node;
}

new ResizeObserver(draw).observe(canvas);
canvas.addEventListener("mousemove", (event) => describe(nodeUnder(event)));
canvas.addEventListener("mouseleave", () => describe(selectedNode()));
canvas.addEventListener("click", (event) => open(nodeUnder(event)));
canvas.addEventListener("keydown", (event) => {
  if (event.key === "Enter") open(selectedNode());
  const step = STEPS[event.key];
  if (step === undefined || event.altKey || event.metaKey) return;
  event.preventDefault();
  selected = graph?.keys[neighbour(selectedNode(), step)];
  draw();
});
