/** The dashboard's uPlot charts: time series, and stacked bars per worker. */

import { themed } from "./tools.js";

/** @typedef {import("uplot")} Plot */
/** @typedef {import("uplot").Options} Options */

const uPlot = /** @type {{ uPlot: typeof import("uplot") }} */ (/** @type {unknown} */ (window)).uPlot;

/** Seconds of history that the charts show at most. */
export const SHOWN_SECONDS = 300;

/** @type {Set<() => void>} */
const redraws = new Set();
matchMedia("(prefers-color-scheme: dark)").addEventListener(
  "change",
  () => redraws.forEach((draw) => draw()),
);

/**
 * Creates a chart that fills its element.
 *
 * @param {HTMLElement} element
 * @param {Partial<Options> & { series: Options["series"] }} options
 * @returns {Plot}
 */
export function plot(element, options) {
  const size = () => ({ width: element.clientWidth || 300, height: element.clientHeight || 100 });
  const chart = new uPlot({ ...size(), legend: { show: false }, ...options }, [[]], element);
  new ResizeObserver(() => element.clientWidth > 0 && chart.setSize(size())).observe(element);
  redraws.add(() => chart.redraw());
  return chart;
}

/** @param {Partial<import("uplot").Axis>} axis */
export function axis(axis) {
  return {
    stroke: () => themed("soft"),
    grid: { stroke: () => themed("line"), width: 1 },
    ticks: { show: false },
    font: "11px system-ui, sans-serif",
    ...axis,
  };
}

/** A time-series chart of one value. */
export class Line {
  /** @type {number[]} */
  #times = [];
  /** @type {number[]} */
  #values = [];
  #chart;

  /**
   * @param {HTMLElement} element
   * @param {(value: number, time: number) => void} onPoint Called with the value under the pointer.
   * @param {() => void} onLeave
   */
  constructor(element, onPoint, onLeave) {
    this.#chart = plot(element, {
      padding: [4, 0, 0, 0],
      axes: [{ show: false }, { show: false }],
      cursor: { y: false, drag: { x: false, y: false }, points: { size: 6 } },
      scales: { y: { range: (_, __, most) => [0, Math.max(most, 1e-9) * 1.05] } },
      series: [
        {},
        { stroke: () => themed("strong"), width: 1.5, fill: () => themed("tint"), points: { show: false } },
      ],
      hooks: {
        setCursor: [({ cursor: { idx } }) => {
          const [time, value] = [this.#times[idx ?? -1], this.#values[idx ?? -1]];
          if (time === undefined || value === undefined) onLeave();
          else onPoint(value, time);
        }],
      },
    });
  }

  /**
   * @param {number} time
   * @param {number} value
   */
  add(time, value) {
    this.#times.push(time);
    this.#values.push(value);
    while ((this.#times[0] ?? time) < time - SHOWN_SECONDS) {
      this.#times.shift();
      this.#values.shift();
    }
  }

  draw() {
    this.#chart.setData([this.#times, this.#values]);
  }

  clear() {
    this.#times = [];
    this.#values = [];
  }
}

/** Allowed tick intervals: decimal steps for small values, and powers of two from 1024 on, for bytes. */
const STEPS = [1, 2, 5, 10, 20, 50, 100, 200, 500, ...Array.from({ length: 40 }, (_, i) => 2 ** (i + 10))];

/** A stacked bar chart with one bar per worker. */
export class Columns {
  /** @type {readonly string[]} */
  #names = [];
  #chart;

  /**
   * @param {HTMLElement} element
   * @param {readonly string[]} shades Colours of the style sheet, one for each part, from the bottom up.
   * @param {(value: number) => string} text
   * @param {(index: number | null) => void} onPoint Called with the column under the pointer.
   */
  constructor(element, shades, text, onPoint) {
    const bars = uPlot.paths.bars?.({ size: [0.85, 96], radius: 0.04 });
    this.#chart = plot(element, {
      padding: [8, 8, 0, 0],
      cursor: { y: false, drag: { x: false, y: false }, points: { show: false } },
      scales: {
        x: { time: false, range: () => [-0.5, Math.max(this.#names.length, 1) - 0.5] },
        y: { range: (_, __, most) => [0, Math.max(most, 1) * 1.05] },
      },
      axes: [
        axis({
          size: 24,
          grid: { show: false },
          incrs: [1, 2, 5, 10, 20, 50, 100, 200, 500],
          space: 70,
          values: (_, ticks) => ticks.map((i) => (this.#names[i] ?? "").slice(0, 14)),
        }),
        axis({ size: 60, incrs: STEPS, values: (_, ticks) => ticks.map(text) }),
      ],
      // Stack by overdrawing: the total is drawn first, then each smaller cumulative sum on top of it.
      series: [
        {},
        ...shades.toReversed().map((shade) => ({
          fill: () => themed(shade),
          width: 0,
          points: { show: false },
          ...bars !== undefined && { paths: bars },
        })),
      ],
      hooks: { setCursor: [({ cursor: { idx, left = -1 } }) => onPoint(left < 0 ? null : idx ?? null)] },
    });
  }

  /**
   * @param {readonly string[]} names
   * @param {...readonly number[]} parts From the bottom up.
   */
  draw(names, ...parts) {
    this.#names = names;
    const heights = names.map(() => 0);
    // Skip empty parts, whose edge would show through.
    const sums = parts.map((part) =>
      names.map((_, i) => part[i] ? heights[i] = (heights[i] ?? 0) + part[i] : null)
    );
    this.#chart.setData([names.map((_, i) => i), ...sums.toReversed()]);
  }
}
