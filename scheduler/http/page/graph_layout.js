/** Places the nodes of a dependency graph: each is to the right of its dependencies, and near their row. */

/** Distances between neighbouring nodes in pixels: the largest, that at which columns wrap, the smallest. */
const [PITCH_MAX, PITCH_WRAP, PITCH_MIN] = [24, 10, 4];
/** Share of the width that nodes may take. The rest is for the edges. */
const NODE_SHARE = 0.6;

/**
 * Sorts the nodes into columns. A node's column is its longest path from a root, and within the column it is
 * near the mean row of its dependencies.
 *
 * @param {number} count
 * @param {readonly (readonly [from: number, to: number])[]} edges
 * @returns {number[][]} The nodes of each column, from the top.
 */
export function columnsOf(count, edges) {
  /** @type {number[][]} */
  const needs = Array.from({ length: count }, () => []);
  for (const [from, to] of edges) needs[to]?.push(from);
  const depths = depthsOf(needs);
  const columns = [...Map.groupBy(depths.keys(), (node) => depths[node] ?? 0)].sort(([a], [b]) => a - b);
  /** The row of each node, from 0 to 1. */
  const rows = /** @type {number[]} */ (new Array(count).fill(0.5));
  return columns.map(([, column]) => {
    const preferred = new Map(column.map((node) => {
      const own = needs[node] ?? [];
      return [node, own.reduce((sum, other) => sum + (rows[other] ?? 0), 0) / Math.max(own.length, 1)];
    }));
    column.sort((a, b) => (preferred.get(a) ?? 0) - (preferred.get(b) ?? 0));
    column.forEach((node, i) => rows[node] = (i + 0.5) / column.length);
    return column;
  });
}

/** @param {readonly (readonly number[])[]} needs */
function depthsOf(needs) {
  /** @type {number[]} */
  const depths = new Array(needs.length).fill(-1);
  for (const first of needs.keys()) {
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
  return depths;
}

/**
 * Returns the centre of each node and their radius, in pixels. A column that is too tall becomes several
 * nodes wide, so that its nodes don't cover each other.
 *
 * @param {readonly (readonly number[])[]} columns
 * @param {number} width
 * @param {number} height
 */
export function place(columns, width, height) {
  const tallest = Math.max(1, ...columns.map(({ length }) => length));
  let pitch = Math.min(Math.max(Math.floor(height / tallest), PITCH_WRAP), PITCH_MAX);
  const across = (/** @type {readonly number[]} */ { length }) =>
    Math.ceil(length / Math.max(Math.floor(height / pitch), 1));
  const taken = () => columns.reduce((sum, column) => sum + across(column) * pitch, 0);
  while (pitch > PITCH_MIN && taken() > NODE_SHARE * width) pitch--;
  const gap = (width - 2 * PITCH_MIN - taken()) / Math.max(columns.length - 1, 1);
  /** @type {(readonly [x: number, y: number])[]} */
  const centres = [];
  let left = PITCH_MIN;
  for (const column of columns) {
    const wide = across(column);
    const rowHeight = height / Math.ceil(column.length / wide);
    column.forEach((node, i) => {
      centres[node] = [left + (i % wide + 0.5) * pitch, (Math.floor(i / wide) + 0.5) * rowHeight];
    });
    left += wide * pitch + gap;
  }
  return { centres, radius: pitch * 0.37 };
}
