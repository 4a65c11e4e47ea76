/**
 * Amplification messages, which try to make a role do or keep far more than their size: repeated references
 * to one frame, oversized fields, and values that declare more data than they contain.
 */

import { isRecord } from "../../../protocol/messages/types/field_validators.ts";
import { encodeFrames } from "../../../protocol/framing/frames.ts";
import { encodeMessage } from "../../../protocol/framing/message.ts";
import { encodeMsgpack } from "../../../protocol/msgpack/msgpack.ts";
import { Serialized } from "../../../protocol/msgpack/serialized.ts";
import { cloneBody, rootArray, slot } from "../protocol/clone_body.ts";
import type { Random } from "../../../internal/random.ts";
import { type Corpus, flat } from "./corpus.ts";

/** How often something is repeated. */
const TIMES = 400;

/** Operations of which something is kept as long as the peer stays. */
export const KEPT_OPERATIONS = ["register-client", "register-worker", "heartbeat_worker"] as const;

/** A message that is larger than it looks; often one of which something is kept. */
export function swollen({ own }: Corpus, random: Random): Uint8Array {
  const kept = own.filter(({ message }) =>
    KEPT_OPERATIONS.some((op) => isRecord(message) && message["op"] === op)
  );
  const { message, frames } = random.pick(random.chance(0.3) ? kept : own);
  const road = random.next();
  if (road < 0.3 && frames.length === 1) return withReferences(message, random);
  if (road < 0.5) return wireOf({ status: "OK", data: { a: largeValue(random) } });
  return wireOf(inflated(message, random));
}

function wireOf(message: unknown): Uint8Array {
  return flat(encodeFrames(encodeMessage(message)));
}

/** Many references to a few frames, with much in them. */
function withReferences(message: unknown, random: Random): Uint8Array {
  const count = 1 + random.below(3);
  const marker = random.pick(["__Serialized__", "__Pickled__"]);
  const references = Array.from({ length: TIMES }, () => ({ [marker]: 1 + random.below(count) }));
  const batch: readonly unknown[] = Array.isArray(message) ? message : [message];
  const items = batch.map((item) => isRecord(item) ? { ...item, extra: references } : item);
  const header = { "num-sub-frames": random.below(count), "extra": large(random) };
  const frames = Array.from({ length: count }, () => encodeMsgpack(header));
  return flat(encodeFrames([encodeMsgpack(Array.isArray(message) ? items : items[0]), ...frames]));
}

/** The message with something large in place of one of its fields, or beside them. */
function inflated(value: unknown, random: Random): unknown {
  if (Array.isArray(value) && value.length > 0) {
    const at = random.below(value.length);
    return value.map((item, i) => i === at ? inflated(item, random) : item);
  }
  if (!isRecord(value)) return large(random);
  const names = Object.keys(value).filter((name) => name !== "op");
  const name = names.length === 0 || random.chance(0.2) ? "extra" : random.pick(names);
  return { ...value, [name]: isRecord(value[name]) ? inflated(value[name], random) : large(random) };
}

function large(random: Random): unknown {
  const below = (most: number) => random.below(most);
  const list = <Item>(item: () => Item): Item[] => Array.from({ length: TIMES }, item);
  switch (below(6)) {
    case 0:
      return "x".repeat(100 * TIMES);
    case 1:
      return nested(400);
    case 2:
      return list(() => ({}));
    case 3:
      return list(() => ({ [below(5000)]: 1 }));
    case 4:
      return new Set(list(() => below(2 ** 31)));
    default:
      return Object.fromEntries(list(() => [`name-${below(10 * TIMES)}`, 1]));
  }
}

function nested(depth: number): unknown {
  return depth === 0 ? 1 : { x: nested(depth - 1) };
}

/** A result whose parts are long, or the same, without having many bytes. */
function largeValue(random: Random): Serialized {
  const length = random.pick([2, 2, TIMES]); // that arrays claim; they have two elements
  const part = (): readonly [slot: unknown[], contents: unknown[]] => {
    switch (random.below(5)) {
      case 0:
        return [slot("Sparse", random.pick([1000, 100_000, 1_000_000])), [0]];
      case 1:
        return [slot("Object"), [[String(random.below(5000))], 1]];
      case 2:
        return [slot("Object"), [null, 1, String(random.below(5000)), 1]];
      case 3:
        return [slot("Buffer", 0), []];
      default:
        return [slot("Array", length), [...slot("SameObject", 0), ...slot("SameObject", 1), 0]];
    }
  };
  const parts = Array.from({ length: 2 + random.below(TIMES) }, part);
  const values = [...rootArray(parts.map(([made]) => made)), ...parts.flatMap(([, contents]) => contents)];
  const body = cloneBody(values, [Array(random.pick([1, 1, TIMES])).fill(0), []]);
  return new Serialized({ serializer: "javascript" }, [body, new Uint8Array(5000)]);
}
