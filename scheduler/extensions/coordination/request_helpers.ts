/**
 * Helpers that several extensions share: deferred replies, the owners of ids, and copies of message values.
 */

import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import type { ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { type GiveUp, LATER, RequestError } from "../../state/model/extension_requests.ts";

/** Defers the reply to a request, with a timeout of `seconds`; null for none. */
export function wait(m: SchedulerMachine, ask: number, seconds: number | null, giveUp: GiveUp): typeof LATER {
  m.requests.add(ask, seconds === null ? Infinity : m.now + seconds, giveUp);
  return LATER;
}

/** Answers a deferred request with the result of `go`, or with the error that it throws. */
export function resumeRequest(m: SchedulerMachine, ask: number, go: () => unknown): void {
  m.requests.end(ask);
  try {
    const reply = go();
    if (reply !== LATER) m.reply(ask, reply);
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    m.refuse(ask, error);
  }
}

/**
 * Returns the client that created an id. Ids from TypeScript clients start with the client's name and `/`.
 * Ids from Python clients name no owner.
 */
export function ownerOf(id: string): ClientId | undefined {
  const end = id.lastIndexOf("/");
  return end < 0 ? undefined : id.slice(0, end) as ClientId;
}

/** Returns the client that created an id, if it has left. */
export function leftOwnerOf(m: SchedulerMachine, id: string): ClientId | undefined {
  const client = ownerOf(id);
  return client === undefined || m.clients.has(client) ? undefined : client;
}

/** Refuses a request that arrives after its client has left: nobody would release what it acquires. */
export function checkOwner(m: SchedulerMachine, id: string): void {
  const client = leftOwnerOf(m, id);
  if (client === undefined) return;
  throw new RequestError(
    "CancelledError",
    `Client ${client} has disconnected from the scheduler: create a new client`,
  );
}

/** Returns a name as Python would write it in an error. */
export function shown(name: Key): string {
  return keyText(name);
}

/**
 * Returns a decoded value with its byte arrays copied. The original arrays are views of the received message,
 * so storing them would keep the whole message in memory.
 */
export function kept(value: unknown): unknown {
  if (value instanceof Uint8Array) return value.byteLength < value.buffer.byteLength ? value.slice() : value;
  if (Array.isArray(value)) return value.map(kept);
  if (value instanceof Map) return new Map(Array.from(value, ([key, item]) => [key, kept(item)]));
  if (typeof value !== "object" || value === null || Object.getPrototypeOf(value) !== Object.prototype) {
    return value;
  }
  const copy: Record<string, unknown> = { ...value };
  for (const name in copy) if (typeof copy[name] === "object") copy[name] = kept(copy[name]);
  return copy;
}
