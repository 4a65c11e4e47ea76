/** Test fixture: a scheduler state with two clients, and helpers that send it stimuli. */

import { assert } from "../../../internal/assert.ts";
import type { ClientStreamMessage } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type {
  Address,
  ClientId,
  Key,
  WorkerStatus,
} from "../../../protocol/messages/types/field_validators.ts";
import type { WorkerMetrics } from "../../../protocol/messages/monitoring/cluster_info.ts";
import type { WorkerStreamMessage } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { StandardOptions } from "../../../scheduler/driver/create_state_machine.ts";
import { addReplica } from "../../../scheduler/state/dispatch/worker_accounting.ts";
import { SchedulerDriver } from "./scheduler_driver.ts";
import { taskErred, taskFinished } from "./scheduler_simulation.ts";

/** Address of a worker. */
export const A: Address = "tls://10.0.0.1:1001" as Address;
/** Address of another worker. */
export const B: Address = "tls://10.0.0.2:1002" as Address;
/** A client. */
export const ALICE: ClientId = "alice" as ClientId;
/** Another client. */
export const BOB: ClientId = "bob" as ClientId;
const BANDWIDTH = { total: 5e7, workers: {}, types: {} };
/** Metrics of a heartbeat. */
export const METRICS: WorkerMetrics = {
  bandwidth: BANDWIDTH,
  digests_total_since_heartbeat: {},
  memory: 0,
  managed_bytes: 0,
  spilled_bytes: { memory: 0, disk: 0 },
  task_counts: {},
  time: 0,
  cpu: 0,
};

/** A scheduler with clients Alice and Bob; every stimulus is followed by a check of the whole state. */
export class SchedulerFixture {
  /** The scheduler. */
  readonly state: SchedulerDriver;
  /** Time; every stimulus makes it go on. */
  now = 1000;
  readonly #setsWorkerTtl: boolean;

  /** Makes a scheduler that checks itself. `options` replace single settings of the shipped configuration. */
  constructor(options: StandardOptions = {}) {
    this.#setsWorkerTtl = options.workerTtl !== undefined;
    this.state = new SchedulerDriver({ validate: true, ...options });
    this.state.addClient(ALICE, this.now++);
    this.state.addClient(BOB, this.now++);
  }

  /** Registers a worker. */
  addWorker(
    address: Address,
    nthreads = 1,
    status: WorkerStatus = "running",
    name: string = address,
  ): string {
    return this.state.addWorker({ address, status, nthreads, name, memory_limit: null }, this.now++);
  }

  /** A client sends a message. Returns the messages that result. */
  client(client: ClientId, message: ClientStreamMessage): string[] {
    this.state.handleClientMessage(client, message, this.now++);
    return this.flush();
  }

  /** A worker sends a message. Returns the messages that result. */
  worker(worker: Address, message: WorkerStreamMessage): string[] {
    this.state.handleWorkerMessage(worker, message, this.now++);
    return this.flush();
  }

  /** A worker is gone; returns what is sent then. */
  removeWorker(address: Address, expected = false): string[] {
    this.state.removeWorker(address, { now: this.now++, expected });
    return this.flush();
  }

  /** Alice gave values of 8 bytes to a worker; returns what is sent then. */
  give(worker: Address, ...names: readonly string[]): string[] {
    const who_has = Object.fromEntries(names.map((name) => [name, [worker]]));
    const nbytes = Object.fromEntries(names.map((name) => [name, 8]));
    return this.client(ALICE, { op: "update-data", who_has, nbytes, client: ALICE });
  }

  /** A worker got copies of results, as if it had been told to fetch them. */
  copy(worker: Address, ...names: readonly string[]): void {
    const ws = this.state.workers.get(worker);
    for (const ts of names.map((name) => this.state.tasks.get(name as Key))) {
      assert(ws !== undefined && ts !== undefined, `There is nothing that ${worker} could copy`);
      addReplica(this.state.machine, ts, ws);
    }
  }

  /** The task's worker has its result. */
  finish(key: string, nbytes = 8, seconds = 0.001): string[] {
    const ts = this.state.tasks.get(key as Key);
    assert(ts !== undefined && ts.processingOn !== null, `${key} is not processing but ${ts?.stateName}`);
    return this.worker(ts.processingOn.address, taskFinished(key, ts.runId, nbytes, seconds));
  }

  /** The task's worker failed at it. */
  fail(key: string, text = "boom"): string[] {
    const ts = this.state.tasks.get(key as Key);
    assert(ts !== undefined && ts.processingOn !== null, `${key} is not processing but ${ts?.stateName}`);
    return this.worker(ts.processingOn.address, taskErred(key, ts.runId, text));
  }

  /**
   * Lets `seconds` pass, and ticks the scheduler only at the deadlines that it asks for, as its timer does.
   * Returns the number of ticks.
   */
  advance(seconds: number): number {
    const end = this.now + seconds;
    let ticks = 0;
    for (let due = this.state.nextDeadline; due !== null && due <= end; due = this.state.nextDeadline) {
      assert(++ticks <= 10_000, "The scheduler's timer never stops firing");
      this.state.tick(this.now = Math.max(this.now, due));
    }
    this.now = end;
    return ticks;
  }

  /** State of a task. */
  stateOf(key: string): string {
    return this.state.tasks.get(key as Key)?.stateName ?? "unknown";
  }

  /** Whether {@linkcode flush} includes `program-joined` and `program-left`. */
  showsPrograms = false;

  /** Messages as short lines, such as `"tls://10.0.0.1:1001 compute-task x"`. */
  flush(): string[] {
    this.state.validateState();
    assert(
      this.#setsWorkerTtl || this.state.silentWorkers === 0,
      "The test outlasts the workers' time-to-live and lost a worker: send heartbeats, or set workerTtl",
    );
    const { toWorker, toClient } = this.state.takeOutbox();
    const lines: string[] = [];
    for (const [to, messages] of [...toWorker, ...toClient]) {
      for (const message of messages) {
        const isHidden = !this.showsPrograms && message.op.startsWith("program-");
        if (!isHidden) lines.push(`${to} ${message.op} ${about(message)}`.trimEnd());
      }
    }
    return lines;
  }
}

function about(message: object): string {
  if ("key" in message) return String(message.key);
  if ("program" in message) return String(message.program);
  if ("event" in message) return String((message.event as readonly unknown[])[1]);
  if ("keys" in message) return `${(message.keys as string[]).join(" ")}${reason(message)}`;
  if ("functions" in message) {
    const functions = message.functions as readonly (string | readonly [hash: string])[];
    return functions.map((item) => typeof item === "string" ? item : item[0]).join(" ");
  }
  return "worker" in message ? String(message.worker) : "";
}

function reason(message: object): string {
  return "reason" in message ? `: ${String(message.reason)}` : "";
}

/** Returns the keys that `lines` of {@linkcode SchedulerFixture.flush} tell a worker to free, sorted. */
export function freed(lines: readonly string[], worker: Address): string[] {
  const orders = lines.filter((line) => line.startsWith(`${worker} free-keys `));
  return orders.flatMap((line) => line.split(" ").slice(2)).sort();
}

/** Returns those `lines` of {@linkcode SchedulerFixture.flush} that are sent to clients. */
export function toClients(lines: readonly string[]): string[] {
  return lines.filter((line) => !/^\w+:\/\//.test(line));
}

/** Keys of names. */
export function keys(...names: string[]): Key[] {
  return names as Key[];
}

/** `worker-status-change` to a status. */
export function status(value: WorkerStatus): WorkerStreamMessage {
  return { op: "worker-status-change", status: value, stimulus_id: `status-${value}` };
}
