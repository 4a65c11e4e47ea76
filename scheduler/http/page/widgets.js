/** The building blocks of views: panels, tables, pages of lists, and links. */

import { changed, href } from "./route.js";
import { counted, createElement, number } from "./tools.js";

/** @typedef {import("./route.js").Route} Route */
/** @typedef {import("./tools.js").Child} Child */

/** Number of rows on a page of any list. */
const PAGE_ROWS = 100;

/**
 * @param {string} title
 * @param {...Child} children
 */
export function panel(title, ...children) {
  return createElement("section", { class: "panel" }, createElement("h2", {}, title), ...children);
}

/** @param {...Child} children */
export function note(...children) {
  return createElement("p", { class: "note" }, ...children);
}

/**
 * Returns a table. On a narrow screen, each row becomes a block with a label for each cell.
 *
 * @param {string} name What the table lists, for screen readers.
 * @param {readonly (string | HTMLElement)[]} heads Texts, or `th` elements.
 * @param {readonly (readonly (Child | Child[])[])[]} rows
 */
export function table(name, heads, rows) {
  if (rows.length === 0) return null;
  const headers = heads.map((one) =>
    typeof one === "string" ? createElement("th", { scope: "col" }, one) : one
  );
  const body = rows.map((row) =>
    createElement(
      "tr",
      {},
      ...row.map((cell, i) =>
        createElement("td", { "data-label": headers[i]?.textContent }, ...[cell].flat())
      ),
    )
  );
  return createElement(
    "div",
    { class: "scroll", tabindex: 0, role: "region", "aria-label": name },
    createElement(
      "table",
      {},
      createElement("thead", {}, createElement("tr", {}, ...headers)),
      createElement("tbody", {}, ...body),
    ),
  );
}

/**
 * Returns a list of names and values. Empty values are left out.
 *
 * @param {readonly (readonly [string, Child])[]} entries
 */
export function facts(entries) {
  const given = entries.filter(([, value]) => value);
  return createElement(
    "dl",
    {},
    ...given.flatMap(([name, value]) => [createElement("dt", {}, name), createElement("dd", {}, value)]),
  );
}

/**
 * Returns the parameters with which the scheduler selects the route's page of a list.
 *
 * @param {Route} route
 */
export function pageQuery(route) {
  return { offset: String(offsetOf(route)), limit: String(PAGE_ROWS) };
}

/**
 * Returns the route's page of a complete list.
 *
 * @template Row
 * @param {Route} route
 * @param {readonly Row[]} rows
 */
export function pageOf(route, rows) {
  return rows.slice(offsetOf(route), offsetOf(route) + PAGE_ROWS);
}

/** @param {Route} route */
function offsetOf({ query }) {
  return /^[1-9]\d{0,8}$/.test(query["page"] ?? "") ? (Number(query["page"]) - 1) * PAGE_ROWS : 0;
}

/**
 * Returns the line above a list: its length, which part is shown, and links to the neighbouring pages.
 *
 * @param {Route} route
 * @param {number} total
 * @param {string} what The name of one row.
 * @param {string} [remark] Follows the number of rows.
 */
export function pager(route, total, what, remark = "") {
  const offset = offsetOf(route);
  const [page, pages] = [offset / PAGE_ROWS + 1, Math.max(Math.ceil(total / PAGE_ROWS), 1)];
  const range = `${number(offset + 1)}–${number(Math.min(offset + PAGE_ROWS, total))} of `;
  const part = page > pages ? "This page is beyond the " : pages > 1 ? range : "";
  const to = (/** @type {number} */ other) => changed(route, { page: other === 1 ? "" : String(other) });
  return createElement(
    "p",
    { class: "pager" },
    createElement("span", {}, `${part}${counted(total, what)}${remark}`),
    page > 1 && link(to(Math.min(page - 1, pages)), "Previous"),
    page < pages && link(to(page + 1), "Next"),
  );
}

/**
 * @param {string} fragment
 * @param {string} text
 * @param {string} [style] A class of the style sheet.
 */
export function link(fragment, text, style) {
  return createElement("a", { href: fragment, class: style }, text);
}

/**
 * @param {string} key
 * @param {string} text The key in display form.
 */
export function taskLink(key, text) {
  return link(href("task", key), text);
}

/** @param {{ id: string, name: string }} job */
export function jobLink({ id, name }) {
  return link(href("job", id), name || id);
}

/**
 * Returns the state of a task, job or worker, in its colour.
 *
 * @param {string} state
 */
export function stateMark(state) {
  return createElement("span", { class: "state", "data-state": state }, state);
}

/**
 * Separates the parts of a sentence by commas. Empty parts are left out.
 *
 * @param {...Child} parts
 */
export function withCommas(...parts) {
  return parts.filter(Boolean).flatMap((part, i) => i === 0 ? [part] : [", ", part]);
}
