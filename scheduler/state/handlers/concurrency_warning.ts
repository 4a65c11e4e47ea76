/**
 * Warns a client whose `concurrency` is more than the cluster can run at once. The job is then slower than
 * its author expects, and nothing else shows why.
 */

import type { UpdateGraph } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { ClientState } from "../model/client_state.ts";
import type { SchedulerMachine } from "../model/scheduler_machine.ts";

/** Warns at most once per client, and only if it has more tasks than there are slots. */
export function warnOfConcurrency(m: SchedulerMachine, cs: ClientState, graph: UpdateGraph): void {
  const { annotations, variants } = graph; // hot: per batch
  const concurrency = (annotations.limit ?? variants?.find(({ limit }) => limit)?.limit)?.concurrency;
  if (concurrency === undefined || cs.isWarnedOfConcurrency) return;
  const slots = m.pool("deno").nthreads;
  if (slots === 0 || concurrency <= slots || cs.wantsWhat.size <= slots) return;
  cs.isWarnedOfConcurrency = true;
  const text =
    `"concurrency" is ${concurrency}, but the workers run at most ${slots} at once. For tasks that ` +
    "mostly wait, raise tasksPerThread: an option of Client.connect and LocalCluster.start, and the " +
    "worker's flag --tasks-per-thread";
  m.outbox.sendToClient(cs, { op: "event", topic: "warn", event: [m.now, text] });
}
