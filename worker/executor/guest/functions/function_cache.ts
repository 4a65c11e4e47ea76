/** A thread's cache of compiled task functions, with their recent run times. */

import { functionName } from "../../../../protocol/messages/functions/function_name.ts";
import type { FunctionHash } from "../../../../protocol/messages/types/field_validators.ts";
import {
  FunctionLoadError,
  inputUseOfFunction,
  isForPython,
  loadFunction,
  type TaskFunction,
  timeZoneOf,
} from "./load_function.ts";
import type { CheckSnippets } from "../guards/cancellation_checks.ts";

/** Maximum number of released functions that stay cached. */
const RELEASED_MAX = 32;
/** Maximum body size in bytes of a released function that stays cached. */
const RELEASED_BYTES_MAX = 16 * 1024;
/** Factor by which a function's longest run time decays with each further run. */
const LONGEST_DECAY = 0.9;
/**
 * After a run that took N ms, a function counts as slow for its next N runs, because it may be slow only
 * occasionally, as on a cache miss. Before each run of a slow function, the buffered outcomes of earlier
 * tasks are sent. In total, that costs only a few percent of those N ms.
 */
const UNBATCHED_RUNS_PER_MS = 1;

/** A task function, compiled lazily from its body. */
export class LoadedFunction {
  readonly #hash: FunctionHash;
  #body: Uint8Array | undefined;
  readonly #checks: CheckSnippets | undefined;
  #fn: TaskFunction | undefined = undefined;
  #unbatchedRuns = 0;
  /** Name of the function, once it is compiled. */
  name = "unknown";
  /** Duration of the longest recent run in milliseconds; `Infinity` before the first run. */
  longest = Infinity;
  /**
   * Whether the function is compiled, and is known to only read its inputs
   * (`analysis/functions/sharing_allow_list.ts`).
   */
  onlyReads = false;
  /** Whether Python is likely to read the function's results. */
  isForPython = false;
  /** The time zone in which it must run; undefined for any. */
  timeZone: string | undefined = undefined;
  /**
   * Whether the function may stay cached after its release: it is compiled, small, and retains no task data.
   */
  outlivesRelease = false;

  /** Stores a body. `checks` are the stop checks to insert when it is compiled. */
  constructor(hash: FunctionHash, body: Uint8Array, checks: CheckSnippets | undefined) {
    this.#hash = hash;
    this.#body = body;
    this.#checks = checks;
  }

  /**
   * Returns the function, and compiles it on the first call. If the body can't be compiled, every call
   * throws.
   */
  get(): TaskFunction {
    if (this.#fn === undefined) {
      if (this.#body === undefined) {
        throw new FunctionLoadError("Cannot load a function: its serialized body was already released");
      }
      this.#fn = loadFunction(this.#body, this.#checks, undefined, this.#hash);
      this.onlyReads = inputUseOfFunction(this.#fn).sharing !== "none";
      this.outlivesRelease = this.onlyReads && this.#body.length <= RELEASED_BYTES_MAX;
      this.name = functionName(this.#body);
      this.#body = undefined;
      this.isForPython = isForPython(this.#fn);
      this.timeZone = timeZoneOf(this.#fn);
    }
    return this.#fn;
  }

  /** Notes how long a run took. */
  ran(milliseconds: number): void {
    const before = this.longest === Infinity ? 0 : this.longest * LONGEST_DECAY;
    this.longest = milliseconds > before ? milliseconds : before;
    this.#unbatchedRuns = Math.max(this.#unbatchedRuns - 1, Math.floor(UNBATCHED_RUNS_PER_MS * milliseconds));
  }

  /** Whether the next run may take longer than `milliseconds`, judging by recent runs. */
  mayOutlast(milliseconds: number): boolean { // hot: per task
    return this.longest > milliseconds || this.#unbatchedRuns > 0;
  }
}

/**
 * A thread's functions, by hash. A client releases a function within seconds of its last task, so the most
 * recently released ones stay cached. If one is submitted again, V8 still has its optimized code.
 */
export class FunctionCache {
  readonly #checks: CheckSnippets | undefined;
  readonly #given = new Map<FunctionHash, LoadedFunction>();
  /** Released functions that are still cached, oldest first. */
  readonly #released = new Map<FunctionHash, LoadedFunction>();

  /** @param checks The stop checks to insert into functions. */
  constructor(checks: CheckSnippets | undefined) {
    this.#checks = checks;
  }

  /** Returns a function that was added, and not released since. */
  get(hash: FunctionHash): LoadedFunction | undefined {
    return this.#given.get(hash);
  }

  /** Adds a function. `body` is copied, as it may be a view that would retain a whole batch. */
  add(hash: FunctionHash, body: Uint8Array): void {
    this.#given.set(hash, this.#released.get(hash) ?? new LoadedFunction(hash, body.slice(), this.#checks));
    this.#released.delete(hash);
  }

  /** Releases a function. No later task uses it, unless it is added again. */
  release(hash: FunctionHash): void {
    const fn = this.#given.get(hash);
    this.#given.delete(hash);
    if (fn?.outlivesRelease !== true) return;
    fn.longest = Infinity; // reset the estimate: the earlier tasks may have been a small trial run
    this.#released.set(hash, fn);
    if (this.#released.size <= RELEASED_MAX) return;
    this.#released.delete(this.#released.keys().next().value as FunctionHash);
  }
}
