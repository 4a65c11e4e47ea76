/**
 * Sanitizes the metrics and descriptions that workers send. The scheduler keeps them and shows them to any
 * client, so they are made flat and small, whatever a worker sends.
 */

import { checkRecord, isNumber, isRecord, type RawMessage, refuse } from "../types/field_validators.ts";
import type { WorkerMetrics } from "./cluster_info.ts";

/**
 * Maximum total characters of the names and values that are kept from one map. A numeric value counts as
 * eight characters.
 */
const ROOM = 4096;
const NUMBER_ROOM = 8;

/** Metrics that are numbers, and those that are maps of numbers. */
const NUMBERS = ["memory", "managed_bytes", "time", "cpu", "failed_runs"] as const;
const MAPS = [
  "digests_total_since_heartbeat",
  "task_counts",
  "held_threads",
  "transfer",
  "host_net_io",
  "host_disk_io",
  "host_cpu",
] as const;
const KNOWN: ReadonlySet<string> = new Set([...NUMBERS, ...MAPS, "spilled_bytes"]);

/**
 * Returns the metrics in a message: the known ones that have the right type, plus other numbers, strings and
 * booleans up to the size limit. Throws {@linkcode MessageError} if the field is malformed.
 */
export function metricsOf(message: RawMessage): WorkerMetrics {
  const metrics = checkRecord(message, "metrics");
  const { bandwidth, spilled_bytes: spilled } = metrics;
  if (!isRecord(bandwidth)) return refuse(message, "metrics", `a map with a map "bandwidth"`);
  const known: Record<string, unknown> = {
    bandwidth: { ...numbersOf({ total: bandwidth["total"] }), workers: {}, types: {} },
  };
  if (isRecord(spilled)) {
    known["spilled_bytes"] = numbersOf({ memory: spilled["memory"], disk: spilled["disk"] });
  }
  for (const name of NUMBERS) if (isFinite(name, metrics[name])) known[name] = metrics[name];
  for (const name of MAPS) if (isRecord(metrics[name])) known[name] = numbersOf(metrics[name]);
  const others = flat(metrics, (name, value) => !KNOWN.has(name) && typeof value !== "object");
  return { ...others, ...known } as unknown as WorkerMetrics;
}

function isFinite(_name: string, value: unknown): boolean {
  return isNumber(value) && Number.isFinite(value);
}

/** Returns the finite numbers in a map, up to the size limit; an empty record for a non-map. */
export function numbersOf(value: unknown): Readonly<Record<string, number>> {
  return flat(isRecord(value) ? value : {}, isFinite) as Readonly<Record<string, number>>;
}

/** Returns the strings and nulls in a map, up to the size limit. */
export function stringsOf(value: unknown): Readonly<Record<string, string | null>> {
  const isString = (_name: string, item: unknown) => typeof item === "string" || item === null;
  return flat(isRecord(value) ? value : {}, isString) as Readonly<Record<string, string | null>>;
}

/** Returns the fields that pass `isWanted`, up to the size limit. */
function flat(record: RawMessage, isWanted: (name: string, value: unknown) => boolean): RawMessage {
  const kept: Record<string, unknown> = {};
  let room = ROOM;
  for (const name in record) {
    const value = record[name];
    if (!isWanted(name, value) || name === "__proto__") continue;
    const size = name.length + (typeof value === "string" ? value.length : NUMBER_ROOM);
    if (size > room) continue;
    room -= size;
    kept[name] = value;
  }
  return kept;
}
