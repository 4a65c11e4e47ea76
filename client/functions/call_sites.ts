/**
 * Where functions come from: turns positions in a function that was sent to a worker into positions in the
 * program's files.
 *
 * A function is sent as the text that V8 has of it. For TypeScript that text was compiled, so the function is
 * looked for in its file, compiled the same way, and the source map tells the line. A line is given only if
 * the function is found, and found once.
 *
 * @module
 */

import { SourceMap } from "node:module";
import { isAbsolute } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { tryResolveHere } from "../../internal/modules/import_module.ts";
import { IS_BUNDLED, PACKAGE } from "../../internal/modules/package_files.ts";
import { type RawFrame, type Stack, withRawStacks } from "../../internal/v8/raw_stacks.ts";
import { runtime } from "../../internal/runtime.ts";
import { localTexts } from "./module_graph.ts";

/** Number of functions that are remembered. */
const SITES_MAX = 10_000;
/** Characters before the function in the text that a worker evaluates: `"use strict";(`. */
const PREFIX = 14;
/** Maximum number of files in which a function is looked for. */
const FILES_MAX = 1000;
/** Frames of a stack that are looked at: up to four of this package, and the program's. */
const FRAMES_MAX = 6;
/** The same where a function is refused, which is some calls deeper. */
const REFUSAL_FRAMES_MAX = 30;
/**
 * Digits of a function's hash in the name of its text; see `worker/executor/guest/loading/load_function.ts`.
 */
const DIGITS = 16;
/**
 * Such as `at eval (task:inc/0123456789abcdef, <anonymous>:3:11)`; V8 names the outermost function "eval".
 */
const FRAME =
  /at (?:(async )?(?:(eval) \(|([^()]*) \()?)task:([^\s/()]*)\/([0-9a-f]{16})(?:, <anonymous>)?:(\d+):(\d+)\)?/;
const MODULE = /^(?:file|https?):/;
/** Frames of this package's client, and of what runs tasks that have a client, are no call sites. */
const OWN = ["client/", "worker/"].map((folder) => new URL(folder, PACKAGE).href);
/** The same as paths, if they are some: V8 names files by their paths. */
const OWN_PATHS = OWN.filter((url) => url.startsWith("file:")).map((url) => fileURLToPath(url));
const TYPESCRIPT = /\.[cm]?ts$/;

/** A function that was submitted. */
interface Site {
  /** Its text, as V8 has it. */
  readonly text: string;
  /** Characters before the text in the source that was sent: a class is sent in a function that calls it. */
  readonly before: number;
  /** Where the first functions with this text were submitted, each place once. */
  readonly calls: Call[];
  /** Number of functions with this text whose calls were looked at. */
  looked: number;
  /** Returns the place of a position in `text`; undefined until looked for, null if it can't be told. */
  places: Places | null | undefined;
}

/** A place in a program. */
interface Call {
  /** URL of the module, or its path. */
  readonly file: string;
  /** Line and column, such as `10:8`. */
  readonly position: string;
}

type Places = (line: number, column: number) => string | undefined;

/** Number of stacks that are read at a time; that takes some milliseconds. */
const UNREAD_MAX = 100;

/** Calls a function soon, when nobody waits for what this thread does now. */
export type Later = (act: () => void) => void;

const sites = new Map<string, Site>();
/** Sites whose stacks are not read yet. A stack holds on to objects of the program, so that is done soon. */
let unread: (readonly [site: Site, stack: Stack])[] = [];
/**
 * Functions with the same text whose calls are looked at. One that is written in a loop is new in each round.
 */
const CALLS_MAX = 8;

/**
 * Remembers where a function was submitted. Called once per function, by the submitting call, whose stack is
 * looked at from the caller of `inner` on. To read the stack takes longer than all the rest of a submit, so
 * that is done later.
 *
 * @param before Characters before `text` in the source that is sent.
 */
export function rememberSite( // hot: per function
  hash: string,
  text: string,
  inner: (...args: never[]) => unknown,
  later: Later,
  before = 0,
): void {
  const digits = hash.slice(0, DIGITS);
  let site = sites.get(digits); // of another function with the same text
  if (site === undefined) {
    if (sites.size >= SITES_MAX) sites.clear();
    sites.set(digits, site = { text, before, calls: [], looked: 0, places: undefined });
  }
  if (site.looked === CALLS_MAX) return;
  site.looked++;
  site.places = undefined; // this one may be from another file
  const stack: Stack = {};
  withRawStacks(() => Error.captureStackTrace(stack, inner), FRAMES_MAX);
  const count = unread.push([site, stack]);
  if (count === 1) later(readStacks);
  else if (count === UNREAD_MAX) readStacks();
}

/** Notes that the function with `hash` has the same text and place as the one with `known`. */
export function shareSite(hash: string, known: string): void {
  const site = sites.get(known.slice(0, DIGITS));
  if (site !== undefined) sites.set(hash.slice(0, DIGITS), site);
}

/** Returns file, line and column of the program's call that runs now, if that can be told. It is slow. */
export function currentCall(): string | undefined {
  const call = runningCall();
  return call && `${urlOf(call)}:${call.position}`;
}

/** Returns the URL of the module of that call, if that can be told. It is slow. */
export function callingFile(): string | undefined {
  const call = runningCall();
  return call && urlOf(call);
}

function runningCall(): Call | undefined {
  const stack: Stack = {};
  withRawStacks(() => Error.captureStackTrace(stack, runningCall), REFUSAL_FRAMES_MAX);
  return callOfProgram(stack);
}

function readStacks(): void {
  const stacks = unread;
  unread = [];
  for (const [{ calls }, stack] of stacks) {
    const call = callOfProgram(stack);
    const isNew = !calls.some(({ file, position }) => file === call?.file && position === call.position);
    if (call !== undefined && isNew) calls.push(call);
  }
}

/** Returns where the program called this package. */
function callOfProgram(stack: Stack): Call | undefined {
  if (IS_BUNDLED) return undefined; // both are in one file
  const frames = withRawStacks(() => stack.stack, FRAMES_MAX);
  if (!Array.isArray(frames)) return undefined;
  for (const frame of frames as readonly RawFrame[]) {
    const file = frame.getScriptNameOrSourceURL(); // a path for files that are no modules
    if (typeof file !== "string" || OWN.some((folder) => file.startsWith(folder))) continue;
    if (isAbsolute(file) ? OWN_PATHS.some((folder) => file.startsWith(folder)) : !MODULE.test(file)) continue;
    return { file, position: `${frame.getLineNumber()}:${frame.getColumnNumber()}` };
  }
  return undefined;
}

/** URL of the module; made when it is needed, as it takes longer than to find the call. */
function urlOf({ file }: Call): string {
  return isAbsolute(file) ? pathToFileURL(file).href : file;
}

/** Returns a stack in which positions in functions that were sent are positions in this program's files. */
export function withOwnLines(stack: string): string {
  return stack.split("\n").filter((frame) => !isBeforeText(frame)).map((frame) =>
    frame.replace(FRAME, (_, isAsync = "", isOutermost, inner, name, hash, line, column) => {
      const where = isOutermost !== undefined || inner === undefined ? decodeURIComponent(name) : inner;
      return `at ${isAsync}${where} (${placeOf(sites.get(hash), Number(line), Number(column))})`;
    })
  ).join("\n");
}

/** Whether a frame is in what this package wrote before the text of the program. */
function isBeforeText(frame: string): boolean {
  const [, , , , , hash = "", line, column] = FRAME.exec(frame) ?? [];
  return line === "1" && Number(column) <= PREFIX + (sites.get(hash)?.before ?? 0);
}

function placeOf(site: Site | undefined, line: number, column: number): string {
  const asSent = `line ${line} of the function as it was sent`;
  if (site === undefined) return asSent;
  if (unread.length > 0) readStacks();
  if (site.places === undefined) site.places = find(site); // null is kept: a search reads all modules
  const place = site.places?.(line, column);
  if (place !== undefined) return place;
  const calls = site.calls.map((call) => `${urlOf(call)}:${call.position}`);
  return calls.length === 0 ? asSent : `${asSent}; first submitted at ${calls.join(" or ")}`;
}

/**
 * Looks for a function in the files that submitted it, and in all local modules that these import. The same
 * text in two places could be either.
 */
function find({ text, before, calls, looked }: Site): Places | null {
  const files = calls.map(urlOf);
  // Later calls were not looked at, and can be anywhere in the program.
  if (looked === CALLS_MAX && files.length > 0) files.push(runtime.mainModule);
  const [found, second] = occurrencesOf(text, files).take(2);
  if (found === undefined || second !== undefined) return null;
  const places = placesAt(found);
  return (line, column) => places(line, line === 1 ? column - before : column);
}

/** A place where the text of a function stands. */
export interface Occurrence {
  /** URL of the module. */
  readonly file: string;
  /** The module as V8 has it, or as TypeScript if the runtime blanks out types. */
  readonly code: string;
  /** Offset of the function in `code`. */
  readonly at: number;
  /** Whether `code` was compiled, and so has a source map. */
  readonly isCompiled: boolean;
}

/** Yields each place of a function's text in `files`, and in the local modules that these import. */
export function* occurrencesOf(text: string, files: readonly string[]): Generator<Occurrence> {
  const words = wordsOf(text);
  for (const [url, source] of localTexts(files, resolveOrSkip).take(FILES_MAX)) {
    yield* findIn(url, source, text, words);
  }
}

/** Resolves by the import map of this program. Names come from its modules, not from this one. */
function resolveOrSkip(name: string): string {
  return tryResolveHere(name) ?? `unknown:${name}`;
}

/**
 * Returns the longest words of a function. A file without one of them can't have the function, and need not
 * be compiled, which takes milliseconds.
 */
function wordsOf(text: string): string[] {
  const words = new Set(text.match(/(?<![\\\w$])[A-Za-z_$][\w$]{2,}/g));
  return [...words].sort((a, b) => b.length - a.length).slice(0, 8);
}

function findIn(file: string, source: string, text: string, words: readonly string[]): Occurrence[] {
  if (file.endsWith(".json")) return [];
  if (!words.every((word) => source.includes(word))) return [];
  try {
    const isTypeScript = TYPESCRIPT.test(new URL(file).pathname);
    const compiled = isTypeScript ? runtime.compile?.(source) : undefined;
    const code = compiled ?? source;
    const starts = isTypeScript && compiled === undefined ? blankedIn(code, text) : startsIn(code, text);
    return Array.from(starts.take(2), (at) => ({ file, code, at, isCompiled: compiled !== undefined }));
  } catch {
    return []; // it can't be compiled here
  }
}

function* startsIn(code: string, text: string): Generator<number> {
  for (let at = code.indexOf(text); at >= 0; at = code.indexOf(text, at + 1)) yield at;
}

/** Node runs TypeScript with blanks in place of types, so that all else stays where it is. */
function* blankedIn(code: string, text: string): Generator<number> {
  for (let at = 0; at + text.length <= code.length; at++) {
    let same = 0;
    while (same < text.length && (text[same] === code[at + same] || text[same] === " ")) same++;
    if (same === text.length) yield at;
  }
}

function placesAt({ file, code, at, isCompiled }: Occurrence): Places {
  const before = code.slice(0, at).split("\n");
  const [firstLine, firstColumn] = [before.length - 1, before.at(-1)?.length ?? 0];
  const original = isCompiled ? mapOf(code) : undefined;
  return (line, column) => {
    const own: [number, number] = [
      firstLine + line - 1,
      line === 1 ? firstColumn + Math.max(column - 1 - PREFIX, 0) : column - 1,
    ];
    const [row, cell] = original === undefined ? own : original(...own) ?? [];
    return row === undefined || cell === undefined ? undefined : `${file}:${row + 1}:${cell + 1}`;
  };
}

/** Returns a function from lines and columns of compiled code, from 0, to those of its source. */
function mapOf(code: string): (line: number, column: number) => [number, number] | undefined {
  const [, encoded = ""] = /sourceMappingURL=data:application\/json;base64,(\S+)/.exec(code) ?? [];
  const map = new SourceMap(JSON.parse(atob(encoded)));
  return (line, column) => {
    const entry = map.findEntry(line, column);
    return "originalLine" in entry ? [entry.originalLine, entry.originalColumn] : undefined;
  };
}
