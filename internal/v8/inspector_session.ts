/**
 * A synchronous session of V8's inspector for this thread. It relies on something that is not documented:
 * Deno, like Node, carries out a command inside `post`, and delivers the reply through `process.nextTick`.
 */

import type { Session } from "node:inspector";
import process from "node:process";

/** A connected session. On Deno it needs `--allow-sys`. */
export class InspectorSession {
  readonly #session: Session = new (process.getBuiltinModule("node:inspector").Session)();

  constructor() {
    this.#session.connect();
  }

  /** Returns the reply to a command; undefined if it has failed. No code of the user runs meanwhile. */
  post(method: string, params: object = {}): object | undefined {
    const { nextTick } = process;
    const ticks: (() => void)[] = [];
    let reply: object | undefined;
    try {
      process.nextTick = (act: (...args: unknown[]) => void, ...args: unknown[]) =>
        ticks.push(() => act(...args));
      this.#session.post(method, params, (_, given) => reply = given);
      for (const tick of ticks.splice(0)) tick();
    } finally {
      process.nextTick = nextTick;
    }
    return reply;
  }

  /** Disconnects. */
  close(): void {
    this.#session.disconnect();
  }
}
