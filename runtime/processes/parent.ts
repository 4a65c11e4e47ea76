/**
 * The other end of `child.ts`: what a module that runs as a process of its own has of the one that started
 * it.
 *
 * @module
 */

import { TextLineStream } from "@std/streams/text-line-stream";
import { DistributedError } from "../../internal/errors.ts";
import { runtime } from "../../internal/runtime.ts";
import { type FirstLine, fromLine, toLine } from "./messages.ts";
import { endWithParent } from "./orphan_watch.ts";

const encoder = new TextEncoder();

/** The process that started this one. */
export class Parent {
  /** What this process is to do: the `task` of `ChildOptions`. Unchecked. */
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
   * Reads from stdin what this process is to do. Call it once.
   *
   * @throws {DistributedError} With code `"PROCESS"`, if nothing of the kind comes: somebody else started it.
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
      throw new DistributedError("PROCESS", "This module is started by others of its package, not by hand", {
        cause,
      });
    }
  }

  /** Returns the next message; `undefined` if the other process has ended, or wants no more of this one. */
  async next(): Promise<unknown> {
    const { value } = await this.#lines.read().catch(() => ({ value: undefined }));
    return value === undefined ? undefined : fromLine(value);
  }

  /** Sends a message: plain data. It has left this process when this returns. */
  send(message: unknown): void {
    try {
      runtime.print("stdout", this.#line(message));
    } catch {
      // Nobody listens any more: `next` tells.
    }
  }

  /** Sends a message that doesn't matter much: left out while the other process does not read. */
  mention(message: unknown): void {
    if (this.#pending !== undefined) return;
    const done = () => this.#pending = undefined;
    this.#pending = Deno.stdout.write(this.#line(message)).then(done, done);
  }

  #line(message: unknown): Uint8Array {
    return encoder.encode(`${this.#mark}${toLine(message)}\n`);
  }
}
