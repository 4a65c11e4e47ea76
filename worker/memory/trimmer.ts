/**
 * Has the system's allocator give back memory that is free (`docs/decisions/0104-free-memory-goes-back.md`).
 *
 * By itself glibc returns only what lies at the end of its heap, and `malloc_trim` returns all. Programs
 * can't call that without `--allow-ffi`, but Deno does when a thread has ended. So an empty one is started.
 *
 * @module
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { moduleUrl } from "../../internal/modules/import_module.ts";
import { runtime, type Thread } from "../../internal/runtime.ts";

const logger = getLogger("distributed.worker.memory");

/** A thread that starts another is blocked for some 20 ms. So a helper does it, not the main thread. */
const HELPER = moduleUrl(`onmessage = () => new Worker("${moduleUrl("close()")}", { type: "module" });`);

/** Minimum milliseconds between two trims. Each takes some 50 ms of another core. */
const REST_MS = 1000;
/** Bytes that the helper takes, with the thread that it starts. */
const HELPER_BYTES = 25 * 2 ** 20;
/** Milliseconds without a trim after which the helper ends. */
const HELPER_MS = 30_000;

/** Trims for one worker, until it is disposed. */
export class Trimmer implements Disposable {
  readonly #clock: Pick<Clock, "now" | "timer">;
  #helper: { readonly thread: Thread; cancelEnd: () => void } | undefined;
  #restsUntil = -Infinity;

  /** Starts no thread yet. */
  constructor(clock: Pick<Clock, "now" | "timer">) {
    this.#clock = clock;
    if (Deno.build.os !== "linux") this.#restsUntil = Infinity;
  }

  /**
   * Has free memory go back to the system soon, unless that was done just before.
   *
   * @param room Bytes by which the process may grow for that.
   */
  trim(room = Infinity): void {
    const now = this.#clock.now();
    if (now < this.#restsUntil || (this.#helper === undefined && room < HELPER_BYTES)) return;
    this.#restsUntil = now + REST_MS;
    const thread = this.#helper?.thread ?? runtime.startThread(HELPER, (message) => {
      logger.debug(`Free memory stays with the process: ${message}`);
      this[Symbol.dispose]();
    });
    this.#helper?.cancelEnd();
    this.#helper = { thread, cancelEnd: this.#clock.timer(HELPER_MS, () => this.#endHelper()) };
    thread.send(null);
  }

  #endHelper(): void {
    this.#helper?.cancelEnd();
    this.#helper?.thread.end();
    this.#helper = undefined;
  }

  /** Trims no more. */
  [Symbol.dispose](): void {
    this.#restsUntil = Infinity;
    this.#endHelper();
  }
}
