/** Helpers for all views: DOM elements, number formatting, and colours. */

/** @typedef {Node | string | false | null | undefined} Child */

/**
 * Creates an element. Strings become text nodes, so names from peers can't inject HTML.
 *
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Record<string, string | number | undefined>} [attributes]
 * @param {...Child} children
 * @returns {HTMLElementTagNameMap[Tag]}
 */
export function createElement(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== undefined) setAttribute(element, name, String(value));
  }
  element.append(...nodesOf(children));
  return element;
}

/**
 * @param {HTMLElement} element
 * @param {string} name
 * @param {string} value
 */
function setAttribute(element, name, value) {
  // The content security policy forbids the attribute `style`, but not the property.
  if (name === "style") element.style.cssText = value;
  else element.setAttribute(name, value);
}

/**
 * Removes a terminal's colour codes, which the messages of assertions and compilers often have.
 *
 * @param {string} text
 */
export function withoutColours(text) {
  // deno-lint-ignore no-control-regex
  return text.replaceAll(/\x1b\[[\d;:]*m/g, "");
}

/** @param {readonly Child[]} children */
function nodesOf(children) {
  return children.flatMap((child) => !child ? [] : typeof child === "string" ? new Text(child) : child);
}

/**
 * Makes an element's content equal to `children`, by changing only what differs. So the keyboard focus, the
 * text selection and scroll positions survive an update. The children must have no event listeners.
 *
 * @param {Element} element
 * @param {...Child} children
 */
export function patch(element, ...children) {
  const [wanted, existing] = [nodesOf(children), [...element.childNodes]];
  for (const extra of existing.splice(wanted.length)) extra.remove();
  for (const [i, node] of wanted.entries()) {
    const old = existing[i];
    if (old === undefined) element.append(node);
    else if (old.isEqualNode(node)) continue;
    else if (old instanceof HTMLElement && node instanceof HTMLElement && old.tagName === node.tagName) {
      for (const name of old.getAttributeNames()) if (!node.hasAttribute(name)) old.removeAttribute(name);
      for (const { name, value } of node.attributes) {
        if (old.getAttribute(name) !== value) setAttribute(old, name, value);
      }
      patch(old, ...node.childNodes);
    } else old.replaceWith(node);
  }
}

/**
 * Returns the element that matches a selector. Throws if there is none.
 *
 * @template {HTMLElement} [Found=HTMLElement]
 * @param {string} selector
 * @param {ParentNode} [within]
 * @returns {Found}
 */
export function select(selector, within = document) {
  const found = within.querySelector(selector);
  if (found === null) throw new Error(`The page lacks ${selector}`);
  return /** @type {Found} */ (found);
}

/**
 * Sets an element's text, unless it is unchanged.
 *
 * @param {Element} element
 * @param {string} text
 */
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** @param {number} count */
export function number(count) {
  return count.toLocaleString("en", { maximumFractionDigits: Math.abs(count) < 10 ? 1 : 0 });
}

/**
 * @param {number} count
 * @param {string} what
 */
export function counted(count, what) {
  return `${number(count)} ${what}${count === 1 ? "" : "s"}`;
}

/** @param {number} size */
export function bytes(size) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let unit = 0;
  for (; size >= 1000 && unit < units.length - 1; unit++) size /= 1024;
  return `${size.toFixed(unit > 0 && size < 10 ? 1 : 0)} ${units[unit]}`;
}

/** @param {number} time */
export function seconds(time) {
  if (time === 0) return "0 s";
  if (time < 0.001) return `${(time * 1e6).toFixed(0)} µs`;
  if (time < 1) return `${(time * 1000).toFixed(0)} ms`;
  if (time < 100) return `${time.toFixed(1)} s`;
  return time < 6000 ? `${(time / 60).toFixed(0)} min` : `${(time / 3600).toFixed(1)} h`;
}

/** @param {number} time Seconds since the epoch. */
export function clockTime(time) {
  return new Date(time * 1000).toLocaleTimeString("en-GB");
}

/**
 * Returns the time of day, with the date unless that is today.
 *
 * @param {number} time Seconds since the epoch.
 */
export function dateTime(time) {
  const date = new Date(time * 1000);
  if (date.toDateString() === new Date().toDateString()) return clockTime(time);
  return `${date.toLocaleDateString("en-GB", { dateStyle: "medium" })}, ${clockTime(time)}`;
}

/** Palette for functions. Legible in light and dark mode, and without red, which marks failures. */
const COLOURS = [
  "#4a8fdd",
  "#2fa57f",
  "#e0a526",
  "#a76bd1",
  "#3cbcd4",
  "#8aa83b",
  "#e58ab8",
  "#e58e26",
  "#6f7be0",
  "#b0764a",
  "#58b368",
  "#8c8fa3",
];

/** @type {Map<string, string>} */
const chosen = new Map();

/**
 * Returns the colour of a function. Functions get the colours in the order in which they appear.
 *
 * @param {string} name
 * @returns {string}
 */
export function colourOf(name) {
  const colour = chosen.get(name) ?? COLOURS[chosen.size % COLOURS.length] ?? "";
  chosen.set(name, colour);
  return colour;
}

/**
 * Returns the label of a worker, or of one of its lanes. The names of local workers are bare numbers.
 *
 * @param {string} name
 */
export function workerLabel(name) {
  return /^\d+( · \d+)?$/.test(name) ? `worker ${name}` : name;
}

/** Compares names, with numbers in them by value. */
export const compareNames = new Intl.Collator("en", { numeric: true }).compare;

/** Cache of the theme's colours: resolving one costs as much as drawing a chart. */
const theme = /** @type {Map<string, string>} */ (new Map());
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => theme.clear());

/**
 * Returns the computed value of a CSS colour variable.
 *
 * @param {string} name
 */
export function themed(name) {
  const known = theme.get(name);
  if (known !== undefined) return known;
  const probe = select("#address");
  probe.style.color = `var(--${name})`;
  const { color } = getComputedStyle(probe);
  probe.style.color = "";
  theme.set(name, color);
  return color;
}
