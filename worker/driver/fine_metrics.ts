/**
 * Dask's fine performance metrics: a worker's time and bytes, broken down by activity and task prefix
 * (`ContextMeter` in `distributed/metrics.py`). Each heartbeat reports them to the scheduler.
 */

import { StringMap } from "../../internal/collections/string_map.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { keySplit } from "../../protocol/messages/types/key_split.ts";
import type { Digests } from "../../protocol/messages/monitoring/performance_metrics.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import type { ExecutionFailure, ExecutionSuccess } from "../executor/executor.ts";

/** Maximum number of task prefixes per heartbeat. Each has 6 metrics, and the scheduler accepts 1000. */
const PREFIXES_MAX = 160;
/** The label for all prefixes beyond `PREFIXES_MAX`. */
const OTHERS = "(others)";
/**
 * Matches a digit. If the last word of a key contains one, it is a hash or an index, and not part of the
 * key's prefix.
 */
const DIGIT = /\d/g;

/** Seconds spent on the tasks of one prefix, by activity. */
interface Tally {
  readonly prefix: string;
  read: number;
  deserialize: number;
  cpu: number;
  noncpu: number;
  serialize: number;
  failed: number;
}

/** Accumulates the metrics between two heartbeats. */
export class FineMetrics {
  readonly #tallies = new StringMap<string, Tally>();
  /** Caches tallies by key, or by the common start of similar keys, because computing a prefix is slow. */
  readonly #byKey = new StringMap<string, Tally>();
  /** The most recently used entry of `#byKey`. Comparing a new string is much faster than hashing it. */
  #last: { readonly head: string; readonly tally: Tally } | undefined = undefined;
  #gathered = { seconds: 0, nbytes: 0 };

  /** Records one run of a task. */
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

  /** Records a transfer from another worker. */
  gathered(seconds: number, nbytes: number): void {
    this.#gathered.seconds += seconds;
    this.#gathered.nbytes += nbytes;
  }

  /** Records the time spent reading a task's spilled inputs from disk. */
  read(key: Key, seconds: number): void {
    this.#tallyOf(key).read += seconds;
  }

  /** Returns the metrics since the last call, and resets them. */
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
