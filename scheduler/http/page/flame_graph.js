/** Draws a CPU profile as a flame graph, with d3-flame-graph. That library sets all names as text. */

import { colourOf, number, seconds, select } from "./tools.js";

/** @typedef {import("../../../protocol/messages/monitoring/sampled_calls.ts").CpuProfile} CpuProfile */

/**
 * A function with its callees, in the library's format.
 *
 * @typedef {object} Frame
 * @property {string} name
 * @property {string} file URL of its file; empty for native code.
 * @property {number} line From 1.
 * @property {number} value Seconds, with those of its callees.
 * @property {Frame[]} children
 */

/** The globals of `d3.js`, which has no types. */
const { d3, flamegraph } = /** @type {any} */ (window);

/** Height of a frame in pixels: enough for a finger. */
const FRAME_HEIGHT = 24;
/** Colour of the frames that have no file. */
const NATIVE_COLOUR = "#b4bcc6";

const element = select("#flame-graph");

/** @type {Frame | undefined} */
let root;
let width = 0;
new ResizeObserver(() => element.clientWidth > 0 && element.clientWidth !== width && draw()).observe(element);

/** @param {CpuProfile | undefined} profile Undefined removes the graph. */
export function showFlameGraph(profile) {
  root = profile && framesOf(profile);
  draw();
}

function draw() {
  element.replaceChildren();
  width = element.clientWidth;
  if (root === undefined) return;
  const total = root.value;
  const chart = flamegraph.default()
    .width(width)
    .cellHeight(FRAME_HEIGHT)
    .inverted(true)
    .minFrameSize(1)
    .resetHeightOnZoom(true)
    .transitionDuration(0)
    .color((/** @type {{ data: Frame }} */ { data }) =>
      data.file === "" ? NATIVE_COLOUR : colourOf(data.name)
    )
    .label((/** @type {{ data: Frame }} */ { data }) => describe(data, total))
    .details(select("#flame-details"));
  d3.select(element).datum(structuredClone(root)).call(chart); // the library marks its zoom in the frames
}

/**
 * @param {Frame} frame
 * @param {number} total Seconds of all frames.
 */
function describe({ name, file, line, value }, total) {
  return `${name}: ${seconds(value)}, ${number(100 * value / total)} %${file && `, at ${file}:${line}`}`;
}

/**
 * Returns the root of a profile's frames. Callees are ordered by their time.
 *
 * @param {CpuProfile} profile Its callers come before their callees.
 */
function framesOf({ nodes, samples, startTime, endTime }) {
  const sampleSeconds = (endTime - startTime) / 1e6 / Math.max(samples.length, 1);
  const frames = /** @type {Map<number, Frame>} */ (new Map());
  for (const { id, callFrame, hitCount = 0, children: ids = [] } of nodes.toReversed()) {
    const children = ids.flatMap((child) => frames.get(child) ?? []).sort((a, b) => b.value - a.value);
    const value = children.reduce((sum, child) => sum + child.value, hitCount * sampleSeconds);
    const name = id === nodes[0]?.id ? "all" : callFrame.functionName;
    frames.set(id, { name, file: callFrame.url, line: callFrame.lineNumber + 1, value, children });
  }
  return frames.get(nodes[0]?.id ?? 0);
}
