/**
 * Copies the README's figures from the tables of `docs/reference/performance.md`, so that the two always
 * agree.
 */

import { aroundSection, PAGE, replaceSection } from "./report.ts";

/** The page with the headline figures. */
export const README: URL = new URL("../README.md", import.meta.url);

/** A cell of a table: its section, the start of its row, and the heading of its column. */
type Cell = readonly [section: string, row: string, column: string];

type Headline = readonly [title: string, ours: Cell, dask: Cell];

const RATE = "10,000 small tasks";
const LATENCY = "one task, median";

function ofPeers(title: string, column: string): Headline {
  return [title, ["peers", "this package, tls", column], ["peers", "Python Dask, tls", column]];
}

function ofRow(title: string, section: string, row: string, dask: string, ours = "this package"): Headline {
  return [title, [section, row, ours], [section, row, dask]];
}

const HEADLINES: readonly Headline[] = [
  ofPeers("10,000 trivial tasks on a warm cluster", RATE),
  ofPeers("One task, median latency", LATENCY),
  ofRow("Bag: sums by key of 4 million rows of NDJSON", "bag", "`reduceBy`, NDJSON", "Dask Bag"),
  ofRow("SQL: the 22 queries of TPC-H, scale 1", "tpch", "scale 1,", "Dask DataFrame"),
  ofRow("Table: sums by key of 4 million rows of CSV", "table", "sum by key, CSV", "Dask DataFrame", "Table"),
  ofRow("100 pipelines of 8 MB arrays (NumPy in Dask)", "idioms", "100 array pipelines (", "Python Dask"),
  ofRow("200 joins with a shared table of objects", "idioms", "200 joins", "Python Dask"),
  ofRow("Starting 10 actors", "idioms", "10 actors", "Python Dask"),
];

/** Returns the figure in a cell, without a factor in parentheses. */
async function figureIn([section, row, column]: Cell): Promise<string> {
  const [, text] = await aroundSection(PAGE, section);
  const rows = text.split("\n").filter((line) => line.startsWith("|"))
    .map((line) => line.slice(1, -1).split("|").map((cell) => cell.trim()));
  const figure = rows.find(([title]) => title?.startsWith(row))?.[rows[0]?.indexOf(column) ?? -1];
  if (figure === undefined) throw new Error(`The table "${section}" has no "${column}" for "${row}"`);
  return figure.replace(/ \(.*/, "");
}

/** Returns a row of the README's table, with the better figure in bold. */
async function rowOf([title, ...cells]: Headline): Promise<string> {
  const figures = await Promise.all(cells.map(figureIn));
  const speeds = figures.map((figure) =>
    parseFloat(figure.replaceAll(",", "")) ** (figure.endsWith("/s") ? 1 : -1)
  );
  const shown = figures.map((figure, i) => speeds[i] === Math.max(...speeds) ? `**${figure}**` : figure);
  return `| ${title} | ${shown.join(" | ")} |`;
}

/** Returns the README's section of figures. */
export async function headlines(): Promise<string> {
  const [rate, latency] = await Promise.all(
    [RATE, LATENCY].map((column) => figureIn(["peers", "piscina", column])),
  );
  return [
    "| | This package | Python's Dask |",
    "|---|--:|--:|",
    ...await Promise.all(HEADLINES.map(rowOf)),
    "",
    `On one machine, the thread pool piscina runs ${rate}, and returns one task in ${latency}.`,
  ].join("\n");
}

/** Writes that section. */
export async function writeHeadlines(): Promise<void> {
  await replaceSection(README, "speed", await headlines());
}
