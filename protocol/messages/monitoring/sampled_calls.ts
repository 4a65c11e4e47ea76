/** The result of sampling running tasks, and its conversion to V8's `.cpuprofile` format. */

import { sum } from "../../../internal/sum.ts";
import {
  isInteger,
  isNumber,
  isRecord,
  isString,
  type Key,
  optional,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";
import { keyFromWire } from "../types/keys.ts";

/** Maximum number of seconds that one request samples. */
export const SAMPLING_SECONDS_MAX = 300;
/** Seconds before those, in which a thread may start its profiler without getting less time. */
export const SAMPLING_START_SECONDS = 5;
/** Maximum number of seconds after those, in which a thread must deliver its samples. */
export const SAMPLING_GRACE_SECONDS = 10;
/** Microseconds between two samples. */
export const SAMPLE_MICROSECONDS = 1000;
/** A column beyond the end of any line. A position with it stands for the whole line. */
export const WHOLE_LINE = 9999;
/** Maximum number of samples in a file. Beyond that, each one stands for more time. */
const SAMPLES_MAX = 200_000;

/** A node of a call tree. The tree is a list, in which callers come before their callees. */
export interface SampledCall {
  /** Index of the caller; -1 if there is none. */
  readonly parent: number;
  /** Name of the function. */
  readonly name: string;
  /** URL of its file; `task:NAME/HASH` if it was sent as source, and its file is not known. */
  readonly url: string;
  /** Line and column of the function, from 1; 0 for native code. */
  readonly line: number;
  readonly column: number;
  /** Microseconds in the function itself, without its callees. */
  readonly self: number;
  /** Those microseconds by line, as far as V8 knows the lines. */
  readonly lines: readonly (readonly [line: number, microseconds: number])[];
}

/** What was sampled in some threads. */
export interface SampledTasks {
  /** The merged call tree. */
  readonly calls: readonly SampledCall[];
  /** What is missing from it and why, as sentences. */
  readonly notes: readonly string[];
}

/** Parses the fields that say what to sample: for how long, and the key of a task or null for all. */
export function samplingRequest(message: RawMessage): { readonly seconds: number; readonly key: Key | null } {
  const { seconds } = message;
  if (!isNumber(seconds) || !(seconds > 0 && seconds <= SAMPLING_SECONDS_MAX)) {
    return refuse(message, "seconds", `a number above 0, and at most ${SAMPLING_SECONDS_MAX}`);
  }
  const given = optional(message, "key", isString);
  return { seconds, key: given === undefined ? null : keyFromWire(given) ?? refuse(message, "key", "a key") };
}

const isAmount = (value: unknown): boolean =>
  isNumber(value) && value >= 0 && value <= Number.MAX_SAFE_INTEGER;

function isCall(call: unknown, index: number): boolean {
  if (!isRecord(call)) return false;
  const { parent, name, url, line, column, self, lines } = call;
  return isInteger(parent) && parent >= -1 && parent < index && isString(name) && isString(url) &&
    [line, column, self].every(isAmount) && Array.isArray(lines) &&
    lines.every((pair) => Array.isArray(pair) && pair.length === 2 && pair.every(isAmount));
}

/** Whether a value is a valid {@linkcode SampledTasks}. */
export function isSampledTasks(value: unknown): value is SampledTasks {
  return isRecord(value) && Array.isArray(value["calls"]) && value["calls"].every(isCall) &&
    Array.isArray(value["notes"]) && value["notes"].every(isString);
}

/** Merges call trees, and joins the notes. Calls are the same if they have the same position and callers. */
export function mergeSampled(all: readonly SampledTasks[]): SampledTasks {
  const merged = new Map<
    string,
    { index: number; call: SampledCall; self: number; lines: Map<number, number> }
  >();
  for (const { calls } of all) {
    const indexes: number[] = [];
    for (const call of calls) {
      const parent = indexes[call.parent] ?? -1;
      const id = JSON.stringify([parent, call.name, call.url, call.line, call.column]);
      const same = merged.get(id) ??
        { index: merged.size, call: { ...call, parent }, self: 0, lines: new Map() };
      merged.set(id, same);
      indexes.push(same.index);
      same.self += call.self;
      for (const [line, time] of call.lines) same.lines.set(line, (same.lines.get(line) ?? 0) + time);
    }
  }
  return {
    calls: Array.from(merged.values(), ({ call, self, lines }) => ({ ...call, self, lines: [...lines] })),
    notes: [...new Set(all.flatMap(({ notes }) => notes))],
  };
}

/** A node of V8's CPU profile (`Profiler.ProfileNode` of the Chrome DevTools Protocol). */
export interface CpuProfileNode {
  readonly id: number;
  readonly callFrame: {
    readonly functionName: string;
    readonly scriptId?: string;
    readonly url: string;
    /** From 0; -1 for native code. */
    readonly lineNumber: number;
    readonly columnNumber?: number;
  };
  readonly hitCount?: number;
  readonly children?: readonly number[];
  /** Lines are from 1. */
  readonly positionTicks?: readonly { readonly line: number; readonly ticks: number }[];
}

/** V8's CPU profile, whose JSON is a `.cpuprofile` file. Times are in microseconds. */
export interface CpuProfile {
  /** The root comes first. */
  readonly nodes: readonly CpuProfileNode[];
  readonly startTime: number;
  readonly endTime: number;
  /** The id of the running node at each sample, and the time since the previous sample. */
  readonly samples: readonly number[];
  readonly timeDeltas: readonly number[];
}

/** Returns the CPU profile of a call tree. Its samples are in the order of the tree, like a flame graph. */
export function cpuProfileOf(calls: readonly SampledCall[]): CpuProfile {
  const interval = Math.max(SAMPLE_MICROSECONDS, Math.ceil(sum(calls, ({ self }) => self) / SAMPLES_MAX));
  const ticksOf = (microseconds: number) => Math.round(microseconds / interval);
  const root = { parent: -2, name: "(root)", url: "", line: 0, column: 0, self: 0, lines: [] };
  const scripts = new Map([["", "0"]]);
  // The id of a call is its index plus 2.
  const callees = Map.groupBy(calls.map((_, index) => index + 2), (id) => (calls[id - 2]?.parent ?? -1) + 2);
  const nodes: CpuProfileNode[] = [];
  const samples: number[] = [];
  for (let open = [1], id = open.pop(); id !== undefined; id = open.pop()) {
    const { name, url, line, column, self, lines } = calls[id - 2] ?? root;
    const scriptId = scripts.get(url) ?? String(scripts.size);
    scripts.set(url, scriptId);
    const children = callees.get(id) ?? [];
    nodes.push({
      id,
      callFrame: { functionName: name, scriptId, url, lineNumber: line - 1, columnNumber: column - 1 },
      hitCount: ticksOf(self),
      children,
      positionTicks: lines.map(([line, time]) => ({ line, ticks: ticksOf(time) })),
    });
    for (let i = ticksOf(self); i > 0; i--) samples.push(id);
    open = open.concat(children.toReversed());
  }
  const timeDeltas = samples.map((_, i) => i === 0 ? 0 : interval);
  return { nodes, startTime: 0, endTime: samples.length * interval, samples, timeDeltas };
}
