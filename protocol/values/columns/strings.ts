/**
 * Encodes and decodes the strings of a column (`format.ts`). The overhead of calling `TextEncoder` or
 * `TextDecoder` exceeds the cost of converting one line, so strings are concatenated into *runs*. The layout
 * is:
 *
 * 1. Nil; or, if the strings are short and few are distinct, a dictionary index for each. Then 2 and 3
 *    describe only the distinct strings.
 * 2. An array of the strings' lengths, in UTF-16 code units.
 * 3. The runs. None is empty, and no string spans two.
 */

import { isNumberList } from "../../../internal/v8/float_arrays.ts";
import { damaged } from "../clone/format.ts";
import { lengthOf, UNSUITED } from "./format.ts";
import { LONG_STRING_LENGTH, type LongStrings } from "../../msgpack/long_strings.ts";
import type { SeriesReader } from "../../msgpack/decode.ts";
import { type Encoder, REPEATED_MAX } from "../../msgpack/encode.ts";

/** Maximum characters of a run (several strings concatenated into one). A single string may be longer. */
const RUN_LENGTH = 8192;
/** Maximum length of a dictionary-encoded string. Longer ones seldom repeat, and are slow to hash. */
const HASHED_LENGTH_MAX = 64;
/** From this length on, a V8 string slice keeps its whole parent string alive. */
const SLICED_LENGTH_MIN = 13;
/** Matches a character for which V8 needs two bytes. */
const WIDE = /[\u0100-\uffff]/;

/**
 * Writes the strings of a column.
 *
 * @param longStrings The long strings seen in the whole value.
 * @throws {Error} {@linkcode UNSUITED}, if a string has lone surrogates, or long strings repeat too much.
 */
export function writeStrings(out: Encoder, texts: readonly string[], longStrings: LongStrings): void {
  const positions = new Map<string, number>();
  const codes = codesOf(texts, positions);
  out.value(codes);
  const distinct = codes === null ? texts : [...positions.keys()];
  out.value(lengthsOf(distinct, longStrings));
  for (let from = 0, to = 0; from < distinct.length; from = to) {
    to = endOfRun(distinct, from);
    const some = distinct.slice(from, to);
    const run = some.join("");
    for (const one of WIDE.test(run) ? runsByWidth(some) : [run]) {
      if (!one.isWellFormed()) throw UNSUITED;
      if (one !== "") out.value(one);
    }
  }
}

/**
 * Concatenates strings into runs, keeping one-byte and two-byte strings in separate runs. In V8, every slice
 * of a two-byte string also takes two bytes per character.
 */
function runsByWidth(texts: readonly string[]): string[] {
  const runs: string[] = [];
  let from = 0;
  let isWide = WIDE.test(texts[0] as string);
  for (let to = 1; to <= texts.length; to++) { // hot: per text
    if (to < texts.length && WIDE.test(texts[to] as string) === isWide) continue;
    runs.push(texts.slice(from, to).join(""));
    from = to;
    isWide = !isWide;
  }
  return runs;
}

/** Returns the dictionary index of each string; null as soon as too many are distinct. */
function codesOf(texts: readonly string[], positions: Map<string, number>): number[] | null {
  // Tolerate some extra distinct strings, because at the start of a column most strings are new.
  const surplus = Math.min(texts.length >> 3, 128);
  const codes: number[] = [];
  for (let i = 0; i < texts.length; i++) { // hot: per text
    const text = texts[i] as string;
    if (text.length > HASHED_LENGTH_MAX) return null;
    let code = positions.get(text);
    if (code === undefined) {
      code = positions.size;
      if (code > surplus + (i >> 1)) return null;
      positions.set(text, code);
    }
    codes.push(code);
  }
  return codes;
}

function lengthsOf(texts: readonly string[], longStrings: LongStrings): number[] {
  const lengths: number[] = [];
  for (let i = 0; i < texts.length; i++) { // hot: per text
    const text = texts[i] as string;
    if (text.length >= LONG_STRING_LENGTH) longStrings.note(text);
    lengths.push(text.length);
  }
  // Leave values with many repeated long strings to structured clone, which writes each string only once.
  if (longStrings.repeated > REPEATED_MAX) throw UNSUITED;
  return lengths;
}

function endOfRun(texts: readonly string[], from: number): number {
  let length = (texts[from] as string).length;
  let to = from + 1;
  while (to < texts.length && (length += (texts[to] as string).length) <= RUN_LENGTH) to++;
  return to;
}

/**
 * Reads the `count` strings of a column.
 *
 * @throws {SerializationError} If the input is damaged.
 */
export function readStrings(input: SeriesReader, count: number): string[] {
  const codes = input.next();
  const distinct = cutRuns(input, input.next());
  if (codes === null && distinct.length === count) return distinct;
  if (!Array.isArray(codes) || codes.length !== count || !isNumberList(codes)) {
    throw damaged("a column of strings has the wrong length or invalid dictionary indexes");
  }
  // Reject long strings in the dictionary, because their repeats would expand enormously if the value were
  // serialized again.
  if (distinct.some(({ length }) => length > HASHED_LENGTH_MAX)) {
    throw damaged("a string in the dictionary of a column is too long");
  }
  const texts: string[] = [];
  for (let i = 0; i < count; i++) { // hot: per text
    const text = distinct[codes[i] as number];
    if (text === undefined) throw damaged("a column refers to a string that is not in its dictionary");
    texts.push(text);
  }
  return texts;
}

function cutRuns(input: SeriesReader, lengths: unknown): string[] {
  if (!Array.isArray(lengths)) throw damaged("a column of strings has no list of their lengths");
  const texts: string[] = [];
  let run = "";
  let at = 0;
  for (let i = 0; i < lengths.length; i++) { // hot: per text
    const length = lengthOf(lengths[i]);
    if (at === run.length && length > 0) [run, at] = [runOf(input.next()), 0];
    if (length > run.length - at) throw damaged("a string extends past the end of the text that contains it");
    const text = run.slice(at, at += length);
    texts.push(length < SLICED_LENGTH_MIN || length === run.length ? text : copyOf(text));
  }
  if (at < run.length) {
    throw damaged("the text of a column is longer than the declared lengths of its strings");
  }
  return texts;
}

function runOf(value: unknown): string {
  if (typeof value !== "string") throw damaged("the text of a column of strings is not a string");
  return value;
}

/** Copies a string slice, so that it doesn't keep its parent alive. `join` copies; `a + b` would not. */
function copyOf(slice: string): string {
  return [slice[0], slice.slice(1)].join("");
}
