/**
 * Not in Dask: the messages in which a worker sends a job's console output, and the bounds on that output.
 */

import { shortened } from "../../../internal/shortened.ts";
import { MARK } from "../../msgpack/canonical_keys.ts";
import type { JobId } from "../monitoring/jobs.ts";
import {
  checkArray,
  checkCount,
  checkName,
  checkNumber,
  checkString,
  isRecord,
  type Key,
  optionalKey,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";
import type { ProgramId } from "../types/programs.ts";

/** Maximum sum of {@linkcode lineSize} over the lines that are kept of one job. */
export const OUTPUT_SIZE_MAX = 1_000_000;
/** Maximum number of characters that are kept of one line. */
const LINE_CHARACTERS_MAX = 4000;
/** Size of a short line, whose other fields take more memory than its text. */
const LINE_SIZE_MIN = 100;

/** Returns what a line counts towards the bounds on output: about its characters. */
export function lineSize({ key, text }: Pick<OutputLine, "key" | "text">): number {
  return Math.max(text.length + (key?.length ?? 0), LINE_SIZE_MIN);
}

/**
 * Returns a line's text with U+FFFD for what a message can't carry: lone surrogates, and a first character
 * that would make the encoder take the text for a task key.
 */
export function sendableText(text: string): string {
  return (text.startsWith(MARK) ? `\ufffd${text.slice(1)}` : text).toWellFormed();
}

/** Moves a terminal's cursor to the start of its line. */
// deno-lint-ignore no-control-regex
const RETURN = /\r|\x1b\[[01]?G/;
/** White space, and sequences that set a colour, move the cursor or erase. */
// deno-lint-ignore no-control-regex
const BLANKS = /\s+|\x1b\[[\d;?]*[A-Za-z]/g;

/**
 * Returns what a job's record keeps of some output. Of a line that is rewritten, such as a progress bar, that
 * is the last version. The text is cut only then, since the end of such a line is what matters.
 */
export function keptText(output: string): string {
  const lastVersion = (line: string) =>
    line.split(RETURN).findLast((version) => version.replaceAll(BLANKS, "") !== "") ?? "";
  const text = RETURN.test(output) ? output.split("\n").map(lastVersion).join("\n") : output;
  return sendableText(shortened(text, LINE_CHARACTERS_MAX));
}

/** Log level of console output. */
export type LineLevel = "debug" | "info" | "warning" | "error";

const LEVELS: readonly unknown[] = ["debug", "info", "warning", "error"] satisfies LineLevel[];

/** Whether `value` is a {@linkcode LineLevel}. */
export function isLineLevel(value: unknown): value is LineLevel {
  return LEVELS.includes(value);
}

/** The output of one `console` call in a task, or one line from the program of a detached job. */
export interface OutputLine {
  /** Time on the worker, in seconds since the epoch. */
  readonly time: number;
  /** Key of the task; null for the program. */
  readonly key: Key | null;
  /** Number of the task's run, from 1. */
  readonly attempt: number;
  /** Log level. A program's stdout has `"info"`, and its stderr `"error"`. */
  readonly level: LineLevel;
  /** The text, without the final line break. */
  readonly text: string;
}

/** Worker → scheduler: output of the tasks of one program. */
export interface TaskOutput {
  /** Operation name. */
  readonly op: "task-output";
  /** The program that submitted the tasks. */
  readonly program: ProgramId;
  /** Number of lines that a rate limit has dropped since the previous message. */
  readonly dropped: number;
  /** The lines, oldest first. */
  readonly lines: readonly OutputLine[];
}

/** Worker → scheduler: output of the program of a detached job, which runs on this worker. */
export interface ProgramOutput {
  /** Operation name. */
  readonly op: "program-output";
  /** Id of the job. */
  readonly job: JobId;
  /**
   * Number of lines that the program wrote before these. The scheduler ignores lines that it already has, so
   * a worker may repeat them after a reconnect, and counts those of a gap as dropped.
   */
  readonly first: number;
  /** The lines, oldest first. */
  readonly lines: readonly OutputLine[];
}

/** Parses a `task-output` message. */
export function parseTaskOutput(message: RawMessage): TaskOutput {
  const program = checkString(message, "program") as ProgramId;
  return { op: "task-output", program, dropped: checkCount(message, "dropped"), lines: checkLines(message) };
}

/** Parses a `program-output` message. */
export function parseProgramOutput(message: RawMessage): ProgramOutput {
  const job = checkName(message, "job") as JobId;
  return { op: "program-output", job, first: checkCount(message, "first"), lines: checkLines(message) };
}

function checkLines(message: RawMessage): OutputLine[] {
  return checkArray(message, "lines").map((line) => {
    if (!isRecord(line) || !isLineLevel(line["level"])) refuse(message, "lines", "a list of lines");
    return {
      time: checkNumber(line, "time"),
      key: optionalKey(line, "key"),
      attempt: checkCount(line, "attempt"),
      level: line["level"],
      text: checkString(line, "text"),
    };
  });
}
