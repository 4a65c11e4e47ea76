/** Faults to inject into a test cluster: an explicit list, or random ones. */

import { timeoutMs } from "../internal/async/deadline.ts";
import {
  either,
  oneOf,
  RECORD,
  text,
  TIMEOUT,
  type Validator,
  whole,
} from "../internal/options/validators.ts";
import { checkOptions, type Validators } from "../runtime/options/options.ts";
import { Random } from "../internal/random.ts";

/**
 * The kind of fault that hits a worker:
 *
 * - `"kill"`: its process dies, and its connections break at once. It is restarted later under the same name,
 *   as by a nanny.
 * - `"vanish"`: its machine disappears, without peers being notified. It is restarted later under the same
 *   name.
 * - `"freeze"`: it stops for a while, as after SIGSTOP or when its machine swaps.
 * - `"partition"`: it is cut off from all others for a while.
 * - `"slow"`: its messages take 1,000 times as long for a while.
 */
export type FaultKind = "kill" | "vanish" | "freeze" | "partition" | "slow";

/** One fault. */
export interface Fault {
  /** The kind of fault. */
  readonly kind: FaultKind;
  /** Name of the worker. The fault is skipped if that worker is not running. */
  readonly worker: string;
  /** When the fault occurs, in virtual milliseconds since the cluster was ready. */
  readonly at: number;
  /** Milliseconds until the fault is undone or the worker is restarted. */
  readonly duration: number;
}

/** Random faults. The cluster's seed decides their kind, time and worker. */
export interface RandomFaults {
  /**
   * Maximum number of faults. With more than 3, a task may fail because it was on too many workers that died.
   * @default {3}
   */
  most?: number;
  /** Mean time between faults: milliseconds, or a string such as `"2s"`. @default {"1s"} */
  every?: number | string;
  /** The kinds of fault to choose from. @default {All kinds} */
  kinds?: readonly FaultKind[];
}

/** The phrase that describes each kind of fault in messages. */
export const FAULT_WORDS: Readonly<Record<FaultKind, string>> = {
  kill: "is killed",
  vanish: "vanishes with its machine",
  freeze: "freezes",
  partition: "is cut off",
  slow: "has a slow network",
};

const KINDS = Object.keys(FAULT_WORDS) as FaultKind[];
const KIND = oneOf(...KINDS);
const WORKER = text(1, 200);

const RANDOM_FAULTS: Validators<RandomFaults> = {
  most: whole(0),
  every: { ...TIMEOUT, accepts: (value) => TIMEOUT.accepts(value) && timeoutMs(value as number) > 0 },
  kinds: {
    wanted: `a list of ${KIND.wanted}`,
    accepts: (value) => Array.isArray(value) && value.length > 0 && value.every(KIND.accepts),
  },
};

const LIST: Validator = {
  wanted: `a list of faults, such as { kind: "kill", worker: "w1", at: 500, duration: 3000 }`,
  accepts: (value) => Array.isArray(value) && value.every(isFault),
};

/** Validator for the `faults` option. */
export const FAULTS: Validator = either(LIST, RECORD);

function isFault(value: unknown): value is Fault {
  const { kind, worker, at, duration } = RECORD.accepts(value) ? value as Fault : {} as Fault;
  return KIND.accepts(kind) && WORKER.accepts(worker) && at >= 0 && duration >= 0;
}

/**
 * Expands the `faults` option into faults in time order.
 *
 * @throws {TypeError} If an option of random faults is unknown or wrong.
 */
export function faultsOf(
  faults: readonly Fault[] | RandomFaults,
  seed: number,
  workers: readonly string[],
): Iterator<Fault> {
  if (isList(faults)) return faults.toSorted((left, right) => left.at - right.at).values();
  checkOptions("faults", faults, RANDOM_FAULTS);
  return workers.length === 0 ? [].values() : randomFaults(faults, seed, workers);
}

function isList(faults: readonly Fault[] | RandomFaults): faults is readonly Fault[] {
  return Array.isArray(faults);
}

function* randomFaults(
  { most = 3, every = "1s", kinds = KINDS }: RandomFaults,
  seed: number,
  workers: readonly string[],
): Generator<Fault, undefined> {
  const random = new Random(seed ^ 0x5f4_1757); // independent of the seed's other random choices
  const mean = timeoutMs(every);
  for (let i = 0, at = 0; i < most; i++) {
    at += Math.ceil(-mean * Math.log(1 - random.next()));
    yield { kind: random.pick(kinds), worker: random.pick(workers), at, duration: random.below(8 * mean) };
  }
  return undefined;
}
