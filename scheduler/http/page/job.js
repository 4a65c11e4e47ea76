/** The page of one job, and the list of its failed tasks. Both show the job's record. */

import { durationOf } from "./jobs.js";
import { showOutput } from "./output.js";
import { profileButton } from "./profile.js";
import { doneText, failuresLink, progressBar, setbacks, stepTable, totalOf } from "./progress.js";
import { required } from "./requests.js";
import { href, target } from "./route.js";
import {
  colourOf,
  counted,
  createElement,
  dateTime,
  number,
  seconds,
  withoutColours,
  workerLabel,
} from "./tools.js";
import { facts, jobLink, link, note, panel, stateMark, table, taskLink, withCommas } from "./widgets.js";

/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").JobPage} JobPage */
/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").OutputPage} OutputPage */
/**
 * @template Value
 * @typedef {import("./requests.js").Reply<Value>} Reply
 */

/**
 * Number of failures of each function on a job's page. The list of its failures has all that the record
 * keeps.
 */
const FAILURES_SHOWN = 3;

/** @type {import("./router.js").View<[Reply<JobPage | null>, Reply<OutputPage | null>]>} */
export const jobView = {
  tab: "jobs",
  requests: ({ subject }) => [target("job", { job: subject }), target("output", { job: subject })],
  render({ subject }, [reply, output], present) {
    showOutput(reply.value?.id, output);
    const job = required(reply);
    if (job === null) return [unknownJob(subject)];
    const { id, tasks, failures, keptTasks, keptUntil } = job;
    const shown = [...Map.groupBy(failures, (one) => one.function).values()]
      .flatMap((same) => same.slice(0, FAILURES_SHOWN));
    const until = keptUntil === null ? "" : `, until ${dateTime(keptUntil)}`;
    return [
      panel(
        job.name || id,
        createElement("p", { class: "answer" }, stateMark(job.state), job.reason && `: ${job.reason}`),
        facts([
          [
            "Tasks",
            createElement("span", {}, ...withCommas(`${doneText(tasks)} done`, ...setbacks(tasks, id, ""))),
          ],
          ["Kept", keptTasks > 0 && `${counted(keptTasks, "failed task")} with inputs${until}`],
          ["Started", dateTime(job.started)],
          ["Ended", job.ended !== null && dateTime(job.ended)],
          ["Duration", durationOf(job, present?.time)],
          ["Exit code", job.exitCode !== null && String(job.exitCode)],
          ["Program on", job.worker !== null && workerLabel(job.worker)],
          ["Owner", job.owner],
          ["Id", id],
        ]),
        job.state === "running" && profileButton({ job: id }),
      ),
      job.steps.length > 0 && panel("Rows", stepTable(job.steps)),
      job.functions.length > 0 && panel("Functions", functionTable(job)),
      tasks.failed > 0 && panel(
        "Failures",
        ...shown.map(failureEntry),
        note(job.inputHint),
        tasks.failed > shown.length &&
          note(failuresLink(`More of the ${number(tasks.failed)} failures`, id, "")),
      ),
      job.slowest.length > 0 &&
      panel("Slowest runs", slowestTable(job), tasks.failed === 0 && note(job.inputHint)),
    ];
  },
};

/** @type {import("./router.js").View<[Reply<JobPage | null>]>} */
export const failuresView = {
  tab: "jobs",
  requests: ({ subject }) => [target("job", { job: subject })],
  render({ subject, query: { function: name = "" } }, [reply]) {
    const job = required(reply);
    if (job === null) return [unknownJob(subject)];
    const failed = name === ""
      ? job.tasks.failed
      : job.functions.find((one) => one.name === name)?.failed ?? 0;
    const kept = job.failures.filter((one) => name === "" || one.function === name);
    const held = href("tasks", "", { state: "failed", job: job.id, function: name });
    return [panel(
      `${counted(failed, "failed task")}${name && ` of ${name}`}`,
      note("In the job ", jobLink(job)),
      kept.length < failed && note(
        `A job's record keeps examples of each error, and has ${number(kept.length)} of these. `,
        job.state === "running" && link(held, "List all whose Futures are still held"),
      ),
      ...kept.map(failureEntry),
      kept.length > 0 && note(job.inputHint),
    )];
  },
};

/** @param {string} name */
function unknownJob(name) {
  return panel(name, note("The scheduler has no such job. It keeps only the latest jobs."));
}

/** @param {JobPage} job */
function functionTable({ id, state, functions }) {
  const heads = ["Function", "Progress", "Tasks", "Done", "Pending", "Failed", "Skipped", "Cancelled"];
  const rows = functions.map((one) => [
    state === "running" ? link(href("tasks", "", { job: id, function: one.name }), one.name) : one.name,
    progressBar(one, colourOf(one.name)),
    ...[totalOf(one), one.done, one.pending].map(number),
    one.failed > 0 ? failuresLink(number(one.failed), id, one.name) : "0",
    ...[one.skipped, one.cancelled, one.retried, one.cached].map(number),
    ...one.runs > 0 ? [seconds(one.seconds / one.runs), seconds(one.seconds)] : ["", ""],
  ]);
  return table("Counts by function", [...heads, "Retries", "Cached", "Mean time", "Total time"], rows);
}

/** @param {JobPage} job */
function slowestTable({ slowest }) {
  return table(
    "List of the slowest runs",
    ["Key", "Function", "Index", "Worker", "Duration"],
    slowest.map((run) => [
      taskLink(run.key, run.text),
      run.function,
      String(run.index ?? ""),
      run.worker,
      withCommas(seconds(run.seconds), run.hasFailed && stateMark("failed")),
    ]),
  );
}

/** @param {JobPage["failures"][number]} failure */
function failureEntry({ key, text, index, function: name, worker, time, error }) {
  const call = index === undefined ? name : `${name} (index ${index} of its map)`;
  const where = `${call}${worker && ` on ${workerLabel(worker)}`}, at ${dateTime(time)}`;
  return createElement(
    "div",
    { class: "failure" },
    createElement("p", {}, taskLink(key, text), " ", createElement("small", {}, where)),
    error === null
      ? note("Only the job's owner and administrators may read its errors.")
      : createElement("pre", {}, withoutColours(error)),
  );
}
