/**
 * Decides which results to fetch from which peers: in few large requests, highest priority first, within the
 * transfer limits. Mirrors `_ensure_communicating` and its helpers in distributed/worker_state_machine.py.
 */

import { assert, assertTask } from "../../internal/assert.ts";
import { hostOf } from "../../protocol/messages/types/address.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import type { WorkerMachine } from "./worker_machine.ts";
import { TaskHeap } from "./task_heap.ts";
import { State, type TaskState } from "./task_state.ts";
import { transition } from "./transitions.ts";

// While fewer bytes than this are in flight, the number of requests is unlimited (Dask:
// `transfer_incoming_bytes_throttle_threshold`).
const THROTTLE_THRESHOLD = 10_000_000;

/** A peer that holds needed results, and is neither busy nor already being asked. */
interface Candidate {
  readonly worker: Address;
  readonly needed: TaskHeap;
  readonly isRemote: boolean;
  readonly tieBreaker: number;
}

/** Starts transfers for tasks in `FETCH`, until none is left or a limit is reached. */
export function ensureCommunicating(m: WorkerMachine): void {
  if (!m.running || m.dataNeeded.size === 0 || shouldThrottle(m)) return;
  const candidates = findCandidates(m);
  for (let next = takeBest(candidates); next !== undefined; next = takeBest(candidates)) {
    const nbytes = gatherFrom(m, next);
    if (nbytes < 0 || shouldThrottle(m)) break;
  }
}

function shouldThrottle(m: WorkerMachine): boolean {
  return m.transferIncomingBytes >= m.transferIncomingBytesLimit ||
    (m.inFlightWorkers.size >= m.transferIncomingCountLimit && m.transferIncomingBytes >= THROTTLE_THRESHOLD);
}

function findCandidates(m: WorkerMachine): Set<Candidate> {
  const host = hostOf(m.address);
  const candidates = new Set<Candidate>();
  for (const [worker, needed] of m.dataNeeded) {
    if (needed.size === 0) m.dataNeeded.delete(worker);
    else if (!m.inFlightWorkers.has(worker) && !m.busyWorkers.has(worker)) {
      candidates.add({ worker, needed, isRemote: hostOf(worker) !== host, tieBreaker: m.nextRandom() });
    }
  }
  return candidates;
}

/**
 * Removes and returns the next peer to ask: the one with the highest-priority task, then one on this host,
 * then the one with the most tasks. Scans all peers each time, because each request changes what is needed
 * from the others.
 */
function takeBest(candidates: Set<Candidate>): Candidate | undefined {
  let best: Candidate | undefined;
  for (const candidate of candidates) {
    if (candidate.needed.size > 0 && (best === undefined || isBetter(candidate, best))) best = candidate;
  }
  if (best !== undefined) candidates.delete(best);
  return best;
}

function isBetter(a: Candidate, b: Candidate): boolean {
  const first = a.needed.peek(), second = b.needed.peek();
  assert(first !== undefined && second !== undefined, "A candidate peer has no needed results");
  const difference = TaskHeap.compare(first, second) || Number(a.isRemote) - Number(b.isRemote) ||
    b.needed.size - a.needed.size || a.tieBreaker - b.tieBreaker;
  return difference < 0;
}

/** Starts one transfer, and returns its size in bytes; -1 if the limits allow none. */
function gatherFrom(m: WorkerMachine, { worker, needed }: Candidate): number {
  assert(worker !== m.address, () => `Worker "${worker}" would fetch from itself`);
  assert(!m.inFlightWorkers.has(worker), () => `"${worker}" already has a request in flight`);
  assert(!m.busyWorkers.has(worker), () => `Cannot fetch from busy peer "${worker}" during its back-off`);
  const tasks: TaskState[] = [];
  const keys: Key[] = [];
  let nbytes = 0;
  for (let ts = needed.peek(); ts !== undefined; ts = needed.peek()) {
    if (exceedsLimits(m, ts, nbytes, tasks.length)) break;
    for (const holder of ts.whoHas.list) m.dataNeeded.get(holder)?.remove(ts);
    tasks.push(ts);
    keys.push(ts.key);
    nbytes += ts.expectedNbytes(m.defaultDataSize);
  }
  if (tasks.length === 0) return -1;
  for (const ts of tasks) {
    assertTask(ts.whoHas.has(worker), ts, "is to be fetched from a peer that does not hold it");
    ts.comingFrom = worker;
    transition(m, ts, State.FLIGHT, null);
  }
  m.instructions.push({ op: "gather-dep", worker, keys, totalNbytes: nbytes });
  m.inFlightWorkers.set(worker, { tasks, nbytes, stale: undefined });
  m.transferIncomingCountTotal++;
  m.transferIncomingBytes += nbytes;
  assert(
    m.transferIncomingBytes >= nbytes,
    "The total of bytes in flight is less than the size of one request",
  );
  return nbytes;
}

function exceedsLimits(m: WorkerMachine, ts: TaskState, messageNbytes: number, count: number): boolean {
  // The first key is exempt from size limits, to guarantee progress.
  if (m.inFlightWorkers.size === 0 && count === 0) return false;
  let allowance = m.transferIncomingBytesLimit - m.transferIncomingBytes;
  if (count > 0) allowance = Math.min(allowance, m.transferMessageBytesLimit) - messageNbytes;
  return ts.expectedNbytes(m.defaultDataSize) > allowance;
}
