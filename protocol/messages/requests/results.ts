/**
 * Requests about results and values: where they are, and how they are transferred.
 *
 * @module
 */

import { Serialized } from "../../msgpack/serialized.ts";
import { parseUpdateData, type UpdateData } from "../types/update_data.ts";
import {
  type Address,
  checkKeyed,
  checkKeys,
  checkName,
  checkNames,
  type ClientId,
  isName,
  isNumber,
  isRecord,
  isText,
  type Key,
  listOf,
  mapOf,
  MessageError,
  optionalKeys,
  optionalNumber,
  type RawMessage,
} from "../types/common.ts";
import { keyedFromWire, keyList } from "../types/keys.ts";

/** Default seconds that a `scatter` waits for a worker. */
const SCATTER_SECONDS = 2;

/**
 * Any peer → worker: asks for results. The answer is a {@linkcode GetDataReply}; the caller confirms data
 * with `"OK"`.
 */
export interface GetData {
  /** Operation. */
  readonly op: "get_data";
  /** Keys. */
  readonly keys: readonly Key[];
  /** Address of the caller, if it is a worker. */
  readonly who: Address | null;
  /**
   * Families of values that the caller can read. Default: all if it is of this package, else those of Python.
   */
  readonly serializers?: readonly string[];
}

/** Answer to {@linkcode GetData}. Keys that the worker does not hold are left out. */
export type GetDataReply =
  | {
    readonly status: "OK";
    readonly data: Readonly<Record<string, Serialized>>;
    /**
     * Not in Dask, between workers of this package: for each key of the request, its result as an inline
     * value if it is small, else null. These are not in `data`.
     */
    readonly inline?: readonly (Uint8Array | null)[];
  }
  | { readonly status: "busy" };

/** What went wrong with a request for results. */
export interface GatherFault {
  /** As a sentence that names both ends. */
  readonly reason: string;
  /** Whether trying again does not help: a certificate is refused, say, or nobody answers at the address. */
  readonly isFinal: boolean;
}

/** Client → scheduler: asks for results through the scheduler. */
export interface Gather {
  /** Operation. */
  readonly op: "gather";
  /** Keys. */
  readonly keys: readonly Key[];
  /**
   * Families of values that the client can read. Dask's own scheduler passes them on to workers. Schedulers
   * of this package see who asks.
   */
  readonly serializers?: readonly string[];
}

/** Answer to {@linkcode Gather}. An error has the keys that no worker gave. */
export type GatherReply =
  | { readonly status: "OK"; readonly data: Readonly<Record<string, Serialized>> }
  | { readonly status: "error"; readonly keys: readonly Key[] };

/** Client → scheduler: stores these values on workers; the client wants them. The answer has the keys. */
export interface Scatter {
  /** Operation. */
  readonly op: "scatter";
  /** Values by key. */
  readonly data: Readonly<Record<string, Serialized>>;
  /** Addresses, names or hosts of the workers to choose from, or null for all. */
  readonly workers: readonly string[] | null;
  /** Client that wants them. */
  readonly client: ClientId;
  /** Number of workers that get each value; `true` for all. */
  readonly broadcast: boolean | number;
  /** Seconds to wait for a worker. */
  readonly timeout: number;
  /**
   * Not in Dask: only workers of this package take them; if there is none, the answer has no keys. Values
   * that the cluster has are not stored again, unless `workers` or `broadcast` ask for it. A worker that is
   * slow to answer, or fails, is left out.
   */
  readonly typescript?: boolean;
}

/** Client → worker: stores these values. */
export interface UpdateWorkerData {
  /** Operation. */
  readonly op: "update_data";
  /** Values by key. */
  readonly data: Readonly<Record<string, Serialized>>;
  /** What caused it. */
  readonly stimulus_id?: string;
}

/** Answer to {@linkcode UpdateWorkerData}. */
export interface UpdateWorkerDataReply {
  /** Bytes by key. */
  readonly nbytes: Readonly<Record<string, number>>;
  /** Always `"OK"`. */
  readonly status: "OK";
  /** Not in Dask: how many keys the scheduler had told the worker to free when it took the values. */
  readonly frees?: number;
}

/** Client → scheduler: runs these failed tasks again. The answer has the keys that run again. */
export interface Retry {
  /** Operation. */
  readonly op: "retry";
  /** Keys. */
  readonly keys: readonly Key[];
  /** Client that asks. */
  readonly client?: ClientId;
}

/** Any peer → scheduler: asks which workers hold these keys. Unknown keys have no holders. */
export interface WhoHas {
  /** Operation. */
  readonly op: "who_has";
  /** Keys, or null for all. */
  readonly keys: readonly Key[] | null;
}

/** Any peer → scheduler: asks which results each worker holds. The answer has keys by address. */
export interface HasWhat {
  /** Operation. */
  readonly op: "has_what";
  /** Addresses or names, or null for all. */
  readonly workers: readonly string[] | null;
}

/** Any peer → scheduler: asks which tasks each worker runs. The answer has keys by address. */
export interface Processing {
  /** Operation. */
  readonly op: "processing";
  /** Addresses or names, or null for all. */
  readonly workers: readonly string[] | null;
}

/** Checks a `get_data`. Throws {@linkcode MessageError}. */
export function parseGetData(message: RawMessage): GetData {
  const { who, serializers } = message as { who?: unknown; serializers?: unknown };
  return {
    op: "get_data",
    keys: checkKeys(message, "keys"),
    who: isName(who) ? who as Address : null,
    ...Array.isArray(serializers) && { serializers: checkNames(message, "serializers") ?? [] },
  };
}

/** Returns an answer to {@linkcode GetData}. The caller checks the values. */
export function getDataReply(value: unknown): GetDataReply | undefined {
  if (!isRecord(value)) return undefined;
  if (value["status"] === "busy") return { status: "busy" };
  const { inline } = value;
  const reply = dataOf(value);
  if (inline === undefined || reply === undefined) return reply;
  return isFrames(inline) ? { ...reply, inline } : undefined;
}

const isFrames = listOf((frame): frame is Uint8Array | null => frame === null || frame instanceof Uint8Array);

/** Checks a `gather`. Throws {@linkcode MessageError}. */
export function parseGather(message: RawMessage): Gather {
  return { op: "gather", keys: checkKeys(message, "keys") };
}

/** Returns an answer to {@linkcode Gather}. The caller checks the values. */
export function gatherReply(value: unknown): GatherReply | undefined {
  if (!isRecord(value)) return undefined;
  if (value["status"] !== "error") return dataOf(value);
  const keys = keyList(value["keys"]);
  return keys === undefined ? undefined : { status: "error", keys };
}

/** Checks a `scatter`. Throws {@linkcode MessageError}. */
export function parseScatter(message: RawMessage): Scatter {
  const { broadcast } = message as Partial<Record<keyof Scatter, unknown>>;
  return {
    op: "scatter",
    data: valuesOf(message),
    workers: checkWorkers(message),
    client: checkName(message, "client") as ClientId,
    broadcast: isNumber(broadcast) ? broadcast : broadcast === true,
    timeout: optionalNumber(message, "timeout") ?? SCATTER_SECONDS,
    typescript: message["typescript"] === true,
  };
}

/**
 * Checks an `update_data` to a scheduler, which is the stream's `update-data`. Throws {@linkcode
 * MessageError}.
 */
export function parseUpdateDataRequest(message: RawMessage): UpdateData {
  return { ...parseUpdateData(message), op: "update-data" };
}

/** Checks an `update_data` to a worker. Throws {@linkcode MessageError}. */
export function parseUpdateWorkerData(message: RawMessage): UpdateWorkerData {
  return { op: "update_data", data: valuesOf(message) };
}

/** Returns an answer to {@linkcode UpdateWorkerData}. */
export function updateWorkerDataReply(value: unknown): UpdateWorkerDataReply | undefined {
  const nbytes = isRecord(value) && value["status"] === "OK" ? keyedReply(value["nbytes"]) : undefined;
  if (nbytes === undefined || !isSizes(nbytes)) return undefined;
  const { frees } = value as { frees?: unknown };
  return { status: "OK", nbytes, ...isNumber(frees) && { frees } };
}

/** Checks a `retry`. Throws {@linkcode MessageError}. */
export function parseRetry(message: RawMessage): Retry {
  const { client } = message as { client?: unknown };
  return {
    op: "retry",
    keys: checkKeys(message, "keys"),
    ...isName(client) && { client: client as ClientId },
  };
}

/** Checks a `who_has`. Throws {@linkcode MessageError}. */
export function parseWhoHas(message: RawMessage): WhoHas {
  return { op: "who_has", keys: optionalKeys(message, "keys") };
}

/** Checks a `has_what`. Throws {@linkcode MessageError}. */
export function parseHasWhat(message: RawMessage): HasWhat {
  return { op: "has_what", workers: checkWorkers(message) };
}

/** Checks a `processing`. Throws {@linkcode MessageError}. */
export function parseProcessing(message: RawMessage): Processing {
  return { op: "processing", workers: checkWorkers(message) };
}

/** Returns a reply that maps keys to addresses of workers. */
export function holdersByKey(value: unknown): Record<Key, readonly Address[]> | undefined {
  const keyed = keyedReply(value);
  return keyed !== undefined && isHolders(keyed) ? keyed : undefined;
}

/** Returns a reply that maps addresses of workers to keys. */
export function keysByWorker(value: unknown): Record<Address, Key[]> | undefined {
  if (!isRecord(value)) return undefined;
  const byWorker: Record<Address, Key[]> = {};
  for (const address in value) {
    const keys = keyList(value[address]);
    if (keys === undefined) return undefined;
    byWorker[address as Address] = keys;
  }
  return byWorker;
}

const isHolders = mapOf(listOf((address): address is Address => isText(address)));
const isSizes = mapOf(isNumber);

function keyedReply(value: unknown): Readonly<Record<Key, unknown>> | undefined {
  return isRecord(value) || value instanceof Map ? keyedFromWire(value) : undefined;
}

function dataOf(reply: RawMessage): Extract<GatherReply, { readonly status: "OK" }> | undefined {
  const data = reply["status"] === "OK" ? keyedReply(reply["data"]) : undefined;
  return data === undefined ? undefined : { status: "OK", data: data as Readonly<Record<Key, Serialized>> };
}

/** Returns the values by key, without checks of their content. */
function valuesOf(message: RawMessage): Readonly<Record<string, Serialized>> {
  const data = checkKeyed(message, "data");
  for (const key in data) {
    if (data[key as Key] instanceof Serialized) continue;
    throw new MessageError(`Cannot handle "${String(message["op"])}": value of "${key}" is not serialized`);
  }
  return data as Readonly<Record<string, Serialized>>;
}

/**
 * Returns the workers that a request names in its field `workers`; null for all. Throws
 * {@linkcode MessageError}.
 */
export function checkWorkers(message: RawMessage): readonly string[] | null {
  return checkNames(message, "workers");
}
