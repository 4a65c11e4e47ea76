/**
 * Draws log-log line plots as standalone SVG.
 *
 * @module
 */

/** A line of a plot. */
export interface Line {
  /** Label in the legend. */
  readonly name: string;
  /** The data points; all coordinates must be positive. */
  readonly points: readonly (readonly [x: number, y: number])[];
}

/** What a plot shows. */
export interface Plot {
  /** Title above the plot. */
  readonly title: string;
  /** Label of the horizontal axis. */
  readonly x: string;
  /** Label of the vertical axis. */
  readonly y: string;
  /** The lines. There are colours for four. */
  readonly lines: readonly Line[];
}

const [WIDTH, HEIGHT] = [640, 360];
const [LEFT, RIGHT, TOP, BOTTOM] = [80, 20, 40, 50];
const COLOURS = ["#d1495b", "#00798c", "#edae49", "#66a182"];

/** Draws a plot. */
export function plotted({ title, x, y, lines }: Plot): string {
  const points = lines.flatMap((line) => line.points);
  const across = axis(points.map(([x]) => x), LEFT, WIDTH - RIGHT);
  const up = axis(points.map(([, y]) => y), HEIGHT - BOTTOM, TOP);
  const parts = [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${HEIGHT}" font-family="sans-serif" font-size="12">`,
    `<rect width="${WIDTH}" height="${HEIGHT}" fill="#fff"/>`,
    `<text x="${LEFT}" y="20" font-size="15">${escaped(title)}</text>`,
    `<text x="${(LEFT + WIDTH) / 2}" y="${HEIGHT - 12}" text-anchor="middle">${escaped(x)}</text>`,
    `<text x="16" y="${HEIGHT / 2}" text-anchor="middle" transform="rotate(-90 16 ${HEIGHT / 2})">${
      escaped(y)
    }</text>`,
  ];
  for (const tick of across.ticks) {
    const at = across.at(tick).toFixed(1);
    parts.push(`<path d="M${at} ${TOP}V${HEIGHT - BOTTOM}" stroke="#ddd"/>`);
    parts.push(`<text x="${at}" y="${HEIGHT - BOTTOM + 16}" text-anchor="middle">${short(tick)}</text>`);
  }
  for (const tick of up.ticks) {
    const at = up.at(tick).toFixed(1);
    parts.push(`<path d="M${LEFT} ${at}H${WIDTH - RIGHT}" stroke="#ddd"/>`);
    parts.push(`<text x="${LEFT - 8}" y="${at}" text-anchor="end" dy="4">${short(tick)}</text>`);
  }
  lines.forEach(({ name, points }, i) => {
    const colour = COLOURS[i % COLOURS.length];
    const path = points.map(([x, y]) => `${across.at(x).toFixed(1)},${up.at(y).toFixed(1)}`).join(" ");
    parts.push(`<polyline points="${path}" fill="none" stroke="${colour}" stroke-width="2"/>`);
    parts.push(`<text x="${LEFT + 12}" y="${TOP + 16 + 16 * i}" fill="${colour}">${escaped(name)}</text>`);
  });
  return `${parts.join("\n")}\n</svg>\n`;
}

/**
 * Returns a logarithmic scale from `values` to the pixel range `from`…`to`, with ticks at the powers of ten.
 */
function axis(values: readonly number[], from: number, to: number) {
  const [low, high] = [Math.log10(Math.min(...values)), Math.log10(Math.max(...values))].map((log, i) =>
    i === 0 ? Math.floor(log + 1e-9) : Math.ceil(log - 1e-9)
  ) as [number, number];
  const span = Math.max(high - low, 1);
  return {
    at: (value: number): number => from + (Math.log10(value) - low) / span * (to - from),
    ticks: Array.from({ length: span + 1 }, (_, i) => 10 ** (low + i)),
  };
}

function short(value: number): string {
  return new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 }).format(value);
}

function escaped(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}
