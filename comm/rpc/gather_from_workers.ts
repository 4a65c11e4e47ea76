/**
 * Collects results from the workers that hold them. Source: `gather_from_workers` in
 * `distributed/utils_comm.py`, and `get_data_from_worker` in `distributed/worker.py`.
 */

import { CommTimeoutError } from "../core/errors.ts";
import type { Platform } from "../core/injected_dependencies.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { GetDataReply } from "../../protocol/messages/requests/data_transfer.ts";
import { inParts, isTooLarge } from "./split_requests.ts";
import { Serialized } from "../../protocol/msgpack/serialized.ts";
import { fromInline } from "../../protocol/values/payload_kinds.ts";

/** Initial and maximum delay in milliseconds before a busy worker is asked again. */
const BUSY_MS = 150;
const BUSY_MAX_MS = 2000;

/** Results of a worker, by key. */
export type Results = ReadonlyMap<Key, Serialized>;

/** What {@linkcode gatherFromWorkers} needs from its caller. */
export interface GatherSource {
  /**
   * Returns the workers that hold each key now, the best first; an empty list for an unknown key. Called
   * before each round.
   */
  holders(keys: readonly Key[]): ReadonlyMap<Key, readonly Address[]>;
  /**
   * Requests results from a worker; resolves to undefined if it is unreachable. An error aborts the gather.
   */
  ask(worker: Address, keys: readonly Key[], signal: AbortSignal): Promise<Results | undefined>;
  /** Called when a worker lacks keys that it should hold. */
  onLacking?(worker: Address, keys: readonly Key[]): void;
}

/** Result of {@linkcode gatherFromWorkers}. */
export interface Gathered {
  /** Results by key. */
  readonly data: ReadonlyMap<Key, Serialized>;
  /** Keys that no worker returned. */
  readonly missing: readonly Key[];
}

/**
 * Collects `keys` from their holders, with one request per worker for all of its keys. If a worker does not
 * return a key, the key's next holder is asked. A worker that failed is not asked again.
 */
export async function gatherFromWorkers(
  keys: readonly Key[],
  source: GatherSource,
  signal: AbortSignal | undefined,
): Promise<Gathered> {
  const data = new StringMap<Key, Serialized>();
  const missing: Key[] = [];
  const failed = new Set<Address>();
  let wanted = keys;
  while (wanted.length > 0) {
    const byWorker = assign(source.holders(wanted), failed, missing);
    const left = await allOrNone(byWorker, signal, async (worker, asked, given) => {
      const got = await source.ask(worker, asked, given);
      const lacking = got === undefined ? asked : take(got, asked, data);
      if (lacking.length === 0) return lacking;
      failed.add(worker);
      if (got !== undefined) source.onLacking?.(worker, lacking);
      return lacking;
    });
    wanted = left.flat();
  }
  return { data, missing };
}

/**
 * Fetches results from one worker, in several requests if they are too large for one message. While the
 * worker replies "busy", retries with back-off until `signal` is aborted.
 *
 * @param failure Returns the error of the most recent request to this worker, if it failed. If another
 * request to a busy worker times out, this call fails with the same error. Otherwise the waiting calls would
 * each have to time out in turn.
 */
export async function getDataWithRetries(
  keys: readonly Key[],
  ask: (keys: readonly Key[]) => Promise<GetDataReply>,
  { clock, ids }: Pick<Platform, "clock" | "ids">,
  signal: AbortSignal,
  failure: () => unknown = () => undefined,
): Promise<Results> {
  const before = failure();
  const results = new StringMap<Key, Serialized>();
  await inParts(keys, async (some) => {
    for (let pause = BUSY_MS;; pause = Math.min(2 * pause, BUSY_MAX_MS)) {
      const reply = await ask(some);
      if (reply.status === "OK") return addResults(results, some, reply);
      const latest = failure();
      if (latest !== before && latest instanceof CommTimeoutError) throw latest;
      await clock.sleep(pause * (0.75 + ids.random() / 2), signal);
    }
  });
  return results;
}

/**
 * Requests results from a worker, in several requests if they are too large for one message. Returns "busy"
 * if the worker replies "busy" to any request. A result that is too large even on its own is omitted. If
 * every result is too large, the size error is thrown.
 */
export async function getDataInParts(
  keys: readonly Key[],
  ask: (keys: readonly Key[]) => Promise<GetDataReply>,
): Promise<Results | "busy"> {
  const results = new StringMap<Key, Serialized>();
  let refusal: unknown;
  const statuses = await inParts(keys, async (some) => {
    try {
      const reply = await ask(some);
      if (reply.status === "OK") addResults(results, some, reply);
      return reply.status;
    } catch (error) {
      if (some.length > 1 || !isTooLarge(error)) throw error;
      refusal = error;
      return undefined;
    }
  });
  if (statuses.includes("busy")) return "busy";
  if (!statuses.includes("OK")) throw refusal;
  return results;
}

/** Copies the requested results from a reply to `results`. Anything else in the reply is ignored. */
function addResults(
  results: Map<Key, Serialized>,
  asked: readonly Key[],
  { data, inline }: Extract<GetDataReply, { readonly status: "OK" }>,
): void {
  for (let i = 0; i < asked.length; i++) { // hot: per result
    const key = asked[i] as Key;
    const frame = inline?.[i];
    const value = frame ? fromInline(frame) : Object.hasOwn(data, key) ? data[key] : undefined;
    if (value instanceof Serialized) results.set(key, value);
  }
}

/**
 * Assigns keys to the workers that are asked for them. Keys without a remaining holder are added to
 * `missing`.
 */
function assign(
  holders: ReadonlyMap<Key, readonly Address[]>,
  failed: ReadonlySet<Address>,
  missing: Key[],
): Map<Address, Key[]> {
  const byWorker = new Map<Address, Key[]>();
  for (const [key, addresses] of holders) {
    const worker = addresses.find((address) => !failed.has(address));
    if (worker === undefined) {
      missing.push(key);
      continue;
    }
    const wanted = byWorker.get(worker);
    if (wanted === undefined) byWorker.set(worker, [key]);
    else wanted.push(key);
  }
  return byWorker;
}

/**
 * Sends the requests to all workers concurrently. If one throws, cancels the others, waits for them to end,
 * and rethrows the error.
 */
async function allOrNone<T>(
  byWorker: ReadonlyMap<Address, readonly Key[]>,
  signal: AbortSignal | undefined,
  ask: (worker: Address, keys: readonly Key[], signal: AbortSignal) => Promise<T>,
): Promise<T[]> {
  const over = new AbortController();
  const given = signal === undefined ? over.signal : AbortSignal.any([signal, over.signal]);
  const asked = Array.from(byWorker, ([worker, keys]) => ask(worker, keys, given));
  try {
    return await Promise.all(asked);
  } catch (error) {
    over.abort(error);
    await Promise.allSettled(asked);
    throw error;
  }
}

/** Moves received results to `data`. Returns the keys that are missing. */
function take(got: Results, asked: readonly Key[], data: Map<Key, Serialized>): Key[] {
  return asked.filter((key) => {
    const value = got.get(key);
    if (value === undefined) return true;
    data.set(key, value);
    return false;
  });
}
