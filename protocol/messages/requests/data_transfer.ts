/** Requests that locate and transfer results: `get_data`, `gather`, `scatter`, `who_has` and related ones. */

import { Serialized } from "../../msgpack/serialized.ts";
import { parseUpdateData, type UpdateData } from "../types/update_data.ts";
import {
  type Address,
  checkKeyed,
  checkKeys,
  checkName,
  checkNames,
  checkSize,
  type ClientId,
  isName,
  isNumber,
  isRecord,
  isString,
  type Key,
  listOf,
  mapOf,
  MessageError,
  optionalKeys,
  optionalNumber,
  type RawMessage,
} from "../types/field_validators.ts";
import { keyedFromWire, keyList } from "../types/keys.ts";
import { converted } from "../types/operation_table.ts";
import { checkScatteredKeys } from "../types/part_ranges.ts";

/** Default seconds that a `scatter` waits for a worker. */
const SCATTER_SECONDS = 2;

/**
 * Any peer → worker: asks for results. The response is a {@linkcode GetDataReply}. If it contains data, the
 * caller confirms receipt by sending `"OK"`. Not in Dask: a worker sends it to the scheduler for results
 * whose holders it can't dial.
 */
export interface GetData {
  /** Operation name. */
  readonly op: "get_data";
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
  /** Address of the caller, if it is a worker. */
  readonly who: Address | null;
  /**
   * Names of the serializers, such as `"pickle"`, whose output the caller can read. Default: all serializers
   * if the caller runs this package, otherwise those that Python has.
   */
  readonly serializers?: readonly string[];
}

/** Response to {@linkcode GetData}. Keys that the worker does not hold are left out. */
export type GetDataReply =
  | {
    readonly status: "OK";
    readonly data: Readonly<Record<string, Serialized>>;
    /**
     * Not in Dask, only between Deno workers: for each requested key, the bytes of the result if it is small
     * enough for the message body, else null. Results in this list are not in `data`.
     */
    readonly inline?: readonly (Uint8Array | null)[];
  }
  | { readonly status: "busy" };

/** Why a request for results failed. */
export interface GatherFailureInfo {
  /** The reason, as a sentence that names both peers. */
  readonly reason: string;
  /** Whether a retry is pointless, for example because a certificate is rejected or nothing listens there. */
  readonly isFinal: boolean;
}

/** Client → scheduler: asks for results through the scheduler. */
export interface Gather {
  /** Operation name. */
  readonly op: "gather";
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
  /**
   * Names of the serializers, such as `"pickle"`, whose output the client can read. Dask's scheduler forwards
   * the list to workers; this package's scheduler infers it from the client's runtime.
   */
  readonly serializers?: readonly string[];
}

/** Response to {@linkcode Gather}. An error lists the keys that no worker could provide. */
export type GatherReply =
  | { readonly status: "OK"; readonly data: Readonly<Record<string, Serialized>> }
  | {
    readonly status: "error";
    readonly keys: readonly Key[];
    /**
     * Not in Dask: why holders are out of reach, by address, if the scheduler knows more than a dial shows.
     */
    readonly reasons?: Readonly<Record<string, string>>;
  };

/**
 * Client → scheduler: stores these values on workers, and records that the client wants them. The response
 * lists their keys.
 */
export interface Scatter {
  /** Operation name. */
  readonly op: "scatter";
  /** Values by key. */
  readonly data: Readonly<Record<string, Serialized>>;
  /** Addresses, names or hosts of the workers to choose from, or null for all. */
  readonly workers: readonly string[] | null;
  /** The client that wants the values. */
  readonly client: ClientId;
  /** Number of workers that get each value; `true` for all. */
  readonly broadcast: boolean | number;
  /** Seconds to wait for a worker. */
  readonly timeout: number;
  /**
   * Not in Dask: store the values only on Deno workers; if there is none, the response has no keys. Values
   * that the cluster already has are not stored again, unless `workers` or `broadcast` require it. A worker
   * that responds slowly, or fails, is skipped.
   */
  readonly typescript?: boolean;
}

/** Client → worker: stores these values. */
export interface UpdateWorkerData {
  /** Operation name. */
  readonly op: "update_data";
  /** Values by key. */
  readonly data: Readonly<Record<string, Serialized>>;
  /** ID of the stimulus that caused this message. */
  readonly stimulus_id?: string;
  /** Not in Dask: bytes that the next request will bring. The worker makes room for them, or refuses. */
  readonly upcoming?: number;
}

/** Response to {@linkcode UpdateWorkerData}. */
export interface UpdateWorkerDataReply {
  /** Size in bytes of each stored value, by key. */
  readonly nbytes: Readonly<Record<string, number>>;
  /** Always `"OK"`. */
  readonly status: "OK";
  /**
   * Not in Dask: how many keys the scheduler had told the worker to free before the worker stored these
   * values. The scheduler compares this count with its own to detect whether a later `free-keys` deleted the
   * values.
   */
  readonly frees?: number;
}

/** Client → scheduler: runs these failed tasks again. The response has the keys that run again. */
export interface Retry {
  /** Operation name. */
  readonly op: "retry";
  /** Keys of the tasks. */
  readonly keys: readonly Key[];
  /** Client that asks. */
  readonly client?: ClientId;
  /** Not in Dask: the ticket of a task's client, which then acts for the owner of its job. */
  readonly ticket?: string;
}

/** Any peer → scheduler: asks which workers hold these keys. Unknown keys have no holders. */
export interface WhoHas {
  /** Operation name. */
  readonly op: "who_has";
  /** Keys, or null for all. */
  readonly keys: readonly Key[] | null;
}

/** Any peer → scheduler: asks which results each worker holds. The response has keys by address. */
export interface HasWhat {
  /** Operation name. */
  readonly op: "has_what";
  /** Addresses or names, or null for all. */
  readonly workers: readonly string[] | null;
}

/** Any peer → scheduler: asks which tasks each worker runs. The response has keys by address. */
export interface Processing {
  /** Operation name. */
  readonly op: "processing";
  /** Addresses or names, or null for all. */
  readonly workers: readonly string[] | null;
}

/** Parses a `get_data` message. Throws {@linkcode MessageError}. */
function parseGetData(message: RawMessage): GetData {
  const { who, serializers } = message as { who?: unknown; serializers?: unknown };
  return {
    op: "get_data",
    keys: checkKeys(message, "keys"),
    who: isName(who) ? who as Address : null,
    ...Array.isArray(serializers) && { serializers: checkNames(message, "serializers") ?? [] },
  };
}

/** Parses a response to {@linkcode GetData}; undefined if it is invalid. The caller validates the values. */
function getDataReply(value: unknown): GetDataReply | undefined {
  if (!isRecord(value)) return undefined;
  if (value["status"] === "busy") return { status: "busy" };
  const { inline } = value;
  const reply = dataOf(value);
  if (inline === undefined || reply === undefined) return reply;
  return isFrames(inline) ? { ...reply, inline } : undefined;
}

/** How `get_data` is parsed and answered, by workers and by the scheduler. */
export const GET_DATA = {
  answer: "counted",
  request: parseGetData,
  reply: converted("results", getDataReply),
  isConfirmed: ({ status }: GetDataReply): boolean => status === "OK",
  isRetried: true,
} as const;

const isFrames = listOf((frame): frame is Uint8Array | null => frame === null || frame instanceof Uint8Array);

/** Parses a `gather` message. Throws {@linkcode MessageError}. */
export function parseGather(message: RawMessage): Gather {
  return { op: "gather", keys: checkKeys(message, "keys") };
}

/** Parses a response to {@linkcode Gather}; undefined if it is invalid. The caller validates the values. */
export function gatherReply(value: unknown): GatherReply | undefined {
  if (!isRecord(value)) return undefined;
  if (value["status"] !== "error") return dataOf(value);
  const keys = keyList(value["keys"]);
  const { reasons } = value;
  return keys === undefined
    ? undefined
    : { status: "error", keys, ...mapOf(isString)(reasons) && { reasons } };
}

/** Parses a `scatter` message. Throws {@linkcode MessageError}. */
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
 * Parses an `update_data` request to a scheduler, and converts it to the equivalent stream message
 * `update-data`. Throws {@linkcode MessageError}.
 */
export function parseUpdateDataRequest(message: RawMessage): UpdateData {
  return { ...parseUpdateData(message), op: "update-data" };
}

/** Parses an `update_data` request to a worker. Throws {@linkcode MessageError}. */
export function parseUpdateWorkerData(message: RawMessage): UpdateWorkerData {
  const data = valuesOf(message);
  if (message["upcoming"] === undefined) return { op: "update_data", data };
  return { op: "update_data", data, upcoming: checkSize(message, "upcoming") };
}

/** Parses a response to {@linkcode UpdateWorkerData}; undefined if it is invalid. */
export function updateWorkerDataReply(value: unknown): UpdateWorkerDataReply | undefined {
  const nbytes = isRecord(value) && value["status"] === "OK" ? keyedReply(value["nbytes"]) : undefined;
  if (nbytes === undefined || !isSizes(nbytes)) return undefined;
  const { frees } = value as { frees?: unknown };
  return { status: "OK", nbytes, ...isNumber(frees) && { frees } };
}

/** Parses a `retry` message. Throws {@linkcode MessageError}. */
export function parseRetry(message: RawMessage): Retry {
  const { client, ticket } = message;
  return {
    op: "retry",
    keys: checkKeys(message, "keys"),
    ...isName(client) && { client: client as ClientId },
    ...isName(ticket) && { ticket },
  };
}

/** Parses a `who_has` message. Throws {@linkcode MessageError}. */
export function parseWhoHas(message: RawMessage): WhoHas {
  return { op: "who_has", keys: optionalKeys(message, "keys") };
}

/** Parses a `has_what` message. Throws {@linkcode MessageError}. */
export function parseHasWhat(message: RawMessage): HasWhat {
  return { op: "has_what", workers: checkWorkers(message) };
}

/** Parses a `processing` message. Throws {@linkcode MessageError}. */
export function parseProcessing(message: RawMessage): Processing {
  return { op: "processing", workers: checkWorkers(message) };
}

/** Parses a reply that maps keys to worker addresses; undefined if it is invalid. */
export function holdersByKey(value: unknown): Record<Key, readonly Address[]> | undefined {
  const keyed = keyedReply(value);
  return keyed !== undefined && isHolders(keyed) ? keyed : undefined;
}

/** Parses a reply that maps worker addresses to keys; undefined if it is invalid. */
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

const isHolders = mapOf(listOf((address): address is Address => isString(address)));
const isSizes = mapOf(isNumber);

function keyedReply(value: unknown): Readonly<Record<Key, unknown>> | undefined {
  return isRecord(value) || value instanceof Map ? keyedFromWire(value) : undefined;
}

function dataOf(reply: RawMessage): Extract<GatherReply, { readonly status: "OK" }> | undefined {
  const data = reply["status"] === "OK" ? keyedReply(reply["data"]) : undefined;
  return data === undefined ? undefined : { status: "OK", data: data as Readonly<Record<Key, Serialized>> };
}

/** Returns the serialized values by key, without checking their content. */
function valuesOf(message: RawMessage): Readonly<Record<string, Serialized>> {
  const data = checkKeyed(message, "data");
  checkScatteredKeys(data);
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
