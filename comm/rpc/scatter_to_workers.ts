/** Stores values on workers. Source: `scatter_to_workers` in `distributed/utils_comm.py`. */

import type { Clock } from "../../internal/async/clock.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { TimeoutError } from "../../internal/errors.ts";
import { SIGNIFICANT_BYTES } from "../../runtime/memory/policy.ts";
import { sum } from "../../internal/sum.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { UpdateWorkerData } from "../../protocol/messages/requests/data_transfer.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import type { ConnectionPool } from "./pool.ts";
import type { DialLimits } from "./pooled_requests.ts";

/** Values by key. */
export type Values = Readonly<Record<string, Serialized>>;

/** Dial timeout for a worker, if another worker could store the values instead. */
export const SCATTER_DIAL: DialLimits = { timeout: 2000 };

/**
 * Time in ms that a worker has to store scattered values before another worker is tried: a fixed part, plus a
 * part per MB.
 */
const TAKE_MS = 10_000;
const TAKE_MS_PER_MB = 1000;
/**
 * If bytes are still being sent to the worker during the last `LAST_MS` milliseconds of the timeout, the
 * timeout is extended.
 */
const LAST_MS = 8000;
/**
 * Milliseconds by which a worker's timeout for storing values is extended while bytes are still being sent.
 * The extension is long because progress can't be observed while the last bytes wait in kernel buffers.
 */
const MORE_MS = 20_000;
/**
 * Maximum total extension of the timeout, in ms per MB. A maximum is needed because the bytes being sent may
 * belong to other requests.
 */
const MORE_MS_PER_MB = 100_000;

/**
 * Starts the deadline for a worker to store `values`, for use when another worker could store them instead.
 * The deadline is extended while `pool` is still sending bytes to the worker: on a slow shared network,
 * another worker would be no faster.
 *
 * `MinRateMonitor` is unsuitable because it lets a fast peer build up extra time: a peer that hangs after 100
 * MB would be given half an hour.
 */
export function scatterDeadline(
  worker: Address,
  values: Values,
  signal: AbortSignal | undefined,
  pool: Pick<ConnectionPool, "openComms">,
  clock: Clock,
): Deadline {
  const nbytes = sum(Object.values(values), (value) => value.nbytes);
  const [key] = Object.keys(values);
  const began = clock.now();
  const late = () =>
    new TimeoutError(
      `Worker "${worker}" did not store the value of "${key}" within ${Math.round(clock.now() - began)} ms`,
    );
  const sentBytes = () =>
    sum(pool.openComms, (comm) => comm.peerAddress === worker ? comm.sentBytes ?? 0 : 0);
  const timer = (milliseconds: number, end: () => void) => {
    let before: number | undefined;
    let left = MORE_MS_PER_MB * nbytes / 1e6;
    const check = () => {
      const sent = sentBytes();
      if (sent === before || left <= 0) return end();
      before = sent;
      left -= MORE_MS;
      cancel = clock.timer(MORE_MS, check);
    };
    let cancel = clock.timer(milliseconds - LAST_MS, () => {
      before = sentBytes();
      cancel = clock.timer(LAST_MS, check);
    });
    return () => cancel();
  };
  return new Deadline({ signal, timeout: TAKE_MS + TAKE_MS_PER_MB * nbytes / 1e6 }, late, { timer });
}

/**
 * Returns the `update_data` request that asks a TypeScript worker to make room for large values before they
 * are sent; undefined if they are small. It fails with the code `"INPUTS_TOO_LARGE"` if they can't fit.
 */
export function roomRequest(values: Values): Omit<UpdateWorkerData, "op"> | undefined {
  const upcoming = sum(Object.values(values), (value) => value.nbytes);
  return upcoming < SIGNIFICANT_BYTES ? undefined : { data: {}, upcoming };
}

/** Returns the number of workers that get each value: all, or the requested number, at least one. */
export function copiesOf(broadcast: boolean | number, workers: number): number {
  if (broadcast === true) return workers;
  return Math.min(Math.max(Math.floor(Number(broadcast)) || 1, 1), workers);
}

/** Whether a broadcast is large enough that workers should fetch most copies from each other. */
export function isRelayedByWorkers(copies: number, nbytes: number): boolean {
  return copies > 8 && nbytes > 2 ** 20;
}

/** Number of copies that are sent directly when workers fetch the others from each other. */
export const COPIES_SENT = 4;

/**
 * Stores each value on `copies` of `workers`, round-robin: the first key starts at index `turn`, the next key
 * at the next worker. If a worker fails to store a value, the next worker is tried.
 *
 * @param give Sends values to a worker; resolves to whether it stored them. An error aborts the scatter.
 * @returns The workers that stored each value.
 */
export async function scatterToWorkers(
  values: Values,
  workers: readonly Address[],
  copies: number,
  turn: number,
  give: (worker: Address, values: Values) => Promise<boolean>,
): Promise<Map<Key, Address[]>> {
  const whoHas = new Map(Object.keys(values).map((key): [Key, Address[]] => [key as Key, []]));
  /** Number of workers that were tried for each key. */
  const tried = new StringMap<Key, number>();
  for (;;) {
    const byWorker = new Map<Address, Key[]>();
    let first = turn;
    for (const [key, holders] of whoHas) {
      const from = tried.get(key) ?? 0;
      const to = Math.min(from + copies - holders.length, workers.length);
      tried.set(key, to);
      for (let i = from; i < to; i++) {
        const worker = workers[(first + i) % workers.length] as Address;
        const keys = byWorker.get(worker);
        if (keys === undefined) byWorker.set(worker, [key]);
        else keys.push(key);
      }
      first++;
    }
    if (byWorker.size === 0) return whoHas;
    await Promise.all(Array.from(byWorker, async ([worker, keys]) => {
      const taken = await give(worker, pick(values, keys));
      if (taken) { for (const key of keys) whoHas.get(key)?.push(worker); }
    }));
  }
}

function pick(values: Values, keys: readonly Key[]): Values {
  return Object.fromEntries(keys.map((key) => [key, values[key] as Serialized]));
}
