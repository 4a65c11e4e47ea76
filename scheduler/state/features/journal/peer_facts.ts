/** Converts the scheduler's counters, clients and workers to facts, and back. */

import { enlistWorker } from "../../handlers/worker_membership.ts";
import { ClientState } from "../../model/records/client_state.ts";
import type { ClientFact, SchedulerFact, StoredFacts, WorkerFact } from "../../model/journal_facts.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";
import type { JournaledMachine } from "./journaled_machine.ts";

/**
 * A restart skips this many run ids and counts of freed keys. Workers and clients may know values that the
 * previous scheduler used after its last commit, and must not mistake them for new ones.
 */
const SKIPPED = 2 ** 26;

/** Returns the scheduler's own fact. */
export function schedulerFact(m: SchedulerMachine, id: string): SchedulerFact {
  const frees = m.workers.values().reduce((most, ws) => Math.max(most, ws.frees), 0);
  return { id, runs: m.runId, frees, sequence: m.sequence, generation: m.generation };
}

/** Restores the counters. Returns the count of freed keys with which restored workers start. */
export function restoreCounters(
  m: SchedulerMachine,
  { runs, frees, sequence, generation }: SchedulerFact,
): number {
  m.runId = runs + SKIPPED;
  m.sequence = sequence;
  m.generation = generation;
  return frees + SKIPPED;
}

/** Returns the fact of a client; null if its session has ended, or does not survive a restart. */
export function clientFact(cs: ClientState | undefined): ClientFact | null {
  if (cs?.session?.isJournaled !== true) return null;
  const { proof, owner, host, seconds } = cs.session;
  const names = { jobName: cs.jobName, ownerName: cs.owner?.name ?? "" };
  return { proof, owner, host, seconds, handled: cs.lastComplete, ...names };
}

/**
 * Restores the clients, as if their connections had just broken. `grace`: seconds that they have to
 * reconnect, unless their sessions last longer.
 */
export function restoreClients(m: JournaledMachine, facts: StoredFacts, grace = 0): void {
  for (const { id: [client], value } of facts.of("client")) {
    const { proof, owner, host, seconds, handled, jobName, ownerName = "" } = value;
    const cs = new ClientState(client, m.now, { proof, owner, host, seconds, isJournaled: true });
    cs.jobName = jobName ?? cs.jobName;
    cs.owner = owner === null ? null : { name: ownerName, identity: owner };
    if (owner !== null) cs.access = "submit"; // until it reconnects, and shows its certificate
    cs.plainDetails.submitterIdentity = owner ?? "";
    cs.lastHandled = cs.lastAcknowledged = handled;
    cs.lastComplete = cs.lastDurable = handled;
    m.clients.set(client, cs);
    m.features.disconnectedClients.disconnect(client, Math.max(grace, seconds));
  }
}

/** Returns the fact of a worker. */
export function workerFact({ info }: WorkerState): WorkerFact {
  return {
    serverId: info.server_id ?? "",
    owner: info.owner ?? null,
    name: info.name,
    isNumbered: info.isNumbered ?? false,
    threads: info.nthreads,
    memoryLimit: info.memory_limit,
    resources: info.resources ?? {},
    directory: info.local_directory ?? "",
    services: info.services ?? {},
    nanny: info.nanny ?? null,
    pid: info.pid ?? 0,
  };
}

/** Restores the workers as absent: they get no tasks, and their messages wait (`absent_workers.ts`). */
export function restoreWorkers(m: SchedulerMachine, facts: StoredFacts): void {
  for (const { id: [address], value } of facts.of("worker")) {
    const { name, isNumbered, resources, services, nanny, pid, owner } = value;
    const ws = enlistWorker(m, {
      ...{ address, name, isNumbered, resources, services, nanny, pid, owner },
      status: "init",
      nthreads: value.threads,
      memory_limit: value.memoryLimit,
      local_directory: value.directory,
      server_id: value.serverId,
      extra: { runtime: "deno" },
      mayRejoin: true,
    });
    ws.backlog = [];
  }
}
