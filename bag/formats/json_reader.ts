/**
 * Reads files that are one JSON array. One task parses a whole file.
 *
 * @module
 */

import { messageOf } from "../../internal/errors.ts";
import { concatenate, type FileInfo } from "../../storage/storage.ts";
import { parseJson } from "./json.ts";
import { BadFileError, type Reader } from "./reader.ts";
import { blocksOf, content, refuseWebPage, sampleText, type TextLayout } from "./text_file.ts";

const MAX_FILE_BYTES = 128 * 1024 * 1024;
const BATCH_ROWS = 2048;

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
    return blocksOf({ ...request, blockSize: Number.MAX_SAFE_INTEGER }, sample.layout);
  },

  async *read(storage, { file, layout: given }) {
    const layout = given as TextLayout;
    const chunks: Uint8Array[] = [];
    let size = 0;
    for await (const chunk of content(storage, file, layout)) {
      if ((size += chunk.length) > layout.maxRecordSize) throw tooLarge(file, layout.maxRecordSize);
      chunks.push(chunk);
    }
    let rows: unknown[];
    try {
      const bytes = concatenate(chunks.splice(0)).subarray(layout.dataStart);
      rows = parseJson(new TextDecoder(layout.encoding, { fatal: true }).decode(bytes)) as unknown[];
    } catch (cause) {
      const reason = cause instanceof SyntaxError
        ? `the file is not one JSON array (${messageOf(cause)}). For a value per line, use readNdjson.`
        : `the text is not valid ${layout.encoding}. Pass the file's encoding, such as { encoding: "windows-1252" }.`;
      throw new BadFileError(file, undefined, reason, { cause });
    }
    for (let start = 0; start < rows.length; start += BATCH_ROWS) yield rows.slice(start, start + BATCH_ROWS);
  },
};

function tooLarge(file: FileInfo, limit: number): BadFileError {
  const reason = `the JSON array is larger than ${limit} bytes (maxRecordSize). Convert it, as with ` +
    "`jq -c '.[]'`, and use readNdjson.";
  return new BadFileError(file, undefined, reason);
}
