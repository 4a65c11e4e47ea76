/**
 * Labels: the names under which functions are shown, where those differ from the names in their tasks' keys.
 * A label is sent with its function's tasks, so it is part of no hash and no key.
 */

import { runtime } from "../../../internal/js_runtime_compat.ts";
import { LABEL_LENGTH_MAX, type Labels } from "../../../protocol/messages/types/run_spec.ts";
import { addCallSite, callingFiles, occurrencesOf, shortCallSite } from "../program/call_sites.ts";

/** The name of anonymous functions, as in Dask (`dask.utils.funcname`). */
export const NAMELESS = "lambda";

/** Maximum number of lines whose labels are remembered. */
const LINES_MAX = 1000;
/**
 * Maximum number of labels for one line. A program that generates functions would otherwise flood the views.
 */
const PER_LINE_MAX = 9;

/** For each line, the labels of the sources that it has submitted. */
const byLine = new Map<string, Map<string, string>>();

/**
 * Returns the label of an anonymous function: the line that submits it, such as `main.ts:12`,
 * or `lambda` if that is unknown. Further functions of the same line are numbered, as in `main.ts:12 #2`.
 *
 * @param entry The function of this package that was called; the call site is above it on the stack.
 */
export function inlineLabel(source: string, entry: (...args: never[]) => unknown): string {
  const line = shortCallSite(entry) ?? NAMELESS;
  if (byLine.size >= LINES_MAX) byLine.clear();
  const labels = byLine.get(line) ?? new Map<string, string>();
  let label = labels.get(source);
  if (label !== undefined) return label;
  if (labels.size === PER_LINE_MAX) return `${line} (others)`;
  label = labels.size === 0 ? line : `${line} #${labels.size + 1}`;
  byLine.set(line, labels.set(source, label));
  return label;
}

/** What {@linkcode withLabel} needs of a function's body. */
interface Unlabelled {
  readonly hash: string;
  readonly name: string;
  readonly text?: string | undefined;
}

/** The functions that share one body. */
interface Sharers {
  /** The body with each of their labels. Using one again keeps what was derived from it. */
  readonly byLabel: Map<string, Unlabelled>;
  /** Number of function objects so far: a function literal in a loop makes one in each iteration. */
  count: number;
  /** The only labelled body, once a search has found that no other literal has this source. */
  only: Unlabelled | undefined;
}

const sharers = new WeakMap<Unlabelled, Sharers>();

/**
 * Number of function objects after which the program's files are searched for their source. Finding an
 * object's line costs as much as the rest of a submit, and a search as much as this many.
 */
const UNSEARCHED_MAX = 200;

/**
 * Returns the body of an anonymous function with its {@linkcode inlineLabel}, and other bodies as they are.
 * Functions with the same source share a body, but not a line.
 */
// hot: per function
export function withLabel<Body extends Unlabelled>(body: Body, entry: (...args: never[]) => unknown): Body {
  if (body.name !== NAMELESS) return body;
  let known = sharers.get(body);
  if (known === undefined) sharers.set(body, known = { byLabel: new Map(), count: 0, only: undefined });
  if (known.only !== undefined) return known.only as Body;
  const { byLabel } = known;
  const label = inlineLabel(body.text ?? "", entry);
  let labelled = byLabel.get(label) as Body | undefined;
  if (labelled === undefined) {
    if (byLabel.size > 0) addCallSite(body.hash);
    byLabel.set(label, labelled = { ...body, labels: [[NAMELESS, label]] });
  }
  if (++known.count === UNSEARCHED_MAX && byLabel.size === 1 && !isRepeated(body.text ?? "")) {
    known.only = labelled;
  }
  return labelled;
}

/** Whether a function's source occurs more than once in the program's files. */
function isRepeated(text: string): boolean {
  const files = [...callingFiles(), runtime.mainModule].filter(Boolean);
  return occurrencesOf(text, files).drop(1).next().done !== true;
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
