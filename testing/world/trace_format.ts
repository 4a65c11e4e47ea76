/**
 * Formats messages for a simulation's event trace: briefly, and without anything that differs between two
 * runs with the same seed.
 */

import type { HashedBody } from "../../protocol/messages/types/run_spec.ts";
import { isRecord } from "../../protocol/messages/types/field_validators.ts";
import { type ComputeTask, inputsOf } from "../../protocol/messages/streams/scheduler_to_worker.ts";

/** Whether a message is a batch on a stream, rather than a request or reply. */
export function isBatch(message: unknown): message is readonly { readonly op: string }[] {
  return Array.isArray(message) && message.length > 0 && isRecord(message[0]) && "op" in message[0];
}

/** Summarizes a message: its operation, and the keys that it concerns. */
export function briefly(message: object): string {
  const { op } = message as { op: string };
  const parts = [op];
  if ("key" in message) parts.push(String(message.key));
  if ("keys" in message) parts.push([...message.keys as Iterable<string> | null ?? []].join());
  if ("run_id" in message) parts.push(`#${message.run_id}`);
  if ("who_has" in message) {
    const inputs = inputsOf({ nbytes: {}, ...message as Pick<ComputeTask, "inputs" | "who_has"> });
    parts.push(inputs.map(([key, , holders]) => `${key}@${holders.map(tail).join("+")}`).join(","));
  }
  if ("functions" in message) {
    const functions = message.functions as readonly (string | HashedBody)[];
    parts.push(functions.map((item) => (typeof item === "string" ? item : item[0]).slice(0, 4)).join(","));
  }
  if ("groups" in message) parts.push(graphOf(message.groups as Rows));
  if ("status" in message && op === "worker-status-change") parts.push(String(message.status));
  if ("worker" in message) parts.push(tail(String(message.worker)));
  return parts.join(" ");
}

type Rows = readonly {
  readonly tasks: readonly (readonly [string, unknown, readonly (readonly [string])[]])[];
}[];

function graphOf(groups: Rows): string {
  return groups.flatMap((group) => group.tasks)
    .map(([key, , references]) => `${key}(${references.map(([name]) => name).join(",")})`).join(" ");
}

/** Shortens `"tcp://10.0.0.3:1000"` to `"3:1000"`. */
function tail(address: string): string {
  return address.slice(address.lastIndexOf(".") + 1);
}
