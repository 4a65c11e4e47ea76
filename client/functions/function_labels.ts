/**
 * Labels: the names under which functions are shown, where those differ from the names in their tasks' keys.
 * A label is sent beside its function's body, so it is part of no hash and no key.
 */

import { LABEL_LENGTH_MAX, type Labels } from "../../protocol/messages/types/run_spec.ts";
import { shortCallSite } from "./program/call_sites.ts";

/** The name of anonymous functions, as in Dask (`dask.utils.funcname`). */
export const NAMELESS = "lambda";

/** Maximum number of sources whose labels are remembered. */
const SOURCES_MAX = 1000;
/**
 * Maximum number of labels for one line. A program that generates functions would otherwise flood the views.
 */
const PER_LINE_MAX = 9;

const bySource = new Map<string, string>();
/** Number of different sources that each line has submitted. */
const counts = new Map<string, number>();

/**
 * Returns the label of an anonymous function: the line that first submitted its source, such as `main.ts:12`,
 * or `lambda` if that is unknown. Further functions of the same line are numbered, as in `main.ts:12 #2`.
 *
 * @param entry The function of this package that was called; the call site is above it on the stack.
 */
export function inlineLabel(source: string, entry: (...args: never[]) => unknown): string {
  let label = bySource.get(source);
  if (label !== undefined) return label;
  if (bySource.size >= SOURCES_MAX) bySource.clear();
  if (counts.size >= SOURCES_MAX) counts.clear();
  const line = shortCallSite(entry) ?? NAMELESS;
  const count = (counts.get(line) ?? 0) + 1;
  counts.set(line, count);
  label = count === 1 ? line : count <= PER_LINE_MAX ? `${line} #${count}` : `${line} (others)`;
  bySource.set(source, label);
  return label;
}

/** Returns the name under which a serialized function is shown. */
export function labelOf({ name, labels }: { readonly name: string; readonly labels?: Labels }): string {
  return labels?.[0]?.[1] ?? name;
}

/** Joins labels. If the result would be too long, those in the middle are left out. */
export function joinLabels(labels: readonly string[], separator = " → "): string {
  const whole = labels.join(separator);
  if (whole.length <= LABEL_LENGTH_MAX) return whole;
  const half = LABEL_LENGTH_MAX / 2 - 1;
  return `${whole.slice(0, half)}…${whole.slice(-half)}`.toWellFormed();
}
