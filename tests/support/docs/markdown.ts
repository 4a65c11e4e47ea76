/** Programs and commands in Markdown files, run as a reader would run them. */

import { assert, assertEquals } from "@std/assert";
import { runToEnd, TestProcess } from "../processes.ts";

/** A fenced block. */
export interface Block {
  /** Word after the fence. */
  readonly language: string;
  /** What is inside, with its last newline. */
  readonly text: string;
}

/** The fenced blocks of a file, in order; those of a list are indented. */
export function blocksOf(markdown: string): Block[] {
  return [...markdown.matchAll(/^( *)```(\w+)[^\n]*\n(.*?)^\1```$/gms)]
    .map(([, indent = "", language = "", text = ""]) => ({
      language,
      text: text.replaceAll(new RegExp(`^${indent}`, "gm"), ""),
    }));
}

/** Words of a `deno run` or `deno test` of one or more lines, with this Deno for `deno`, and no prompt. */
function denoCommand(command: string): [string, ...string[]] {
  const [program, run = "", ...rest] = command.replaceAll("\\\n", " ").trim().split(/\s+/);
  assert(program === "deno" && ["run", "test"].includes(run), command);
  return [Deno.execPath(), run, "--no-prompt", ...rest];
}

/** Ports in the text at which a role that the reader starts is seen, and how its log names the real ones. */
const WRITTEN_PORTS = [
  { port: ":8787", flag: "--dashboard", logged: /dashboard at:\s+https?:\/\/[^/]*(:\d+)\// },
  { port: ":8080", flag: "--probe-address", logged: /health at:\s+https?:\/\/[^/]*(:\d+)\// },
] as const;

/** Address in the text for the scheduler that the reader starts. */
const WRITTEN_ADDRESS = /\b(tcp|tls):\/\/127\.0\.0\.1:8786\b/g;

/** First line of a program that is saved: its file name, then its command or its purpose. */
const FILE_NAME = /^\/\/ (\S+\.ts): (.*)$/m;

/** A reader at a terminal: one folder, and roles that go on running. */
export class Reader implements AsyncDisposable {
  readonly #cwd: string;
  readonly #env: Record<string, string>;
  readonly #roles = new AsyncDisposableStack();
  #address: string | undefined;
  /** Real ports by those in the text; none is fixed, since other programs may have it. */
  readonly #ports = new Map<string, string>(WRITTEN_PORTS.map(({ port }) => [port, ":0"]));
  /** What the last command printed. */
  #printed = "";
  /** The last command, if it looks at a cluster and can be given again. */
  #look: string | undefined;

  /** Works in `cwd`, with `env` added to the environment. `address` is that of a scheduler that runs. */
  constructor(cwd: string, env: Readonly<Record<string, string>>, address?: string) {
    this.#cwd = cwd;
    this.#env = { ...env };
    this.#address = address;
  }

  /** Address of the scheduler that was started last. */
  get address(): string | undefined {
    return this.#address;
  }

  /**
   * Does what a block says, and checks that it does what it promises. Returns whether there was something to
   * do.
   */
  async follow(block: Block): Promise<boolean> {
    if (block.language === "ts") await this.#runProgram(block.text);
    else if (block.language === "py") await this.#runPython(block.text);
    else if (block.language === "sh") await this.#runCommand(block.text);
    else if (block.language === "output") await this.#compare(block.text);
    else return false;
    return true;
  }

  /** A program; `// name: deno run …` says how it is started; `// name: …` that it is a module of another. */
  async #runProgram(text: string): Promise<void> {
    const [, name = "main.ts", said = `deno run --allow-net --allow-read ${name}`] = FILE_NAME.exec(text) ??
      [];
    await Deno.writeTextFile(`${this.#cwd}/${name}`, this.#here(text));
    if (!/^deno (run|test) /.test(said)) return; // a module of the next one
    const command = denoCommand(said);
    const { code, stdout, stderr } = await this.#run(command);
    assertEquals(code, 0, `${text}\n${stderr.slice(-4000)}`);
    checkOutput(stdout, text, stderr.slice(-4000));
    this.#printed = stdout;
    this.#look = undefined;
  }

  /** A program of Python; `# name: python …` says how it is started. */
  async #runPython(text: string): Promise<void> {
    const [, name = "main.py", command = `python ${name}`] = /^# (\S+\.py): (.*)$/m.exec(text) ?? [];
    await Deno.writeTextFile(`${this.#cwd}/${name}`, this.#here(text));
    const { code, stdout, stderr } = await this.#run(["sh", "-ec", command]);
    assertEquals(code, 0, `${text}\n${stderr.slice(-4000)}`);
    checkOutput(stdout, text, stderr.slice(-4000));
  }

  async #runCommand(text: string): Promise<void> {
    const [, name, value = ""] = /^export (\w+)=(\S+)\n$/.exec(text) ?? [];
    if (name !== undefined) return void (this.#env[name] = value);
    const python = /^dask (scheduler|worker) /.exec(text)?.[1];
    if (python !== undefined) return await this.#startPythonRole(python, this.#here(text));
    const role = /^deno run .*@dask\/distributed\/(?:dask )?(scheduler|worker)\b/s.exec(text)?.[1];
    if (role !== undefined) return await this.#startRole(role, this.#here(text));
    const here = this.#here(text);
    const command: [string, ...string[]] = text.startsWith("deno run ")
      ? denoCommand(here)
      : ["sh", "-ec", here];
    const { code, stdout, stderr } = await this.#run(command);
    assertEquals(code, 0, `${text}\n${stdout}\n${stderr.slice(-4000)}`);
    this.#printed = stdout;
    this.#look = /@dask\/distributed\/(?:client|dask) (explain|logs|status|story) /.test(text)
      ? text
      : undefined;
  }

  /**
   * What the last command printed must be what a block says. Workers tell the scheduler twice a second what
   * they run: a command that looks at a cluster sooner than a reader would is given again.
   */
  async #compare(wanted: string): Promise<void> {
    const deadline = AbortSignal.timeout(30_000);
    while (this.#look !== undefined && !isAsWanted(this.#printed, wanted) && !deadline.aborted) {
      await this.#runCommand(this.#look);
    }
    checkLines(this.#printed, wanted);
  }

  async #startRole(role: string, text: string): Promise<void> {
    const anywhere = role === "scheduler" ? ["--host", "127.0.0.1", "--port", "0"] : [];
    if (/--dashboard\s/.test(text)) anywhere.push("--dashboard-address", ":0");
    const command: [string, ...string[]] = [...denoCommand(text), ...anywhere];
    const process = this.#roles.use(
      new TestProcess({ command, cwd: this.#cwd, env: this.#env, name: role }),
    );
    await this.#ready(role, process);
    for (const { port, flag, logged } of WRITTEN_PORTS) {
      if (!text.includes(flag)) continue;
      const [, real = ""] = await process.line(logged, { deadline: 120 });
      this.#ports.set(port, real);
    }
  }

  async #startPythonRole(role: string, text: string): Promise<void> {
    const anywhere = role === "scheduler" ? " --port 0" : "";
    const command: [string, ...string[]] = ["sh", "-ec", `exec ${text.trimEnd()}${anywhere}`];
    const process = this.#roles.use(
      new TestProcess({ command, cwd: this.#cwd, env: this.#env, name: `dask ${role}` }),
    );
    await this.#ready(role, process);
  }

  async #ready(role: string, process: TestProcess): Promise<void> {
    if (role === "worker") return void await process.line(/Registered to:\s+t/, { deadline: 120 });
    [, this.#address] = await process.line(/Scheduler at:\s+(\w+:\S+)/, { deadline: 120 });
  }

  async #run(command: [string, ...string[]]): Promise<{ code: number; stdout: string; stderr: string }> {
    return await runToEnd({ command, cwd: this.#cwd, env: this.#env });
  }

  /** The text with the addresses of the scheduler that runs; before it runs, with any free port. */
  #here(text: string): string {
    let here = this.#address === undefined ? text : text.replaceAll(WRITTEN_ADDRESS, this.#address);
    for (const [written, real] of this.#ports) here = here.replaceAll(written, real);
    return here;
  }

  /** Ends the roles. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#roles.disposeAsync();
  }
}

/**
 * What was printed must be what a block says, without regard to the width of columns. `…` stands for anything
 * in a line, and for any lines if it is alone.
 */
export function checkLines(printed: string, wanted: string): void {
  assert(isAsWanted(printed, wanted), `printed\n${printed}\nfor\n${wanted}`);
}

function isAsWanted(printed: string, wanted: string): boolean {
  const squeezed = (text: string) => text.trimEnd().replaceAll(/[ \t]+/g, " ").replaceAll(/ $/gm, "");
  const pattern = squeezed(wanted).replaceAll(/[\\^$.*+?()[\]{}|]/g, "\\$&").replaceAll(/^…$/gm, "[^]*")
    .replaceAll("…", ".*");
  return new RegExp(`^${pattern}$`).test(squeezed(printed));
}

/** Whether a block is a program that needs no file, command or other block. It has no `// name.ts:` line. */
export function isSelfContained({ language, text }: Block): boolean {
  return language === "ts" && !FILE_NAME.test(text);
}

/** Writes out this package's `dask` command in a block, with the least permissions that it needs. */
export function withOwnDask(block: Block): Block {
  if (block.language !== "sh") return block;
  const text = block.text.replace(/^dask (\w+)/, (_, command) => {
    const permission = ["certs", "token"].includes(command) ? "--allow-write" : "--allow-net";
    return `deno run --allow-read ${permission} jsr:@dask/distributed/dask ${command}`;
  });
  return { ...block, text };
}

/** Whether a reader needs Python. */
export function needsPython(blocks: readonly Block[]): boolean {
  return blocks.some(({ language }) => language === "py");
}

/**
 * Each `console.log(…); // text`, or `print(…)  # text`, must print `text`, in order; `…` at its end stands
 * for anything. Programs that print without saying what are not checked.
 */
export function checkOutput(printed: string, program: string, stderr = ""): void {
  const expected = [...program.matchAll(/(?:console\.log\(.*\); \/\/|print\(.*\) {2}#) (.*)$/gm)]
    .map(([, text]) => text ?? "");
  const lines = printed.split("\n");
  for (const text of expected) {
    const line = lines.shift() ?? "";
    const matches = text.endsWith("…") ? line.startsWith(text.slice(0, -1).trimEnd()) : line === text;
    assert(matches, `printed "${line}" for "${text}"\n${stderr}`);
  }
}
