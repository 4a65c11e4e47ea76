/** Entry point of the dashboard: routes between views, and subscribes to the scheduler's event stream. */

import { showGraph } from "./graph.js";
import { addMoment, clearMoments, drawMoments, drawPresent, drawWaiting } from "./overview.js";
import { drawLogSources, drawWorkers, showLinks, showLog, showTask, showTasks } from "./tables.js";
import { setOpenRuns } from "./task_stream.js";
import { clockTime, select, setText } from "./tools.js";

/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").Present} Present */

/** Views that fetch their own data, with the refresh interval in milliseconds; 0 for no refresh. */
const FETCHED_VIEWS =
  /** @type {Record<string, readonly [(rest: string, query: URLSearchParams) => Promise<void>, number]>} */ ({
    graph: [showGraph, 2000],
    tasks: [(_, query) => showTasks(query), 0],
    task: [showTask, 2000],
    log: [showLog, 0],
    links: [showLinks, 10_000],
  });

/** @type {Present | undefined} */
let present;
const errorBanner = select("#trouble");
let shown = "overview";
/** @type {ReturnType<typeof setTimeout> | undefined} */
let timer;

/** Shows the view that the URL's fragment names. */
async function route() {
  clearTimeout(timer);
  const [place = "", search = ""] = location.hash.slice(1).split("?");
  const [name = "", ...rest] = place.split("/");
  shown = document.querySelector(`main#${CSS.escape(name || "overview")}`) === null
    ? "overview"
    : name || "overview";
  for (const main of document.querySelectorAll("main")) main.hidden = main.id !== shown;
  for (const link of document.querySelectorAll("nav a")) {
    const isHere = link.getAttribute("href") === `#${shown === "task" ? "tasks" : shown}`;
    if (isHere) link.setAttribute("aria-current", "page");
    else link.removeAttribute("aria-current");
  }
  draw();
  listenIfNeeded();
  const [show, pause] = FETCHED_VIEWS[shown] ?? [];
  if (show === undefined) return;
  const here = location.hash;
  /** @param {string} text */
  const showError = (text) => {
    if (here !== location.hash) return;
    setText(errorBanner, text);
    errorBanner.hidden = text === "";
  };
  if (!document.hidden) {
    await Promise.resolve(rest.join("/"))
      .then((text) => show(decodeURIComponent(text), new URLSearchParams(search)))
      .then(
        () => showError(""),
        (/** @type {Error} */ { message }) => showError(`Can't load this view: ${message}`),
      );
  }
  if (pause && here === location.hash) timer = setTimeout(route, pause);
}

function draw() {
  if (document.hidden) return;
  if (present !== undefined) drawWaiting(present);
  if (shown === "overview") {
    drawMoments();
    if (present !== undefined) drawPresent(present);
  } else if (shown === "workers") drawWorkers(present);
  else if (shown === "log" && present !== undefined) drawLogSources(present);
}

let frame = 0;

/** Schedules one redraw for all events that arrive in the same frame. */
function drawSoon() {
  cancelAnimationFrame(frame);
  frame = requestAnimationFrame(draw);
}

addEventListener("hashchange", () => {
  errorBanner.hidden = true;
  void route();
});
document.addEventListener("visibilitychange", () => void route());

const link = select("#link");
let scheduler = "";
let lastSampleTime = 0;
/** Milliseconds before the page reconnects after the event stream was closed. */
const RECONNECT_MS = 3000;

/** @type {EventSource | undefined} */
let stream;

/**
 * Opens or closes the event stream. A browser allows six connections per host, and the stream occupies one.
 * So a hidden tab closes it. The scheduler sends the missed samples when the tab is shown again.
 */
function listenIfNeeded() {
  const isNeeded = !document.hidden;
  if (isNeeded && (stream === undefined || stream.readyState === EventSource.CLOSED)) stream = listen();
  if (isNeeded || stream === undefined) return;
  stream.close();
  stream = undefined;
  link.className = "";
  setText(link, "Connecting …");
}

function listen() {
  const events = new EventSource("events");
  events.addEventListener("scheduler", ({ data }) => {
    const { id, address } = JSON.parse(data);
    if (id !== scheduler) { // the scheduler was restarted
      clearMoments();
      lastSampleTime = 0;
    }
    scheduler = id;
    setText(select("#address"), address);
    document.title = `Dask ${address}`;
  });
  events.addEventListener("moment", ({ data }) => {
    const moment = JSON.parse(data);
    if (moment.time <= lastSampleTime) return; // a new stream replays earlier samples
    lastSampleTime = moment.time;
    addMoment(moment);
    drawSoon(); // with hundreds of workers, most samples come without a "present" event
  });
  events.addEventListener("present", ({ data }) => {
    present = /** @type {Present} */ (JSON.parse(data));
    setOpenRuns(present);
    link.className = "live";
    setText(link, "Live");
    drawSoon();
  });
  events.addEventListener("error", async () => {
    // Browsers reconnect automatically, but not all of them after every kind of error.
    if (events.readyState === EventSource.CLOSED) setTimeout(listenIfNeeded, RECONNECT_MS);
    link.className = "lost";
    const reason = await refusal();
    const since = lastSampleTime > 0 ? ` since ${clockTime(lastSampleTime)}` : "";
    const lost = `No answer${since}. The scheduler is gone, or no longer accepts the certificate`;
    setText(link, reason ?? lost);
  });
  return events;
}

/** Returns the status to show after a stream error; undefined if the scheduler does not answer at all. */
async function refusal() {
  try {
    const response = await fetch("health");
    if (response.status === 502) return undefined; // from a proxy that can't reach the scheduler
    return response.ok ? "Connecting …" : `Refused: ${(await response.text()).trim()}`;
  } catch {
    return undefined;
  }
}

void route();
