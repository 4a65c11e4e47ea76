/**
 * Remembers how far each entry of the browser's history was scrolled. The browser would restore that at once,
 * when the view has not loaded yet and is too short.
 */

/** The scroll positions of the entries that the page has left. */
export class ScrollPlaces {
  /** Pixels from the top, by the id in the entry's `history.state`. */
  #places = /** @type {Map<number, number>} */ (new Map());
  /** Id of the entry that is shown. */
  #entry = NaN;
  /** The place of that entry, until it is restored. */
  #pending = /** @type {number | undefined} */ (undefined);

  constructor() {
    history.scrollRestoration = "manual";
  }

  /** Notes the place in the old view. Must be called when the URL has changed, before the view does. */
  onNavigation() {
    if (history.state === this.#entry) return;
    this.#places.set(this.#entry, this.#pending ?? scrollY);
    if (history.state === null) history.replaceState(Math.random(), "");
    this.#entry = history.state;
    this.#pending = this.#places.get(this.#entry);
  }

  /** Scrolls to the place of an entry to which the page has returned. Called when its view has loaded. */
  restore() {
    if (this.#pending !== undefined) scrollTo(0, this.#pending);
    this.#pending = undefined;
  }
}
