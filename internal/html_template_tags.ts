/**
 * Template tags for HTML and SVG. Peers choose the names of workers and tasks, so all interpolated strings
 * are escaped.
 */

import { printable } from "./escape_for_display.ts";

const ENTITIES: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  "'": "&#39;",
};

/** A string that is already markup, and is not escaped again. */
export class Markup {
  /** The HTML or SVG source. */
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** A value that can be interpolated into a template. */
export type Content = Markup | string | number | null | undefined | readonly Content[];

/** Template tag that escapes interpolated strings. Line breaks are kept, for logs and stack traces. */
export function markup(parts: TemplateStringsArray, ...values: readonly Content[]): Markup {
  return fill(parts, values, escaped);
}

/** Like {@linkcode markup}, but first applies {@linkcode printable}, which puts each string on one line. */
export function printableMarkup(parts: TemplateStringsArray, ...values: readonly Content[]): Markup {
  return fill(parts, values, (text) => escaped(printable(text)));
}

function fill(
  parts: TemplateStringsArray,
  values: readonly Content[],
  escape: (text: string) => string,
): Markup {
  const textOf = (content: Content): string => {
    if (content instanceof Markup) return content.text;
    return Array.isArray(content) ? content.map(textOf).join("") : escape(String(content ?? ""));
  };
  return new Markup(parts.reduce((all, part, i) => all + textOf(values[i - 1]) + part));
}

function escaped(text: string): string {
  return text.replaceAll(/[&<>"']/g, (character) => ENTITIES[character] ?? "");
}
