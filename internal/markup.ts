/**
 * Templates for HTML and SVG. Peers choose the names of workers and tasks, so all text that is filled in is
 * escaped.
 *
 * @module
 */

import { printable } from "./printable.ts";

const ENTITIES: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  "'": "&#39;",
};

/** Text that is markup already, and is not escaped again. */
export class Markup {
  /** The text. */
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** What can be filled into a template. */
export type Content = Markup | string | number | null | undefined | readonly Content[];

/** Fills in a template. Texts keep their line breaks, as logs and stacks need them. */
export function markup(parts: TemplateStringsArray, ...values: readonly Content[]): Markup {
  return fill(parts, values, escaped);
}

/** As {@linkcode markup}, but each text is made {@linkcode printable} first, which puts it on one line. */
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
