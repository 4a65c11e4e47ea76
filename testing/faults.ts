/**
 * What goes wrong in a test cluster: a list, or faults by chance.
 *
 * @module
 */

import { timeoutMs } from "../internal/async/deadline.ts";
import { either, oneOf, RECORD, text, TIMEOUT, type Validator, whole } from "../internal/options/kinds.ts";
import { checkOptions, type Validators } from "../internal/options/options.ts";
import { Random } from "../internal/random.ts";

/**
 * What happens to a worker:
 *
 * - `"kill"`: its process dies. The links break at once; another one starts under the same name later, as
 *   with a nanny.
 * - `"vanish"`: its machine is gone; peers are not told. Another one starts under the same name later.
 * - `"freeze"`: it does nothing for a while, as after SIGSTOP, or when its machine swaps.
 * - `"partition"`: no message passes between it and all others for a while.
 * - `"slow"`: its messages take a thousand times as long for a while.
 */
export type FaultKind = "kill" | "vanish" | "freeze" | "partition" | "slow";

/** One fault. */
export interface Fault {
  /** What happens. */
  readonly kind: FaultKind;
  /** Name of the worker. Nothing happens if it is not there. */
  readonly worker: string;
  /** When: milliseconds of the cluster's time since it was ready. */
  readonly at: number;
  /** Milliseconds after which it is undone, or another worker starts. */
  readonly duration: number;
}

/** Faults by chance: the seed of the cluster decides which, when, and to which worker. */
export interface RandomFaults {
  /** Maximum number. With more, tasks may lose more workers than they are allowed. @default {3} */
  most?: number;
  /** Mean time between two of them: milliseconds, or a text such as `"2s"`. @default {"1s"} */
  every?: number | string;
  /** What may happen. @default {All kinds} */
  kinds?: readonly FaultKind[];
}

/** What is said of a worker to which it happens. */
export const FAULT_WORDS: Readonly<Record<FaultKind, string>> = {
  kill: "is killed",
  vanish: "vanishes with its machine",
  freeze: "freezes",
  partition: "is cut off",
  slow: "has slow links",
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

/** What the option `faults` must be. */
export const FAULTS: Validator = either(LIST, RECORD);

function isFault(value: unknown): value is Fault {
  const { kind, worker, at, duration } = RECORD.accepts(value) ? value as Fault : {} as Fault;
  return KIND.accepts(kind) && WORKER.accepts(worker) && at >= 0 && duration >= 0;
}

/**
 * Returns the faults that an option means, in the order of their times.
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
  return workers.length === 0 ? [].values() : faultsByChance(faults, seed, workers);
}

function isList(faults: readonly Fault[] | RandomFaults): faults is readonly Fault[] {
  return Array.isArray(faults);
}

function* faultsByChance(
  { most = 3, every = "1s", kinds = KINDS }: RandomFaults,
  seed: number,
  workers: readonly string[],
): Generator<Fault, undefined> {
  const random = new Random(seed ^ 0x5f4_1757); // apart from what else the seed decides
  const mean = timeoutMs(every);
  for (let i = 0, at = 0; i < most; i++) {
    at += Math.ceil(-mean * Math.log(1 - random.next()));
    yield { kind: random.pick(kinds), worker: random.pick(workers), at, duration: random.below(8 * mean) };
  }
  return undefined;
}
