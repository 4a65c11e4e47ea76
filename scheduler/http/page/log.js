/** The view Log: the log of the scheduler or of a worker, or the events of a topic. */

import { required } from "./requests.js";
import { target } from "./route.js";
import { sinceStart } from "./scheduler_start.js";
import { compareNames, createElement, dateTime, patch, select, workerLabel } from "./tools.js";
import { note, pageOf, pager, table } from "./widgets.js";
import { rowsOf } from "./workers.js";

/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").LogPage} LogPage */
/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").TopicPage} TopicPage */
/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").ShownWorker} ShownWorker */
/** @typedef {import("./route.js").Route} Route */
/**
 * @template Value
 * @typedef {import("./requests.js").Reply<Value>} Reply
 */

/** @type {import("./router.js").View<[Reply<TopicPage>, Reply<LogPage>] | [Reply<TopicPage>]>} */
export const logView = {
  requests(route) {
    const { topic, worker } = sourceOf(route);
    return [target("topics", { topic }), ...topic === "" ? [target("log", { worker })] : []];
  },
  render(route, [reply, log], present) {
    const { topics, events } = required(reply);
    const workers = present === undefined ? [] : rowsOf(present.workers);
    offerSources(route, workers, present?.departed ?? [], topics);
    if (log === undefined) {
      const rows = pageOf(route, events).map(([time, event]) => [dateTime(time), eventText(event)]);
      return [
        pager(route, events.length, "event", ", newest first"),
        table("Events", ["Time", "Event"], rows),
      ];
    }
    if (log.refusal !== undefined) return [note(log.refusal)];
    const { lines, remark } = log.value;
    const { worker } = sourceOf(route);
    const sharing = inSameProcess(workers, worker).map(({ name }) => workerLabel(name));
    return [
      pager(route, lines.length, "line", worker ? ", newest first" : `, newest first, ${sinceStart()}`),
      remark !== "" && note(remark),
      sharing.length > 1 &&
      note(`These workers run in one process, and share this log: ${sharing.join(", ")}`),
      ...pageOf(route, lines).map(([level, text]) =>
        createElement("p", {}, createElement("code", { "data-level": level }, text))
      ),
    ];
  },
};

/**
 * Parses the parameter `source`: `worker ADDRESS`, `topic NAME`, or nothing for the scheduler.
 *
 * @param {Route} route
 */
function sourceOf({ query: { source = "" } }) {
  const [, worker = "", topic = ""] = /^worker (.*)|^topic (.*)/s.exec(source) ?? [];
  return { worker, topic };
}

/**
 * Fills the list of sources. It also has the current source, which may be a worker that left long ago.
 *
 * @param {Route} route
 * @param {readonly ShownWorker[]} workers
 * @param {readonly Pick<ShownWorker, "name" | "address">[]} departed
 * @param {readonly string[]} topics
 */
function offerSources(route, workers, departed, topics) {
  const { worker, topic } = sourceOf(route);
  const names = new Map(departed.map(({ address, name }) => [address, `${workerLabel(name)} (left)`]));
  for (const { address, name } of workers) names.set(address, workerLabel(name));
  /** @type {(label: string, kind: string, values: Iterable<string>, current: string) => HTMLElement} */
  const group = (label, kind, values, current) => {
    const textOf = (/** @type {string} */ value) => (kind === "worker" && names.get(value)) || value;
    const all = [...new Set([...values, current])].filter(Boolean);
    all.sort((a, b) => compareNames(textOf(a), textOf(b)));
    const options = all.map((value) => createElement("option", { value: `${kind} ${value}` }, textOf(value)));
    return createElement("optgroup", { label }, ...options);
  };
  patch(
    select("#log-view select"),
    createElement("option", { value: "" }, "the scheduler"),
    group("Workers", "worker", names.keys(), worker),
    group("Events", "topic", topics, topic),
  );
}

/**
 * Returns the workers in the process of the worker at `address`, as in a local cluster.
 *
 * @param {readonly ShownWorker[]} workers
 * @param {string} address
 */
function inSameProcess(workers, address) {
  const processOf = (/** @type {ShownWorker} */ one) => `${one.address.replace(/[:/]\d+$/, "")} ${one.pid}`;
  const own = workers.find((one) => one.address === address);
  return own?.pid ? workers.filter((one) => processOf(one) === processOf(own)) : [];
}

/** @param {unknown} event */
function eventText(event) {
  if (typeof event !== "object" || event === null) return String(event);
  return Object.entries(event).map(([name, value]) => {
    return `${name}: ${typeof value === "object" ? JSON.stringify(value) : value}`;
  }).join(", ");
}
