/** The page of one task: why it is in its state, its error and input, its neighbours and its history. */

import { profileButton } from "./profile.js";
import { required } from "./requests.js";
import { href, target } from "./route.js";
import { sinceStart } from "./scheduler_start.js";
import { bytes, createElement, dateTime, number, seconds, withoutColours, workerLabel } from "./tools.js";
import { facts, jobLink, link, note, panel, stateMark, table, taskLink, withCommas } from "./widgets.js";

/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").TaskPage} TaskPage */
/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").RelatedTasks} RelatedTasks */
/** @typedef {import("../../../protocol/messages/requests/debugging.ts").FailureReport} FailureReport */
/** @typedef {import("../../../protocol/values/errors/remote_error.ts").RemoteErrorInfo} RemoteErrorInfo */
/**
 * @template Value
 * @typedef {import("./requests.js").Reply<Value>} Reply
 */

/** Labels of the task fields that are shown. */
const TASK_FIELDS = {
  processing_on: "Assigned to",
  priority: "Priority",
  retries: "Retries left",
  failures: "Failed runs",
  suspicious: "Workers that died running it",
  exception_blame: "Failed because of",
  worker_restrictions: "Worker restrictions",
  resource_restrictions: "Resources",
};

/**
 * @type {import("./router.js").View<
 *   [Reply<TaskPage>, Reply<RemoteErrorInfo | string | null>, input?: Reply<FailureReport | null>]
 * >}
 */
export const taskView = {
  tab: "tasks",
  requests: ({ subject: key }) => [target("task", { key }), target("error", { key })],
  slowRequest: ({ subject: key }, [page]) =>
    page.value?.explanation.state === "erred" ? target("input", { key }) : undefined,
  render(_, [reply, error, input]) {
    const page = required(reply);
    const { explanation: { key, state, workers }, blockers, story } = page;
    const blocking = blockers.map((
      [key, text, status, why],
    ) => [taskLink(key, text), stateMark(status), why]);
    const history = story.map(([time, from, to, why]) => [dateTime(time), from, to, why]);
    return [
      summary(page),
      page.hasFailed && panel("Error", error.value ? pre(errorText(error.value)) : note(error.refusal)),
      (state === "erred" || page.inputHint !== "") &&
      panel("Input", state === "erred" && inputOf(input), page.inputHint !== "" && note(page.inputHint)),
      listPanel("Blocked by", ["Key", "State", "Reason"], blocking),
      listPanel("Candidate workers", ["Worker", "Status"], Object.entries(workers)),
      related("Dependencies", page.dependencies, href("tasks", "", { neededBy: key })),
      related("Dependents", page.dependents, href("tasks", "", { needs: key })),
      listPanel("History", ["Time", "From", "To", "Cause"], history, note(`Known ${sinceStart()}`)),
    ];
  },
};

/** @param {TaskPage} page */
function summary(
  { text, explanation: { key, state, reason }, facts: fields, jobs, run, clients, holders, status, index },
) {
  let why = state === null && jobs.length > 0 ? "it was released; this is from its job's record" : reason;
  if (status === "cancelled") why = "it was cancelled, or released before it had ended";
  return panel(
    text,
    createElement(
      "p",
      { class: "answer" },
      stateMark(status ?? "forgotten"),
      why !== `it ${status}` && `: ${why}`,
    ),
    facts([
      ["Function", String(fields["function"] ?? "")],
      ["Index in its map", index !== null && String(index)],
      ["Job", jobs.length > 0 && createElement("span", {}, ...withCommas(...jobs.map(jobLink)))],
      ["State in the scheduler", state],
      ["Ran on", run !== null && workerLabel(run.worker)],
      ["Duration", typeof run?.seconds === "number" && seconds(run.seconds)],
      ["Result size", typeof fields["nbytes"] === "number" && bytes(fields["nbytes"])],
      ...Object.entries(TASK_FIELDS).map(([name, label]) => {
        return /** @type {const} */ ([label, String(fields[name] || "")]);
      }),
      ["Workers with data", holders.join(", ")],
      ["Wanted by", clients.join(", ")],
    ]),
    state === "processing" && profileButton({ key }),
  );
}

/** @param {string} text */
function pre(text) {
  return createElement("pre", {}, withoutColours(text));
}

/**
 * @param {RemoteErrorInfo | string} error
 * @returns {string}
 */
function errorText(error) {
  if (typeof error === "string") return error;
  const { name, message, stack, cause } = error;
  const own = stack?.includes(message) ? stack : `${name}: ${message}\n${stack ?? ""}`;
  return cause === undefined ? own : `${own}\n\nCaused by ${errorText(cause)}`;
}

/** @param {Reply<FailureReport | null> | undefined} reply */
function inputOf(reply) {
  if (!reply?.value) return note(reply?.refusal ?? "Loading …");
  const { index, input, whyNoInput } = reply.value;
  return createElement(
    "div",
    {},
    index !== null && note(`Index ${index} of its map`),
    input === null ? note(whyNoInput) : pre(input),
  );
}

/**
 * @param {string} title
 * @param {readonly string[]} heads
 * @param {readonly (readonly import("./tools.js").Child[])[]} rows
 * @param {import("./tools.js").Child} [footer]
 */
function listPanel(title, heads, rows, footer) {
  return rows.length > 0 && panel(title, table(title, heads, rows), footer);
}

/**
 * @param {string} title
 * @param {RelatedTasks} tasks
 * @param {string} all The fragment of the complete list.
 */
function related(title, { count, first }, all) {
  const rows = first.map(([key, text, status]) => [taskLink(key, text), stateMark(status)]);
  const more = count > first.length && note(link(all, `All ${number(count)}`));
  return listPanel(`${title} (${number(count)})`, ["Key", "State"], rows, more);
}
