/** SVG charts for the performance report, without scripts: the task stream, and memory over time. */

import { type Markup, printableMarkup as markup } from "../../internal/html_template_tags.ts";
import { bytesText } from "../../internal/units.ts";
import { keySplit } from "../../protocol/messages/types/key_split.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import type { TaskRun } from "../cluster_queries.ts";

/** Width of all charts in SVG units; the browser scales them. */
const WIDTH = 1200;
/** Maximum number of worker threads that the task stream chart shows, one per row. */
const LANES_MAX = 256;
/**
 * Approximate maximum number of rectangles in the task stream chart. To stay below it, short task runs are
 * merged with their neighbours.
 */
const MARKS_MAX = 20_000;
/** Number of colours; they repeat if there are more task prefixes. */
const COLOURS = 12;

/** The time range of a chart, in milliseconds since the epoch. */
export interface Period {
  /** Start of the range. */
  readonly start: number;
  /** End of the range. */
  readonly stop: number;
}

/** A time series of byte counts. Times are milliseconds since the epoch. */
export type Series = readonly (readonly [time: number, bytes: number])[];

interface Mark {
  readonly style: string;
  readonly from: number;
  to: number;
  readonly label: string;
  count: number;
}

/** Assigns a CSS class to each task prefix, in order. */
export function stylesOf(prefixes: readonly string[]): ReadonlyMap<string, string> {
  return new Map(prefixes.map((prefix, i) => [prefix, `p${i % COLOURS}`]));
}

/**
 * Draws the task stream: one row per worker thread, with time from left to right. `names` maps worker
 * addresses to names.
 */
export function taskChart(
  runs: readonly TaskRun[],
  { start, stop }: Period,
  styles: ReadonlyMap<string, string>,
  names: ReadonlyMap<string, string>,
): Markup {
  const byLane = Map.groupBy(
    runs,
    ({ worker, thread }) => `${names.get(worker) ?? worker}, thread ${thread}`,
  );
  const lanes = [...byLane].sort(([a], [b]) => a.localeCompare(b, "en", { numeric: true }));
  const shown = lanes.slice(0, LANES_MAX);
  const scale = WIDTH / Math.max(stop - start, 1);
  const gap = Math.max(0.4, shown.length * WIDTH / MARKS_MAX);
  const height = Math.max(4, Math.min(20, Math.floor(480 / Math.max(shown.length, 1))));
  const rows = shown.map(([lane, own], row) => {
    const marks = marksOf(own, (time) => (time.getTime() - start) * scale, gap, styles);
    const drawn = marks.map((mark) => rectOf(mark, height - 1));
    return markup`<g transform="translate(0 ${row * height})"><title>${lane}</title>${drawn}</g>\n`;
  });
  const left = lanes.length - shown.length;
  const size = `0 0 ${WIDTH} ${Math.max(shown.length, 1) * height}`;
  const chart =
    markup`<svg role="img" aria-label="Tasks that ran on each thread" viewBox="${size}">${rows}</svg>`;
  return left === 0 ? chart : markup`${chart}<p>${left} more threads are not shown.</p>`;
}

function rectOf({ style, from, to, label, count }: Mark, height: number): Markup {
  const place = markup`x="${from.toFixed(1)}" width="${
    Math.max(to - from, 0.4).toFixed(1)
  }" height="${height}"`;
  const more = count > 1 ? ` and ${count - 1} more` : "";
  return markup`<rect class="${style}" ${place}><title>${label}${more}</title></rect>`;
}

/** Returns the rectangles of one thread in time order. Neighbours that are too narrow to see are merged. */
function marksOf(
  runs: readonly TaskRun[],
  place: (time: Date) => number,
  gap: number,
  styles: ReadonlyMap<string, string>,
): Mark[] {
  const steps = runs.flatMap((run) => run.startstops.map((step) => ({ run, step })));
  const marks: Mark[] = [];
  for (const { run, step } of steps.sort((a, b) => a.step.start.getTime() - b.step.start.getTime())) {
    const { action, start, stop, seconds } = step;
    const [from, to] = [place(start), place(stop)];
    if (!(to >= from)) continue;
    const ofTask = run.status === "error" ? "error" : styles.get(keySplit(keyText(run.key))) ?? "p0";
    const style = action === "compute" ? ofTask : action;
    const last = marks.at(-1);
    if (last?.style === style && to - last.from < gap) {
      last.to = Math.max(last.to, to);
      last.count++;
    } else {
      marks.push({
        style,
        from,
        to,
        label: `${run.key}: ${action}, ${formatSeconds(seconds)}`,
        count: 1,
      });
    }
  }
  return marks;
}

/** Draws bytes over time, one line for each name. */
export function memoryChart(all: Readonly<Record<string, Series>>, period: Period): Markup {
  const height = 200;
  const most = Object.values(all).reduce((top, series) => Math.max(top, highest(series)), 1);
  const lines = Object.entries(all).map(([name, series]) => {
    return markup`<polyline class="${name}" points="${pointsOf(series, period, most, WIDTH, height)}"/>`;
  });
  const legend = Object.entries(all).map(([name, series]) => {
    return markup`<span class="${name}">${name}: at most ${bytesText(highest(series))}</span> `;
  });
  return markup`<svg role="img" aria-label="Memory of all workers" viewBox="0 0 ${WIDTH} ${height}">${lines}</svg>
<p class="legend">${legend}</p>`;
}

/** Returns the largest value of a series. */
export function highest(series: Series): number {
  return series.reduce((most, [, bytes]) => Math.max(most, bytes), 0);
}

/** Draws a sparkline of bytes over time for a table cell. `most` is the top of its scale, in bytes. */
export function sparkline(series: Series, period: Period, most: number): Markup {
  const line = markup`<polyline class="process" points="${pointsOf(series, period, most, 160, 20)}"/>`;
  return markup`<svg class="spark" aria-hidden="true" viewBox="0 0 160 20">${line}</svg>`;
}

function pointsOf(
  series: Series,
  { start, stop }: Period,
  most: number,
  width: number,
  height: number,
): string {
  return series.map(([time, bytes]) => {
    const x = (time - start) / Math.max(stop - start, 1) * width;
    const y = height - bytes / Math.max(most, 1) * (height - 2) - 1;
    return `${Math.min(Math.max(x, 0), width).toFixed(1)},${y.toFixed(1)}`;
  }).join(" ");
}

/** Formats a duration, such as `"12 ms"`, `"3.4 s"` or `"120 s"`. */
export function formatSeconds(seconds: number): string {
  if (seconds < 0.001) return `${Math.round(seconds * 1e6)} µs`;
  if (seconds < 1) return `${Number((seconds * 1000).toPrecision(3))} ms`;
  return `${Number(seconds.toPrecision(3))} s`;
}
