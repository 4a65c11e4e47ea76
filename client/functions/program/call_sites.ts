/**
 * Maps stack positions in a function that was sent to a worker back to positions in the user's source files.
 *
 * A function is sent as the source that V8 holds. For TypeScript that source is compiled output, so the
 * function is searched for in its file, compiled the same way, and the source map gives the line. A line is
 * reported only if the function is found exactly once.
 */

import { SourceMap } from "node:module";
import { basename, isAbsolute } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { tryResolveHere } from "../../../runtime/modules/import_module.ts";
import { IS_BUNDLED, isOwnEntry, PACKAGE } from "../../../runtime/modules/package_files.ts";
import { type RawFrame, type Stack, withRawStacks } from "../../../internal/v8/raw_stacks.ts";
import {
  type Position,
  positionOf,
  PREFIX,
  withPlaces,
} from "../../../protocol/messages/functions/task_frames.ts";
import { shortName } from "../../../internal/short_names.ts";
import { runtime } from "../../../internal/js_runtime_compat.ts";
import { localTexts } from "../modules/module_graph.ts";

/** Maximum number of remembered functions. */
const SITES_MAX = 10_000;
/** Maximum number of files that are searched for a function. */
const FILES_MAX = 1000;
/**
 * Number of stack frames to capture at a submit: up to four frames of this package, followed by those of user
 * code.
 */
const FRAMES_MAX = 6;
/**
 * Number of stack frames to capture when a function can't be sent. That error is raised deeper inside this
 * package, so more frames are needed.
 */
const REFUSAL_FRAMES_MAX = 40;
/**
 * Number of hash digits in a function's script name; see `worker/executor/guest/functions/load_function.ts`.
 */
const DIGITS = 16;
const MODULE = /^(?:file|https?):/;
/**
 * URL prefixes of this package's code, whose frames are not call sites. The serializer of values is on the
 * stack for a function among the values of a closure.
 */
const OWN = ["collections/", "client/", "worker/", "protocol/"].map((folder) =>
  new URL(folder, PACKAGE).href
);
/** `OWN` as file paths, because V8 names some files by their paths. */
const OWN_PATHS = OWN.filter((url) => url.startsWith("file:")).map((url) => fileURLToPath(url));
const TYPESCRIPT = /\.[cm]?ts$/;

/** A function that was submitted. */
interface Site {
  /** The function's source, as V8 holds it. */
  readonly text: string;
  /** Number of characters before `text` in the source that was sent: a class is wrapped in a function. */
  readonly before: number;
  /**
   * The distinct positions in user code where a function with this source was submitted. Only the first few
   * are recorded.
   */
  readonly calls: Call[];
  /** Number of function objects with this source whose call sites were captured. */
  captured: number;
  /** Maps a position in `text` to a file position; undefined before the search, null if the search failed. */
  places: Places | null | undefined;
}

/** A position in user code. */
interface Call {
  /** URL of the module, or its path. */
  readonly file: string;
  /** Line and column, such as `10:8`. */
  readonly position: string;
}

type Places = (line: number, column: number) => string | undefined;

/** Maximum number of captured stacks that may wait to be read. Reading this many takes a few milliseconds. */
const UNREAD_MAX = 100;

/** Runs `act` later, after the pending messages have been sent, so that it does not delay them. */
export type Later = (act: () => void) => void;

const sites = new Map<string, Site>();
/** Sites whose stacks have not been read yet. A stack keeps user objects alive, so it is read soon. */
let unread: (readonly [site: Site, stack: Stack])[] = [];
/**
 * Maximum number of call sites that are captured for one function source. A limit is needed because a
 * function literal in a loop creates a new function object in each iteration.
 */
const CALLS_MAX = 8;

/**
 * Records where a function was submitted. The submitting call invokes this once per function; the stack is
 * captured from the caller of `inner` upwards. Reading a stack takes longer than the rest of a submit, so it
 * is deferred.
 *
 * @param before Number of characters before `text` in the source that is sent.
 */
export function rememberSite( // hot: per function
  hash: string,
  text: string,
  inner: (...args: never[]) => unknown,
  later: Later,
  before = 0,
): void {
  const digits = hash.slice(0, DIGITS);
  let site = sites.get(digits); // exists if another function has the same source
  if (site === undefined) {
    if (sites.size >= SITES_MAX) sites.clear();
    sites.set(digits, site = { text, before, calls: [], captured: 0, places: undefined });
  }
  if (site.captured === CALLS_MAX) return;
  site.captured++;
  // Discard the cached source positions, because this function may be from another file.
  site.places = undefined;
  const stack: Stack = {};
  withRawStacks(() => Error.captureStackTrace(stack, inner), FRAMES_MAX);
  const count = unread.push([site, stack]);
  if (count === 1) later(readStacks);
  else if (count === UNREAD_MAX) readStacks();
}

/** Records a further line that submits a function with `hash`, also beyond the limit on captured sites. */
export function addCallSite(hash: string): void {
  const [site, call] = [sites.get(hash.slice(0, DIGITS)), runningCall()];
  if (site === undefined || call === undefined || site.captured < CALLS_MAX) return;
  readStacks();
  if (site.calls.some(({ file, position }) => file === call.file && position === call.position)) return;
  site.calls.push(call);
  site.places = undefined;
}

/** Records that the function with `hash` has the same source and call site as the one with hash `known`. */
export function shareSite(hash: string, known: string): void {
  const site = sites.get(known.slice(0, DIGITS));
  if (site !== undefined) sites.set(hash.slice(0, DIGITS), site);
}

/** Returns file, line and column of the user code that is calling this package, if known. This is slow. */
export function currentCall(): string | undefined {
  const call = runningCall();
  return call && `${urlOf(call)}:${call.position}`;
}

/**
 * Returns the file name and line of the user code that called `inner`, such as `main.ts:12`, if known. This
 * takes longer than the rest of a submit.
 */
export function shortCallSite(inner: (...args: never[]) => unknown): string | undefined {
  const stack: Stack = {};
  withRawStacks(() => Error.captureStackTrace(stack, inner), FRAMES_MAX);
  const [first] = userFrames(stack);
  if (first === undefined) return undefined;
  if (first.file !== lastNamed.file) lastNamed = { file: first.file, name: fileNameOf(first.file) };
  return `${lastNamed.name}:${first.frame.getLineNumber()}`;
}

/** The file that {@linkcode shortCallSite} has named last. A loop asks for the same one again. */
let lastNamed = { file: "", name: "" };

function fileNameOf(file: string): string {
  const path = file.startsWith("file:") ? fileURLToPath(file) : file.replace(/\?.*/s, "");
  return shortName(basename(path), "module");
}

/** Returns the URL of the user module that is calling this package, if known. This is slow. */
export function callingFile(): string | undefined {
  const call = runningCall();
  return call && urlOf(call);
}

/** Returns the URLs of the user modules on the stack, innermost first. This is slow. */
export function callingFiles(): string[] {
  return [...new Set(Array.from(userFrames(runningStack()), urlOf))];
}

function runningCall(): Call | undefined {
  return userCallSite(runningStack());
}

function runningStack(): Stack {
  const stack: Stack = {};
  withRawStacks(() => Error.captureStackTrace(stack, runningStack), REFUSAL_FRAMES_MAX);
  return stack;
}

function readStacks(): void {
  const stacks = unread;
  unread = [];
  for (const [{ calls }, stack] of stacks) {
    const call = userCallSite(stack);
    const isNew = !calls.some(({ file, position }) => file === call?.file && position === call.position);
    if (call !== undefined && isNew) calls.push(call);
  }
}

/** Returns the position where user code called this package. */
function userCallSite(stack: Stack): Call | undefined {
  const [first] = userFrames(stack);
  if (first === undefined) return undefined;
  return { file: first.file, position: `${first.frame.getLineNumber()}:${first.frame.getColumnNumber()}` };
}

/** Yields the frames of user code that are on a stack, innermost first. */
function* userFrames(stack: Stack): Generator<{ readonly file: string; readonly frame: RawFrame }> {
  // In a bundle, user code and this package share one file, so their frames can't be told apart.
  if (IS_BUNDLED) return;
  const frames = withRawStacks(() => stack.stack, FRAMES_MAX);
  if (!Array.isArray(frames)) return;
  for (const frame of frames as readonly RawFrame[]) {
    const file = frame.getScriptNameOrSourceURL(); // a path for scripts that are not modules
    if (typeof file !== "string" || OWN.some((folder) => file.startsWith(folder))) continue;
    if (isAbsolute(file) ? OWN_PATHS.some((folder) => file.startsWith(folder)) : !MODULE.test(file)) continue;
    yield { file, frame };
  }
}

/** Returns the module's URL. It is computed on demand, as that takes longer than finding the call. */
function urlOf({ file }: Pick<Call, "file">): string {
  return isAbsolute(file) ? pathToFileURL(file).href : file;
}

/** Rewrites a remote stack so that positions in submitted functions refer to the user's source files. */
export function withSourceLines(stack: string): string {
  const shown = stack.split("\n").filter((frame) => !isInWrapper(positionOf(frame))).join("\n");
  return withPlaces(shown, (position) => placeOf(...partsOf(position)));
}

/** Returns the place of a position, as in a stack; null if this program has not submitted its function. */
export function locate(position: Position): string | null {
  const [site, line, column] = partsOf(position);
  return site === undefined ? null : placeOf(site, line, column);
}

function partsOf(position: Position): readonly [site: Site | undefined, line: number, column: number] {
  const [digits = "", line, column] = position.split(":");
  return [sites.get(digits), Number(line), Number(column)];
}

/** Whether a position is in the wrapper code that this package put before the user's source. */
function isInWrapper(position: Position | undefined): boolean {
  if (position === undefined) return false;
  const [site, line, column] = partsOf(position);
  return line === 1 && column <= PREFIX.length + (site?.before ?? 0);
}

function placeOf(site: Site | undefined, line: number, column: number): string {
  const asSent = `line ${line} of the function as it was sent`;
  if (site === undefined) return asSent;
  if (unread.length > 0) readStacks();
  // A failed search is cached as null, because a search reads all modules.
  if (site.places === undefined) site.places = find(site);
  const place = site.places?.(line, column);
  if (place !== undefined) return place;
  const calls = site.calls.map((call) => `${urlOf(call)}:${call.position}`);
  return calls.length === 0 ? asSent : `${asSent}; first submitted at ${calls.join(" or ")}`;
}

function find(site: Site): Places | null {
  const found = onlyOccurrence(site);
  if (found === undefined) return null;
  const places = placesAt(found);
  return (line, column) => places(line, line === 1 ? column - site.before : column);
}

/**
 * Searches for the function with `hash` in this program's files. Returns where it is, with the number of
 * characters that were sent before it.
 *
 * @param guess Describes the function if another program has submitted it.
 */
export function findSent(
  hash: string,
  guess: Pick<Site, "text" | "before">,
): (Occurrence & Pick<Site, "before">) | undefined {
  if (unread.length > 0) readStacks();
  const site = sites.get(hash.slice(0, DIGITS)) ??
    { ...guess, calls: [{ file: runtime.mainModule, position: "" }], captured: 0, places: undefined };
  const found = onlyOccurrence(site);
  return found && { ...found, before: site.before };
}

/**
 * Searches for a function in the files that submitted it, and in all local modules that they import. Returns
 * undefined unless the source occurs exactly once.
 */
function onlyOccurrence({ text, calls, captured }: Site): Occurrence | undefined {
  const files = calls.map(urlOf);
  // The limit on captured call sites was reached, so the function may also have been submitted from any other
  // module. Search from the main module too.
  if (captured === CALLS_MAX && files.length > 0) files.push(runtime.mainModule);
  const [found, second] = occurrencesOf(text, files).take(2);
  return second === undefined ? found : undefined;
}

/** An occurrence of a function's source in a module. */
export interface Occurrence {
  /** URL of the module. */
  readonly file: string;
  /** The module's code as V8 holds it, or its TypeScript source if the runtime replaces types by spaces. */
  readonly code: string;
  /** Offset of the function in `code`. */
  readonly at: number;
  /** Whether `code` was compiled, and so has a source map. */
  readonly isCompiled: boolean;
}

/** Yields each occurrence of a function's source in `files`, and in the local modules that they import. */
export function* occurrencesOf(text: string, files: readonly string[]): Generator<Occurrence> {
  const words = wordsOf(text);
  for (const [url, source] of localTexts(files, resolveOrSkip, (url) => !isOwnFile(url)).take(FILES_MAX)) {
    yield* findIn(url, source, text, words);
  }
}

/** Whether a URL is a module of this package that a program may import or be called by. */
export function isOwnFile(url: string): boolean {
  return isOwnEntry(url) || OWN.some((folder) => url.startsWith(folder));
}

/**
 * Resolves a specifier by the program's import map. The specifiers come from user modules, not from this one.
 */
export function resolveOrSkip(name: string): string {
  return tryResolveHere(name) ?? `unknown:${name}`;
}

/**
 * Returns the longest identifiers of a function. A file that lacks one of them can't contain the function,
 * which saves compiling it (milliseconds per file).
 */
export function wordsOf(text: string): string[] {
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
    const whole = starts.filter((at) => text.endsWith("}") || endsExpression(code, at + text.length));
    return Array.from(whole.take(2), (at) => ({ file, code, at, isCompiled: compiled !== undefined }));
  } catch {
    return []; // the file can't be compiled here
  }
}

/** Matches what may follow an arrow function's expression. */
const EXPRESSION_END = /[ \t]*(?:[,;:)\]}\r\n]|\/[/*]|$)/y;

/** Whether an expression may end at this offset. That tells `(x) => x` from the start of `(x) => x + 1`. */
function endsExpression(code: string, offset: number): boolean {
  EXPRESSION_END.lastIndex = offset;
  return EXPRESSION_END.test(code);
}

/** Yields the offsets at which `text` occurs in `code`. */
export function* startsIn(code: string, text: string): Generator<number> {
  for (let at = code.indexOf(text); at >= 0; at = code.indexOf(text, at + 1)) yield at;
}

/**
 * Yields the offsets at which the function source `text` occurs in the TypeScript `code`. This is for Node,
 * which strips types by overwriting them with spaces, so a space in `text` matches any character.
 */
function* blankedIn(code: string, text: string): Generator<number> {
  for (let at = 0; at + text.length <= code.length; at++) {
    let same = 0;
    while (same < text.length && (text[same] === code[at + same] || text[same] === " ")) same++;
    if (same === text.length) yield at;
  }
}

/** Returns the file and line of an offset in the JavaScript of a file, such as `file:///app/main.ts:12`. */
export function placeOfOffset({ url, code }: { url: string; code: string }, offset: number): string {
  const lines = code.slice(0, offset).split("\n");
  const own: [number, number] = [lines.length - 1, lines.at(-1)?.length ?? 0];
  const isCompiled = runtime.compile !== undefined && TYPESCRIPT.test(new URL(url).pathname);
  const [row] = (isCompiled ? mapOf(code)(...own) : undefined) ?? own;
  return `${url}:${row + 1}`;
}

function placesAt({ file, code, at, isCompiled }: Occurrence): Places {
  const before = code.slice(0, at).split("\n");
  const [firstLine, firstColumn] = [before.length - 1, before.at(-1)?.length ?? 0];
  const original = isCompiled ? mapOf(code) : undefined;
  return (line, column) => {
    const own: [number, number] = [
      firstLine + line - 1,
      line === 1 ? firstColumn + Math.max(column - 1 - PREFIX.length, 0) : column - 1,
    ];
    const [row, cell] = original === undefined ? own : original(...own) ?? [];
    return row === undefined || cell === undefined ? undefined : `${file}:${row + 1}:${cell + 1}`;
  };
}

/** Returns a function that maps zero-based lines and columns of compiled code to those of its source. */
export function mapOf(code: string): (line: number, column: number) => [number, number] | undefined {
  const [, encoded = ""] = /sourceMappingURL=data:application\/json;base64,(\S+)/.exec(code) ?? [];
  const map = new SourceMap(JSON.parse(atob(encoded)));
  return (line, column) => {
    const entry = map.findEntry(line, column);
    return "originalLine" in entry ? [entry.originalLine, entry.originalColumn] : undefined;
  };
}
