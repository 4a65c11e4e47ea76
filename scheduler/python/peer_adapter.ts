/**
 * Adapts the scheduler's replies and reports to what Python peers expect, so that handlers and streams need
 * not test for a peer's language themselves.
 */

import type { Comm } from "../../comm/core/comm.ts";
import { isPython } from "../../comm/core/handshake.ts";
import type { ClientReport } from "../../protocol/messages/streams/scheduler_to_client.ts";
import { PYTHON_TOPICS } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { SchedulerIdentity } from "../../protocol/messages/monitoring/cluster_info.ts";
import type { Runtime } from "../../protocol/messages/types/run_spec.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import { RequestError } from "../state/model/extension_requests.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";

type Peer = Pick<Comm, "peerInfo">;

/** Serializers that Python clients can read, by Dask's names (`distributed/protocol/serialize.py`). */
const PYTHON_SERIALIZERS: readonly string[] = ["dask", "pickle"];

/**
 * Reported as the dashboard's port if there is no dashboard. Without an entry, a Python client's
 * `dashboard_link` and its display in a notebook raise `KeyError`. With this text, the link says why it leads
 * nowhere, and browsers don't accept it as a URL.
 */
const NO_DASHBOARD = "(no dashboard; start the scheduler with --dashboard-address)";

/** Returns the runtime of a peer. */
export function runtimeOfPeer({ peerInfo }: Peer): Runtime {
  return isPython(peerInfo) ? "python" : "deno";
}

/** Returns the serializers that a client can read; null for all. */
export function serializersFor({ peerInfo }: Peer): readonly string[] | null {
  return isPython(peerInfo) ? PYTHON_SERIALIZERS : null;
}

/** Returns `fields` for a TypeScript peer, and undefined for a Python peer, which rejects unknown fields. */
export function extraFieldsFor<Fields extends object>(
  { peerInfo }: Peer,
  fields: Fields,
): Fields | undefined {
  return isPython(peerInfo) ? undefined : fields;
}

/**
 * Returns the holders that a peer is told of. A Python peer would dial a relayed or joined worker until its
 * connect timeout. Without a holder, it asks the scheduler for the result at once.
 */
export function holdersFor(
  { peerInfo }: Peer,
  holders: readonly Address[],
  state: SchedulerView,
): readonly Address[] {
  return isPython(peerInfo) ? holders.filter((address) => state.workers.isOpenToPython(address)) : holders;
}

/**
 * Removes relayed and joined workers from the reply to `ncores_running`, from which a Python client chooses
 * the workers that it dials to scatter.
 *
 * @throws {RequestError} `OSError` if only such workers are running.
 */
export function scatterTargetsFor(
  peer: Peer,
  threads: Readonly<Record<string, number>>,
  state: SchedulerView,
): Record<string, number> {
  const running = Object.keys(threads) as Address[];
  const targets = holdersFor(peer, running, state);
  if (targets.length > 0 || running.length === 0) {
    return Object.fromEntries(targets.map((address) => [address, threads[address] as number]));
  }
  throw new RequestError(
    "OSError",
    `Cannot scatter directly to worker ${running[0]}: Python clients can't connect to a worker that is ` +
      "relayed, or has joined by token. Pass direct=False",
  );
}

/** Whether a client subscribes to a topic automatically, without its user asking for it. */
export function isAutomaticSubscription({ peerInfo }: Peer, topic: string): boolean {
  return isPython(peerInfo) && PYTHON_TOPICS.includes(topic);
}

/** Strips the fields that Dask lacks from a report: Python clients drop messages with unknown fields. */
export function reportForPython(report: ClientReport): ClientReport {
  switch (report.op) {
    case "key-in-memory": {
      const { op, key, type } = report;
      return type instanceof Uint8Array ? { op, key, type } : { op, key };
    }
    case "task-erred": {
      const { blame: _, ...rest } = report;
      return rest;
    }
    default:
      return report;
  }
}

/** Returns the reply to `identity` in the form that a peer expects. */
export function identityFor(
  { peerInfo }: Peer,
  identity: SchedulerIdentity,
  state: SchedulerView,
): SchedulerIdentity {
  return isPython(peerInfo) ? identityForPython(identity, state) : identity;
}

/**
 * Adapts the reply to `identity` for Python peers. Worker names that were registered as numbers are converted
 * back to numbers, because `1` and `"1"` differ in Python.
 */
export function identityForPython(
  identity: SchedulerIdentity,
  state: SchedulerView,
): SchedulerIdentity {
  const workers = Object.entries(identity.workers).map(([address, worker]) => {
    const name: unknown = Number(worker.name);
    return [address, state.workers.isNumbered(address as Address) ? { ...worker, id: name, name } : worker];
  });
  return {
    ...identity,
    services: { dashboard: NO_DASHBOARD as unknown as number, ...identity.services },
    workers: Object.fromEntries(workers),
  };
}

/**
 * Throws `KeyError`, as Dask's scheduler does, if a Python client names an unknown task. TypeScript clients
 * ask about their Futures, which may have been released meanwhile, so unknown keys are skipped for them.
 */
export function checkTasks(
  { peerInfo }: Peer,
  keys: readonly Key[] | null,
  state: SchedulerView,
): void {
  const unknown = isPython(peerInfo) ? keys?.find((key) => !state.tasks.has(key)) : undefined;
  if (unknown !== undefined) throw new RequestError("KeyError", keyText(unknown));
}

/** Throws `KeyError` if a Python client names an unknown worker. */
export function checkWorkers(
  { peerInfo }: Peer,
  names: readonly string[] | null,
  state: SchedulerView,
): void {
  const unknown = isPython(peerInfo) ? names?.find((name) => !state.workers.isNamed(name)) : undefined;
  if (unknown !== undefined) throw new RequestError("KeyError", keyText(unknown));
}
