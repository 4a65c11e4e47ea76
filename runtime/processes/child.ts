/**
 * Starts a module of this package in a process of its own, and watches it. The module finds the other end of
 * the link with {@linkcode Parent.meet} of `parent.ts`.
 *
 * @module
 */

import { TextLineStream } from "@std/streams/text-line-stream";
import { DistributedError, messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/runtime.ts";
import { type FirstLine, fromLine, toLine } from "./messages.ts";

/** A line that a process wrote. */
export interface OutputLine {
  /** Without its end. Long lines are cut into several. */
  readonly text: string;
  /** Where it was written to. */
  readonly stream: "stdout" | "stderr";
}

/** What to start, and who hears of it. */
export interface ChildOptions {
  /**
   * URL of a module that calls {@linkcode Parent.meet}, as `import.meta.resolve("./entry.ts")` returns it.
   */
  readonly module: string;
  /** What it is to do: plain data. It goes by stdin, so it may hold private keys. */
  readonly task: unknown;
  /** Flags of Deno, such as `--allow-net`. It is never asked for more permissions. */
  readonly flags: readonly string[];
  /** Arguments of the module. Everybody on the machine can read them. */
  readonly args?: readonly string[];
  /** Environment variables besides those of this process. Everybody with this user account can read them. */
  readonly env?: Readonly<Record<string, string>>;
  /**
   * Returns the command that runs Deno with these arguments on another machine, and that passes stdin and
   * stdout on. Default: a process of this machine.
   */
  readonly through?: (args: readonly string[]) => readonly [program: string, ...args: string[]];
  /** Called with each message that the process sends. */
  readonly onMessage: (message: unknown) => void;
  /** Called with each line that the process writes. */
  readonly onLine: (line: OutputLine) => void;
}

/** How a process ended. */
export interface ChildEnd {
  /** Exit code; 128 and the signal's number, if a signal ended it. */
  readonly code: number;
  /** The signal that ended it, such as `"SIGKILL"`; null if there was none. */
  readonly signal: string | null;
}

/** Characters after which a line is cut, so that a program that never ends one costs no memory. */
const LINE_MAX = 65_536;
/** Milliseconds to read on after the end: its own children may hold its output open for ever. */
const REST_MS = 1000;

const encoder = new TextEncoder();

/** A running process. It ends when this process does, whatever ended that: its stdin ends then. */
export class Child implements AsyncDisposable {
  /** Its id. */
  readonly pid: number;
  /** Resolves when it has ended and its last lines were passed on. Never rejects. */
  readonly ended: Promise<ChildEnd>;
  readonly #options: ChildOptions;
  readonly #process: Deno.ChildProcess;
  readonly #stdin: WritableStreamDefaultWriter<Uint8Array<ArrayBuffer>>;
  readonly #mark = crypto.randomUUID();
  #hasEnded = false;

  private constructor(options: ChildOptions, process: Deno.ChildProcess) {
    this.#options = options;
    this.#process = process;
    this.pid = process.pid;
    this.#stdin = process.stdin.getWriter();
    this.#write({ mark: this.#mark, task: options.task } satisfies FirstLine);
    this.ended = this.#watch();
  }

  /**
   * Checks that this process may start others, without asking for it.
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
   * @throws {DistributedError} With code `"PROCESS"`, if it can't be started, mostly for want of
   * `--allow-run`.
   */
  static start(options: ChildOptions): Child {
    const { module, flags, args = [], env = {}, through } = options;
    const own = ["run", "--no-prompt", ...flags, module, ...args];
    const [program, ...rest] = through?.(own) ?? [Deno.execPath(), ...own];
    try {
      const command = new Deno.Command(program, {
        args: rest,
        env,
        stdin: "piped",
        stdout: "piped",
        stderr: "piped",
      });
      return new Child(options, command.spawn());
    } catch (cause) {
      const hint = cause instanceof Deno.errors.NotCapable ? ": add --allow-run" : "";
      throw new DistributedError("PROCESS", `Cannot start a process: ${messageOf(cause)}${hint}`, { cause });
    }
  }

  /** Sends a message: plain data. Does nothing if the process has ended. */
  send(message: unknown): void {
    this.#write(message);
  }

  /** Sends a signal. Does nothing if the process has ended. */
  kill(signal: Deno.Signal = "SIGKILL"): void {
    if (this.#hasEnded) return;
    try {
      this.#process.kill(signal);
    } catch (error) {
      // It may have ended a moment ago.
      if (!(error instanceof TypeError || error instanceof Deno.errors.NotFound)) throw error;
    }
  }

  /** Kills the process, if it still runs, and waits for its end. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.kill();
    await this.ended;
  }

  #write(message: unknown): void {
    this.#stdin.write(encoder.encode(`${toLine(message)}\n`)).catch(() => {}); // `ended` tells why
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
    await this.#stdin.close().catch(() => {}); // it broke when the process ended
    return { code, signal };
  }

  async #read(
    stream: ReadableStream<Uint8Array<ArrayBuffer>>,
    name: OutputLine["stream"],
    signal: AbortSignal,
  ): Promise<void> {
    const text = stream.pipeThrough(new TextDecoderStream(), { signal }).pipeThrough(endingLongLines());
    try {
      for await (const line of text.pipeThrough(new TextLineStream())) this.#take(line, name);
    } catch (error) {
      if (!signal.aborted) {
        this.#options.onLine({ text: `(output is lost: ${messageOf(error)})`, stream: name });
      }
    }
  }

  /** A line of the program, or a message, which may stand behind what the program did not end. */
  #take(line: string, stream: OutputLine["stream"]): void {
    const at = stream === "stdout" ? line.indexOf(this.#mark) : -1;
    if (at !== 0) this.#options.onLine({ text: at < 0 ? line : line.slice(0, at), stream });
    if (at < 0) return;
    const text = line.slice(at + this.#mark.length);
    let message: unknown;
    try {
      message = fromLine(text);
    } catch {
      return this.#options.onLine({ text, stream }); // the program wrote into it: the next one counts
    }
    this.#options.onMessage(message);
  }
}

/** Prints a line of a process where it printed it: on stdout or stderr. */
export function passOn({ text, stream }: OutputLine): void {
  try {
    runtime.print(stream, encoder.encode(`${text}\n`));
  } catch {
    // Nobody reads it.
  }
}

/** Ends lines that are too long. */
function endingLongLines(): TransformStream<string, string> {
  let length = 0;
  return new TransformStream({
    transform(chunk, controller) {
      const lastEnd = chunk.lastIndexOf("\n");
      length = lastEnd < 0 ? length + chunk.length : chunk.length - lastEnd - 1;
      controller.enqueue(chunk);
      if (length < LINE_MAX) return;
      controller.enqueue("\n");
      length = 0;
    },
  });
}
