/** Runs child processes for the tools, and prints and captures their output. */

import { delimiter, dirname } from "node:path";

/** Result of a command. */
export interface Ran {
  /** Exit code. */
  readonly code: number;
  /** stdout and stderr, interleaved in the order of arrival. */
  readonly output: string;
}

/** Options of a command. */
export interface RunOptions {
  /** Working directory. */
  readonly cwd?: URL;
  /** Environment variables in addition to the inherited ones. */
  readonly env?: Readonly<Record<string, string>>;
  /** Capture the output without printing it. */
  readonly quiet?: boolean;
  /**
   * Minutes without output after which the process is killed. There is no limit on the total time, which
   * depends on the machine's load.
   */
  readonly silenceLimit?: number;
}

/**
 * The {@linkcode RunOptions.silenceLimit} of a test run, for a hang outside of any test. Keep it above the
 * time limit of one test.
 */
export const TEST_SILENCE_MINUTES = 15;

/** Search path with which a command that starts `deno` gets the version that runs this program. */
export function pathWithDeno(): string {
  return [dirname(Deno.execPath()), Deno.env.get("PATH") ?? ""].join(delimiter);
}

/** Prints a line to stdout. */
export function printLine(line: string): void {
  Deno.stdout.writeSync(new TextEncoder().encode(`${line}\n`));
}

/** Runs a command, and waits for it to exit. */
export async function run(command: readonly [string, ...string[]], options: RunOptions = {}): Promise<Ran> {
  const [program, ...args] = command;
  const child = new Deno.Command(program, {
    args,
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
    ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
    ...(options.env === undefined ? {} : { env: { ...options.env } }),
  }).spawn();
  const { silenceLimit } = options;
  let isRunning = true;
  const ended = child.status.finally(() => isRunning = false);
  const stopReading = new AbortController();
  const kill = (): void => {
    printLine(`"${command.join(" ")}" printed nothing for ${silenceLimit} minutes, and was killed`);
    if (isRunning) child.kill("SIGKILL");
    stopReading.abort(); // a process that it has started may hold its output open
  };
  let timer: ReturnType<typeof setTimeout> | undefined;
  const restartTimer = (): void => {
    clearTimeout(timer);
    if (silenceLimit !== undefined) timer = setTimeout(kill, silenceLimit * 60_000);
  };
  const pieces: string[] = [];
  const pass = async (stream: ReadableStream<Uint8Array>): Promise<void> => {
    // Only whole lines are printed, so that a line of a concurrent step never begins inside another one.
    let rest = "";
    for await (const text of stream.pipeThrough(new TextDecoderStream(), { signal: stopReading.signal })) {
      restartTimer();
      pieces.push(text);
      if (options.quiet === true) continue;
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) printLine(line);
    }
    if (rest !== "") printLine(rest);
  };
  restartTimer();
  try {
    await Promise.allSettled([pass(child.stdout), pass(child.stderr)]);
    return { code: (await ended).code, output: pieces.join("") };
  } finally {
    clearTimeout(timer);
  }
}
