/**
 * Logging to stderr in Dask's format, and to OpenTelemetry if enabled: `2026-07-01 12:00:00,123 -
 * distributed.scheduler - INFO -   Scheduler at:   tls://10.0.0.7:8786`.
 */

import { printable, printableLines } from "../../internal/escape_for_display.ts";
import { exportLine } from "../telemetry/log_lines.ts";
import { printOutput } from "./status_lines.ts";

/** Levels of Python's `logging`, from most to least verbose. */
export type LogLevel = "debug" | "info" | "warning" | "error" | "critical";

const LEVELS: readonly LogLevel[] = ["debug", "info", "warning", "error", "critical"];

/** Structured fields added to a log line in JSON format. The message repeats them. */
export type LogFields = Readonly<Record<string, string | number>>;

/** Writes log lines under one logger name. */
export interface Logger {
  /** Details for finding bugs. */
  debug(text: string, fields?: LogFields): void;
  /** Normal operation. */
  info(text: string, fields?: LogFields): void;
  /** Something that an operator may want to change. */
  warning(text: string, fields?: LogFields): void;
  /** Something failed. */
  error(text: string, fields?: LogFields): void;
}

const encoder = new TextEncoder();
/** Maximum number of characters in a log message; enough for a stack trace. */
const LINE_MAX = 8192;
/**
 * Log level by logger name, initially Dask's defaults (`distributed/config.py`,
 * `_initialize_logging_old_style`).
 */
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

/** Minimum levels set by active `silenceLogs` calls; they override the thresholds. */
const floors: number[] = [];

/** Name of the logger for the console output of tasks. */
export const TASK_LOG = "distributed.worker.task";

/**
 * Suppresses log lines below `level` until the result is disposed of. The console output of tasks is not
 * affected.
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
  const write = (level: LogLevel) => (text: string, fields?: LogFields): void => {
    if (isLogged(name, level)) writeLine(name, level, text, fields);
  };
  return {
    debug: write("debug"),
    info: write("info"),
    warning: write("warning"),
    error: write("error"),
  };
}

/** Whether the logger `name` writes lines of `level`. */
export function isLogged(name: string, level: LogLevel): boolean {
  const at = LEVELS.indexOf(level);
  return at >= threshold(name) && (name === TASK_LOG || floors.every((floor) => at >= floor));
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

/** This thread's latest log lines, oldest first. */
const recent: (readonly [level: string, line: string])[] = [];
/** Number of lines that are kept: Dask's default. */
let recentMax = 10_000;

/** Sets the number of latest lines that {@linkcode recentLines} can return. Default: 10,000. */
export function setLogLength(lines: number): void {
  recentMax = lines;
  if (recent.length > recentMax) recent.splice(0, recent.length - recentMax);
}

/**
 * Returns the latest lines of the loggers `names` and their children, newest first: at most `most`, or all
 * retained lines if `most` is null.
 */
export function recentLines(
  names: string | readonly string[],
  most: number | null,
): (readonly [level: string, line: string])[] {
  const starts = [names].flat().map((name) => ` - ${name}`);
  const lines = recent.filter(([, line]) => starts.some((start) => line.startsWith(start, TIMESTAMP)));
  return lines.reverse().slice(0, most ?? undefined);
}

let isJson = false;

/** Sets the log format: Dask's text format, or one JSON object per line. Default: `"text"`. */
export function setLogFormat(format: "text" | "json"): void {
  isJson = format === "json";
}

/** Whether lines are printed as JSON. */
export function logsJson(): boolean {
  return isJson;
}

let rewrite = (text: string): string => text;

/**
 * Sets a function that rewrites every log message, including those relayed from child processes. The command
 * line uses it to replace option names by flag names.
 */
export function setLogRewriter(words: (text: string) => string): void {
  rewrite = words;
}

function writeLine(name: string, level: LogLevel, original: string, fields?: LogFields): void {
  const text = name === TASK_LOG ? original : rewrite(original); // never rewrite a task's output
  const now = new Date();
  const line = `${timestamp(now)} - ${name} - ${level.toUpperCase()} - ${entry(text)}`;
  recent.push([level.toUpperCase(), line]);
  if (recent.length > recentMax) recent.shift();
  const printed = isJson ? jsonLine(now, name, level, text, fields) : line;
  try {
    if (!exportLine(level, printed)) printOutput("stderr", encoder.encode(`${printed}\n`));
  } catch {
    // Ignore the error: a closed stderr must not crash a scheduler, worker or client.
  }
}

function jsonLine(time: Date, logger: string, level: LogLevel, text: string, fields?: LogFields): string {
  const message = printableLines(shortened(text)).trim();
  return JSON.stringify({ time: time.toISOString(), level: level.toUpperCase(), logger, message, ...fields });
}

/** Formats a child process's log line for printing here, tagged with its worker's name. */
export function relayedLine(text: string, worker: string): string {
  // Never rewrite a task's output.
  if (!isJson) return `[${printable(worker)}] ${text.includes(` - ${TASK_LOG} - `) ? text : rewrite(text)}`;
  try {
    const entry: unknown = JSON.parse(text);
    if (typeof entry === "object" && entry !== null && "logger" in entry) {
      const original = "message" in entry && typeof entry.message === "string" && entry.logger !== TASK_LOG &&
        rewrite(entry.message);
      return JSON.stringify({ ...entry, ...original !== false && { message: original }, worker });
    }
  } catch {
    // Not JSON, so not from this package's logger.
  }
  return jsonLine(new Date(), "distributed.nanny", "info", text, { worker });
}

/**
 * Formats a message. Peers control parts of it, so continuation lines are indented to prevent forged log
 * entries.
 */
function entry(text: string): string {
  return printableLines(shortened(text)).replaceAll("\n", "\n    ");
}

function shortened(text: string): string {
  const more = text.length - LINE_MAX;
  return more > 0 ? `${text.slice(0, LINE_MAX)}… (${more} characters more)` : text;
}

/** Length of the timestamp at the start of a line. */
const TIMESTAMP = "2026-07-01 12:00:00,123".length;

function timestamp(date: Date): string {
  const two = (number: number) => String(number).padStart(2, "0");
  return `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())} ` +
    `${two(date.getHours())}:${two(date.getMinutes())}:${two(date.getSeconds())},` +
    String(date.getMilliseconds()).padStart(3, "0");
}

const loggedOnce = new Set<string>();

/** Calls `tell` with `text`, at most once per process for the same message. */
export function logOnce(text: string, tell: (text: string) => void): void {
  if (loggedOnce.has(text)) return;
  loggedOnce.add(text);
  tell(text);
}
