/** Shows the task counts of a job, or of one of its functions, in the same way in every view. */

import { href } from "./route.js";
import { counted, createElement, number, seconds } from "./tools.js";
import { link, table } from "./widgets.js";

/** @typedef {import("../../../protocol/messages/monitoring/jobs.ts").TaskCounts} TaskCounts */

/** @typedef {import("../../../protocol/messages/monitoring/jobs.ts").StepTotals} StepTotals */

/** @param {TaskCounts} counts */
export function totalOf({ pending, done, failed, skipped, cancelled }) {
  return pending + done + failed + skipped + cancelled;
}

/**
 * Returns a text such as "20 of 100".
 *
 * @param {TaskCounts} counts
 */
export function doneText(counts) {
  return `${number(counts.done)} of ${number(totalOf(counts))}`;
}

/**
 * Returns a progress bar. Tasks that will never run fill it from the right.
 *
 * @param {TaskCounts & { running?: number }} counts
 * @param {string} colour Colour of the tasks that succeeded.
 */
export function progressBar(counts, colour) {
  const { pending, done, failed, skipped, cancelled, running = 0 } = counts;
  /** @type {(count: number, style: string, background?: string) => HTMLElement} */
  const part = (count, style, background = "") =>
    createElement("i", { class: count > 0 ? style : "none", style: `flex-grow: ${count}; ${background}` });
  return createElement(
    "span",
    { class: "bar" },
    part(done, "done", `background: ${colour}`),
    part(failed, "failed"),
    part(running, "started", `background: ${colour}`),
    part(Math.max(pending - running, 0), "pending"),
    part(skipped + cancelled, "never"),
  );
}

/**
 * Returns the link to failed tasks with their errors.
 *
 * @param {string} text
 * @param {string} job
 * @param {string} name Name of the function; empty for all.
 */
export function failuresLink(text, job, name) {
  return link(href("failures", job, { function: name }), text, "bad");
}

/**
 * Describes the cache hits, and the tasks and attempts that did not succeed, as parts of a sentence.
 *
 * @param {TaskCounts} counts
 * @param {string} job
 * @param {string} name Name of the function; empty for all.
 */
export function setbacks({ cached, failed, skipped, cancelled, retried }, job, name) {
  return [
    cached > 0 && `${number(cached)} from the cache`,
    failed > 0 && failuresLink(`${number(failed)} failed`, job, name),
    skipped > 0 && `${number(skipped)} skipped`,
    cancelled > 0 && `${number(cancelled)} cancelled`,
    retried > 0 && `${counted(retried, "attempt")} retried`,
  ];
}

/**
 * Returns a table of the rows and time of the steps of a job's Bags, and of the stages of its Tables.
 *
 * @param {readonly StepTotals[]} steps
 */
export function stepTable(steps) {
  const rows = steps.map(({ name, done, failed, seconds: time }) => {
    const rate = done / time;
    const perSecond = time === 0 ? "" : rate < 10 ? rate.toFixed(2) : number(Math.round(rate));
    return [name, number(done), number(failed), seconds(time), perSecond];
  });
  return table("Rows by step", ["Step", "Rows done", "Rows failed", "Time", "Rows a second"], rows);
}
