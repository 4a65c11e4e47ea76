/** Receives the scheduler's stream of events, and shows in the header whether they still arrive. */

import { clockTime, select, setText } from "./tools.js";

/** @typedef {import("../../../protocol/messages/monitoring/final_state.ts").FinalState} FinalState */

/** Milliseconds before the page reconnects after the event stream was closed. */
const RECONNECT_MS = 3000;
/** Milliseconds by which a sample may be late before the scheduler counts as not answering. */
const LATE_MS = 4000;

const [status, notice] = [select("#status"), select("#notice")];

/** The stream of events. */
export class Connection {
  #handlers;
  #stream = /** @type {EventSource | undefined} */ (undefined);
  #watchdog = /** @type {ReturnType<typeof setTimeout> | undefined} */ (undefined);
  /** When the last sample arrived, in seconds since the epoch; 0 before the first. */
  #answeredAt = 0;
  #hasEnded = false;

  /** @param {Readonly<Record<string, (data: never) => void>>} handlers By the name of the event. */
  constructor(handlers) {
    this.#handlers = handlers;
    document.addEventListener("visibilitychange", () => this.#listenIfNeeded());
    this.#listenIfNeeded();
  }

  /**
   * Closes the stream for good, because the process that serves the page has ended.
   *
   * @param {FinalState} state
   */
  finish({ time, events, isProgram }) {
    this.#hasEnded = true;
    this.#close();
    for (const [, name = "", data = ""] of events.matchAll(/^event: (\w+)\ndata: ([^\n]*)/gm)) {
      this.#handlers[name]?.(/** @type {never} */ (JSON.parse(data)));
    }
    const [short, ended] = isProgram
      ? ["Program ended", `The program that served this page ended at ${clockTime(time)}.`]
      : ["Dashboard stopped", `"dask dashboard" was stopped at ${clockTime(time)}, which ends no job.`];
    const state = isProgram ? "its final state" : "the cluster's state at that time";
    if (events === "") show("lost", short, `${ended} The last state could not be loaded.`);
    else show("ended", short, `${ended} This is ${state}, until you reload or close the page.`);
  }

  /**
   * Opens or closes the event stream. A browser allows six connections per host, and the stream occupies one.
   * So a hidden tab closes it. The scheduler sends the missed samples when the tab is shown again.
   */
  #listenIfNeeded() {
    const isOpen = this.#stream !== undefined && this.#stream.readyState !== EventSource.CLOSED;
    if (this.#hasEnded || (isOpen && !document.hidden)) return;
    if (this.#stream === undefined || document.hidden) show("connecting", "Connecting …");
    if (document.hidden) this.#close();
    else this.#listen();
  }

  #close() {
    clearTimeout(this.#watchdog);
    this.#stream?.close();
    this.#stream = undefined;
  }

  #listen() {
    const stream = this.#stream = new EventSource("events");
    this.#expectSample(1);
    for (const [name, handler] of Object.entries(this.#handlers)) {
      stream.addEventListener(name, ({ data }) => {
        const parsed = JSON.parse(data);
        handler(/** @type {never} */ (parsed));
        if (name !== "moment") return;
        this.#answeredAt = Date.now() / 1000;
        this.#expectSample(parsed.seconds);
        show("live", "Live");
      });
    }
    stream.addEventListener("error", async () => {
      // Browsers reconnect automatically, but not all of them after every kind of error.
      if (stream.readyState === EventSource.CLOSED) setTimeout(() => this.#listenIfNeeded(), RECONNECT_MS);
      const reason = await whyClosed();
      if (stream !== this.#stream || stream.readyState === EventSource.OPEN) return;
      if (reason === undefined) return show("connecting", "Connecting …");
      clearTimeout(this.#watchdog);
      this.#showLost(reason);
    });
  }

  /**
   * A frozen scheduler, or a lost network, leaves the stream open: only the lack of samples reveals it.
   *
   * @param {number} seconds The interval of the last sample. It is longer in very large clusters.
   */
  #expectSample(seconds) {
    clearTimeout(this.#watchdog);
    const reason = "The scheduler is frozen or overloaded, or the network is down";
    this.#watchdog = setTimeout(() => this.#showLost(reason), 1000 * Math.min(seconds, 10) + LATE_MS);
  }

  /** @param {string} reason */
  #showLost(reason) {
    if (this.#answeredAt === 0) return show("lost", "No answer", `${reason}.`);
    const since = clockTime(this.#answeredAt);
    show("lost", `No answer since ${since}`, `${reason}. What you see is out of date.`);
  }
}

/**
 * Says why the page gets no more data.
 *
 * @param {FinalState} state
 */
export function endText({ isProgram }) {
  return isProgram ? "The program has ended" : "The dashboard was stopped";
}

/**
 * @param {"connecting" | "live" | "lost" | "ended"} state
 * @param {string} short For the header.
 * @param {string} [long] For the banner.
 */
function show(state, short, long = "") {
  document.body.className = state;
  setText(status, short);
  setText(notice, long);
}

/** Returns why the stream failed; undefined if the scheduler answers. */
async function whyClosed() {
  try {
    const response = await fetch("health", { signal: AbortSignal.timeout(LATE_MS) });
    if (response.ok) return undefined;
    const text = (await response.text()).trim();
    return response.status === 502 ? `The scheduler can't be reached: ${text}` : `Refused: ${text}`;
  } catch {
    return location.protocol === "https:"
      ? "The scheduler is gone, or no longer accepts the certificate"
      : "The process that served this page is gone";
  }
}
