/** Reads the formats that have one record per line: text and NDJSON. */

import { messageOf } from "../../internal/errors.ts";
import { displayUrl, type Storage } from "../../storage/storage.ts";
import { BadValue } from "./common/columns.ts";
import type { SkippedRow, Split } from "./common/format.ts";
import { BadFileError, type Cut, type PlanRequest, type Reader } from "./common/reader.ts";
import { blocksOf, refuseWebPage, type Sample, sampleText, type TextLayout } from "./common/text_file.ts";
import { type BoundaryFinder, cutText, invalidText, TextSplit } from "./common/text_split.ts";
import { jsonColumnsOf, jsonShape, type LineReader, lineReader } from "./json_columns.ts";

const MAX_LINE_BYTES = 16 * 1024 * 1024;

/** Reads lines, without their line ends. Empty lines are rows too. */
export const textReader: Reader = {
  plan: async (request) => blocksOf(request, (await sampleOf(request)).layout),

  cut,

  async *read(storage, split, onSkip) {
    const text = open(storage, split, onSkip);
    for await (const lines of linesOf(text, split)) {
      const [rows, numbers]: [string[], number[]] = [[], []];
      lines.forEach((line, index) => {
        if (line === undefined) return;
        rows.push(line.endsWith("\r") ? line.slice(0, -1) : line);
        numbers.push(text.line + index);
      });
      yield text.located(rows, (index) => numbers[index] as number);
    }
  },
};

/** Reads one JSON value per line, and ignores blank lines. */
export const ndjsonReader: Reader = {
  async plan(request) {
    const sample = await sampleOf(request);
    refuseWebPage(request.file, sample);
    const start = sample.bytes.toString("latin1");
    const isLoneArray = /\.json(?:\.gz|\.zst)?$/i.test(displayUrl(request.file.url)) &&
      /^\[[^\r\n]*$/.test(start.trim());
    // With `badRows: "skip"`, the lines of an indented document that happen to be JSON would become rows.
    if (isLoneArray || /^\s*([[{]\s*[\r\n]|\[\s*\{.*\},\s*[\r\n])/.test(start)) {
      const reason =
        "the file is one JSON document, not a value per line. For an array, use a Bag's readJson.";
      throw new BadFileError(request.file, undefined, reason);
    }
    return blocksOf(request, sample.layout);
  },

  columnsOf: jsonColumnsOf,

  samplerOf: (_, samples) => (rows) => {
    for (const row of rows) {
      for (const name of Object.keys(row)) { // hot: per value
        const [value, shape] = [row[name], jsonShape(row[name])];
        // A string of digits keeps its quotes, because among numbers it is a stray, and no code.
        const isBare = typeof value === "string" && !/^[\s\d+-]/.test(value);
        samples.of(name).add(isBare ? value : JSON.stringify(value), shape);
      }
    }
  },

  cut,

  async *read(storage, split, onSkip) {
    const text = open(storage, split, onSkip);
    const reader = lineReader(split);
    for await (const lines of linesOf(text, split)) {
      const [rows, numbers]: [unknown[], number[]] = [[], []];
      for (let index = 0; index < lines.length; index++) {
        const line = lines[index]?.trim() ?? ""; // also removes the BOM of a concatenated file
        if (line === "") continue;
        const row = rowOf(line, reader);
        if (row instanceof BadValue && row.isAmbiguous) {
          throw await text.fault(text.line + index, row.message);
        }
        if (row instanceof BadValue) await text.badRow(text.line + index, row.message);
        else {
          rows.push(row);
          numbers.push(text.line + index);
        }
      }
      yield text.located(rows, (index) => numbers[index] as number);
    }
  },
};

function rowOf(line: string, { parse, convert }: LineReader): unknown { // hot: per row
  let value: unknown;
  try {
    value = parse(line);
  } catch (error) {
    return new BadValue(`the line is not JSON (${messageOf(error)}).`);
  }
  return convert(value);
}

function sampleOf(request: PlanRequest): Promise<Sample> {
  return sampleText(request, request.options.maxRecordSize ?? MAX_LINE_BYTES);
}

function open(storage: Storage, split: Split, onSkip?: (row: SkippedRow) => void): TextSplit {
  return new TextSplit(storage, split, lineFinderOf(split), onSkip);
}

function cut(storage: Storage, split: Split, size: number): AsyncGenerator<Cut> {
  return cutText(storage, split, size, lineFinderOf(split));
}

/** Returns the function that finds where the lines of a split begin. */
export function lineFinderOf({ layout }: Split): BoundaryFinder {
  return (window) => window.indexOf((layout as TextLayout).newline) + 1 || -1;
}

/** Yields the lines of each piece, with `undefined` for one that was skipped for its invalid bytes. */
async function* linesOf(text: TextSplit, split: Split): AsyncGenerator<(string | undefined)[]> {
  const layout = split.layout as TextLayout;
  for await (const piece of text.pieces()) {
    const lines: (string | undefined)[] = piece.split(layout.newline);
    lines.pop();
    for (const index of piece.isWellFormed() ? [] : lines.keys()) {
      if (lines[index]?.isWellFormed()) continue;
      lines[index] = undefined;
      await text.badRow(text.line + index, invalidText(layout));
    }
    yield lines;
    text.line += lines.length;
  }
}
