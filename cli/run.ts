/**
 * How a role runs as a program: exit codes, signals, errors as one line.
 *
 * @module
 */

import process from "node:process";
import { isatty } from "node:tty";
import { getLogger, logsJson, setLogWords } from "../runtime/config/logging.ts";
import { systemClock } from "../internal/async/clock.ts";
import { DistributedError } from "../internal/errors.ts";
import { printableLines } from "../internal/printable.ts";
import { needsDeno, type ProgramSignal, refuseOldDeno, runtime } from "../internal/runtime.ts";
import { ContradictionError } from "../security/material/errors.ts";
import { inFlags } from "./flag_words.ts";
import { UsageError } from "./flags.ts";

export { VERSION } from "../internal/versions.ts";

const logger = getLogger("distributed._signals");

/** A role that runs until it is closed. */
export interface RunningRole {
  /** Resolves when the role has ended, by itself or by `close`; rejects with the error if it failed. */
  readonly finished: Promise<void>;
  /** Says goodbye and closes. Idempotent. */
  close(): Promise<void>;
  /** Handles the first signal, if that is not the same as `close`. The second signal calls `close`. */
  closeGracefully?(): Promise<void>;
  /** Reads certificates again, at SIGHUP; if that says that the terminal was closed, the role ends. */
  reloadSecurity?(): Promise<void>;
}

/** Signals that end a role. */
const END_SIGNALS: readonly ProgramSignal[] = process.platform === "win32"
  ? ["SIGINT", "SIGBREAK"]
  : ["SIGINT", "SIGTERM"];

/** Milliseconds that a role has to clean up when it is ended while it starts. */
const CLEAN_UP_MS = 5000;

/** File descriptor of the standard input. */
const STDIN = 0;

/** Exit codes of errors by their code; 1 for others. `docs/guides/supervisors.md` describes them. */
const EXIT_CODES: Readonly<Record<string, number>> = {
  BAD_ARGUMENT: 2, // a flag's value that a role does not take
  PLAIN_TEXT: 2,
  SCHEDULER_LOST: 3,
  CORES_LOST: 3,
};

/**
 * Runs `start` as a program and ends the process. Exit codes: 0 if it was told to end, 1 if it fails, 2 if
 * the command line is invalid, 3 if a worker lost its scheduler, or its cores to tasks that can't be stopped.
 *
 * @param heard What stops the caller's listeners for signals. While one is left, no signal ends the process.
 */
export async function runProgram(
  name: string,
  start: (args: readonly string[]) => Promise<RunningRole | undefined>,
  heard: (() => void)[] = [],
): Promise<never> {
  let code = 0;
  setLogWords((text) => inFlags(text, runtime.args));
  try {
    refuseOldDeno();
    const role = await start(runtime.args);
    if (role !== undefined) await untilEnd(role, heard);
  } catch (error) {
    if (isUnread(error)) runtime.exit(0);
    code = exitCodeOf(error);
    if (code !== EXIT_CODES["SCHEDULER_LOST"]) printError(name, error); // a worker logs that itself
  }
  // A thread in an endless loop of a task would keep the process alive.
  runtime.exit(code);
}

/**
 * As {@linkcode runProgram}, for a scheduler or workers. A signal also ends a role that is still starting,
 * such as a worker that looks for its scheduler: as the first process of a container it would never end
 * otherwise. The role has a moment to clean up, unless a second signal comes.
 */
export async function runRole(
  name: string,
  start: (args: readonly string[], signal: AbortSignal) => Promise<RunningRole | undefined>,
): Promise<never> {
  const end = new AbortController();
  let isStarting = true;
  const giveUp = (signal: ProgramSignal) => {
    if (!isStarting) return;
    logger.info(`Received signal ${signal}`);
    if (end.signal.aborted) runtime.exit(0);
    end.abort();
    systemClock.timer(CLEAN_UP_MS, () => runtime.exit(0)); // the exit of the program ends this timer
  };
  const heard = END_SIGNALS.map((signal) => runtime.onSignal(signal, () => giveUp(signal)));
  // Without a listener, SIGHUP would end the process. A role notices changed certificates by itself.
  onHangUp(() => giveUp("SIGHUP"), () => {});
  return await runProgram(name, async (args) => {
    needsDeno(`A ${name}`);
    const role = await start(args, end.signal).catch((error) => {
      if (!end.signal.aborted) throw error;
    });
    if (end.signal.aborted) return void await role?.close();
    isStarting = false;
    return role ?? undefined;
  }, heard);
}

/** Listens for SIGHUP, which says that the terminal was closed, or asks to read certificates again. */
function onHangUp(onClosed: () => void, onReload: () => void): () => void {
  if (process.platform === "win32") return () => {};
  const hadTerminal = isatty(STDIN);
  return runtime.onSignal("SIGHUP", () => hadTerminal && !isatty(STDIN) ? onClosed() : onReload());
}

/** Whether a program could not print, because its reader has seen enough: `client logs ADDRESS | head`. */
function isUnread(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "EPIPE" && error.name === "BrokenPipe";
}

function exitCodeOf(error: unknown): number {
  if (error instanceof UsageError || error instanceof ContradictionError) return 2;
  return error instanceof DistributedError ? EXIT_CODES[error.code] ?? 1 : 1;
}

async function untilEnd(role: RunningRole, heard: (() => void)[]): Promise<void> {
  const stopListening = () => {
    for (const stop of heard.splice(0)) stop();
  };
  let isFirst = true;
  const onSignal = (signal: ProgramSignal) => {
    if (!isFirst) stopListening(); // a third signal ends the process, even if it hangs
    logger.info(`Received signal ${signal}`);
    const end = isFirst && role.closeGracefully !== undefined ? role.closeGracefully() : role.close();
    end.catch(() => {}); // `finished` reports it
    isFirst = false;
  };
  for (const signal of END_SIGNALS) heard.push(runtime.onSignal(signal, () => onSignal(signal)));
  if (role.reloadSecurity !== undefined) {
    const reload = () => void role.reloadSecurity?.().catch(() => {}); // it logs failures
    heard.push(onHangUp(() => onSignal("SIGHUP"), reload));
  }
  await role.finished; // the program ends now, with its own exit code
}

function printError(name: string, error: unknown): void {
  const text = inFlags(error instanceof Error ? error.message : String(error), runtime.args);
  if (logsJson()) return getLogger(`distributed.${name}`).error(text);
  const hint = error instanceof UsageError ? `\nTry --help` : "";
  try {
    runtime.print("stderr", new TextEncoder().encode(`${name}: ${printableLines(text)}${hint}\n`));
  } catch {
    // Nobody listens.
  }
}

/** Prints help or version to stdout. */
export function printText(text: string): void {
  runtime.print("stdout", new TextEncoder().encode(text));
}
