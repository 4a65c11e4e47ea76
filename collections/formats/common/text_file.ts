/** Finds out how a text file is stored (compression, encoding, line ends), and divides it into blocks. */

import { Buffer } from "node:buffer";
import type { FileInfo, Storage } from "../../../storage/storage.ts";
import { type Compression, compressionOf, decompress, DecompressionError } from "./compression.ts";
import { BadFileError, type PlanRequest, type Range } from "./reader.ts";
import { asBuffer, concatenate } from "../../../internal/bytes.ts";

/** How much of a file planning looks at, in bytes. */
const SAMPLE_BYTES = 128 * 1024;

/** How much larger than a compressed file its text usually is. */
const COMPRESSION_RATIO = 8;

const BYTE_ORDER_MARKS = [
  ["\xef\xbb\xbf", "utf-8"],
  ["\xff\xfe", "utf-16le"],
  ["\xfe\xff", "utf-16be"],
] as const;
/** The first bytes of files that get mistaken for text. */
const NOT_TEXT = [
  ["PK\x03\x04", "a ZIP archive or an Excel workbook. Unpack it, or save it as CSV"],
  ["\xd0\xcf\x11\xe0", "an Excel workbook. Save it as CSV"],
  ["PAR1\x15", "a Parquet file. Use readParquet"],
  ...Array.from(
    "123456789",
    (level) => [`BZh${level}1AY`, "compressed with bzip2. Use gzip or zstd"] as const,
  ),
  ["ARROW1\0", "an Arrow or Feather file. Save it as Parquet"],
  ["\xfd7zXZ", "compressed with xz. Use gzip or zstd"],
  ["\xff\xfe\0\0", "UTF-32. Save it as UTF-8"],
  ["\0\0\xfe\xff", "UTF-32. Save it as UTF-8"],
] as const;

/** How to get from a file's bytes to its *content*: bytes in which a line ends with one ASCII byte. */
export interface Packaging {
  readonly compression: Compression | undefined;
  /** The file's encoding, if its content is converted to UTF-8. That is always so for UTF-16. */
  readonly convertedFrom: string | undefined;
}

/** How a text file is stored. */
export interface TextLayout extends Packaging {
  /** The encoding of the content. */
  readonly encoding: string;
  /** The character that ends lines. CRLF counts as `"\n"`. */
  readonly newline: "\n" | "\r";
  /** Where the first record begins in the content, after BOM and header. */
  readonly dataStart: number;
  /** Number of lines before `dataStart`. Default: 0. */
  readonly headerLines?: number;
  /** Size limit of a record, in bytes. */
  readonly maxRecordSize: number;
}

/** The start of a file's content. */
export interface Sample {
  readonly layout: TextLayout;
  /** The bytes from `layout.dataStart` on. */
  readonly bytes: Buffer;
  /** Whether the file ends with these bytes. */
  readonly isWhole: boolean;
}

/** Reads at least `size` bytes of a file's content, if it has that many, and recognizes its layout. */
export async function sampleText(
  { storage, file, options }: PlanRequest,
  maxRecordSize: number,
  size = SAMPLE_BYTES,
): Promise<Sample> {
  let bytes = asBuffer(await storage.readBytes(file, 0, size));
  const compression = compressionOf(bytes);
  if (compression) {
    bytes = await head(content(storage, file, { compression, convertedFrom: undefined }), size);
  }

  const start = bytes.toString("latin1", 0, 64);
  const other = NOT_TEXT.find(([magic]) => start.startsWith(magic));
  if (other) throw new BadFileError(file, undefined, `the file is ${other[1]}.`);
  const [mark, label] = BYTE_ORDER_MARKS.find(([mark]) => start.startsWith(mark)) ?? ["", options.encoding];
  if (label === undefined) refuseWideText(file, bytes);
  const { encoding } = new TextDecoder(label);
  const convertedFrom = encoding.startsWith("utf-16") ? encoding : undefined;
  if (convertedFrom) bytes = await head(content(storage, file, { compression, convertedFrom }), size);
  const dataStart = convertedFrom ? 0 : mark.length;
  const newline = bytes.includes("\n") || !bytes.subarray(0, -1).includes("\r") ? "\n" : "\r";
  return {
    layout: {
      compression,
      convertedFrom,
      encoding: convertedFrom ? "utf-8" : encoding,
      newline,
      dataStart,
      maxRecordSize,
    },
    bytes: bytes.subarray(dataStart),
    isWhole: bytes.length < size,
  };
}

/**
 * Refuses UTF-16 and UTF-32 without a BOM, which can be valid UTF-8. They have a NUL in the first character
 * or the first line end. Other NULs pass: a crash leaves runs of them in logs, and exports pad lines with
 * them.
 */
function refuseWideText(file: FileInfo, bytes: Buffer): void {
  const start = bytes.toString("latin1");
  // In big-endian text that is valid UTF-8, the first byte looks like a control character.
  if (!/^(?:[^]?|[^\n]*\n)\0(?!\0{3})|^[^ -\xff][^\n]*\0\n/.test(start)) return;
  const option = `{ encoding: "utf-16${bytes.indexOf(0) % 2 === 0 ? "be" : "le"}" }`;
  throw new BadFileError(
    file,
    undefined,
    `the file has NUL bytes and no BOM. If it is UTF-16, pass ${option}.`,
  );
}

/** Refuses a web page, such as a login form that a download has saved instead of the data. */
export function refuseWebPage(file: FileInfo, { bytes }: Sample): void {
  if (!/^\s*<(?:!doctype html|html[\s>]|\?xml )/i.test(bytes.toString("latin1", 0, 1024))) return;
  throw new BadFileError(
    file,
    undefined,
    "the file is a web page (HTML) or XML. Check the download, or its URL.",
  );
}

/** Whether offsets in the content are offsets in the file, so that tasks can read blocks of it. */
export function isSeekable(file: FileInfo, { compression, convertedFrom }: Packaging): boolean {
  return file.size < Infinity && compression === undefined && convertedFrom === undefined;
}

/** Divides a file into blocks of equal size; the last may reach past the end. Other files are one block. */
export function blocksOf(
  { file, blockSize }: PlanRequest,
  layout: TextLayout,
): Range[] {
  if (!isSeekable(file, layout)) {
    const size = file.size * (layout.compression === undefined ? 1 : COMPRESSION_RATIO);
    return [{ start: layout.dataStart, end: Infinity, size, uncutSize: size, layout }];
  }
  const size = file.size - layout.dataStart;
  const step = Math.ceil(size / Math.ceil(size / blockSize));
  const blocks = [];
  for (let start = layout.dataStart; start < file.size; start += step) {
    blocks.push({ start, end: start + step, size: step, layout });
  }
  return blocks;
}

/** Streams a file's whole content. */
export async function* content(
  storage: Storage,
  file: FileInfo,
  { compression, convertedFrom }: Packaging,
): AsyncGenerator<Uint8Array> {
  const chunks = compression ? decompress(storage.read(file), compression) : storage.read(file);
  try {
    if (convertedFrom === undefined) return yield* chunks;
    const decoder = new TextDecoder(convertedFrom, { fatal: true });
    const convert = (chunk?: Uint8Array): Uint8Array => {
      try {
        return Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined }));
      } catch (cause) {
        throw new BadFileError(file, undefined, `the file is not valid ${convertedFrom}.`, { cause });
      }
    };
    for await (const chunk of chunks) yield convert(chunk);
    yield convert();
  } catch (cause) {
    if (!(cause instanceof DecompressionError)) throw cause;
    const reason = `the ${compression} data is damaged or incomplete (${cause.message}).`;
    throw new BadFileError(file, undefined, reason, { cause });
  }
}

async function head(chunks: AsyncIterable<Uint8Array>, size: number): Promise<Buffer> {
  const held = [];
  let length = 0;
  for await (const chunk of chunks) {
    held.push(chunk);
    if ((length += chunk.length) >= size) break;
  }
  return asBuffer(concatenate(held)).subarray(0, size);
}

/** Returns the number of lines in the first `size` bytes of a file's content. */
export async function linesBefore(
  storage: Storage,
  file: FileInfo,
  layout: TextLayout,
  size: number,
): Promise<number> {
  const code = layout.newline.charCodeAt(0);
  let [lines, left] = [0, size];
  for await (const chunk of content(storage, file, layout)) {
    const bytes = asBuffer(chunk).subarray(0, left);
    for (let at = -1; (at = bytes.indexOf(code, at + 1)) >= 0;) lines++;
    if ((left -= bytes.length) === 0) break;
  }
  return lines;
}
