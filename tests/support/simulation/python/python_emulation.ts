/**
 * Emulates Python's roles. They use this package's shells, and their messages are translated here in both
 * directions.
 */

import { isRecord } from "../../../../protocol/messages/types/field_validators.ts";
import { joinBytes, joinFrames } from "../../../../protocol/framing/payload_shards.ts";
import { decodePickle, PyObject } from "../../../../protocol/pickle/decode.ts";
import { Serialized } from "../../../../protocol/msgpack/serialized.ts";
import { loadVectors } from "../../protocol/vectors.ts";
import { check } from "../../../../testing/world/world.ts";

/** A message of a stream. */
export type StreamMessage = { readonly op: string } & Readonly<Record<string, unknown>>;

interface Field {
  readonly name: string;
  readonly required?: boolean;
}

/** Fields of the messages that Python's workers and clients know, by `worker:…` and `client:…`. */
const FIELDS: ReadonlyMap<string, readonly Field[]> = new Map(
  loadVectors("ops").filter(({ kind }) => kind === "stream").map((
    { role, op, fields },
  ) => [`${role}:${op}`, fields as unknown as Field[]]),
);

/** Ends streams, and is no operation. */
const ENDS: readonly string[] = ["close-stream", "stream-closed"];

/** Python calls a function with the fields of a message, so one too many or too few costs the link. */
export function checkFields(role: "worker" | "client", { op, ...message }: StreamMessage): void {
  if (ENDS.includes(op)) return;
  const fields = FIELDS.get(`${role}:${op}`);
  check(fields !== undefined, () => `A Python ${role} is told "${op}", which it does not know`);
  const names = fields.map(({ name }) => name);
  const [extra] = Object.keys(message).filter((name) => !names.includes(name));
  check(extra === undefined, () => `A Python ${role} is told "${op}" with the unknown field "${extra}"`);
  const missing = fields.find(({ name, required }) => required === true && !(name in message));
  check(missing === undefined, () => `A Python ${role} is told "${op}" without "${missing?.name}"`);
}

/** Results in an answer, as Python's roles keep them: they have read what this package writes for them. */
export function readByPython(message: unknown): unknown {
  if (!isRecord(message) || !isRecord(message["data"])) return message;
  const data = Object.entries(message["data"]).map(([key, value]) => [key, plainValue(value)]);
  return { ...message, data: Object.fromEntries(data) };
}

/**
 * A list that comes as a pickle of the call that reads it (`protocol/values/python/msgpack_in_pickle.ts`).
 */
function plainValue(value: unknown): unknown {
  if (!(value instanceof Serialized) || value.header["serializer"] !== "pickle") return value;
  const call = decodePickle(joinBytes(joinFrames(value)));
  const [frame] = call instanceof PyObject ? call.args : [];
  check(frame instanceof Uint8Array, () => "A Python role gets a pickle that is no call");
  return new Serialized({ "serializer": "msgpack", "num-sub-frames": 1 }, [frame]);
}
