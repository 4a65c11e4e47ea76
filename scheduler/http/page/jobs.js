/** The view Jobs: the running and past jobs. */

import { doneText, progressBar, setbacks } from "./progress.js";
import { required } from "./requests.js";
import { target } from "./route.js";
import { sinceStart } from "./scheduler_start.js";
import { createElement, dateTime, seconds } from "./tools.js";
import { jobLink, note, pageQuery, pager, stateMark, table, withCommas } from "./widgets.js";

/** @typedef {import("../../../protocol/messages/monitoring/jobs.ts").JobList} JobList */
/** @typedef {import("../../../protocol/messages/monitoring/jobs.ts").JobSummary} JobSummary */

/** @type {import("./router.js").View<[import("./requests.js").Reply<JobList>]>} */
export const jobsView = {
  requests: (route) => [target("jobs", { state: route.query["state"] ?? "", ...pageQuery(route) })],
  render(route, [reply], present) {
    const { jobs, total } = required(reply);
    const rows = jobs.map((job) => [
      [jobLink(job), " ", createElement("small", {}, job.id)],
      stateMark(job.state),
      createElement(
        "div",
        { class: "counts" },
        ...withCommas(`${doneText(job.tasks)} done`, ...setbacks(job.tasks, job.id, "")),
        progressBar(job.tasks, "var(--strong)"),
      ),
      dateTime(job.started),
      durationOf(job, present?.time),
      job.owner,
    ]);
    return [
      pager(route, total, "job", present?.hasJournal === false ? ` ${sinceStart()}` : ""),
      total === 0 && !route.query["state"] && note("Every program that submits tasks appears here."),
      table("List of jobs", ["Job", "State", "Tasks", "Started", "Duration", "Owner"], rows),
    ];
  },
};

/**
 * @param {JobSummary} job
 * @param {number | undefined} now The scheduler's time, from which the browser's may differ.
 */
export function durationOf({ started, ended }, now) {
  const end = ended ?? now;
  return end === undefined || end < started ? "" : seconds(end - started);
}
