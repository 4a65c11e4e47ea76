/**
 * Measures what input costs a role: decoded values, heap bytes, and memory retained while a peer stays
 * connected. Everything is counted rather than timed, so that a busy machine makes no difference.
 */

import {
  isRecord,
  MessageError,
  type RawMessage,
} from "../../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import { FrameReader } from "../../../protocol/framing/frames.ts";
import { decodeLimits, decodeMessage, MsgpackError } from "../../../protocol/framing/message.ts";
import { Pickled, SerializationError, Serialized } from "../../../protocol/msgpack/serialized.ts";
import { deserializeValue } from "../../../protocol/values/serialize.ts";
import { heapBytes } from "../heap.ts";
import { Random } from "../../../internal/random.ts";
import type { Corpus } from "./corpus.ts";
import { FuzzFinding } from "./fuzz.ts";
import { KEPT_OPERATIONS, swollen } from "./amplification.ts";

/** Inputs of the fuzzer for each one whose cost is measured, which takes longer. */
export const INPUTS_PER_COST = 100;
/** Values that a message may have here. */
const VALUES_MAX = 4000;
/** Values that may be kept of what a peer says about itself, how deep they may be, and how long a text. */
const KEPT_MAX = 4000;
const KEPT_DEPTH_MAX = 5;
const KEPT_TEXT_MAX = 10_000;
/**
 * Bytes of the heap that an input may take: some for code that runs the first time, and more for each byte.
 */
const HEAP_BASE = 2 * 2 ** 20;
const HEAP_PER_BYTE = 300;

/** The code that is measured. Tests plant bugs in it. */
export interface Measured {
  /** Decodes a message of at most {@linkcode VALUES_MAX} values. */
  decode(frames: readonly Uint8Array[]): unknown;
  /** Parses a registration or a heartbeat. What it returns is kept. */
  parse(message: RawMessage): unknown;
  /** Decodes a result. */
  deserialize(payload: Serialized): unknown;
}

const LIMITS = decodeLimits({ values: VALUES_MAX });

/** The code of this package. */
export const SOUND: Measured = {
  decode: (frames) => decodeMessage(frames, LIMITS),
  parse: (message) => {
    const op = KEPT_OPERATIONS.find((name) => name === message["op"]);
    return op === undefined ? null : SCHEDULER_OPERATIONS[op].request(message);
  },
  deserialize: deserializeValue,
};

/** Feeds messages that are larger than they look. Throws {@linkcode FuzzFinding} if one costs too much. */
export function fuzzCosts(corpus: Corpus, seed: number, inputs: number, code: Measured = SOUND): void {
  for (let index = 0; index < inputs; index++) {
    const random = new Random((seed * 0x9e3779b1 + index) >>> 0);
    const reason = excessOf(swollen(corpus, random), code);
    if (reason === undefined) continue;
    const again = `deno task fuzz --seed ${seed} --inputs ${(index + 1) * INPUTS_PER_COST} --live 0`;
    throw new FuzzFinding(
      `Swollen input ${index} of seed ${seed} costs too much: ${reason}; again with: ${again}`,
    );
  }
}

/** Returns what an input costs too much of, if it does. */
function excessOf(wire: Uint8Array, code: Measured): string | undefined {
  const reader = new FrameReader();
  reader.push(wire);
  const frames = reader.next() ?? [];
  const decoded = measured(() => code.decode(frames));
  const heapMax = HEAP_BASE + HEAP_PER_BYTE * wire.length;
  const { values } = weightOf(decoded.value);
  if (values > VALUES_MAX) return `${values} values where ${VALUES_MAX} are allowed`;
  if (decoded.heap > heapMax) return `${decoded.heap} bytes for a message of ${wire.length}`;
  const batch: readonly unknown[] = Array.isArray(decoded.value) ? decoded.value : [decoded.value];
  for (const item of batch.filter(isRecord)) {
    const kept = weightOf(measured(() => code.parse(item)).value);
    if (kept.values > KEPT_MAX || kept.depth > KEPT_DEPTH_MAX) {
      return `${kept.values} values, ${kept.depth} deep, are kept of "${String(item["op"])}"`;
    }
    if (kept.longest > KEPT_TEXT_MAX) {
      return `a text of ${kept.longest} characters is kept of "${String(item["op"])}"`;
    }
    for (const payload of Object.values(isRecord(item["data"]) ? item["data"] : {})) {
      if (!(payload instanceof Serialized)) continue;
      const { heap } = measured(() => code.deserialize(payload));
      if (heap > heapMax) return `${heap} bytes for a value of ${payload.nbytes}`;
    }
  }
  return undefined;
}

/** The result of an action and the bytes that it took; a refusal has no result. */
function measured(action: () => unknown): { readonly value: unknown; readonly heap: number } {
  let value: unknown;
  const heap = heapBytes(() => {
    try {
      value = action();
    } catch (error) {
      const isExpected = error instanceof MsgpackError || error instanceof SerializationError ||
        error instanceof MessageError;
      if (!isExpected) throw error;
    }
    return value ?? null;
  });
  return { value, heap };
}

/** Number of entries in a value, with long texts as several, how deep it is, and its longest text. */
function weightOf(
  value: unknown,
): { readonly values: number; readonly depth: number; readonly longest: number } {
  let values = 0;
  let depth = 0;
  let longest = 0;
  const open: (readonly [value: unknown, depth: number])[] = [[value, 0]];
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const [item, at] = next;
    depth = Math.max(depth, at);
    if (typeof item === "string") {
      values += item.length >> 12;
      longest = Math.max(longest, item.length);
    }
    const entries = entriesOf(item);
    values += entries.length;
    for (const entry of entries) open.push([entry, at + 1]);
  }
  return { values, depth, longest };
}

function entriesOf(value: unknown): readonly unknown[] {
  if (Array.isArray(value)) return value;
  if (value instanceof Serialized || value instanceof Pickled) return [value.header];
  if (value instanceof Set) return [...value];
  if (value instanceof Map) return [...value].flat();
  return isRecord(value) ? Object.entries(value).flat() : [];
}
