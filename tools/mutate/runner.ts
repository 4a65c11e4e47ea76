/**
 * The parent's side of a process that runs tests: sends requests, and kills the process if it does not
 * answer.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import type { Begun, Notes, PlannedTest, Reply, Request, Times, Verdict } from "./messages.ts";

/** Time limit of a test without a mutant, in milliseconds. */
const UNHURRIED = 600_000;

/** Time limit for loading the modules, in milliseconds. */
const LOAD_LIMIT = 60_000;

/** Returns the time limit in milliseconds of the test with the given index. */
export type Limit = (test: number) => number;

/** The process did not answer in time. */
export class NoAnswer extends Error {
  /** Class name. */
  override readonly name = "NoAnswer";
}

/** The process ended before it answered. */
export class Gone extends Error {
  /** Class name. */
  override readonly name = "Gone";
}

/** The last reply to a request. */
type Answer = Exclude<Reply, Begun>;

/** Options of a process. */
export interface RunnerOptions {
  /** Folder with the instrumented files, and `deno.json`. */
  readonly root: URL;
  /** Paths of test files. */
  readonly tests: readonly string[];
  /** The mutant that is active from the start. Default: none. */
  readonly mutant?: string;
}

/** A process that runs tests. Disposing of it kills it. */
export class Runner implements AsyncDisposable {
  readonly #child: ChildProcess;

  /** Starts the process. */
  constructor({ root, tests, mutant }: RunnerOptions) {
    const command = ["run", "--allow-all", "--no-check", "--config", new URL("deno.json", root).pathname];
    const program = new URL("child.ts", import.meta.url).href;
    const files = tests.map((path) => new URL(path, root).href);
    const chosen = mutant === undefined ? [] : ["--mutant", mutant];
    this.#child = spawn(Deno.execPath(), [...command, program, ...chosen, ...files], {
      cwd: root,
      stdio: ["ignore", "ignore", "ignore", "ipc"],
    });
  }

  /**
   * Times all tests without a mutant.
   *
   * @param longest A test that takes more milliseconds than this is measured again.
   */
  async time(longest: number): Promise<Times> {
    return await this.#ask({ do: "time", longest }, () => UNHURRIED) as Times;
  }

  /** Records which mutants the tests with the given indexes reach. */
  async note(tests: readonly number[]): Promise<Notes> {
    return await this.#ask({ do: "note", tests }, () => UNHURRIED) as Notes;
  }

  /**
   * Runs tests with a mutant, in order, until one fails.
   *
   * @param limit Milliseconds for each test, by its index.
   */
  async judge(mutant: string, tests: readonly PlannedTest[], limit: Limit): Promise<Verdict> {
    return await this.#ask({ do: "judge", mutant, tests }, limit) as Verdict;
  }

  async #ask(request: Request, limit: Limit): Promise<Answer> {
    const { promise, resolve, reject } = Promise.withResolvers<Answer>();
    const end = (): void => reject(new Gone("the test process exited"));
    const late = (): void => reject(new NoAnswer("the test process timed out"));
    let timer = setTimeout(late, LOAD_LIMIT);
    const onMessage = (message: Reply): void => {
      clearTimeout(timer);
      if (message.is === "begun") timer = setTimeout(late, limit(message.test));
      else resolve(message);
    };
    this.#child.on("message", onMessage);
    this.#child.once("exit", end);
    try {
      if (this.#child.exitCode !== null) end();
      else this.#child.send(request);
      return await promise;
    } finally {
      clearTimeout(timer);
      this.#child.off("message", onMessage);
      this.#child.off("exit", end);
    }
  }

  /** Kills the process. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const gone = once(this.#child, "exit");
    this.#child.kill("SIGKILL");
    await gone;
  }
}
