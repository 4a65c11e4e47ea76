/**
 * Receives the final state when the program that serves the page ends. That program sends it on the stream
 * `ending`, and exits (`comm/http/page_ending.ts`).
 *
 * Hidden tabs need the final state too, but a browser has too few connections for one stream per tab. So the
 * tab that holds a lock listens for all, and passes the state on.
 */

import { jobsView } from "./jobs.js";
import { connectionsView } from "./connections.js";
import { logView } from "./log.js";
import { parseRoute } from "./route.js";

/** @typedef {import("../../../protocol/messages/monitoring/final_state.ts").FinalState} FinalState */

/** The views that stay available, besides the overview and the pages of the latest jobs. */
const KEPT_VIEWS = [jobsView, logView, connectionsView];

/**
 * Calls `onEnd` if the program that serves the page ends.
 *
 * @param {(state: FinalState) => void} onEnd
 */
export function awaitEnding(onEnd) {
  const name = new URL("ending", location.href).pathname;
  const channel = new BroadcastChannel(name);
  channel.addEventListener("message", ({ data }) => onEnd(data));
  // Browsers have locks only for HTTPS and this machine. A program's link is always on this machine.
  void navigator.locks?.request(name, async () => {
    const targets = KEPT_VIEWS.flatMap((view) => view.requests?.(parseRoute("")) ?? []);
    const stream = new EventSource(`ending?${new URLSearchParams(targets.map((one) => ["keep", one]))}`);
    const { data } = await new Promise((resolve) => stream.addEventListener("ending", resolve));
    stream.close();
    const state = JSON.parse(data);
    channel.postMessage(state);
    onEnd(state);
    await new Promise(() => {}); // keep the lock: no other tab needs to listen any more
  });
}
