/**
 * The functions that a thread has.
 *
 * @module
 */

import type { FunctionHash } from "../../../../protocol/messages/types/common.ts";
import {
  FunctionLoadError,
  inputUseOfFunction,
  isForPython,
  loadFunction,
  type TaskFunction,
} from "./load_function.ts";
import type { CheckTexts } from "./stop_checks.ts";

/** Number of released functions that are kept. */
const RELEASED_MAX = 32;
/** Maximum bytes of the body of each. */
const RELEASED_BYTES_MAX = 16 * 1024;
/** How fast the longest run of a function is forgotten. */
const LONGEST_DECAY = 0.9;
/**
 * A function that took N ms counts as long for its next N runs: it may be a cache with rare misses. To report
 * outcomes before each of these runs costs a few percent of N ms.
 */
const WARY_RUNS_PER_MS = 1;

/** A body that came, compiled when the first task calls it. */
export class LoadedFunction {
  readonly #hash: FunctionHash;
  #body: Uint8Array | undefined;
  readonly #checks: CheckTexts | undefined;
  #fn: TaskFunction | undefined = undefined;
  #waryRuns = 0;
  /** Milliseconds of its longest recent run. */
  longest = Infinity;
  /** Whether it is compiled, and on the allow-list of `internal/syntax/plain_reads.ts`. */
  onlyReads = false;
  /** Whether Python is likely to read its results. */
  isForPython = false;
  /** Whether it is compiled, small, and keeps nothing of its tasks, as it could in its own properties. */
  outlivesRelease = false;

  /** Takes a body. `checks`: for its loops. */
  constructor(hash: FunctionHash, body: Uint8Array, checks: CheckTexts | undefined) {
    this.#hash = hash;
    this.#body = body;
    this.#checks = checks;
  }

  /** Compiles at the first call. A body that can't be compiled fails each time. */
  get(): TaskFunction {
    if (this.#fn === undefined) {
      if (this.#body === undefined) throw new FunctionLoadError("Cannot load a function: its body is gone");
      this.#fn = loadFunction(this.#body, this.#checks, undefined, this.#hash);
      this.onlyReads = inputUseOfFunction(this.#fn).sharing !== "none";
      this.outlivesRelease = this.onlyReads && this.#body.length <= RELEASED_BYTES_MAX;
      this.#body = undefined;
      this.isForPython = isForPython(this.#fn);
    }
    return this.#fn;
  }

  /** Notes how long a run took. */
  ran(milliseconds: number): void {
    const before = this.longest === Infinity ? 0 : this.longest * LONGEST_DECAY;
    this.longest = milliseconds > before ? milliseconds : before;
    this.#waryRuns = Math.max(this.#waryRuns - 1, Math.floor(WARY_RUNS_PER_MS * milliseconds));
  }

  /** Whether a recent run took longer than `milliseconds`, or it still counts as long. */
  mayOutlast(milliseconds: number): boolean { // hot: per task
    return this.longest > milliseconds || this.#waryRuns > 0;
  }
}

/**
 * Functions by their hashes. A client releases a function within seconds after its last task. So the last
 * released ones are kept: if they come again, V8 still has their optimized code.
 */
export class LoadedFunctions {
  readonly #checks: CheckTexts | undefined;
  readonly #given = new Map<FunctionHash, LoadedFunction>();
  /** The oldest first. */
  readonly #released = new Map<FunctionHash, LoadedFunction>();

  /** @param checks What is inserted into loops. */
  constructor(checks: CheckTexts | undefined) {
    this.#checks = checks;
  }

  /** Returns a function that was added, and not released since. */
  get(hash: FunctionHash): LoadedFunction | undefined {
    return this.#given.get(hash);
  }

  /** Takes a body, which may be a view of a whole batch. */
  add(hash: FunctionHash, body: Uint8Array): void {
    this.#given.set(hash, this.#released.get(hash) ?? new LoadedFunction(hash, body.slice(), this.#checks));
    this.#released.delete(hash);
  }

  /** Notes that no further task has this function, unless it is added again. */
  release(hash: FunctionHash): void {
    const fn = this.#given.get(hash);
    this.#given.delete(hash);
    if (fn?.outlivesRelease !== true) return;
    fn.longest = Infinity; // a small trial may be followed by the real work
    this.#released.set(hash, fn);
    if (this.#released.size <= RELEASED_MAX) return;
    this.#released.delete(this.#released.keys().next().value as FunctionHash);
  }
}
