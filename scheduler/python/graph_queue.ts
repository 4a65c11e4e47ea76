/**
 * Keeps the messages of Python clients in order while their graphs are materialized. A Python worker must
 * first turn a pickled graph into tasks, and the client's later messages wait until then. Other clients are
 * not blocked, unless their graphs depend on Futures of the pending graph.
 */

import { CommClosed } from "../../comm/core/errors.ts";
import type { ClientStreamMessage } from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { Address, ClientId, Key } from "../../protocol/messages/types/field_validators.ts";
import type { FailedGraph, PickledGraph, PythonGraph } from "../../protocol/messages/types/python_graph.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { messageOf } from "../../internal/errors.ts";
import { sum } from "../../internal/sum.ts";
import { StringMap, StringSet } from "../../internal/collections/string_map.ts";
import { pickleError } from "../../protocol/values/errors/remote_error.ts";
import { NoWorkerError, PythonWorkersRefused } from "../state/model/errors.ts";
import type { ClientMessage } from "../state/model/stimulus.ts";
import { PendingGraphs } from "./pending_graphs.ts";

/** Maximum number of attempts to materialize a graph before it fails. */
const TRIES = 3;

/** Seconds to wait before retrying a worker that closed the connection but is still registered. */
const RETRY_DELAY_SECONDS = 1;

/** Seconds without a reply after which a small graph is also sent to a second worker. */
const SLOW_SECONDS = 1;

/** Maximum bytes of graphs per request. The worker needs several times that much memory. */
const BATCH_BYTES = 16 * 2 ** 20;

/** Maximum size of graphs that may be sent to two workers at once. */
const SMALL_GRAPH = { calls: 1000, bytes: 2 ** 20 };

/** What a {@linkcode GraphQueue} needs from its scheduler. */
export interface GraphQueueHost {
  /** Returns the least busy Python worker that is not among `tried`. */
  chooseWorker(tried: ReadonlySet<Address>): Address | undefined;
  /** Asks a worker to materialize graphs. Throws if the worker fails. */
  materialise(
    graphs: readonly PickledGraph[],
    worker: Address,
    signal: AbortSignal,
  ): Promise<readonly (PythonGraph | FailedGraph)[]>;
  /** Passes messages on to the state machine. */
  deliver(client: ClientId, messages: readonly ClientMessage[]): void;
  /**
   * Reports how many of a client's graphs wait for a Python worker, the keys of those that are new, and the
   * keys that the client has cancelled since. Called with 0 when the wait ends.
   */
  onWait(client: ClientId, graphs: number, keys: readonly Key[], cancelled: readonly Key[]): void;
  /** Called when a worker starts materializing graphs, and when it has none left. */
  onMaking(worker: Address, isMaking: boolean): void;
  /** Returns why the scheduler admits no Python workers; undefined if it does. Default: it does. */
  refusal?(): string | undefined;
  /** Seconds that a graph waits for a worker before it fails (`no-workers-timeout`); can be `Infinity`. */
  readonly noWorkersTimeout: number;
  /** Clock for timeouts. */
  readonly clock: Clock;
}

/** Messages of a client that were not passed to the state machine yet. */
interface Mailbox {
  /** The batch whose graphs are being materialized. */
  taken: ClientStreamMessage[];
  /** Messages that arrived after that batch. */
  messages: ClientStreamMessage[];
  /** Number of graphs that wait because there is no Python worker; 0 if there is one. */
  waitingGraphs: number;
  readonly gone: AbortController;
  /** Resolves when all messages are delivered or dropped. */
  readonly end: PromiseWithResolvers<void>;
}

/** A request to a worker to materialize graphs. */
interface GraphRequest {
  readonly worker: Address;
  isRetired: boolean;
  /** Whether these graphs already failed on another worker, in which case they may crash this worker too. */
  readonly isSuspect: boolean;
  readonly end: PromiseWithResolvers<void>;
}

/** Makes one attempt to materialize a batch of graphs on a worker. Throws if the worker fails. */
type Ask = (
  worker: Address,
  isSuspect: boolean,
  signal: AbortSignal,
) => Promise<readonly (PythonGraph | FailedGraph)[]>;

/** The pending messages of all Python clients. */
export class GraphQueue {
  readonly #host: GraphQueueHost;
  readonly #mailboxes = new Map<ClientId, Mailbox>();
  readonly #requests = new Set<GraphRequest>();
  readonly #pending = new PendingGraphs();
  readonly #closed = new AbortController();
  #arrival = Promise.withResolvers<void>();

  constructor(host: GraphQueueHost) {
    this.#host = host;
  }

  /** Receives a client's messages. They are delivered at once if no pickled graph precedes them. */
  receive(client: ClientId, messages: readonly ClientStreamMessage[]): void {
    const mailbox = this.#mailboxes.get(client);
    for (const message of messages) if (isPickled(message)) this.#pending.add(client, message);
    if (mailbox !== undefined) {
      const held = mailbox.waitingGraphs > 0 ? this.#announce(client, mailbox, messages) : messages;
      for (const message of held) mailbox.messages.push(message);
    } else if (messages.some(isPickled)) {
      const end = Promise.withResolvers<void>();
      const opened = {
        taken: [],
        messages: [...messages],
        waitingGraphs: 0,
        gone: new AbortController(),
        end,
      };
      this.#mailboxes.set(client, opened);
      void this.#drain(client, opened);
    } else {
      this.#host.deliver(client, messages as readonly ClientMessage[]);
    }
  }

  /**
   * Resumes the graphs that wait for a Python worker. If the next graph would go to this worker, an empty
   * request makes it start its reader process now, which takes half a second.
   */
  workerJoined(worker: Address): void {
    this.#wake();
    if (this.#host.chooseWorker(new Set()) !== worker) return;
    // If this fails, the next graph starts the reader, or reports why it can't.
    this.#host.materialise([], worker, this.#closed.signal).catch(() => {});
  }

  /** Fails the graphs that wait for a Python worker, because the scheduler no longer admits any. */
  workersRefused(): void {
    this.#wake();
  }

  #wake(): void {
    this.#arrival.resolve();
    this.#arrival = Promise.withResolvers();
  }

  /** Marks a worker's requests as interrupted by retirement, so that they don't count as failed attempts. */
  workerRetired(worker: Address): void {
    for (const request of this.#requests) request.isRetired ||= request.worker === worker;
  }

  /**
   * If the client's pending graphs must outlive it, returns a promise that resolves when all its messages are
   * delivered or dropped. Otherwise returns undefined. They must if it has a pending `fire-and-forget`, or if
   * it has shared their Futures with others (`isShared`).
   */
  whenDeliveredIfNeeded(client: ClientId, isShared = false): Promise<void> | undefined {
    const mailbox = this.#mailboxes.get(client);
    if (mailbox === undefined) return undefined;
    const isFired = [...mailbox.taken, ...mailbox.messages].some(({ op }) => op === "fire-and-forget");
    return isFired || isShared ? mailbox.end.promise : undefined;
  }

  /**
   * Drops the client's pending releases of keys that it has scattered again: they refer to the old values.
   */
  dropReleasesOf(client: ClientId, keys: readonly Key[]): void {
    const mailbox = this.#mailboxes.get(client);
    if (mailbox === undefined) return;
    const kept = new StringSet(keys);
    const without = (message: ClientStreamMessage) =>
      message.op === "client-releases-keys"
        ? { ...message, keys: message.keys.filter((key) => !kept.has(key)) }
        : message;
    mailbox.taken = mailbox.taken.map(without);
    mailbox.messages = mailbox.messages.map(without);
  }

  /** Drops the undelivered messages of a client that left. */
  forget(client: ClientId): void {
    const mailbox = this.#mailboxes.get(client);
    if (mailbox === undefined) return;
    mailbox.gone.abort();
    mailbox.end.resolve();
    for (const graph of [...mailbox.taken, ...mailbox.messages].filter(isPickled)) {
      this.#pending.delete(graph);
    }
    this.#mailboxes.delete(client);
  }

  /** Drops the undelivered messages of all clients. */
  close(): void {
    this.#closed.abort();
    for (const client of [...this.#mailboxes.keys()]) this.forget(client);
  }

  async #drain(client: ClientId, mailbox: Mailbox): Promise<void> {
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

  /**
   * Delivers the batch up to the first graph that depends on other clients' pending graphs. Returns promises
   * for those graphs.
   */
  #deliverReady(
    client: ClientId,
    mailbox: Mailbox,
    made: ReadonlyMap<PickledGraph, PythonGraph | FailedGraph>,
  ): readonly Promise<void>[] {
    const ready: ClientMessage[] = [];
    let needed: readonly Promise<void>[] = [];
    for (const message of mailbox.taken) {
      const graph = isPickled(message) ? made.get(message) : undefined;
      if (isPickled(message) && graph?.op === "python-graph") needed = this.#pending.neededBy(message, graph);
      if (needed.length > 0) break;
      ready.push(graph ?? message as ClientMessage);
    }
    const delivered = mailbox.taken.splice(0, ready.length);
    if (ready.length > 0) this.#host.deliver(client, ready);
    for (const graph of delivered.filter(isPickled)) this.#pending.delete(graph);
    return needed;
  }

  /**
   * Returns the tasks of graphs, or failures. Never throws. `tried` holds the workers that already failed.
   */
  async #materialise(
    client: ClientId,
    graphs: readonly PickledGraph[],
    signal: AbortSignal,
    tried = new Set<Address>(),
  ): Promise<readonly (PythonGraph | FailedGraph)[]> {
    if (graphs.length === 0) return [];
    let tries = Math.min(tried.size, 1);
    let refusal: string | undefined;
    let hasCrashedTwo = false;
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
        else hasCrashedTwo = graphs.length > 1 && tries > 1;
        throw error;
      } finally {
        this.#end(request);
      }
    };
    while (tries < TRIES && !hasCrashedTwo && !signal.aborted) {
      // Never retry two batches that have failed before on the same worker at once. If that worker crashed,
      // it would be unclear which batch caused it.
      const suspects = tries === 0 ? [] : [...this.#requests].filter(({ isSuspect }) => isSuspect);
      const worker = this.#host.chooseWorker(new Set([...tried, ...suspects.map(({ worker }) => worker)]));
      if (worker === undefined) {
        const reason = this.#host.refusal?.();
        if (reason !== undefined) return failed(graphs, (key) => new PythonWorkersRefused(key, reason));
        if (suspects.some(({ worker }) => !tried.has(worker))) {
          await orAborted(Promise.race(suspects.map(({ end }) => end.promise)), signal).catch(() => {});
          continue;
        }
        if (refusal !== undefined) break;
        if (tried.size > 0) {
          await this.#waitForWorker(RETRY_DELAY_SECONDS, signal);
          tried.clear(); // allow all workers again: a restarted one may have its old address
          continue;
        }
        const timedOut = await this.#waitForFirstWorker(client, signal);
        const { noWorkersTimeout: seconds } = this.#host;
        if (timedOut) return failed(graphs, (key) => new NoWorkerError(key, seconds, null, null, "python"));
        continue;
      }
      try {
        if (tries === 0 && areSmall(graphs)) return await this.#askTwoIfSlow(worker, tried, ask, signal);
        return await ask(worker, tries > 0, signal);
      } catch {
        // Try the next worker. `ask` has already recorded why this attempt failed.
      }
    }
    if (hasCrashedTwo) return await this.#oneByOne(client, graphs, signal, tried);
    const exception = `No Python worker could materialize this graph (${tries} tried): ${
      refusal ?? "each worker died or lost its connection"
    }`;
    return graphs.map(({ keys }) => ({ op: "failed-graph", keys, exception, traceback: null }));
  }

  /**
   * Asks a worker to materialize graphs. If it is slow, for example because a task holds its GIL, a second
   * worker is asked as well. Returns the first reply. Throws if every worker that was asked has failed.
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

  /** Lets a client's graphs wait while there is no Python worker. Returns whether the wait timed out. */
  async #waitForFirstWorker(client: ClientId, signal: AbortSignal): Promise<boolean> {
    const mailbox = this.#mailboxes.get(client);
    if (mailbox === undefined) return false;
    mailbox.taken = this.#announce(client, mailbox, mailbox.taken);
    mailbox.messages = this.#announce(client, mailbox, mailbox.messages);
    const timedOut = await this.#waitForWorker(this.#host.noWorkersTimeout, signal);
    mailbox.waitingGraphs = 0;
    this.#host.onWait(client, 0, [], []);
    return timedOut;
  }

  /**
   * Tells the state machine the keys of graphs that wait for a worker. The requests that share Futures need
   * only these keys, so their flush markers are delivered, too. Returns the messages that still have to wait.
   */
  #announce(
    client: ClientId,
    mailbox: Mailbox,
    messages: readonly ClientStreamMessage[],
  ): ClientStreamMessage[] {
    mailbox.waitingGraphs += messages.filter(isPickled).length;
    const { submitted, cancelled } = latestRequests(messages);
    if (
      mailbox.waitingGraphs > 0 && messages.some(({ op }) => op === "pickled-graph" || op === "cancel-keys")
    ) {
      this.#host.onWait(client, mailbox.waitingGraphs, submitted, cancelled);
    }
    const flushes = messages.filter((message) => message.op === "publish_flush_batched_send");
    if (flushes.length > 0) this.#host.deliver(client, flushes);
    return messages.filter(({ op }) => op !== "publish_flush_batched_send");
  }

  /** Waits until a Python worker joins, or the signal is aborted. Returns whether the wait timed out. */
  async #waitForWorker(seconds: number, signal: AbortSignal): Promise<boolean> {
    const late = new AbortController();
    const stop = seconds === Infinity ? () => {} : this.#host.clock.timer(seconds * 1000, () => late.abort());
    await orAborted(this.#arrival.promise, AbortSignal.any([signal, late.signal])).catch(() => {});
    stop();
    return late.signal.aborted;
  }

  /** Retries each graph separately after a batch crashed two workers, so that one bad graph fails alone. */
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

/** Returns the failures of graphs, each with the error for its first key. */
function failed(graphs: readonly PickledGraph[], errorOf: (key: Key) => Error): FailedGraph[] {
  return graphs.map(({ keys }) => {
    const exception = pickleError(errorOf(keys[0] ?? "" as Key));
    return { op: "failed-graph", keys, exception, traceback: null };
  });
}

function isPickled(message: ClientStreamMessage): message is PickledGraph {
  return message.op === "pickled-graph";
}

/** Sorts the keys of graphs and cancellations by the last of these messages that names them. */
function latestRequests(messages: readonly ClientStreamMessage[]): { submitted: Key[]; cancelled: Key[] } {
  const isSubmitted = new StringMap<Key, boolean>();
  for (const message of messages) {
    if (!isPickled(message) && message.op !== "cancel-keys") continue;
    for (const key of message.keys) isSubmitted.set(key, isPickled(message));
  }
  const [submitted, cancelled]: [Key[], Key[]] = [[], []];
  for (const [key, isWanted] of isSubmitted) (isWanted ? submitted : cancelled).push(key);
  return { submitted, cancelled };
}

/**
 * Whether the graphs are known to be small. The size is known only for graphs from `submit` and `map`, which
 * have one task per key and are recognized by their `order` field. Any other graph may be a collection of a
 * few bytes that expands to millions of tasks.
 */
function areSmall(graphs: readonly PickledGraph[]): boolean {
  return graphs.every(({ order }) => order !== null) &&
    sum(graphs, ({ keys }) => keys.length) <= SMALL_GRAPH.calls &&
    sum(graphs, ({ expression }) => expression.nbytes) <= SMALL_GRAPH.bytes;
}

/** Returns the number of leading messages that form the next batch; at least one. */
function batchLength(messages: readonly ClientStreamMessage[]): number {
  let bytes = 0;
  const over = messages.findIndex((one) => isPickled(one) && (bytes += one.expression.nbytes) > BATCH_BYTES);
  return over < 0 ? messages.length : Math.max(over, 1);
}
