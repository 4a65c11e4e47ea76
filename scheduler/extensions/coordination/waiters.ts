/**
 * What several extensions need: names in errors, deadlines, values that outlive their message.
 *
 * @module
 */

import { keyText } from "../../../protocol/msgpack/keys.ts";
import type { ClientId, Key } from "../../../protocol/messages/types/common.ts";
import type { SchedulerMachine } from "../../state/model/machine.ts";
import { type GiveUp, LATER, RequestError } from "../../state/model/requests.ts";

/** Has a request wait for at most `seconds`; null for no limit. */
export function wait(m: SchedulerMachine, ask: number, seconds: number | null, giveUp: GiveUp): typeof LATER {
  m.requests.add(ask, seconds === null ? Infinity : m.now + seconds, giveUp);
  return LATER;
}

/** Answers a request that waited with what `go` returns, or with the error that it throws. */
export function goOn(m: SchedulerMachine, ask: number, go: () => unknown): void {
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
 * Returns the client that made an id. The ids of this package's clients begin with their names and `/`. Those
 * of Python's don't say whose they are.
 */
export function ownerOf(id: string): ClientId | undefined {
  const end = id.lastIndexOf("/");
  return end < 0 ? undefined : id.slice(0, end) as ClientId;
}

/** Returns the client that made an id, if it has left. */
function leftOwnerOf(m: SchedulerMachine, id: string): ClientId | undefined {
  const client = ownerOf(id);
  return client === undefined || m.clients.has(client) ? undefined : client;
}

/** Refuses a request that its client's goodbye has overtaken: nobody would give back what it gets. */
export function checkOwner(m: SchedulerMachine, id: string): void {
  const client = leftOwnerOf(m, id);
  if (client === undefined) return;
  throw new RequestError("CancelledError", `Client ${client} has left the scheduler: connect a new one`);
}

/** Returns a name as Python would write it in an error. */
export function shown(name: Key): string {
  return keyText(name);
}

/** Copies the bytes in a value of a message, which would keep the whole message in memory. */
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
