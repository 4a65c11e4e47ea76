/** The view Tasks: searches the tasks that the scheduler knows. */

import { required } from "./requests.js";
import { changed, target } from "./route.js";
import { bytes, createElement, withoutColours } from "./tools.js";
import { link, note, pageQuery, pager, stateMark, table, taskLink } from "./widgets.js";

/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").TaskList} TaskList */

/** The filters that links from other views set, with their labels. The form has the others. */
const LINKED_FILTERS = {
  job: "Job",
  function: "Function",
  worker: "Worker",
  neededBy: "Needed by",
  needs: "Needs",
};

/**
 * What a pending task waits for, by the scheduler's name of its state.
 *
 * @type {Readonly<Record<string, string>>}
 */
const PENDING = {
  "waiting": "on inputs",
  "no-worker": "without a worker",
  "queued": "in the queue",
  "processing": "on its worker",
};

/** @type {import("./router.js").View<[import("./requests.js").Reply<TaskList>]>} */
export const tasksView = {
  requests: (route) => [target("tasks", { ...route.query, page: "", ...pageQuery(route) })],
  render(route, [reply]) {
    const { tasks, total, isPart } = required(reply);
    const filters = Object.entries(LINKED_FILTERS).flatMap(([name, label]) => {
      const value = route.query[name];
      return value
        ? note(`${label}: ${value} `, link(changed(route, { [name]: "" }), "Remove this filter"))
        : [];
    });
    const rows = tasks.map((task) => [
      taskLink(task.key, task.text),
      task.function,
      [
        stateMark(task.status),
        task.status === "pending" && createElement("small", {}, ` ${PENDING[task.state]}`),
      ],
      task.worker,
      task.error === ""
        ? task.nbytes >= 0 && bytes(task.nbytes)
        : createElement("code", {}, withoutColours(task.error)),
    ]);
    return [
      ...filters,
      pager(route, total, "task", isPart ? " found so far" : ""),
      isPart && note("There are too many tasks to search them all: select a state, or enter the whole key."),
      total === 0 && !isPart &&
      note("The scheduler forgets a task when it is released. ", link("#jobs", "Jobs keeps the counts")),
      table("List of tasks", ["Key", "Function", "State", "Worker", "Size or error"], rows),
    ];
  },
};
