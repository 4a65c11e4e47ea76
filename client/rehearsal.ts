/**
 * A task that a client takes through a machine of its own while it waits for TLS, or to be registered. V8
 * compiles code when it runs first, the parser of functions above all, which makes a first `submit` take ten
 * times as long as later ones.
 *
 * @module
 */

import { rehearsal } from "../internal/rehearsal.ts";
import type { Address, ClientId } from "../messages/common.ts";
import { parseClientReport } from "../messages/scheduler_client.ts";
import { overWire } from "../messages/over_wire.ts";
import { serializeArguments } from "../protocol/values.ts";
import { functionBody } from "./functions/function_source.ts";
import { ClientState } from "./state/client_state.ts";
import type { ClientStimulus } from "./state/stimulus.ts";
import { keyOf, taskToken } from "./submit/token.ts";

const WORKER = "tcp://127.0.0.1:1" as Address;

/** Does so. */
export function practise(): void {
  const state = new ClientState({ client: "rehearsal" as ClientId, heartbeat: 1, now: 0 });
  const tell = (...stimuli: ClientStimulus[]) => state.handle(stimuli, 0);
  const fn = functionBody((x: number) => x + 1);
  const args = serializeArguments([1]);
  const key = keyOf(fn.name, taskToken(fn.hash, args, []));
  const { wanted } = tell({ op: "submit", fn, row: [key, args, []], annotations: {}, inputs: [] });
  overWire(tell({ op: "flush" }).messages);
  const report = { op: "key-in-memory", key, type: null, workers: [WORKER], result: args };
  for (const message of overWire([{ op: "heard", number: 1 }, report]).map(parseClientReport)) {
    if (message !== undefined && message.op !== "event") tell(message);
  }
  if (wanted !== undefined) overWire(tell({ op: "release", wants: [wanted] }, { op: "flush" }).messages);
}

/** Does so once in a process. */
export const rehearse: () => void = rehearsal(practise);
