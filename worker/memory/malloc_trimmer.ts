/**
 * Makes the system allocator return free heap memory to the OS.
 *
 * On its own, glibc only releases memory at the top of its heap; `malloc_trim` releases all of it. Calling
 * that directly needs `--allow-ffi`, but Deno calls it whenever a thread exits, so this module starts an
 * empty thread.
 */

import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { moduleUrl } from "../../runtime/modules/import_module.ts";
import { runtime, type Thread } from "../../internal/js_runtime_compat.ts";

const logger = getLogger("distributed.worker.memory");

/**
 * Starting a thread blocks the caller for about 20 ms, so a helper thread does it instead of the main thread.
 */
const HELPER = moduleUrl(`onmessage = () => new Worker("${moduleUrl("close()")}", { type: "module" });`);

/** Minimum milliseconds between trims. Each takes about 50 ms on another core. */
const COOLDOWN_MS = 1000;
/** Memory used by the helper and the thread that it starts. */
const HELPER_BYTES = 25 * 2 ** 20;
/** Milliseconds without a trim after which the helper is stopped. */
const HELPER_MS = 30_000;

/** Triggers rate-limited heap trims for one worker. Does nothing except on Linux. */
export class MallocTrimmer implements Disposable {
  readonly #clock: Pick<Clock, "now" | "timer">;
  #helper: { readonly thread: Thread; cancelEnd: () => void } | undefined;
  #cooldownUntil = -Infinity;

  /** The helper thread starts on the first trim. */
  constructor(clock: Pick<Clock, "now" | "timer">) {
    this.#clock = clock;
    if (Deno.build.os !== "linux") this.#cooldownUntil = Infinity;
  }

  /**
   * Starts a trim in the background, unless one was started recently.
   *
   * @param room Memory headroom in bytes. The helper is not started if it would not fit.
   */
  trim(room = Infinity): void {
    const now = this.#clock.now();
    if (now < this.#cooldownUntil || (this.#helper === undefined && room < HELPER_BYTES)) return;
    this.#cooldownUntil = now + COOLDOWN_MS;
    const thread = this.#helper?.thread ?? runtime.startThread(HELPER, (message) => {
      logger.debug(`Cannot return free memory to the OS: ${message}`);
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

  /** Stops the helper, and disables further trims. */
  [Symbol.dispose](): void {
    this.#cooldownUntil = Infinity;
    this.#endHelper();
  }
}
