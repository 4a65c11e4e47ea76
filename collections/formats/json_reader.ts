/** Reads files that are one JSON array. It is parsed in runs of elements, which end at its own commas. */

import { messageOf } from "../../internal/errors.ts";
import { concatenate } from "../../internal/bytes.ts";
import { displayUrl, type FileInfo, type Storage } from "../../storage/storage.ts";
import { contentOf } from "./common/content_cursors.ts";
import type { Split } from "./common/format.ts";
import { parseJson } from "./common/json.ts";
import { BadFileError, type Reader } from "./common/reader.ts";
import { located, type Origin } from "./common/row_places.ts";
import { blocksOf, refuseWebPage, sampleText, type TextLayout } from "./common/text_file.ts";

const MAX_FILE_BYTES = 128 * 1024 * 1024;
/** Bytes per run, unless an element is longer. */
const RUN_BYTES = 64 * 1024;
const [QUOTE, BACKSLASH, COMMA, OPEN, CLOSE] = Array.from('"\\,{}', (text) => text.charCodeAt(0));

/** Reads the elements of an array as rows. */
export const jsonReader: Reader = {
  async plan(request) {
    const { file, options: { maxRecordSize = MAX_FILE_BYTES } } = request;
    const sample = await sampleText(request, maxRecordSize);
    refuseWebPage(file, sample);
    const start = sample.bytes.toString("latin1").trimStart();
    if (start === "" && sample.isWhole) return [];
    if (!start.startsWith("[")) {
      throw new BadFileError(
        file,
        undefined,
        "the file is not a JSON array. For a value per line, use readNdjson.",
      );
    }
    if (file.size > maxRecordSize && file.size < Infinity) throw tooLarge(file, maxRecordSize);
    // In other encodings, a byte of a character can look like a backslash or a bracket.
    const { encoding } = sample.layout;
    const layout = encoding === "utf-8" ? sample.layout : { ...sample.layout, convertedFrom: encoding };
    return blocksOf({ ...request, blockSize: Number.MAX_SAFE_INTEGER }, layout)
      .map((whole) => ({ ...whole, end: Infinity, uncutSize: whole.size }));
  },

  async *cut(storage, split, size) {
    let { start } = split;
    for await (const { end } of runsOf(storage, split, Math.min(size, RUN_BYTES))) {
      if (end - start < size) continue;
      yield { start, end };
      start = end + 1;
    }
  },

  async *read(storage, split) {
    const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
    const isCut = split.start > (split.layout as TextLayout).dataStart;
    const path = displayUrl(split.file.url);
    const origin: Origin = { path, unit: "element", ...isCut && { offset: split.start } };
    let count = 0;
    for await (const { bytes, start, end } of runsOf(storage, split, RUN_BYTES)) {
      const [isFirst, isLast] = [start === (split.layout as TextLayout).dataStart, end === Infinity];
      let rows: unknown[];
      try {
        rows = parseJson(`${isFirst ? "" : "["}${decoder.decode(bytes)}${isLast ? "" : "]"}`) as unknown[];
        if (rows.length === 0 && !(isFirst && isLast)) {
          throw new SyntaxError("A comma has no value beside it");
        }
      } catch (cause) {
        const reason = cause instanceof SyntaxError
          ? `the file is not one JSON array (${messageOf(cause)}). For a value per line, use readNdjson.`
          : 'the text is not valid utf-8. Pass the file\'s encoding, such as { encoding: "windows-1252" }.';
        throw new BadFileError(split.file, isFirst ? undefined : `counting from byte ${start}`, reason, {
          cause,
        });
      }
      const first = count + 1;
      count += rows.length;
      yield located(rows, (index) => [origin, first + index]);
    }
  },
};

/** The text between two commas of the array, and its range. The file's last run ends at `Infinity`. */
interface Run {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

/** Divides a split into runs of about `size` bytes. It checks no syntax: a wrong run fails to parse. */
async function* runsOf(storage: Storage, split: Split, size: number): AsyncGenerator<Run> {
  const { dataStart, maxRecordSize } = split.layout as TextLayout;
  const state = { depth: split.start === dataStart ? 0 : 1, inString: false, isEscaped: false };
  let [start, position] = [split.start, split.start];
  let held: Uint8Array[] = [];
  for await (const chunk of contentOf(storage, split)) {
    if (position + chunk.length > maxRecordSize) throw tooLarge(split.file, maxRecordSize);
    for (let at = 0; at < chunk.length; at += size) {
      const piece = chunk.subarray(at, at + size);
      const comma = lastComma(piece, state);
      if (comma >= 0) {
        yield { bytes: concatenate([...held, piece.subarray(0, comma)]), start, end: position + comma };
        [held, start] = [[], position + comma + 1];
      }
      held.push(piece.subarray(comma + 1));
      position += piece.length;
    }
  }
  yield { bytes: concatenate(held), start, end: split.end };
}

/** Returns the index of the last comma between elements of the array, or -1, and advances `state`. */
function lastComma(
  bytes: Uint8Array,
  state: { depth: number; inString: boolean; isEscaped: boolean },
): number {
  let { depth, inString, isEscaped } = state;
  let last = -1;
  for (let i = 0; i < bytes.length; i++) { // hot: per byte
    const byte = bytes[i] as number;
    if (isEscaped) isEscaped = false;
    else if (byte === QUOTE) inString = !inString;
    else if (inString) isEscaped = byte === BACKSLASH;
    else if ((byte | 32) === OPEN) depth++; // square brackets differ from braces in that bit
    else if ((byte | 32) === CLOSE) depth--;
    else if (byte === COMMA && depth === 1) last = i;
  }
  Object.assign(state, { depth, inString, isEscaped });
  return last;
}

function tooLarge(file: FileInfo, limit: number): BadFileError {
  const reason = `the JSON array is larger than ${limit} bytes (maxRecordSize). Convert it, as with ` +
    "`jq -c '.[]'`, and use readNdjson.";
  return new BadFileError(file, undefined, reason);
}
