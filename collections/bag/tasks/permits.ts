/** Borrows permits from the scheduler's limiter, one for each call that a running task makes. */

import { Fifo } from "../../../internal/collections/fifo.ts";
import type { TaskChannel } from "../../../runtime/task_client_interface.ts";

/** Milliseconds after which a report is repeated, because the scheduler may have restarted. */
const REPEAT_MS = 1000;

/** The permits of one run. The scheduler takes back all of them when the run ends. */
export class Permits implements Disposable {
  readonly #channel: TaskChannel;
  readonly #run = crypto.randomUUID();
  readonly #counts = { asked: 0, granted: 0, started: 0, ended: 0 };
  readonly #waiting = new Fifo<PromiseWithResolvers<void>>();
  readonly #signal: AbortSignal;
  readonly #stack = new DisposableStack();
  #timer: ReturnType<typeof setTimeout> | undefined = undefined;

  /**
   * @param signal Aborting it rejects the calls that wait.
   * @param onTick Called about once a second.
   */
  constructor(channel: TaskChannel, signal: AbortSignal, onTick: () => void) {
    this.#channel = channel;
    this.#signal = signal;
    this.#stack.use(channel.onPermits(this.#run, (granted) => this.#take(granted)));
    const repeat = () => {
      this.#reportSoon();
      onTick();
    };
    this.#stack.adopt(setInterval(repeat, REPEAT_MS), (timer) => clearInterval(timer));
    this.#stack.defer(() => clearTimeout(this.#timer));
    signal.addEventListener("abort", () => {
      while (this.#waiting.size > 0) this.#waiting.shift()?.reject(signal.reason);
    });
  }

  /** Waits for a permit, and holds it until the promise of `call` has settled. */
  async use<T>(call: () => Promise<T>): Promise<T> {
    this.#signal.throwIfAborted();
    const turn = Promise.withResolvers<void>();
    this.#waiting.push(turn);
    this.#count("asked");
    await turn.promise;
    this.#count("started");
    try {
      this.#signal.throwIfAborted();
      return await call();
    } finally {
      this.#count("ended");
    }
  }

  #take(granted: number): void {
    const counts = this.#counts;
    for (; counts.granted < Math.min(granted, counts.asked); counts.granted++) {
      this.#waiting.shift()?.resolve();
    }
  }

  #count(what: "asked" | "started" | "ended"): void {
    this.#counts[what]++;
    this.#reportSoon();
  }

  /** One report has all changes of a turn of the event loop. */
  #reportSoon(): void {
    if (this.#stack.disposed) return;
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#channel.send({ op: "permits-used", run: this.#run, ...this.#counts });
    }, 0);
  }

  [Symbol.dispose](): void {
    this.#stack.dispose();
  }
}
