/** A scheduler that finishes every task at once, to measure what a client costs by itself. */

import type { Comm } from "../../../comm/core/comm.ts";

const RESULT = Uint8Array.of(1);

/** Serves one client. Every task has the result 1. */
export async function finishAtOnce(comm: Comm): Promise<void> {
  await comm.read();
  await comm.write([{ op: "stream-start" }]);
  try {
    for (;;) {
      const batch = await comm.read() as readonly { readonly op: string; readonly groups?: unknown }[];
      for (const message of batch) {
        if (message.op === "update-graph") await comm.write(reports(message.groups));
      }
    }
  } catch {
    comm.abort(); // the client left
  }
}

function reports(groups: unknown): unknown[] {
  const found: unknown[] = [];
  for (const { tasks } of groups as readonly { readonly tasks: readonly [string][] }[]) {
    for (const [key] of tasks) found.push({ op: "key-in-memory", key, workers: [], result: RESULT });
  }
  return found;
}
