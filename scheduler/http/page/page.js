/** Entry point of the dashboard: connects the scheduler's events to the views. */

import { Connection } from "./connection.js";
import { connectionsView } from "./connections.js";
import { awaitEnding } from "./ending.js";
import { graphView } from "./graph.js";
import { failuresView, jobView } from "./job.js";
import { jobsView } from "./jobs.js";
import { logView } from "./log.js";
import { addMoment, clearMoments, overviewView } from "./overview.js";
import { handleProfileButtons, profileView } from "./profile.js";
import { Router } from "./router.js";
import { setStart } from "./scheduler_start.js";
import { taskView } from "./task.js";
import { setOpenRuns } from "./task_stream.js";
import { tasksView } from "./tasks.js";
import { clockTime, counted, createElement, patch, select, setText, workerLabel } from "./tools.js";
import { jobLink, link, withCommas } from "./widgets.js";
import { workersView } from "./workers.js";

/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").Moment} Moment */
/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").Present} Present */

/** Seconds for which the death of a worker is announced above every view. */
const DEATH_SECONDS = 300;

const router = new Router({
  overview: overviewView,
  jobs: jobsView,
  job: jobView,
  failures: failuresView,
  workers: workersView,
  tasks: tasksView,
  task: taskView,
  graph: graphView,
  profile: profileView,
  log: logView,
  links: connectionsView,
});

/** Identifies the run of the scheduler. With a journal, its id survives a restart. */
let scheduler = "";
let lastSampleTime = 0;

const connection = new Connection({
  scheduler(/** @type {{ id: string, address: string, started: number }} */ { id, address, started }) {
    if (`${id} ${started}` !== scheduler) {
      clearMoments();
      lastSampleTime = 0;
    }
    scheduler = `${id} ${started}`;
    setText(select("#address"), address);
    setStart(started);
  },
  moment(/** @type {Moment} */ moment) {
    if (moment.time <= lastSampleTime) return; // a new stream replays earlier samples
    lastSampleTime = moment.time;
    addMoment(moment);
    router.update(); // with hundreds of workers, most samples come without a "present" event
  },
  present(/** @type {Present} */ present) {
    setOpenRuns(present);
    patch(select("#warnings"), ...warnings(present));
    router.update(present);
  },
});

awaitEnding((state) => {
  connection.finish(state);
  router.finish(state);
});
handleProfileButtons(() => router.update());

/**
 * Returns the lines that appear above every view: tasks that can't run, and workers that died lately.
 *
 * @param {Present} present
 */
function warnings({ time, waiting, departed }) {
  const lines = waiting.map(({ tasks, graphs, reason, jobs }) => {
    const whose = jobs.length === 0 ? [] : [jobs.length === 1 ? ". Job: " : ". Jobs: "];
    const text = `${counted(tasks + graphs, "task")} can't run: ${reason}`;
    return createElement("li", {}, text, ...whose, ...withCommas(...jobs.map(jobLink)));
  });
  const [last, ...earlier] = departed.filter((one) => one.hasDied && one.time > time - DEATH_SECONDS);
  if (last === undefined) return lines;
  const death = `${workerLabel(last.name)} died at ${clockTime(last.time)}: ${last.reason}`;
  const more = earlier.length === 0 ? [] : [". ", link("#workers", `${earlier.length} more died before`)];
  return [...lines, createElement("li", {}, death, ...more)];
}
