/** Redraws a command's output periodically until the user interrupts it (`top`, `status --watch`). */

import process from "node:process";
import type { Comm } from "../../comm/core/comm.ts";
import { messageOf } from "../../internal/errors.ts";
import { printable } from "../../internal/escape_for_display.ts";
import { CommAuthError } from "../../comm/core/errors.ts";
import type { Flags } from "../flags/flags.ts";
import { printText, type RunningRole } from "../program/run_as_process.ts";
import { type CommandTarget, searchOf } from "./subcommand.ts";

/** Flags of commands that redraw their output. */
export const WATCH_FLAGS: Flags = {
  watch: { type: "boolean", help: "Refresh the output until Ctrl-C" },
  interval: { type: "string", value: "TIME", help: "Time between updates [2s]" },
};

/** ANSI sequences that switch to the alternate screen and hide the cursor, and that undo both. */
const [ENTER, LEAVE] = ["\x1b[?1049h\x1b[?25l", "\x1b[?25h\x1b[?1049l"];
/** ANSI sequences: move to the first line; clear the rest of the line; clear all lines below. */
const [HOME, REST, BELOW] = ["\x1b[H", "\x1b[K", "\x1b[J"];

/** Size of a terminal. */
export interface ScreenSize {
  readonly columns: number;
  readonly rows: number;
}

/**
 * Draws the output of `look` every `interval` milliseconds. While the scheduler is unreachable, it shows the
 * error in the first line and keeps retrying. If stdout is not a terminal, screens are printed one after
 * another.
 */
export function watch(
  question: CommandTarget,
  interval: number,
  look: (comm: Comm, signal: AbortSignal) => Promise<string>,
): RunningRole {
  const closed = new AbortController();
  const isTerminal = process.stdout.isTTY;
  const draw = (text: string) => printText(isTerminal ? screenOf(text, process.stdout) : `${text}\n`);
  let last = "";
  const pollWhileConnected = async () => {
    await using comm = await reach(question);
    while (!closed.signal.aborted) {
      const signal = AbortSignal.any([closed.signal, AbortSignal.timeout(question.timeoutMs)]);
      draw(last = await look(comm, signal));
      await pause(interval, closed.signal);
    }
  };
  const run = async () => {
    if (isTerminal) printText(ENTER);
    try {
      while (!closed.signal.aborted) {
        try {
          await pollWhileConnected();
        } catch (error) {
          if (closed.signal.aborted) break;
          if (last === "" || error instanceof CommAuthError) throw error;
          draw(`${printable(messageOf(error))}; trying again\n\n${last}`);
          await pause(interval, closed.signal);
        }
      }
    } finally {
      if (isTerminal) printText(LEAVE);
    }
  };
  const finished = run();
  return {
    finished,
    close: () => {
      closed.abort();
      return finished;
    },
  };
}

async function reach(question: CommandTarget): Promise<Comm> {
  using search = searchOf(question);
  return await search.reach();
}

function pause(milliseconds: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, milliseconds);
    signal.addEventListener("abort", () => {
      clearTimeout(timer);
      resolve();
    }, { once: true });
  });
}

/**
 * Returns the output that overwrites the screen with `text`. Lines that don't fit are replaced by their
 * count.
 */
export function screenOf(text: string, { columns, rows }: ScreenSize): string {
  const lines = text.trimEnd().split("\n");
  const shown = lines.length <= rows ? lines : lines.slice(0, rows - 1);
  if (shown.length < lines.length) shown.push(`… ${lines.length - shown.length} more lines`);
  return HOME + shown.map((line) => [...line].slice(0, columns).join("") + REST).join("\n") + BELOW;
}
