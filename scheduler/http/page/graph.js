/** The graph view: draws tasks as nodes, each to the right of its dependencies. */

import { colourOf, counted, fetchJson, number, select, setText, themed } from "./tools.js";

/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").TaskGraph} TaskGraph */

const canvas = /** @type {HTMLCanvasElement} */ (select("#graph canvas"));
const note = select("#graph .note");

/** @type {TaskGraph | undefined} */
let graph;
/** @type {(readonly [x: number, y: number])[]} */
let positions = [];
let radius = 0;
let text = "";

/** Fetches the graph and draws it. */
export async function showGraph() {
  graph = /** @type {TaskGraph} */ (await fetchJson("graph"));
  const { nodes, total, nodeCount, keys, edges } = graph;
  const part = keys.length < nodeCount ? `the first ${number(keys.length)} of ` : "";
  positions = layOut(keys.length, edges);
  text = total === 0
    ? "No tasks. They appear as soon as a client submits some"
    : nodes === "tasks"
    ? `${counted(total, "task")}. Filled: done. Ringed: running. Empty: pending. Red: failed`
    : `${number(total)} tasks are too many to draw. Showing ${part}their ${counted(nodeCount, "group")}, ` +
      "filled by the share of finished tasks. Ringed: some are running. Red: some failed";
  setText(note, text);
  canvas.setAttribute("aria-label", text);
  draw();
}

/**
 * Lays out the graph, with coordinates from 0 to 1. A node's column is its longest path from a root, and its
 * row is near the mean row of its dependencies.
 *
 * @param {number} count
 * @param {TaskGraph["edges"]} edges
 * @returns {(readonly [number, number])[]}
 */
function layOut(count, edges) {
  /** @type {number[][]} */
  const needs = Array.from({ length: count }, () => []);
  for (const [from, to] of edges) needs[to]?.push(from);
  /** @type {number[]} */
  const depths = new Array(count).fill(-1);
  for (let first = 0; first < count; first++) {
    const path = [first]; // an explicit stack, because a long chain would overflow the call stack
    while (path.length > 0) {
      const node = path.at(-1) ?? 0;
      if (depths[node] === -1) {
        depths[node] = -2; // marks the node as visited, because groups can form cycles
        path.push(...(needs[node] ?? []).filter((other) => depths[other] === -1));
        continue;
      }
      path.pop();
      if (depths[node] !== -2) continue;
      depths[node] = 1 + Math.max(-1, ...(needs[node] ?? []).map((other) => depths[other] ?? 0));
    }
  }
  const columns = Map.groupBy(depths.keys(), (node) => depths[node] ?? 0);
  const last = Math.max(...columns.keys(), 1);
  /** @type {(readonly [number, number])[]} */
  const found = new Array(count);
  for (const depth of [...columns.keys()].sort((a, b) => a - b)) {
    const column = columns.get(depth) ?? [];
    /** @param {number} node */
    const preferredRow = (node) => {
      const rows = (needs[node] ?? []).map((other) => found[other]?.[1] ?? 0.5);
      return rows.length === 0 ? 0 : rows.reduce((sum, row) => sum + row, 0) / rows.length;
    };
    const preferredRows = new Map(column.map((node) => [node, preferredRow(node)]));
    column.sort((a, b) => (preferredRows.get(a) ?? 0) - (preferredRows.get(b) ?? 0));
    column.forEach((node, i) => found[node] = [depth / last, (i + 0.5) / column.length]);
  }
  radius = Math.max(...columns.values().map(({ length }) => length));
  return found;
}

/** Line height of labels, in pixels. */
const LABEL = 16;

/** Fill opacity of a node in each state. */
const OPACITY = /** @type {Record<string, number>} */ ({ memory: 1, processing: 1, released: 0.35 });

function draw() {
  const context = canvas.getContext("2d");
  if (graph === undefined || context === null) return;
  const scale = devicePixelRatio;
  const [width, height] = [canvas.clientWidth, canvas.clientHeight];
  canvas.width = width * scale;
  canvas.height = height * scale;
  context.scale(scale, scale);
  const size = Math.min(Math.max(height / radius / 2.6, 1.5), 9);
  const at = (/** @type {number} */ node) => {
    const [x = 0, y = 0] = positions[node] ?? [];
    return /** @type {const} */ ([16 + x * (width - 32), y * height]);
  };
  context.strokeStyle = themed("soft");
  context.globalAlpha = Math.min(0.5, Math.max(0.03, 100 / graph.edges.length));
  context.beginPath();
  for (const [from, to] of graph.edges) {
    const [[x, y], [x2, y2]] = [at(from), at(to)];
    context.moveTo(x, y);
    context.bezierCurveTo((x + x2) / 2, y, (x + x2) / 2, y2, x2, y2);
  }
  context.stroke();
  const ground = themed("panel");
  /** @type {(readonly [left: number, right: number, y: number])[]} */
  const labels = [];
  graph.names.forEach((name, node) => {
    const state = graph?.states[node] ?? "";
    const [x, y] = at(node);
    const colour = state === "erred" ? "#d92d3a" : colourOf(name);
    context.globalAlpha = 1;
    context.beginPath();
    context.arc(x, y, size * (state === "processing" ? 1.3 : 1), 0, 7);
    context.fillStyle = ground;
    context.fill();
    const [count = 1, done = 0] = [graph?.counts[node], graph?.done[node]];
    const strength = graph?.nodes === "groups" ? done / count : OPACITY[state] ?? 0;
    context.globalAlpha = state === "erred" ? 1 : strength;
    context.fillStyle = colour;
    context.fill();
    context.globalAlpha = 1;
    context.strokeStyle = state === "processing" ? themed("ink") : colour;
    context.lineWidth = state === "processing" ? 2 : 1;
    if (size > 2) context.stroke();
    if (graph?.nodes === "groups") {
      context.fillStyle = themed("ink");
      context.font = "12px system-ui, sans-serif";
      const text = `${name} · ${number(done)} of ${number(count)}`;
      const wide = context.measureText(text).width;
      const left = Math.max(Math.min(x - wide / 2, width - wide), 0);
      let below = y + size + 18;
      // Move a label down if it would overlap another, as happens on a phone.
      while (labels.some(([from, to, y]) => left < to && from < left + wide && Math.abs(y - below) < LABEL)) {
        below += LABEL;
      }
      labels.push([left, left + wide + 6, below]);
      context.fillText(text, left, below);
    }
  });
}

new ResizeObserver(draw).observe(canvas);

/** @param {MouseEvent} event */
function nodeUnder({ offsetX, offsetY }) {
  const [width, height] = [canvas.clientWidth, canvas.clientHeight];
  let [found, nearest] = [-1, 15];
  positions.forEach(([x, y], node) => {
    const distance = Math.hypot(16 + x * (width - 32) - offsetX, y * height - offsetY);
    if (distance < nearest) [found, nearest] = [node, distance];
  });
  return found;
}

canvas.addEventListener("mousemove", (event) => {
  const node = nodeUnder(event);
  setText(note, node < 0 ? text : `${graph?.keys[node]}: ${graph?.states[node]}`);
});
canvas.addEventListener("mouseleave", () => setText(note, text));
canvas.addEventListener("click", (event) => {
  const node = nodeUnder(event);
  if (node < 0 || graph === undefined) return;
  const key = encodeURIComponent(graph.keys[node] ?? "");
  location.hash = graph.nodes === "tasks" ? `task/${key}` : `tasks?text=${key}`;
});
