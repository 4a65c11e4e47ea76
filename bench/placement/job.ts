/**
 * The client side of a placement scenario: builds graphs, submits them to a {@linkcode ModelCluster}, and
 * measures the outcome.
 */

import { Random } from "../../internal/random.ts";
import {
  clientStreamParts,
  type GraphAnnotations,
  parseClientStreamMessage,
  type TaskRow,
} from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { ClientId, Key, RawMessage } from "../../protocol/messages/types/field_validators.ts";
import type { ClientMessage } from "../../scheduler/state/model/stimulus.ts";
import { ModelCluster, type Network } from "./cluster.ts";

/** A local network with Dask's default bandwidth. */
const LOCAL_NETWORK: Network = { latency: 0.0002, bandwidth: 100e6 };
/** Each task's duration differs from its nominal one by up to this fraction, depending on the seed. */
const JITTER = 0.2;
const BYTES = new Uint8Array(1);

/** A cluster and a program to run on it. */
export interface Scenario {
  /** Number of workers at the start. */
  readonly workers: number;
  /** Threads of each worker. */
  readonly threads: number;
  /** Default: 0.2 ms and 100 MB/s. */
  readonly network?: Network;
  /** Submits tasks and waits for them. The measurement ends when it returns. */
  run(job: Job): void;
}

/** The figures by which a placement is judged. */
export interface Outcome {
  /** Virtual seconds until the scenario ended. */
  readonly makespan: number;
  /** Bytes that workers fetched from each other. */
  readonly bytesMoved: number;
  /** The most bytes of results that any one worker held. */
  readonly peakBytes: number;
}

/** Runs a scenario with the seeds 1 to `seeds`, and returns the mean figures. */
export function measure(scenario: Scenario, seeds: number): Outcome {
  const mean = { makespan: 0, bytesMoved: 0, peakBytes: 0 };
  for (let seed = 1; seed <= seeds; seed++) {
    const cluster = new ModelCluster(scenario.network ?? LOCAL_NETWORK);
    for (let i = 0; i < scenario.workers; i++) cluster.addWorker(scenario.threads);
    const job = new Job(cluster, "client", seed);
    job.sleep(0.1);
    job.startClock();
    scenario.run(job);
    mean.makespan += (cluster.now - job.startedAt) / seeds;
    mean.bytesMoved += cluster.bytesMoved / seeds;
    mean.peakBytes += cluster.peakBytes / seeds;
  }
  return mean;
}

/** One client's program. Its methods block in virtual time. */
export class Job {
  /** The cluster. */
  readonly cluster: ModelCluster;
  /** Virtual time from which the makespan is measured. */
  startedAt = 0;
  readonly #client: ClientId;
  readonly #random: Random;
  /** Tasks that are not submitted yet, in runs of one function. */
  #groups: { readonly function: string; readonly tasks: TaskRow[] }[] = [];

  /** Connects a client. */
  constructor(cluster: ModelCluster, client: string, seed: number) {
    this.cluster = cluster;
    this.#client = client as ClientId;
    this.#random = new Random(seed);
    cluster.addClient(this.#client);
  }

  /** Adds a task of the function `name` to the next graph, and returns its key. */
  task(name: string, seconds: number, nbytes: number, inputs: readonly Key[] = []): Key {
    const { costs } = this.cluster;
    const key = `${name}-${costs.size}` as Key;
    costs.set(key, { seconds: seconds * (1 + JITTER * (2 * this.#random.next() - 1)), nbytes });
    if (this.#groups.at(-1)?.function !== name) this.#groups.push({ function: name, tasks: [] });
    this.#groups.at(-1)?.tasks.push([key, BYTES, inputs.map((input, i) => [input, i])]);
    return key;
  }

  /** Submits the added tasks as one graph, and releases all of them except `kept`, which it returns. */
  submit(kept: readonly Key[], annotations: GraphAnnotations = {}): readonly Key[] {
    const groups = this.#groups;
    this.#groups = [];
    const functions = Array.from(new Set(groups.map((group) => group.function)), (name) => [name, BYTES]);
    this.#send({ op: "update-graph", groups, functions, annotations, fifo_timeout: 0.1 });
    const isKept = new Set(kept);
    this.release(groups.flatMap(({ tasks }) => tasks.map(([key]) => key)).filter((key) => !isKept.has(key)));
    return kept;
  }

  /** Submits like {@linkcode Job.submit}, and waits for the tasks `kept`. */
  compute(kept: readonly Key[], annotations: GraphAnnotations = {}): readonly Key[] {
    this.wait(this.submit(kept, annotations));
    return kept;
  }

  /** Waits until submitted tasks have finished. */
  wait(keys: readonly Key[]): void {
    for (const key of keys) this.cluster.runUntil(() => this.cluster.finished.has(key));
  }

  /** Releases results. */
  release(keys: readonly Key[]): void {
    if (keys.length > 0) this.#send({ op: "client-releases-keys", keys });
  }

  /** Lets virtual time pass. */
  sleep(seconds: number): void {
    let isOver = false;
    this.cluster.schedule(this.cluster.now + seconds, () => isOver = true);
    this.cluster.runUntil(() => isOver);
  }

  /** Measures the makespan from now on, because what came before was preparation. */
  startClock(): void {
    this.startedAt = this.cluster.now;
  }

  /** Sends a message as the scheduler's shell passes it on: split into parts, and parsed. */
  #send(message: object): void {
    const raw = message as RawMessage;
    for (const part of clientStreamParts(raw) ?? [raw]) {
      if (part === undefined) continue;
      const messages = [parseClientStreamMessage(part) as ClientMessage];
      this.cluster.send({ op: "client-messages", client: this.#client, messages });
    }
  }
}
