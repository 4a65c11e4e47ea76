/**
 * A cluster in virtual time for judging placement. The state machines of the scheduler and the workers are
 * the real ones. Threads, the network and the scheduler's CPU are modelled, and results exist only as sizes.
 */

import { Heap } from "../../internal/collections/heap.ts";
import type { Address, ClientId, Key } from "../../protocol/messages/types/field_validators.ts";
import type { SchedulerCommand } from "../../protocol/messages/streams/scheduler_to_worker.ts";
import { Config } from "../../runtime/config/config.ts";
import { standardState } from "../../scheduler/driver/create_state_machine.ts";
import { schedulerSettings } from "../../scheduler/driver/options.ts";
import type { SchedulerStimulus } from "../../scheduler/state/model/stimulus.ts";
import type { SchedulerState } from "../../scheduler/state/scheduler_state.ts";
import type { Execute, GatherDep, SchedulerMessage } from "../../worker/state/instruction.ts";
import type { Stimulus } from "../../worker/state/stimulus.ts";
import { WorkerState } from "../../worker/state/worker_state.ts";

/** Seconds that the scheduler spends on a batch of messages, and on each message in it. */
const BATCH_SECONDS = 50e-6;
const MESSAGE_SECONDS = 5e-6;
/** Seconds that a worker spends on a request for results, besides the transfer. */
const REQUEST_SECONDS = 0.0005;
/** A scenario that takes longer than this number of virtual seconds is stuck. */
const SECONDS_MAX = 1000;

/** The network between all roles. */
export interface Network {
  /** Seconds that a message takes one way. */
  readonly latency: number;
  /** Bytes per second that a worker can send, and that it can receive. */
  readonly bandwidth: number;
}

/** What a task costs. */
export interface TaskCost {
  /** Run time. */
  readonly seconds: number;
  /** Size of the result. */
  readonly nbytes: number;
}

interface Event {
  heapIndex: number;
  readonly at: number;
  readonly sequence: number;
  readonly run: () => void;
}

/** The scheduler, the workers and the clock of one run. */
export class ModelCluster {
  /** Virtual time, in seconds. */
  now = 0;
  /** Bytes that workers have fetched from each other. */
  bytesMoved = 0;
  /** The most bytes of results that any one worker has held. */
  peakBytes = 0;
  /** The costs of all submitted tasks. */
  readonly costs: Map<Key, TaskCost> = new Map();
  /** Tasks that have been reported to their client as finished. */
  readonly finished: Set<Key> = new Set();
  /** Workers by address. */
  readonly workers: Map<Address, ModelWorker> = new Map();
  /** The network. */
  readonly network: Network;
  /** The scheduler's state machine. */
  readonly scheduler: SchedulerState;
  readonly #events = new Heap<Event>((a, b) => a.at < b.at || (a.at === b.at && a.sequence < b.sequence));
  #sequence = 0;
  #schedulerFreeAt = 0;
  #deadline: number | null = null;

  /** Starts a scheduler with the default settings, which knows the bandwidth of the network. */
  constructor(network: Network) {
    this.network = network;
    const { state } = schedulerSettings({}, new Config());
    this.scheduler = standardState({ ...state, bandwidth: network.bandwidth });
  }

  /** Calls `run` at the virtual time `at`. */
  schedule(at: number, run: () => void): void {
    this.#events.push({ heapIndex: -1, at: Math.max(at, this.now), sequence: this.#sequence++, run });
  }

  /** Runs events until `isDone` holds. Throws an `Error` if that never happens. */
  runUntil(isDone: () => boolean): void {
    while (!isDone()) {
      const event = this.#events.pop();
      if (event === undefined || event.at > SECONDS_MAX) throw new Error("The scenario does not finish");
      this.now = event.at;
      event.run();
    }
  }

  /** Starts a worker, and returns its address. */
  addWorker(nthreads: number, resources: Readonly<Record<string, number>> = {}): Address {
    const address = `tls://10.0.0.1:${10_000 + this.workers.size}` as Address;
    this.workers.set(address, new ModelWorker(this, address, nthreads, resources));
    const worker = { address, name: address, status: "running", nthreads, memory_limit: null } as const;
    this.send({ op: "add-worker", ask: 0, worker: { ...worker, resources } });
    return address;
  }

  /** Registers a client. */
  addClient(client: ClientId): void {
    this.send({ op: "add-client", ask: 0, client });
  }

  /** Sends a stimulus with `count` messages to the scheduler, which handles one stimulus at a time. */
  send(stimulus: SchedulerStimulus, count = 1): void {
    const start = Math.max(this.now + this.network.latency, this.#schedulerFreeAt);
    this.#schedulerFreeAt = start + BATCH_SECONDS + count * MESSAGE_SECONDS;
    this.schedule(this.#schedulerFreeAt, () => this.#handle(stimulus));
  }

  #handle(stimulus: SchedulerStimulus): void {
    const { toWorker, toClient, nextDeadline } = this.scheduler.handle([stimulus], this.now);
    const arrival = this.now + this.network.latency;
    for (const [address, commands] of toWorker) {
      this.schedule(arrival, () => this.workers.get(address)?.receive(commands));
    }
    for (const [, reports] of toClient) {
      this.schedule(arrival, () => {
        for (const report of reports) if (report.op === "key-in-memory") this.finished.add(report.key);
      });
    }
    if (nextDeadline === this.#deadline) return;
    this.#deadline = nextDeadline;
    if (nextDeadline === null) return;
    this.schedule(Math.max(nextDeadline, this.now + 0.001), () => { // timers have a resolution of 1 ms
      if (this.#deadline !== nextDeadline) return;
      this.#deadline = null;
      this.#handle({ op: "tick" });
    });
  }
}

const NO_BYTES = new Uint8Array();

/** A worker's state machine, with threads that only let time pass. */
class ModelWorker {
  readonly #cluster: ModelCluster;
  readonly #state: WorkerState;
  #freeThreads: number;
  /** Tasks that the state machine gave to the threads, and that have not started. */
  readonly #queue = new Map<Key, Execute>();
  /** Times until which the network interface is busy. */
  #sendsUntil = 0;
  #receivesUntil = 0;
  #deadline = Infinity;

  constructor(
    cluster: ModelCluster,
    address: Address,
    nthreads: number,
    resources: Readonly<Record<string, number>>,
  ) {
    this.#cluster = cluster;
    this.#state = new WorkerState({ address, nthreads, resources, logLength: 1 });
    this.#freeThreads = nthreads;
    cluster.schedule(cluster.now + 0.5 * (1 + cluster.workers.size % 97 / 97), () => this.#heartbeat());
  }

  /** Handles a batch from the scheduler. Function bodies and programs are not needed. */
  receive(commands: readonly SchedulerCommand[]): void {
    this.#handle(commands.filter(({ op }) => !/-functions$|^program-/.test(op)) as Stimulus[]);
  }

  #heartbeat(): void {
    const cluster = this.#cluster;
    const { address, nbytes } = this.#state;
    const metrics = {
      bandwidth: { total: cluster.network.bandwidth, workers: {}, types: {} },
      digests_total_since_heartbeat: {},
      memory: nbytes,
      managed_bytes: nbytes,
      spilled_bytes: { memory: 0, disk: 0 },
      task_counts: {},
      time: cluster.now,
      cpu: 0,
    };
    const executing = this.#state.executing(cluster.now);
    cluster.send({ op: "heartbeat", ask: 0, worker: address, metrics, executing });
    cluster.schedule(cluster.now + cluster.scheduler.view.workers.heartbeatInterval, () => this.#heartbeat());
  }

  #handle(stimuli: readonly Stimulus[]): void {
    const cluster = this.#cluster;
    const { instructions, nextDeadline } = this.#state.handle(stimuli, cluster.now);
    cluster.peakBytes = Math.max(cluster.peakBytes, this.#state.nbytes);
    const messages: SchedulerMessage[] = [];
    const withdrawn: Stimulus[] = [];
    for (const instruction of instructions) {
      switch (instruction.op) {
        case "execute":
          this.#queue.set(instruction.key, instruction);
          break;
        case "withdraw": {
          const { key } = instruction;
          const run_id = this.#queue.get(key)?.run_id;
          if (run_id !== undefined) {
            withdrawn.push({ op: "execution-withdrawn", key, run_id, stimulus_id: "" });
          }
          this.#queue.delete(key);
          break;
        }
        case "gather-dep":
          this.#fetch(instruction);
          break;
        case "ask-age":
        case "interrupt":
        case "abandon":
        case "drop-data":
          break;
        default:
          messages.push(instruction);
      }
    }
    if (messages.length > 0) this.#report(messages);
    this.#startTasks();
    if (nextDeadline !== this.#deadline && nextDeadline < Infinity) {
      cluster.schedule(nextDeadline, () => this.#handle([{ op: "tick", stimulus_id: "" }]));
    }
    this.#deadline = nextDeadline;
    if (withdrawn.length > 0) this.#handle(withdrawn);
  }

  /** Messages for the scheduler that have not been sent yet. */
  #outbox: SchedulerMessage[] = [];

  /** Sends messages in batches, as a worker's event loop does. */
  #report(messages: readonly SchedulerMessage[]): void {
    const cluster = this.#cluster;
    if (this.#outbox.length === 0) {
      cluster.schedule(cluster.now + 2 * BATCH_SECONDS, () => {
        const messages = this.#outbox;
        this.#outbox = [];
        cluster.send({ op: "worker-messages", worker: this.#state.address, messages }, messages.length);
      });
    }
    for (const message of messages) this.#outbox.push(message);
  }

  #startTasks(): void {
    const cluster = this.#cluster;
    for (const { key, run_id } of this.#queue.values()) {
      if (this.#freeThreads === 0) return;
      this.#freeThreads--;
      this.#queue.delete(key);
      const { seconds, nbytes } = cluster.costs.get(key) as TaskCost;
      const [start, stop] = [cluster.now, cluster.now + seconds];
      cluster.schedule(stop, () => {
        this.#freeThreads++;
        this.#startTasks();
        const result = { nbytes, type: NO_BYTES, typename: "", thread: 1, stimulus_id: "" };
        this.#handle([{ op: "execute-success", key, run_id, start, stop, ...result }]);
      });
    }
  }

  /** A transfer takes its turn on the holder's outgoing link, and on this worker's incoming link. */
  #fetch({ worker, keys }: GatherDep): void {
    const cluster = this.#cluster;
    const { latency, bandwidth } = cluster.network;
    const holder = cluster.workers.get(worker) as ModelWorker;
    cluster.schedule(cluster.now + latency + REQUEST_SECONDS, () => {
      const held = keys.filter((key) => holder.#state.stateOf(key) === "memory");
      const data = new Map(held.map((key) => [key, cluster.costs.get(key)?.nbytes ?? 0]));
      const nbytes = data.values().reduce((sum, size) => sum + size, 0);
      cluster.bytesMoved += nbytes;
      holder.#sendsUntil = Math.max(holder.#sendsUntil, cluster.now) + nbytes / bandwidth;
      this.#receivesUntil = Math.max(this.#receivesUntil, cluster.now) + nbytes / bandwidth;
      cluster.schedule(
        Math.max(holder.#sendsUntil, this.#receivesUntil) + latency,
        () => this.#handle([{ op: "gather-success", worker, data, stimulus_id: "" }]),
      );
    });
  }
}
