/**
 * Log lines on stderr, as Dask prints them, and in OpenTelemetry if that is on:
 * `2026-07-01 12:00:00,123 - distributed.scheduler - INFO -   Scheduler at:   tls://10.0.0.7:8786`.
 *
 * @module
 */

import { printableLines } from "../../internal/printable.ts";
import { runtime } from "../../internal/runtime.ts";
import { exportLine } from "../telemetry/log_lines.ts";

/** Levels of Python's `logging`, from chatty to quiet. */
export type LogLevel = "debug" | "info" | "warning" | "error" | "critical";

const LEVELS: readonly LogLevel[] = ["debug", "info", "warning", "error", "critical"];

/** What a line is about, for programs that read the log as JSON. The text says it, too. */
export type LineFacts = Readonly<Record<string, string | number>>;

/** Writes lines under one name. */
export interface Logger {
  /** Details for finding bugs. */
  debug(text: string, facts?: LineFacts): void;
  /** What happens in normal life. */
  info(text: string, facts?: LineFacts): void;
  /** Something that an operator may want to change. */
  warning(text: string, facts?: LineFacts): void;
  /** Something failed. */
  error(text: string, facts?: LineFacts): void;
}

const encoder = new TextEncoder();
/** Characters of a line's text; a stack has fewer. */
const LINE_MAX = 8192;
/** Dask's own (`distributed/config.py`, `_initialize_logging_old_style`). */
const thresholds = new Map<string, number>([
  ["distributed", LEVELS.indexOf("info")],
  ["distributed.client", LEVELS.indexOf("warning")],
]);

/**
 * Sets the lowest level that `name`, and every name below it (`distributed` governs `distributed.worker`),
 * prints. Default: `info` for `distributed`, `warning` for `distributed.client`.
 */
export function setLogLevel(name: string, level: LogLevel): void {
  thresholds.set(name, LEVELS.indexOf(level));
}

/** Levels below which nothing is printed, whatever the thresholds say. */
const floors: number[] = [];

/** Name of the log of what tasks write to their console. */
export const TASK_LOG = "distributed.worker.task";

/**
 * Prints nothing of the roles below `level` until the result is disposed of. What tasks print is not theirs.
 */
export function silenceLogs(level: LogLevel): Disposable {
  const floor = LEVELS.indexOf(level);
  floors.push(floor);
  let isOver = false;
  return {
    [Symbol.dispose]: () => {
      if (!isOver) floors.splice(floors.indexOf(floor), 1);
      isOver = true;
    },
  };
}

/** A logger for `name`, such as `distributed.scheduler`. */
export function getLogger(name: string): Logger {
  const isSilenced = (at: number) => name !== TASK_LOG && floors.some((floor) => at < floor);
  const write = (level: LogLevel) => (text: string, facts?: LineFacts): void => {
    const at = LEVELS.indexOf(level);
    if (at >= threshold(name) && !isSilenced(at)) writeLine(name, level, text, facts);
  };
  return {
    debug: write("debug"),
    info: write("info"),
    warning: write("warning"),
    error: write("error"),
  };
}

function threshold(name: string): number {
  for (let prefix = name;;) {
    const level = thresholds.get(prefix);
    if (level !== undefined) return level;
    const dot = prefix.lastIndexOf(".");
    if (dot < 0) return LEVELS.indexOf("warning");
    prefix = prefix.slice(0, dot);
  }
}

/** The latest lines of this thread, the oldest first. */
const recent: (readonly [level: string, line: string])[] = [];
/** Number of lines that are kept: Dask's default. */
let recentMax = 10_000;

/** Sets the number of latest lines that {@linkcode recentLines} can return. Default: 10,000. */
export function setLogLength(lines: number): void {
  recentMax = lines;
  if (recent.length > recentMax) recent.splice(0, recent.length - recentMax);
}

/**
 * Returns the latest lines that were printed under `name` and below it, the latest first: at most `most`, or
 * all that are kept if that is null.
 */
export function recentLines(name: string, most: number | null): (readonly [level: string, line: string])[] {
  const lines = recent.filter(([, line]) => line.slice(TIMESTAMP).startsWith(` - ${name}`));
  return lines.reverse().slice(0, most ?? undefined);
}

let isJson = false;

/** Sets how lines are printed: as Dask prints them, or each as an object of JSON. Default: `"text"`. */
export function setLogFormat(format: "text" | "json"): void {
  isJson = format === "json";
}

/** Whether lines are printed as JSON. */
export function logsJson(): boolean {
  return isJson;
}

let wordsOf = (text: string): string => text;

/**
 * Has each line go through `words` first, also those of other processes. Messages name options as programs
 * write them; who starts a role on a command line knows them as flags.
 */
export function setLogWords(words: (text: string) => string): void {
  wordsOf = words;
}

function writeLine(name: string, level: LogLevel, said: string, facts?: LineFacts): void {
  const text = name === TASK_LOG ? said : wordsOf(said); // what a task prints is its own
  const now = new Date();
  const line = `${timestamp(now)} - ${name} - ${level.toUpperCase()} - ${entry(text)}`;
  recent.push([level.toUpperCase(), line]);
  if (recent.length > recentMax) recent.shift();
  const printed = isJson ? jsonLine(now, name, level, text, facts) : line;
  try {
    if (!exportLine(level, printed)) runtime.print("stderr", encoder.encode(`${printed}\n`));
  } catch {
    // A closed stderr must not take a role down.
  }
}

function jsonLine(time: Date, logger: string, level: LogLevel, text: string, facts?: LineFacts): string {
  const message = printableLines(shortened(text)).trim();
  return JSON.stringify({ time: time.toISOString(), level: level.toUpperCase(), logger, message, ...facts });
}

/** Returns a line of another process of this package, with the name of its worker. */
export function relayedLine(text: string, worker: string): string {
  // What a task prints is its own.
  if (!isJson) return `[${worker}] ${text.includes(` - ${TASK_LOG} - `) ? text : wordsOf(text)}`;
  try {
    const entry: unknown = JSON.parse(text);
    if (typeof entry === "object" && entry !== null && "logger" in entry) {
      const said = "message" in entry && typeof entry.message === "string" && entry.logger !== TASK_LOG &&
        wordsOf(entry.message);
      return JSON.stringify({ ...entry, ...said !== false && { message: said }, worker });
    }
  } catch {
    // Something else than this package wrote it.
  }
  return jsonLine(new Date(), "distributed.nanny", "info", text, { worker });
}

/**
 * Peers choose parts of what is logged: further lines are indented, so that none looks like another entry.
 */
function entry(text: string): string {
  return printableLines(shortened(text)).replaceAll("\n", "\n    ");
}

function shortened(text: string): string {
  const more = text.length - LINE_MAX;
  return more > 0 ? `${text.slice(0, LINE_MAX)}… (${more} characters more)` : text;
}

/** Length of a time in a line. */
const TIMESTAMP = "2026-07-01 12:00:00,123".length;

function timestamp(date: Date): string {
  const two = (number: number) => String(number).padStart(2, "0");
  return `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())} ` +
    `${two(date.getHours())}:${two(date.getMinutes())}:${two(date.getSeconds())},` +
    String(date.getMilliseconds()).padStart(3, "0");
}
