/**
 * The output on a job's page. It follows new lines, except while it is being read: when it is scrolled back,
 * or some of it is selected.
 */

import { clockTime, counted, createElement, number, patch, select, setText } from "./tools.js";
import { note } from "./widgets.js";

/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").OutputPage} OutputPage */
/** @typedef {import("./requests.js").Reply<OutputPage | null>} OutputReply */

// The panel is outside the view's content, so that it keeps its scroll position when panels appear above it.
const panel = select("#output");
const [summary, box, status] = [
  select(".note", panel),
  select(".output", panel),
  select("[role=status]", panel),
];

/** The job whose lines are shown, and how many it had written then. */
let shown = { job: "", total: 0 };
/** Shows the latest reply. */
let redraw = () => {};
box.addEventListener("scroll", () => redraw());
document.addEventListener("selectionchange", () => redraw());

/**
 * @param {string | undefined} job Id of the job; undefined hides the panel.
 * @param {OutputReply} reply
 */
export function showOutput(job, reply) {
  panel.hidden = job === undefined;
  redraw = () => draw(job ?? "", reply);
  redraw();
}

/**
 * @param {string} job
 * @param {OutputReply} reply
 */
function draw(job, { value, refusal }) {
  const { lines = [], total = 0 } = value ?? {};
  if (job === shown.job && isBeingRead()) {
    const paused = `Paused before ${counted(total - shown.total, "newer line")}`;
    return setText(
      status,
      total > shown.total ? `${paused}. To go on, select nothing and scroll to the end` : "",
    );
  }
  const part = `The last ${number(lines.length)} of ${counted(total, "line")}`;
  const omitted = total > lines.length ? `${part}. "dask job logs" prints all that are kept` : "";
  setText(summary, total === 0 ? refusal ?? "No output" : omitted);
  setText(status, "");
  // Without its lines, the box forgets where the output of another job was scrolled to.
  if (job !== shown.job) box.replaceChildren();
  else if (total === shown.total) return;
  shown = { job, total };
  box.hidden = total === 0;
  patch(box, createElement("div", {}, ...lines.flatMap(rowsOf)));
}

function isBeingRead() {
  const selection = getSelection();
  // The box has a reversed direction, so its position is 0 at the end, and negative before that.
  return box.scrollTop < -1 || (selection?.isCollapsed === false && selection.containsNode(box, true));
}

/** @param {OutputPage["lines"][number]} line */
function rowsOf({ time, source, stream, text, dropped }) {
  return [
    dropped > 0 && note(`${counted(dropped, "line")} dropped`),
    createElement(
      "p",
      {},
      createElement("small", { title: source }, `${clockTime(time)} ${source}`),
      createElement("code", { class: stream }, text),
    ),
  ];
}
