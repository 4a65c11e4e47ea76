/** The counterpart of `child.ts`: a child process's channel to its parent. */

import { TextLineStream } from "@std/streams/text-line-stream";
import { DistributedError } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { type FirstLine, fromLine, toLine } from "./messages.ts";
import { endWithParent } from "./orphan_watch.ts";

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
  static async meet(): Promise<Parent> {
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
