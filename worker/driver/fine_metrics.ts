/**
 * For what a worker's time and bytes were spent, by Dask's names (`distributed/metrics.py`,
 * `ContextMeter`). The scheduler is told with each heartbeat.
 *
 * @module
 */

import { TextMap } from "../../internal/collections/text_map.ts";
import type { Key } from "../../protocol/messages/types/common.ts";
import { keySplit } from "../../protocol/messages/types/key_split.ts";
import type { Digests } from "../../protocol/messages/types/performance.ts";
import { keyText } from "../../protocol/msgpack/keys.ts";
import type { ExecutionFailure, ExecutionSuccess } from "../executor/executor.ts";

/** Prefixes that are told apart in a heartbeat: the scheduler takes 1000 sums. */
const PREFIXES_MAX = 160;
/** Stands for the others. */
const OTHERS = "(others)";
/** A last word with a digit is no part of a key's prefix. Tokens and numbers are such words. */
const DIGIT = /\d/g;

/** Seconds of the tasks of a prefix. */
interface Tally {
  readonly prefix: string;
  read: number;
  deserialize: number;
  cpu: number;
  noncpu: number;
  serialize: number;
  failed: number;
}

/** What was measured since the last heartbeat. */
export class FineMetrics {
  readonly #tallies = new TextMap<string, Tally>();
  /** The same by key, or by what similar keys begin with: to find a prefix takes long. */
  readonly #byKey = new TextMap<string, Tally>();
  /** The last entry of `#byKey` that was used. Comparing a new text is much faster than hashing it. */
  #last: { readonly head: string; readonly tally: Tally } | undefined = undefined;
  #gathered = { seconds: 0, nbytes: 0 };

  /** Counts a run. */
  ran(outcome: ExecutionSuccess | ExecutionFailure): void { // hot: per task
    const tally = this.#tallyOf(outcome.key);
    if (outcome.kind === "failure") {
      tally.failed += outcome.stop - outcome.start;
      return;
    }
    const { start, stop, deserialize = 0, waited = 0, serialize = 0 } = outcome;
    tally.deserialize += deserialize;
    tally.noncpu += waited;
    tally.serialize += serialize;
    tally.cpu += stop - start - deserialize - waited - serialize;
  }

  #tallyOf(key: Key): Tally { // hot: per task
    const lastWord = DIGIT.lastIndex = key.lastIndexOf("-") + 1;
    const head = lastWord > 0 && DIGIT.test(key) ? key.slice(0, lastWord) : key;
    if (head === this.#last?.head) return this.#last.tally;
    let tally = this.#byKey.get(head);
    if (tally === undefined) this.#byKey.set(head, tally = this.#tallyFor(keySplit(keyText(key))));
    this.#last = { head, tally };
    return tally;
  }

  #tallyFor(name: string): Tally {
    const prefix = this.#tallies.has(name) || this.#tallies.size < PREFIXES_MAX - 1 ? name : OTHERS;
    let tally = this.#tallies.get(prefix);
    if (tally === undefined) {
      tally = { prefix, read: 0, deserialize: 0, cpu: 0, noncpu: 0, serialize: 0, failed: 0 };
      this.#tallies.set(prefix, tally);
    }
    return tally;
  }

  /** Counts results that came from another worker. */
  gathered(seconds: number, nbytes: number): void {
    this.#gathered.seconds += seconds;
    this.#gathered.nbytes += nbytes;
  }

  /** Counts inputs of a task that had to be read from disk first. */
  read(key: Key, seconds: number): void {
    this.#tallyOf(key).read += seconds;
  }

  /** Returns what was measured since the last call. */
  take(): Digests {
    const taken: [labels: readonly string[], sum: number][] = [];
    const add = (value: number, ...labels: readonly string[]) => {
      if (value > 0) taken.push([labels, value]);
    };
    add(this.#gathered.seconds, "gather-dep", "network", "seconds");
    add(this.#gathered.nbytes, "gather-dep", "network", "bytes");
    for (const { prefix, read, deserialize, cpu, noncpu, serialize, failed } of this.#tallies.values()) {
      add(read, "execute", prefix, "disk-read", "seconds");
      add(deserialize, "execute", prefix, "deserialize", "seconds");
      add(cpu, "execute", prefix, "thread-cpu", "seconds");
      add(noncpu, "execute", prefix, "thread-noncpu", "seconds");
      add(serialize, "execute", prefix, "serialize", "seconds");
      add(failed, "execute", prefix, "failed", "seconds");
    }
    this.#tallies.clear();
    this.#byKey.clear();
    this.#last = undefined;
    this.#gathered = { seconds: 0, nbytes: 0 };
    return taken;
  }
}
