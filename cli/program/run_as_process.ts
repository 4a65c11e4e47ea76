/** Runs a role as a process: handles signals, sets the exit code, and prints errors as one line. */

import process from "node:process";
import { isatty } from "node:tty";
import { getLogger, logsJson, setLogRewriter } from "../../runtime/config/logging.ts";
import { systemClock } from "../../internal/async/clock.ts";
import { codeOf, DistributedError } from "../../internal/errors.ts";
import { printableLines } from "../../internal/escape_for_display.ts";
import { needsDeno, refuseOldRuntime, runtime } from "../../internal/js_runtime_compat.ts";
import { ContradictionError } from "../../security/material/errors.ts";
import { commandName } from "./command_name.ts";
import { withFlagNames } from "../flags/flag_names.ts";
import { UsageError } from "../flags/flags.ts";

export { VERSION } from "../../internal/versions.ts";

const logger = getLogger("distributed._signals");

/** A role that runs until it is closed. */
export interface RunningRole {
  /** Resolves when the role has ended, by itself or by `close`; rejects with the error if it failed. */
  readonly finished: Promise<void>;
  /** Notifies peers and closes. Idempotent. */
  close(): Promise<void>;
  /** Handles the first termination signal; defaults to `close`. The second signal calls `close`. */
  closeGracefully?(): Promise<void>;
  /** Reloads certificates on SIGHUP. If the SIGHUP comes from a closed terminal, the role stops instead. */
  reloadSecurity?(): Promise<void>;
}

type Signal = "SIGINT" | "SIGTERM" | "SIGBREAK" | "SIGHUP";

/** Signals that end a role. */
const END_SIGNALS: readonly Signal[] = process.platform === "win32"
  ? ["SIGINT", "SIGBREAK"]
  : ["SIGINT", "SIGTERM"];

/** Milliseconds that a role has to clean up if a signal interrupts its start-up. */
const CLEAN_UP_MS = 5000;

/** File descriptor of the standard input. */
const STDIN = 0;

/** Exit code by error code; other errors exit with 1. See `docs/operations/production.md`. */
const EXIT_CODES: Readonly<Record<string, number>> = {
  BAD_ARGUMENT: 2, // a role rejected the value of a flag
  PLAIN_TEXT: 2,
  SCHEDULER_LOST: 3,
  CORES_LOST: 3,
  CERTIFICATE_REVOKED: 3,
  CERTIFICATE_EXPIRED: 3,
};

/**
 * The faults of a journal that no restart cures. A scheduler exits with 2, so that its supervisor gives up.
 */
const LASTING_FAULTS: ReadonlySet<string> = new Set([
  "JOURNAL_DAMAGED",
  "JOURNAL_VERSION",
  "JOURNAL_PERMISSION",
]);

/**
 * Runs `start`, waits for the role to finish, and exits the process. Exit codes: 0 if it was asked to stop, 1
 * if it failed, 2 if the command line is invalid or a scheduler can never use its journal, 3 if a worker lost
 * its scheduler or its certificate from a token, or its cores are held by tasks that can't be stopped.
 *
 * @param removeListeners Functions that remove the caller's signal listeners. While any listener remains,
 * signals don't terminate the process.
 */
export async function runProgram(
  name: string,
  start: (args: readonly string[]) => Promise<RunningRole | undefined>,
  removeListeners: (() => void)[] = [],
): Promise<never> {
  let code = 0;
  let role: RunningRole | undefined;
  setLogRewriter((text) => withFlagNames(text, runtime.args));
  try {
    refuseOldRuntime();
    role = await start(runtime.args);
    if (role !== undefined) await untilEnd(role, removeListeners);
  } catch (error) {
    if (isUnread(error)) runtime.exit(0);
    code = exitCodeOf(name, error);
    // A worker has already logged that it lost its scheduler, and why it ends with code 3 once it runs.
    const isLogged = codeOf(error) === "SCHEDULER_LOST" || (code === 3 && role !== undefined);
    if (!isLogged) printError(name, error);
  }
  // Exit explicitly: a thread stuck in a task's endless loop would keep the process alive.
  runtime.exit(code);
}

/**
 * Like {@linkcode runProgram}, for a scheduler or workers. A signal also stops a role that is still starting,
 * such as a worker waiting for its scheduler; as PID 1 of a container it would otherwise never exit. The role
 * has 5 s to clean up, unless a second signal arrives.
 */
export async function runRole(
  name: string,
  start: (args: readonly string[], signal: AbortSignal) => Promise<RunningRole | undefined>,
): Promise<never> {
  const end = new AbortController();
  let isStarting = true;
  const giveUp = (signal: Signal) => {
    if (!isStarting) return;
    logger.info(`Received signal ${signal}`);
    if (end.signal.aborted) runtime.exit(0);
    end.abort();
    systemClock.timer(CLEAN_UP_MS, () => runtime.exit(0)); // no need to cancel: the process exits
  };
  const removeListeners = END_SIGNALS.map((signal) => listenFor(signal, () => giveUp(signal)));
  // Listen for SIGHUP during start-up, because it would otherwise end the process. A SIGHUP that asks for a
  // certificate reload is ignored here: the role polls its certificate files for changes anyway.
  onHangUp(() => giveUp("SIGHUP"), () => {});
  return await runProgram(name, async (args) => {
    needsDeno(`A ${name}`);
    const role = await start(args, end.signal).catch((error) => {
      if (!end.signal.aborted) throw error;
    });
    if (end.signal.aborted) return void await role?.close();
    isStarting = false;
    return role ?? undefined;
  }, removeListeners);
}

/** Adds a signal handler. Returns a function that removes it. */
function listenFor(signal: Signal, listener: () => void): () => void {
  process.on(signal, listener);
  return () => process.off(signal, listener);
}

/**
 * Listens for SIGHUP, which means either that the terminal was closed or that certificates should be
 * reloaded.
 */
function onHangUp(onClosed: () => void, onReload: () => void): () => void {
  if (process.platform === "win32") return () => {};
  const hadTerminal = isatty(STDIN);
  return listenFor("SIGHUP", () => hadTerminal && !isatty(STDIN) ? onClosed() : onReload());
}

/** Whether the error is a broken pipe on output, as in `client logs ADDRESS | head`. */
function isUnread(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "EPIPE" && error.name === "BrokenPipe";
}

function exitCodeOf(name: string, error: unknown): number {
  if (error instanceof UsageError || error instanceof ContradictionError) return 2;
  if (!(error instanceof DistributedError)) return 1;
  return name === "scheduler" && LASTING_FAULTS.has(error.code) ? 2 : EXIT_CODES[error.code] ?? 1;
}

async function untilEnd(role: RunningRole, removeListeners: (() => void)[]): Promise<void> {
  const stopListening = () => {
    for (const stop of removeListeners.splice(0)) stop();
  };
  let isFirst = true;
  const onSignal = (signal: Signal) => {
    if (!isFirst) stopListening(); // a third signal ends the process, even if it hangs
    logger.info(`Received signal ${signal}`);
    const end = isFirst && role.closeGracefully !== undefined ? role.closeGracefully() : role.close();
    end.catch(() => {}); // an error is reported through `role.finished`
    isFirst = false;
  };
  for (const signal of END_SIGNALS) removeListeners.push(listenFor(signal, () => onSignal(signal)));
  if (role.reloadSecurity !== undefined) {
    // Ignore a failed reload here, because `reloadSecurity` logs its own errors.
    const reload = () => void role.reloadSecurity?.().catch(() => {});
    removeListeners.push(onHangUp(() => onSignal("SIGHUP"), reload));
  }
  await role.finished; // the process exits next, with the role's exit code
}

function printError(name: string, error: unknown): void {
  const text = withFlagNames(error instanceof Error ? error.message : String(error), runtime.args);
  if (logsJson()) return getLogger(`distributed.${name}`).error(text);
  const hint = error instanceof UsageError ? `\nTry --help` : "";
  try {
    runtime.print(
      "stderr",
      new TextEncoder().encode(`${commandName() ?? name}: ${printableLines(text)}${hint}\n`),
    );
  } catch {
    // Ignore the failure: stderr is closed, so the error can't be printed anywhere.
  }
}

/** Prints help or version to stdout. */
export function printText(text: string): void {
  runtime.print("stdout", new TextEncoder().encode(text));
}
