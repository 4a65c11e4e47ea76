/** Shows a Table: its first rows in a terminal or a notebook, and how it is made in `console.log`. */

import process from "node:process";
import { printable } from "../../../internal/escape_for_display.ts";
import { type Markup, markup, printableMarkup } from "../../../internal/html_template_tags.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { displayUrl } from "../../../storage/backend.ts";
import { AlignedText, type TextRow } from "./aligned_text.ts";
import { lastStage } from "../planning/build.ts";
import type { CheckedQuery, Plan } from "../planning/plans.ts";
import { allRows } from "../graph/results.ts";
import { withClauses } from "../graph/stages.ts";
import type { Schema, Step } from "../tasks/common/contract.ts";
import { identifier, isNumeric, named, select } from "../tasks/common/sql_text.ts";

/** The number of rows that `show`, `head` and a notebook give by default. */
export const PREVIEW_ROWS = 10;
/** Longer values and types are cut. Any number fits, except a `BIGNUM`. */
const LENGTH_MAX = 48;
/** `console.log` lists at most this many of a Table's last methods. */
const METHODS_MAX = 8;

/** The first rows of a Table, as text. */
export interface Preview {
  readonly columns: Schema;
  readonly rows: readonly TextRow[];
  /** Says whether these are all. */
  readonly note: string;
}

/** Runs a query that is limited to `count + 1` rows. The last only tells that there are more. */
export async function previewOf(query: CheckedQuery, count: number): Promise<Preview> {
  const { schema } = query.steps.at(-1) as Step;
  const texts = schema.map(({ name }, i) =>
    named(`left(${identifier(name)}::varchar, ${LENGTH_MAX + 1})`, `${i}`)
  );
  const found = await allRows(query.stages, withClauses(await lastStage(query), "show", [select(texts)]));
  const rows = (found as Record<number, string | null>[]).slice(0, count)
    .map((row) => schema.map((_, i) => row[i] === null ? null : shortened(row[i] as string)));
  const counted = `${rows.length} ${rows.length === 1 ? "row" : "rows"}`;
  return { columns: schema, rows, note: found.length > count ? `${counted} shown; there are more` : counted };
}

/** Prints a preview to stdout, or displays it in the notebook. */
export async function printPreview(preview: Preview): Promise<void> {
  if (runtime.display !== undefined) return await runtime.display(mediaOf(preview));
  // deno-lint-ignore no-console
  console.log("%s", textOf(preview, process.stdout.columns || Infinity));
}

/** Returns the forms of a preview for Jupyter, by their media types. */
export function mediaOf(preview: Preview): Record<string, string> {
  return { "text/plain": textOf(preview), "text/html": htmlOf(preview) };
}

/** Returns what `console.log` says of a Table. It can't wait for a job, which would find the columns. */
export function outlineOf(plan: Plan): Record<string, string> {
  const methods: string[] = [];
  let first = plan;
  for (; first.inputs[0] !== undefined; first = first.inputs[0]) {
    methods.unshift(first.method.replace(/^Table\./, ""));
  }
  const paths = typeof first.origin === "function" ? [] : first.origin.paths;
  const files = paths.slice(0, 2).map((path, i) => i > 0 ? "…" : `"${printable(displayUrl(path))}"`);
  const source = paths.length > 0 ? `${first.method}(${files.join(", ")})` : first.method;
  const steps = methods.length > METHODS_MAX ? ["…", ...methods.slice(-METHODS_MAX)] : methods;
  return { steps: [source, ...steps].join(" → "), rows: "call show() or toArray()" };
}

function textOf({ columns, rows, note }: Preview, lineWidth = Infinity): string {
  const head = [columns.map(({ name }) => name), columns.map(({ type }) => shortened(type))];
  return `${new AlignedText(columns, head).lines(rows, lineWidth)}(${note})`;
}

function htmlOf({ columns, rows, note }: Preview): string {
  const styles = columns.map(({ type }) => `text-align: ${isNumeric(type) ? "right" : "left"}`);
  const head = columns.map(({ name, type }, i) =>
    markup`<th style="${styles[i]}">${textIn(name)}<br><small>${textIn(shortened(type))}</small></th>`
  );
  const body = rows.map((row) => {
    const cells = row.map((value, i) =>
      markup`<td style="${styles[i]}">${value === null ? markup`<i>NULL</i>` : textIn(value)}</td>`
    );
    return markup`<tr>${cells}</tr>`;
  });
  return markup`<table><thead><tr>${head}</tr></thead><tbody>${body}</tbody></table><p>${note}</p>`.text;
}

/** Within `code`, a notebook keeps spaces, and does not typeset what is between two `$` as a formula. */
function textIn(text: string): Markup {
  return printableMarkup`<code style="white-space: pre">${text}</code>`;
}

function shortened(text: string): string {
  const characters = [...text];
  return characters.length > LENGTH_MAX ? `${characters.slice(0, LENGTH_MAX - 1).join("")}…` : text;
}
