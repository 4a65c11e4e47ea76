/**
 * A task that a scheduler takes through a machine of its own when it has started. V8 compiles code when it
 * runs first, which makes a first task take ten times as long as later ones. So that is done while the
 * scheduler would only wait for its workers.
 *
 * @module
 */

import { rehearsal } from "../internal/rehearsal.ts";
import { createHash } from "node:crypto";
import { parseClientStreamMessage } from "../messages/client_scheduler.ts";
import type { Address, ClientId, FunctionHash, Key } from "../messages/common.ts";
import { overWire } from "../messages/over_wire.ts";
import { parseWorkerStreamMessage } from "../messages/worker_scheduler.ts";
import { checkFunctions } from "./functions.ts";
import { standardState } from "./standard_state.ts";
import type { ClientMessage } from "./state/stimulus.ts";

const CLIENT = "rehearsal" as ClientId;
const WORKER = "tcp://127.0.0.1:1" as Address;
const KEY = "rehearsal" as Key;
const BODY = Uint8Array.of(0);

/** Does so. */
export function practise(): void {
  const state = standardState({});
  const hash = createHash("sha256").update(BODY).digest("hex") as FunctionHash;
  const worker = {
    address: WORKER,
    status: "running",
    nthreads: 1,
    name: WORKER,
    memory_limit: null,
  } as const;
  state.handle([{ op: "add-client", ask: 0, client: CLIENT }, { op: "add-worker", ask: 1, worker }], 0);
  const clientSays = (message: object): void => {
    const messages = overWire([message]).map(parseClientStreamMessage).filter((one) => one !== undefined);
    checkFunctions(messages);
    const stimulus = {
      op: "client-messages",
      client: CLIENT,
      messages: messages as ClientMessage[],
    } as const;
    for (const [, commands] of state.handle([stimulus], 0).toWorker) overWire(commands);
  };
  clientSays({
    op: "update-graph",
    groups: [{ function: hash, tasks: [[KEY, BODY, []]] }],
    functions: [[hash, BODY]],
    annotations: {},
    fifo_timeout: 0.1,
  });
  const finished = {
    op: "task-finished",
    status: "OK",
    key: KEY,
    run_id: 1,
    nbytes: 1,
    type: BODY,
    typename: "number",
    metadata: {},
    thread: 1,
    startstops: [{ action: "compute", start: 0, stop: 0 }],
    stimulus_id: "rehearsal",
    result: BODY,
  };
  const messages = overWire([finished]).map(parseWorkerStreamMessage).filter((one) => one !== undefined);
  const { toClient } = state.handle([{ op: "worker-messages", worker: WORKER, messages }], 0);
  for (const [, reports] of toClient) overWire(reports);
  clientSays({ op: "client-releases-keys", keys: [KEY] });
}

/** Does so once in a process. */
export const rehearse: () => void = rehearsal(practise);
