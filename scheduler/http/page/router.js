/**
 * Shows the view that the URL names, and keeps it up to date. All views follow these rules:
 *
 * - A view is a function of the URL, of the replies to its requests, and of the latest snapshot.
 * - Replies are dropped when the URL asks for others, so a view never shows the data of another URL.
 * - Requests are repeated while the view is visible. If that fails, the view is marked as stale.
 * - The fields of a form are the URL's parameters with the same names.
 * - Back and Forward return to the place to which the view was scrolled.
 */

import { endText } from "./connection.js";
import { request } from "./requests.js";
import { changed, parseRoute } from "./route.js";
import { ScrollPlaces } from "./scroll_places.js";
import { clockTime, createElement, patch, select, setText } from "./tools.js";

/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").Present} Present */
/** @typedef {import("../../../protocol/messages/monitoring/final_state.ts").FinalState} FinalState */
/** @typedef {import("./requests.js").Reply} Reply */
/** @typedef {import("./route.js").Route} Route */

/**
 * @template {readonly (Reply | undefined)[]} [Replies=[]]
 * @typedef {object} View
 * @property {string} [tab] The view whose tab is highlighted. Default: its own.
 * @property {(route: Route) => string[]} [requests] Returns the paths whose replies `render` needs.
 * @property {(route: Route, replies: Replies) => string | undefined} [slowRequest] Returns a path that is too
 *   costly to repeat. It is requested once, and its reply follows the others when it has arrived.
 * @property {(
 *   route: Route, replies: Replies, present: Present | undefined
 * ) => import("./tools.js").Child[]} render Returns the children of the view's `.content` element.
 */

/** Milliseconds from a view's replies to its next requests. */
const REFRESH_MS = 1500;
/** Milliseconds from a keystroke in a form to the request. */
const TYPING_MS = 200;

/** Switches between views, and refreshes the current one. */
export class Router {
  #views;
  #route = parseRoute("");
  /** The current view's requests. */
  #targets = /** @type {string[]} */ ([]);
  /** Their latest replies, and the time of those in seconds since the epoch. */
  #loaded = /** @type {{ replies: Reply[], time: number } | undefined} */ (undefined);
  /** The reply to the view's slow request; an empty list while it is awaited, undefined if none was made. */
  #slow = /** @type {Reply[] | undefined} */ (undefined);
  /** Why the latest requests failed; empty if they did not. */
  #failure = "";
  #refreshing = new AbortController();
  #present = /** @type {Present | undefined} */ (undefined);
  /** What was kept when the program that serves the page ended; undefined before that. */
  #final = /** @type {FinalState | undefined} */ (undefined);
  #frame = 0;
  #places = new ScrollPlaces();

  /** @param {Readonly<Record<string, View<never>>>} views By name. The first is the default. */
  constructor(views) {
    this.#views = views;
    addEventListener("hashchange", () => this.#navigate(0));
    document.addEventListener("visibilitychange", () => this.#refreshFrom(0));
    document.addEventListener("submit", (event) => event.preventDefault());
    document.addEventListener("input", ({ target }) => {
      const { name, value } = /** @type {HTMLInputElement} */ (target);
      history.replaceState(history.state, "", changed(this.#route, { [name]: value }));
      this.#navigate(TYPING_MS);
    });
    this.#navigate(0);
  }

  /**
   * Redraws the view, once for all calls in a frame.
   *
   * @param {Present} [present] A new snapshot.
   */
  update(present = this.#present) {
    this.#present = present;
    cancelAnimationFrame(this.#frame);
    this.#frame = requestAnimationFrame(() => this.#draw());
  }

  /**
   * Stops requesting data, and answers all views from `state`. If it lacks the current view, that stays as it
   * was last loaded, and is marked as stale.
   *
   * @param {FinalState} state
   */
  finish(state) {
    this.#final = state;
    this.#refreshFrom(0);
  }

  get #view() {
    return /** @type {View<never>} */ (this.#views[this.#route.view]);
  }

  /** @param {number} delayMs */
  #navigate(delayMs) {
    this.#places.onNavigation();
    const [before, route] = [this.#route, parseRoute(location.hash)];
    const [first = ""] = Object.keys(this.#views);
    const { view, subject } = this.#route = Object.hasOwn(this.#views, route.view)
      ? route
      : { ...route, view: first };
    for (const main of document.querySelectorAll("main")) main.hidden = main.id !== `${view}-view`;
    for (const link of document.querySelectorAll("nav a")) {
      link.ariaCurrent = link.getAttribute("href") === `#${this.#view.tab ?? view}` ? "page" : null;
    }
    if (view !== before.view || subject !== before.subject) scrollTo(0, 0);
    const targets = this.#view.requests?.(this.#route) ?? [];
    if (view === before.view && targets.join() === this.#targets.join()) return this.#draw();
    [this.#targets, this.#loaded, this.#failure] = [targets, undefined, ""];
    this.#refreshFrom(delayMs);
  }

  /**
   * Restarts the requests of the current view.
   *
   * @param {number} delayMs
   */
  #refreshFrom(delayMs) {
    this.#refreshing.abort();
    const { signal } = this.#refreshing = new AbortController();
    const isShown = this.#loaded !== undefined && this.#slow?.length === 1;
    this.#slow = this.#final && (isShown ? this.#slow : [{ refusal: endText(this.#final) }]);
    const kept = this.#targets.flatMap((target) => this.#final?.replies[target] ?? []);
    if (this.#final !== undefined || this.#targets.length === 0) {
      const isKept = kept.length === this.#targets.length;
      if (isKept) this.#loaded = { replies: kept, time: 0 };
      this.#failure = isKept ? "" : "It is no longer updated";
    } else if (!document.hidden) setTimeout(() => this.#refresh(signal), delayMs);
    this.#draw();
  }

  /** @param {AbortSignal} signal */
  async #refresh(signal) {
    if (signal.aborted) return;
    try {
      const replies = await Promise.all(this.#targets.map((target) => request(target, signal)));
      if (signal.aborted) return;
      [this.#loaded, this.#failure] = [{ replies, time: Date.now() / 1000 }, ""];
      void this.#requestSlow(replies, signal);
    } catch (error) {
      if (signal.aborted) return;
      this.#failure = /** @type {Error} */ (error).message;
    }
    setTimeout(() => this.#refresh(signal), REFRESH_MS);
    this.#draw();
  }

  /**
   * @param {Reply[]} replies
   * @param {AbortSignal} signal
   */
  async #requestSlow(replies, signal) {
    const target = this.#view.slowRequest?.(this.#route, /** @type {never} */ (replies));
    if (target === undefined) this.#slow = undefined;
    if (target === undefined || this.#slow !== undefined) return;
    const slow = this.#slow = /** @type {Reply[]} */ ([]);
    slow.push(
      await request(target, signal).catch((/** @type {Error} */ error) => ({ refusal: error.message })),
    );
    this.#draw();
  }

  #draw() {
    const main = select(`#${this.#route.view}-view`);
    if (!document.hidden) this.#drawContent(main);
    const { subject } = this.#route;
    const heading = subject && (main.querySelector(".content h2")?.textContent ?? subject);
    const cluster = `Dask ${select("#address").textContent}`.trim();
    document.title = [heading, main.ariaLabel, cluster].filter(Boolean).join(" · ");
  }

  /** @param {HTMLElement} main The element of the current view. */
  #drawContent(main) {
    const [loaded, failure] = [this.#loaded, this.#failure];
    const content = select(".content", main);
    const say = (/** @type {string} */ text) => patch(content, createElement("p", { class: "empty" }, text));
    if (loaded !== undefined) {
      try {
        const slow = this.#view.slowRequest === undefined ? [] : this.#slow ?? [];
        const replies = /** @type {never} */ ([...loaded.replies, ...slow]);
        patch(content, ...this.#view.render(this.#route, replies, this.#present));
      } catch (error) {
        say(`Can't show this view: ${/** @type {Error} */ (error).message}`);
      }
    } else if (this.#final !== undefined) {
      say(`${endText(this.#final)}, and this view was not kept. Jobs has counts, errors and output.`);
    } else say(failure === "" ? "Loading …" : `Can't load this view: ${failure}`);
    main.classList.toggle("unloaded", loaded === undefined);
    const isStale = loaded !== undefined && failure !== "";
    main.classList.toggle("stale", isStale);
    setText(select("#stale"), isStale ? `This view is from ${clockTime(loaded.time)}: ${failure}` : "");
    for (const field of main.querySelectorAll("[name]")) {
      const [input, value] = [/** @type {HTMLInputElement} */ (field), this.#route.query];
      if (input.value !== (value[input.name] ?? "")) input.value = value[input.name] ?? "";
    }
    if (loaded !== undefined) this.#places.restore();
  }
}
