/** Keeps the source map of a module right when the module is compiled, or text is inserted into it. */

import { Buffer } from "node:buffer";
import { messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { readText } from "./local_files.ts";

/** The file name that Deno gives to source whose types it strips. */
const COMPILED = "file:///stripTypeScriptTypes.ts";
const COMMENT = "\n//# sourceMappingURL=";
const INLINE = "data:application/json;base64,";
const DIGITS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const LINE_END = /\r\n|[\n\r\u2028\u2029]/g;
/** The first number of a segment, which is its column. Digits from "g" on are followed by another one. */
const COLUMN = /^[g-z0-9+/]*./;

/** The fields of a source map that this module reads. */
interface SourceMap {
  readonly sources: readonly string[];
  readonly mappings: string;
}

/** Text of `length` characters that was inserted before `offset`. */
export type Insertion = readonly [offset: number, length: number];

/** Whether a URL names an ES module in TypeScript, without JSX. */
export function isTypeScript(url: string): boolean {
  return /\.m?ts$/.test(new URL(url).pathname);
}

/**
 * Compiles TypeScript as Deno does, with a source map that names `url`. Returns undefined on other runtimes.
 *
 * @throws {SyntaxError} If it can't be compiled.
 */
export function compiledModule(text: string, url: string): string | undefined {
  try {
    const code = runtime.compile?.(text);
    return code && withMap(code, { ...mapOf(code, url), sources: [url] });
  } catch (cause) {
    throw new SyntaxError(messageOf(cause).replaceAll(COMPILED, url), { cause });
  }
}

/**
 * Returns `changed` with a source map that gives the same positions as `code` does.
 *
 * @param changed The module `code`, with text inserted within its lines.
 * @param insertions That text, in ascending order.
 */
export function withShiftedMap(
  changed: string,
  code: string,
  url: string,
  insertions: readonly Insertion[],
): string {
  const map = mapOf(code, url) ?? identityMap(code, url);
  const starts = [0, ...code.matchAll(LINE_END).map((end) => end.index + end[0].length)];
  let next = 0;
  const lines = map.mappings.split(";").map((line, row) => {
    const [start = Infinity, end = Infinity] = [starts[row], starts[row + 1]];
    while ((insertions[next]?.[0] ?? Infinity) < start) next++;
    if (line === "" || (insertions[next]?.[0] ?? Infinity) >= end) return line;
    let offset = start;
    return line.split(",").map((segment) =>
      segment.replace(COLUMN, (digits) => {
        let step = decoded(digits);
        offset += step;
        for (let one; (one = insertions[next]) !== undefined && one[0] <= offset; next++) step += one[1];
        return encoded(step);
      })
    ).join();
  });
  return withMap(changed, { ...map, mappings: lines.join(";") });
}

/**
 * Returns a part of the module `code` with the source map of that, if it has one. The map loses the text of
 * the sources, which would give away the other parts.
 */
export function withMapOf(part: string, code: string, url: string): string {
  const map = mapOf(code, url);
  if (map === undefined) return part;
  const sources = map.sources.map((source) => source === COMPILED ? url : source);
  return withMap(part, { version: 3, sources, names: [], mappings: map.mappings });
}

/** Returns the offset of the comment at the end of a module that names its source map; else its length. */
function commentIn(code: string): number {
  const at = code.lastIndexOf(COMMENT);
  return at >= 0 && /^\S+\s*$/.test(code.slice(at + COMMENT.length)) ? at : code.length;
}

function withMap(code: string, map: object): string {
  const text = Buffer.from(JSON.stringify(map)).toString("base64");
  return code.slice(0, commentIn(code)) + COMMENT + INLINE + text;
}

function mapOf(code: string, url: string): SourceMap | undefined {
  const name = code.slice(commentIn(code) + COMMENT.length).trim();
  if (name === "") return undefined;
  try {
    const isInline = name.startsWith("data:");
    const base = isInline ? url : new URL(name, url).href;
    const text = isInline ? Buffer.from(name.slice(name.indexOf(",")), "base64").toString() : readText(base);
    const map = JSON.parse(text ?? "") as SourceMap;
    if (typeof map.mappings !== "string") return undefined;
    return { ...map, sources: map.sources.map((source) => new URL(source, base).href) };
  } catch { // runtimes also ignore a map that is missing or damaged
    return undefined;
  }
}

/** Returns a map from each word and punctuator to itself. */
function identityMap(code: string, url: string): SourceMap & { version: 3; names: [] } {
  let [lastRow, lastColumn] = [0, 0];
  const lines = code.split(LINE_END).map((line, row) =>
    Array.from(line.matchAll(/[\w$]+|\S/g), ({ index }, i) => {
      const column = encoded(i === 0 ? index : index - lastColumn);
      const segment = `${column}A${encoded(row - lastRow)}${encoded(index - lastColumn)}`;
      [lastRow, lastColumn] = [row, index];
      return segment;
    }).join()
  );
  return { version: 3, sources: [url], names: [], mappings: lines.join(";") };
}

/** Writes a number as a base-64 VLQ: five bits per digit, lowest first, and the sign in the lowest bit. */
function encoded(value: number): string {
  let rest = value < 0 ? 1 - 2 * value : 2 * value;
  let digits = "";
  for (; rest >= 32; rest >>>= 5) digits += DIGITS.charAt(32 | (rest & 31));
  return digits + DIGITS.charAt(rest);
}

function decoded(digits: string): number {
  const value = [...digits].reduceRight((sum, digit) => sum * 32 + (DIGITS.indexOf(digit) & 31), 0);
  return value % 2 === 0 ? value / 2 : (1 - value) / 2;
}
