/**
 * Saves the final state when the program that serves the page ends. That program announces its end on the
 * stream `ending`, and waits briefly until the page closes the stream (`comm/http/page_ending.ts`).
 *
 * Hidden tabs need the final state too, but a browser has too few connections for one stream per tab. So the
 * tab that holds a lock listens for all, and passes the state on.
 */

import { jobView } from "./job.js";
import { jobsView } from "./jobs.js";
import { connectionsView } from "./connections.js";
import { logView } from "./log.js";
import { request, required } from "./requests.js";
import { parseRoute, target } from "./route.js";

/** @typedef {import("../../../protocol/messages/monitoring/jobs.ts").JobList} JobList */
/** @typedef {import("./requests.js").Reply} Reply */

/**
 * @typedef {object} FinalState
 * @property {number} time Seconds since the epoch.
 * @property {string} events The latest server-sent events; empty if they could not be loaded.
 * @property {Record<string, Reply>} replies The replies to the most useful requests, by path.
 */

/** Number of the latest jobs whose pages are saved. */
const JOBS_MAX = 5;

/**
 * Calls `onEnd` if the program that serves the page ends.
 *
 * @param {() => readonly string[]} currentTargets Returns the requests of the view that is open.
 * @param {(state: FinalState) => void} onEnd
 */
export function awaitEnding(currentTargets, onEnd) {
  const name = new URL("ending", location.href).pathname;
  const channel = new BroadcastChannel(name);
  channel.addEventListener("message", ({ data }) => onEnd(data));
  // Browsers have locks only for HTTPS and this machine. A program's link is always on this machine.
  void navigator.locks?.request(name, async () => {
    const stream = new EventSource("ending");
    await new Promise((resolve) => stream.addEventListener("ending", resolve));
    const state = await finalState(currentTargets());
    stream.close();
    channel.postMessage(state);
    onEnd(state);
    await new Promise(() => {}); // keep the lock: no other tab needs to listen any more
  });
}

/**
 * @param {readonly string[]} current
 * @returns {Promise<FinalState>}
 */
async function finalState(current) {
  /** @type {FinalState} */
  const state = { time: Date.now() / 1000, events: "", replies: {} };
  const save = (/** @type {readonly string[]} */ targets) =>
    Promise.allSettled(targets.map(async (one) => state.replies[one] = await request(one)));
  const saveEvents = async () => {
    state.events = /** @type {{ events: string }} */ (required(await request(target("latest")))).events;
  };
  const saveJobs = async () => {
    const [list = ""] = jobsView.requests?.(parseRoute("")) ?? [];
    const { jobs } = /** @type {JobList} */ (required(state.replies[list] = await request(list)));
    const routes = jobs.slice(0, JOBS_MAX).map(({ id }) => parseRoute(`#job/${id}`));
    await save(routes.flatMap((route) => jobView.requests?.(route) ?? []));
  };
  const others = [logView, connectionsView].flatMap((view) => view.requests?.(parseRoute("")) ?? []);
  await Promise.allSettled([saveEvents(), saveJobs(), save([...others, ...current])]);
  return state;
}
