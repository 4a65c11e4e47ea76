/**
 * Runs a module of this package in a child process, and monitors it. The module connects to its parent with
 * {@linkcode Parent.connect} of `parent.ts`.
 */

import { DistributedError, messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { systemFaultOf } from "../../internal/system_errors.ts";
import { type FirstLine, fromLine, toLine } from "./messages.ts";
import { linesOf, REST_MS } from "./output_lines.ts";
import { printOutput } from "../config/status_lines.ts";
import { type ChildEnd, type ChildSignal, spawn, type Spawned } from "./spawn.ts";

/** A line that a process wrote. */
export interface OutputLine {
  /** The line without its newline. Long lines are split into several. */
  readonly text: string;
  /** The stream that the line was written to. */
  readonly stream: "stdout" | "stderr";
}

/** Options for starting a child process, and callbacks for its output. */
export interface ChildOptions {
  /** URL of a module that calls {@linkcode Parent.connect}. */
  readonly module: string;
  /** The child's instructions, as plain data. Sent over stdin, so it may contain private keys. */
  readonly task: unknown;
  /** Deno flags, such as `--allow-net`. The child never prompts for more permissions. */
  readonly flags: readonly string[];
  /** Arguments of the module. Every user of the machine can read them. */
  readonly args?: readonly string[];
  /** Environment variables in addition to this process's. Other processes of the same user can read them. */
  readonly env?: Readonly<Record<string, string>>;
  /**
   * Returns a command that runs Deno with these arguments and forwards stdin and stdout, such as `ssh`.
   * Default: the Deno that runs this process.
   */
  readonly through?: (args: readonly string[]) => readonly [program: string, ...args: string[]];
  /** Called with each message that the process sends. */
  readonly onMessage: (message: unknown) => void;
  /** Called with each line that the process writes. */
  readonly onLine: (line: OutputLine) => void;
}

const encoder = new TextEncoder();

/**
 * A running child process. It exits when this process does, for any reason, because its stdin then closes.
 */
export class Child implements AsyncDisposable {
  /** The process id. */
  readonly pid: number;
  /** Resolves when the process has exited and its last output lines were delivered. Never rejects. */
  readonly ended: Promise<ChildEnd>;
  readonly #options: ChildOptions;
  readonly #process: Spawned;
  readonly #stdin: WritableStreamDefaultWriter<Uint8Array<ArrayBuffer>>;
  readonly #mark = crypto.randomUUID();
  #hasEnded = false;

  private constructor(options: ChildOptions, process: Spawned) {
    this.#options = options;
    this.#process = process;
    this.pid = process.pid;
    this.#stdin = process.stdin.getWriter();
    this.#write({ mark: this.#mark, task: options.task } satisfies FirstLine);
    this.ended = this.#watch();
  }

  /**
   * Checks, without prompting, that this process may start child processes.
   *
   * @throws {DistributedError} With code `"PROCESS"`, if it may not.
   */
  static async checkAllowed(): Promise<void> {
    const { state } = await Deno.permissions.query({ name: "run", command: Deno.execPath() });
    if (state !== "granted") throw new DistributedError("PROCESS", "Cannot start a process: add --allow-run");
  }

  /**
   * Starts a process.
   *
   * @throws {DistributedError} With code `"PROCESS"`, if it can't be started, usually because `--allow-run`
   * is missing.
   */
  static start(options: ChildOptions): Child {
    const { module, flags, args = [], env = {}, through } = options;
    const own = [...denoRunArguments(module, flags), ...args];
    const [program, ...rest] = through?.(own) ?? [Deno.execPath(), ...own];
    try {
      return new Child(options, spawn(program, rest, env));
    } catch (cause) {
      const hint = runtime.name === "Deno" && systemFaultOf(cause) === "unpermitted"
        ? ": add --allow-run"
        : "";
      throw new DistributedError("PROCESS", `Cannot start a process: ${messageOf(cause)}${hint}`, { cause });
    }
  }

  /** Sends a message: plain data. Does nothing if the process has ended. */
  send(message: unknown): void {
    this.#write(message);
  }

  /** Sends a signal. Does nothing if the process has ended. */
  kill(signal: ChildSignal = "SIGKILL"): void {
    if (!this.#hasEnded) this.#process.kill(signal);
  }

  /** Kills the process, if it still runs, and waits for its end. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.kill();
    await this.ended;
  }

  #write(message: unknown): void {
    this.#stdin.write(encoder.encode(`${toLine(message)}\n`)).catch(() => {}); // `ended` reports the failure
  }

  async #watch(): Promise<ChildEnd> {
    const { stdout, stderr } = this.#process;
    const rest = new AbortController();
    const output = Promise.all([
      this.#read(stdout, "stdout", rest.signal),
      this.#read(stderr, "stderr", rest.signal),
    ]);
    const { code, signal } = await this.#process.status;
    this.#hasEnded = true;
    const timer = setTimeout(() => rest.abort(), REST_MS);
    await output;
    clearTimeout(timer);
    await this.#stdin.close().catch(() => {}); // the pipe broke when the process exited
    return { code, signal };
  }

  async #read(
    stream: ReadableStream<Uint8Array<ArrayBuffer>>,
    name: OutputLine["stream"],
    signal: AbortSignal,
  ): Promise<void> {
    try {
      for await (const line of linesOf(stream, signal)) this.#take(line, name);
    } catch (error) {
      if (!signal.aborted) {
        this.#options.onLine({
          text: `(cannot read the child process's output: ${messageOf(error)})`,
          stream: name,
        });
      }
    }
  }

  /** Handles one output line: ordinary output, a message, or an unterminated line followed by a message. */
  #take(line: string, stream: OutputLine["stream"]): void {
    const at = stream === "stdout" ? line.indexOf(this.#mark) : -1;
    if (at !== 0) this.#options.onLine({ text: at < 0 ? line : line.slice(0, at), stream });
    if (at < 0) return;
    const text = line.slice(at + this.#mark.length);
    let message: unknown;
    try {
      message = fromLine(text);
    } catch {
      // Other output was interleaved with the message: treat the line as output.
      return this.#options.onLine({ text, stream });
    }
    this.#options.onMessage(message);
  }
}

/** Returns the arguments with which Deno runs a module of this package. */
export function denoRunArguments(module: string, flags: readonly string[]): string[] {
  // Deno would add the packages of all tasks to whatever lock file it finds above `module`.
  const lock = flags.some((flag) => /^--(?:no-)?lock\b/.test(flag)) ? [] : ["--no-lock"];
  return ["run", "--no-prompt", ...lock, ...flags, module];
}

/** Prints a child's output line on the same stream of this process. */
export function passOn({ text, stream }: OutputLine): void {
  try {
    printOutput(stream, encoder.encode(`${text}\n`));
  } catch {
    // The stream is closed.
  }
}
