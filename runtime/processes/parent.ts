/** The counterpart of `child.ts`: a child process's channel to its parent. */

import { TextLineStream } from "@std/streams/text-line-stream";
import { DistributedError } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { type FirstLine, fromLine, toLine } from "./messages.ts";
import { moduleUrl } from "../modules/import_module.ts";

const encoder = new TextEncoder();

/** The process that started this one. */
export class Parent {
  /** This process's instructions: the `task` of `ChildOptions`. Not validated. */
  readonly task: unknown;
  readonly #mark: string;
  readonly #lines: ReadableStreamDefaultReader<string>;
  #pending: Promise<unknown> | undefined;

  private constructor({ mark, task }: FirstLine, lines: ReadableStreamDefaultReader<string>) {
    this.task = task;
    this.#mark = mark;
    this.#lines = lines;
  }

  /**
   * Reads this process's instructions from stdin. Call it once.
   *
   * @throws {DistributedError} With code `"PROCESS"`, if stdin has none, because `Child` did not start this
   * process.
   */
  static async connect(): Promise<Parent> {
    const text = Deno.stdin.readable.pipeThrough(new TextDecoderStream());
    const lines = text.pipeThrough(new TextLineStream()).getReader();
    const { value = "" } = await lines.read();
    try {
      const parent = new Parent(fromLine(value) as FirstLine, lines);
      endWithParent();
      return parent;
    } catch (cause) {
      throw new DistributedError(
        "PROCESS",
        "This module can't be run directly: @dask/distributed starts it as a child process",
        {
          cause,
        },
      );
    }
  }

  /** Returns the next message; `undefined` if the parent has exited or closed stdin. */
  async next(): Promise<unknown> {
    const { value } = await this.#lines.read().catch(() => ({ value: undefined }));
    return value === undefined ? undefined : fromLine(value);
  }

  /** Sends a plain-data message synchronously. */
  send(message: unknown): void {
    try {
      runtime.print("stdout", this.#line(message));
    } catch {
      // The parent is gone, which `next` reports.
    }
  }

  /** Sends a best-effort message. It is dropped while the previous one is still being written. */
  mention(message: unknown): void {
    if (this.#pending !== undefined) return;
    const done = () => this.#pending = undefined;
    this.#pending = Deno.stdout.write(this.#line(message)).then(done, done);
  }

  #line(message: unknown): Uint8Array {
    return encoder.encode(`${this.#mark}${toLine(message)}\n`);
  }
}

/**
 * `POLL_MS` is the time between checks of the parent. `GRACE_MS` is the time that the main thread then gets
 * to exit by itself before SIGKILL. Both are in milliseconds.
 */
const [POLL_MS, GRACE_MS] = [1000, 5000];

/**
 * Source of the watchdog thread. It is a string, so that the thread needs no read permission. `node:process`
 * is imported lazily, because that takes as long as starting the thread.
 */
const SOURCE = `
const parent = Deno.ppid;
setInterval(async () => {
  if (Deno.ppid === parent) return;
  const { kill, pid } = await import("node:process");
  setTimeout(() => kill(pid, "SIGKILL"), ${GRACE_MS});
}, ${POLL_MS});`;

/**
 * Starts a thread that kills this process after its parent has exited, even if the main thread hangs and does
 * not notice that stdin has closed. Does nothing on Windows, where the exit can't be detected this way.
 */
function endWithParent(): void {
  if (Deno.build.os === "windows") return;
  const thread = new Worker(moduleUrl(SOURCE), { type: "module" });
  // Ignore errors in the watchdog thread. Left unhandled, they would end this process.
  thread.addEventListener("error", (event) => event.preventDefault());
}
