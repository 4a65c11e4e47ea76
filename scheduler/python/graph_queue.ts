/**
 * Messages of Python clients, in order. A graph has to be turned into tasks by a Python worker first; what
 * its client says after it waits until then. Other clients go on, unless they take its Futures.
 *
 * @module
 */

import { CommClosed } from "../../comm/core/errors.ts";
import type { ClientStreamMessage } from "../../protocol/messages/streams/client_scheduler.ts";
import type { Address, ClientId, Key } from "../../protocol/messages/types/common.ts";
import type { FailedGraph, PickledGraph, PythonGraph } from "../../protocol/messages/types/python_graph.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { messageOf } from "../../internal/errors.ts";
import { sum } from "../../internal/sum.ts";
import { TextSet } from "../../internal/collections/text_map.ts";
import { pickleError } from "../../protocol/values/remote_error.ts";
import { NoWorkerError } from "../state/model/errors.ts";
import type { ClientMessage } from "../state/model/stimulus.ts";
import { ComingGraphs } from "./coming_graphs.ts";

/** Number of workers that are asked before a graph fails. */
const TRIES = 3;

/** Seconds after which a worker that closed a link, and is still there, is asked again. */
const LOST_LINK_SECONDS = 1;

/** Seconds without an answer after which a second worker is asked for a few calls. */
const SLOW_SECONDS = 1;

/** Bytes of graphs that a worker gets together. It needs several times as much memory for them. */
const BATCH_BYTES = 16 * 2 ** 20;

/** Maximum size of graphs that may be made twice. */
const FEW = { calls: 1000, bytes: 2 ** 20 };

/** What a {@linkcode GraphQueue} needs from its scheduler. */
export interface GraphQueueHost {
  /** Returns the least busy Python worker that is not among `tried`. */
  chooseWorker(tried: ReadonlySet<Address>): Address | undefined;
  /** Asks a worker for the tasks of graphs. Throws if it does not give them. */
  materialise(
    graphs: readonly PickledGraph[],
    worker: Address,
    signal: AbortSignal,
  ): Promise<readonly (PythonGraph | FailedGraph)[]>;
  /** Passes messages on to the state machine. */
  deliver(client: ClientId, messages: readonly ClientMessage[]): void;
  /** Called when graphs of a client begin to wait for a Python worker, and with 0 when they no longer do. */
  onWait(client: ClientId, graphs: number): void;
  /** Called when a worker is asked for the tasks of graphs, and when it has no more to make. */
  onMaking(worker: Address, isMaking: boolean): void;
  /** Seconds that a graph waits for a worker before it fails (`no-workers-timeout`); can be `Infinity`. */
  readonly noWorkersTimeout: number;
  /** Measures them. */
  readonly clock: Clock;
}

/** Messages of a client that were not passed to the state machine yet. */
interface Mailbox {
  /** Those that wait for the graphs among them. */
  taken: ClientStreamMessage[];
  /** Those that came since. */
  messages: ClientStreamMessage[];
  readonly gone: AbortController;
  /** Resolves when all are delivered, or dropped. */
  readonly end: PromiseWithResolvers<void>;
}

/** What a worker is asked for. */
interface GraphRequest {
  readonly worker: Address;
  isRetired: boolean;
  /** Whether the worker that had the graphs before did not make them: they may end this one, too. */
  readonly isSuspect: boolean;
  readonly end: PromiseWithResolvers<void>;
}

/** Asks a worker for the tasks of certain graphs, which counts as a try. Throws if it does not give them. */
type Ask = (
  worker: Address,
  isSuspect: boolean,
  signal: AbortSignal,
) => Promise<readonly (PythonGraph | FailedGraph)[]>;

/** The messages of all Python clients that wait. */
export class GraphQueue {
  readonly #host: GraphQueueHost;
  readonly #mailboxes = new Map<ClientId, Mailbox>();
  readonly #requests = new Set<GraphRequest>();
  readonly #coming = new ComingGraphs();
  #arrival = Promise.withResolvers<void>();

  constructor(host: GraphQueueHost) {
    this.#host = host;
  }

  /** Takes messages of a client. They are delivered at once if there is nothing to wait for. */
  receive(client: ClientId, messages: readonly ClientStreamMessage[]): void {
    const mailbox = this.#mailboxes.get(client);
    for (const message of messages) if (isPickled(message)) this.#coming.add(client, message);
    if (mailbox !== undefined) {
      for (const message of messages) mailbox.messages.push(message);
    } else if (messages.some(isPickled)) {
      const end = Promise.withResolvers<void>();
      const opened = { taken: [], messages: [...messages], gone: new AbortController(), end };
      this.#mailboxes.set(client, opened);
      void this.#empty(client, opened);
    } else {
      this.#host.deliver(client, messages as readonly ClientMessage[]);
    }
  }

  /** A Python worker joined: graphs that wait for one can go on. */
  workerJoined(): void {
    this.#arrival.resolve();
    this.#arrival = Promise.withResolvers();
  }

  /** A worker leaves because it was told to, so no graph is to blame that it was working on. */
  workerRetired(worker: Address): void {
    for (const request of this.#requests) request.isRetired ||= request.worker === worker;
  }

  /**
   * If a `fire-and-forget` of a client waits, returns when all its messages are delivered or dropped; else
   * undefined.
   */
  whenFiredAreDelivered(client: ClientId): Promise<void> | undefined {
    const mailbox = this.#mailboxes.get(client);
    if (mailbox === undefined) return undefined;
    const isFired = [...mailbox.taken, ...mailbox.messages].some(({ op }) => op === "fire-and-forget");
    return isFired ? mailbox.end.promise : undefined;
  }

  /** A client has scattered these keys again. Its releases that still wait meant the values before. */
  dropReleasesOf(client: ClientId, keys: readonly Key[]): void {
    const mailbox = this.#mailboxes.get(client);
    if (mailbox === undefined) return;
    const kept = new TextSet(keys);
    const without = (message: ClientStreamMessage) =>
      message.op === "client-releases-keys"
        ? { ...message, keys: message.keys.filter((key) => !kept.has(key)) }
        : message;
    mailbox.taken = mailbox.taken.map(without);
    mailbox.messages = mailbox.messages.map(without);
  }

  /** A client left: what it said and was not delivered is dropped. */
  forget(client: ClientId): void {
    const mailbox = this.#mailboxes.get(client);
    if (mailbox === undefined) return;
    mailbox.gone.abort();
    mailbox.end.resolve();
    for (const graph of [...mailbox.taken, ...mailbox.messages].filter(isPickled)) this.#coming.delete(graph);
    this.#mailboxes.delete(client);
  }

  /** Drops everything. */
  close(): void {
    for (const client of [...this.#mailboxes.keys()]) this.forget(client);
  }

  async #empty(client: ClientId, mailbox: Mailbox): Promise<void> {
    const { gone: { signal } } = mailbox;
    while (mailbox.messages.length > 0) {
      mailbox.taken = mailbox.messages.splice(0, batchLength(mailbox.messages));
      const pickled = mailbox.taken.filter(isPickled);
      const graphs = await this.#materialise(client, pickled, signal);
      const made = new Map(pickled.map((graph, i) => [graph, graphs[i] as PythonGraph | FailedGraph]));
      while (mailbox.taken.length > 0 && !signal.aborted) {
        const needed = this.#deliverReady(client, mailbox, made);
        if (needed.length > 0) await Promise.all(needed);
      }
      if (signal.aborted) return;
    }
    this.#mailboxes.delete(client);
    mailbox.end.resolve();
  }

  /** Delivers what was taken, up to a graph that needs those of other clients. Returns the ends of these. */
  #deliverReady(
    client: ClientId,
    mailbox: Mailbox,
    made: ReadonlyMap<PickledGraph, PythonGraph | FailedGraph>,
  ): readonly Promise<void>[] {
    const ready: ClientMessage[] = [];
    let needed: readonly Promise<void>[] = [];
    for (const message of mailbox.taken) {
      const graph = isPickled(message) ? made.get(message) : undefined;
      if (isPickled(message) && graph?.op === "python-graph") needed = this.#coming.neededBy(message, graph);
      if (needed.length > 0) break;
      ready.push(graph ?? message as ClientMessage);
    }
    const delivered = mailbox.taken.splice(0, ready.length);
    if (ready.length > 0) this.#host.deliver(client, ready);
    for (const graph of delivered.filter(isPickled)) this.#coming.delete(graph);
    return needed;
  }

  /** Returns the tasks of graphs, or failures. Never throws. `tried`: workers that ended over them. */
  async #materialise(
    client: ClientId,
    graphs: readonly PickledGraph[],
    signal: AbortSignal,
    tried = new Set<Address>(),
  ): Promise<readonly (PythonGraph | FailedGraph)[]> {
    if (graphs.length === 0) return [];
    let tries = Math.min(tried.size, 1);
    let refusal: string | undefined;
    let hasEndedTwo = false;
    const ask: Ask = async (worker, isSuspect, signal) => {
      const request = { worker, isRetired: false, isSuspect, end: Promise.withResolvers<void>() };
      tried.add(worker);
      tries++;
      this.#begin(request);
      try {
        return await this.#host.materialise(graphs, worker, signal);
      } catch (error) {
        if (!(error instanceof CommClosed)) refusal = messageOf(error);
        else if (request.isRetired) tries--;
        else hasEndedTwo = graphs.length > 1 && tries > 1;
        throw error;
      } finally {
        this.#end(request);
      }
    };
    while (tries < TRIES && !hasEndedTwo && !signal.aborted) {
      // A suspect has a worker without others, so that it is clear which of them ends it.
      const suspects = tries === 0 ? [] : [...this.#requests].filter(({ isSuspect }) => isSuspect);
      const worker = this.#host.chooseWorker(new Set([...tried, ...suspects.map(({ worker }) => worker)]));
      if (worker === undefined) {
        if (suspects.some(({ worker }) => !tried.has(worker))) {
          await orAborted(Promise.race(suspects.map(({ end }) => end.promise)), signal).catch(() => {});
          continue;
        }
        if (refusal !== undefined) break;
        if (tried.size > 0) {
          await this.#isLate(LOST_LINK_SECONDS, signal);
          tried.clear(); // a worker that was started again may have its old address
          continue;
        }
        this.#host.onWait(client, graphs.length);
        const isLate = await this.#isLate(this.#host.noWorkersTimeout, signal);
        this.#host.onWait(client, 0);
        if (isLate) return graphs.map((graph) => this.#nobodyCame(graph));
        continue;
      }
      try {
        if (tries === 0 && areFewCalls(graphs)) return await this.#askTwoIfSlow(worker, tried, ask, signal);
        return await ask(worker, tries > 0, signal);
      } catch {
        // `ask` has noted why.
      }
    }
    if (hasEndedTwo) return await this.#oneByOne(client, graphs, signal, tried);
    const exception = `No Python worker could make the tasks of this graph (${tries} tried): ${
      refusal ?? "each ended meanwhile, or lost its link"
    }`;
    return graphs.map(({ keys }) => ({ op: "failed-graph", keys, exception, traceback: null }));
  }

  /**
   * Asks a worker, and one more if that takes long: a task may hold Python's lock there. Returns the first
   * answer. Throws if all that were asked have failed.
   */
  async #askTwoIfSlow(
    worker: Address,
    tried: ReadonlySet<Address>,
    ask: Ask,
    signal: AbortSignal,
  ): Promise<readonly (PythonGraph | FailedGraph)[]> {
    const answered = new AbortController();
    const either = AbortSignal.any([signal, answered.signal]);
    const first = ask(worker, false, either);
    const slow = Promise.withResolvers<undefined>();
    const stop = this.#host.clock.timer(SLOW_SECONDS * 1000, () => slow.resolve(undefined));
    const made = await Promise.race([first, slow.promise]).finally(stop);
    if (made !== undefined) return made;
    const other = this.#host.chooseWorker(tried);
    if (other === undefined) return await first;
    return await Promise.any([first, ask(other, false, either)]).finally(() => answered.abort());
  }

  #begin(request: GraphRequest): void {
    this.#requests.add(request);
    this.#host.onMaking(request.worker, true);
  }

  #end(request: GraphRequest): void {
    this.#requests.delete(request);
    request.end.resolve();
    const hasMore = this.#requests.values().some(({ worker }) => worker === request.worker);
    if (!hasMore) this.#host.onMaking(request.worker, false);
  }

  /** Waits until a Python worker joins, or the signal is aborted. Returns whether that took too long. */
  async #isLate(seconds: number, signal: AbortSignal): Promise<boolean> {
    const late = new AbortController();
    const stop = seconds === Infinity ? () => {} : this.#host.clock.timer(seconds * 1000, () => late.abort());
    await orAborted(this.#arrival.promise, AbortSignal.any([signal, late.signal])).catch(() => {});
    stop();
    return late.signal.aborted;
  }

  #nobodyCame({ keys }: PickledGraph): FailedGraph {
    const error = new NoWorkerError(keys[0] ?? "" as Key, this.#host.noWorkersTimeout, null, null, "python");
    return { op: "failed-graph", keys, exception: pickleError(error), traceback: null };
  }

  /** Two workers ended: one of the graphs may be the reason, and must not take the others with it. */
  async #oneByOne(
    client: ClientId,
    graphs: readonly PickledGraph[],
    signal: AbortSignal,
    tried: ReadonlySet<Address>,
  ): Promise<readonly (PythonGraph | FailedGraph)[]> {
    const made: (readonly (PythonGraph | FailedGraph)[])[] = [];
    for (const graph of graphs) made.push(await this.#materialise(client, [graph], signal, new Set(tried)));
    return made.flat();
  }
}

function isPickled(message: ClientStreamMessage): message is PickledGraph {
  return message.op === "pickled-graph";
}

/**
 * Whether graphs are surely small. Only those of `submit` and `map` come with an order, and have a task for
 * each key. A few bytes of a collection can be millions of tasks.
 */
function areFewCalls(graphs: readonly PickledGraph[]): boolean {
  return graphs.every(({ order }) => order !== null) &&
    sum(graphs, ({ keys }) => keys.length) <= FEW.calls &&
    sum(graphs, ({ expression }) => expression.nbytes) <= FEW.bytes;
}

/** Returns how many of the first messages are taken together: at least one. */
function batchLength(messages: readonly ClientStreamMessage[]): number {
  let bytes = 0;
  const over = messages.findIndex((one) => isPickled(one) && (bytes += one.expression.nbytes) > BATCH_BYTES);
  return over < 0 ? messages.length : Math.max(over, 1);
}
