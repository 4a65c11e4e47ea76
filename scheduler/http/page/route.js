/** The page's state as a URL fragment: `#view/subject?name=value`. Views keep no other state. */

/**
 * @typedef {object} Route
 * @property {string} view Name of the view.
 * @property {string} subject What the view shows, such as the key of a task; may be empty.
 * @property {Readonly<Record<string, string>>} query Filters, order and page; none is empty.
 */

/**
 * @param {string} fragment With the leading `#`.
 * @returns {Route}
 */
export function parseRoute(fragment) {
  const [, view = "", subject = "", search = ""] = /^#?([^/?]*)\/?([^?]*)\??(.*)$/s.exec(fragment) ?? [];
  const query = Object.fromEntries(new URLSearchParams(search));
  try {
    return { view, subject: decodeURIComponent(subject), query };
  } catch {
    return { view, subject, query }; // typed by hand, with a bare "%"
  }
}

/**
 * Returns the fragment of a view.
 *
 * @param {string} view
 * @param {string} subject
 * @param {Route["query"]} [query]
 */
export function href(view, subject, query = {}) {
  return `#${view}${subject && `/${encodeURIComponent(subject)}`}${searchOf(query)}`;
}

/**
 * Returns the fragment of a route with other parameters. It leads to the first page, unless one is given.
 *
 * @param {Route} route
 * @param {Route["query"]} changes An empty value removes the parameter.
 */
export function changed({ view, subject, query }, changes) {
  return href(view, subject, { ...query, page: "", ...changes });
}

/**
 * Returns the path of one of the scheduler's JSON routes.
 *
 * @param {string} name
 * @param {Route["query"]} [query]
 */
export function target(name, query = {}) {
  return `dashboard/${name}.json${searchOf(query)}`;
}

/** @param {Route["query"]} query */
function searchOf(query) {
  const given = Object.entries(query).filter(([, value]) => value !== "");
  return given.length === 0 ? "" : `?${new URLSearchParams(given)}`;
}
