/**
 * Handlers of requests from peers, clients and the scheduler.
 *
 * @module
 */

import { recentLines } from "../runtime/config/logging.ts";
import { assert } from "../internal/assert.ts";
import { systemClock } from "../internal/async/clock.ts";
import { sum } from "../internal/sum.ts";
import { sameHost } from "../comm/core/host.ts";
import type { Comm } from "../comm/core/comm.ts";
import { isPython } from "../comm/core/handshake.ts";
import { ownVersions } from "../internal/versions.ts";
import { type Address, type Key, MessageError } from "../protocol/messages/types/common.ts";
import type { ActorExecute, ActorReplies } from "../protocol/messages/requests/actors.ts";
import type { LinkFacts, SecurityFacts, WorkerSelf } from "../protocol/messages/types/facts.ts";
import { CONFIRMATION } from "../protocol/messages/types/operations.ts";
import type { GetData, GetDataReply, UpdateWorkerDataReply } from "../protocol/messages/requests/results.ts";
import type { Run, RunReply, WORKER_OPERATIONS } from "../protocol/messages/requests/worker_operations.ts";
import { tooLarge } from "../protocol/framing/message_limits.ts";
import { errorReply } from "../protocol/values/remote_error.ts";
import type { Serialized } from "../protocol/msgpack/serialized.ts";
import { toInline } from "../protocol/values/payload_kinds.ts";
import { payloadForPython } from "../protocol/values/python_payloads.ts";
import { DONT_REPLY, type Handlers, ReadAhead } from "../comm/rpc/handlers.ts";
import type { Diagnostics } from "./monitoring/diagnostics.ts";
import { TRANSFER_SHARE } from "./memory/memory_pressure.ts";
import type { Held, Store } from "./memory/store.ts";
import { daskRequests, type DaskWorker } from "./python/dask_requests.ts";
import { LARGE_BYTES, Transfers } from "./driver/transfers.ts";
import type { WorkerPlugins } from "./worker_plugins.ts";

/** Answer to `ping`. */
const PONG = new TextEncoder().encode("pong");

/**
 * Bytes that are read from disk for one request. They stay in memory until they are sent, so that a client
 * which gathers all results would fill it. As `distributed.worker.transfer.message-bytes-limit`.
 */
const READ_AT_ONCE = 50_000_000;

/** Maximum bytes of results in the body of a reply. They are copied in one go, and a key can be repeated. */
const REPLY_INLINE_BYTES = 2 ** 20;

/** What the handlers need from their worker. */
export interface ServedWorker {
  /** Contact address. */
  readonly address: Address;
  /** Unique in the cluster. */
  readonly name: string;
  /** Number of threads. */
  readonly nthreads: number;
  /** Bytes of memory that it may use, or null for no limit. */
  readonly memoryLimit: number | null;
  /** Address of its scheduler. */
  readonly schedulerAddress: Address;
  /** Open links. */
  links(): LinkFacts[];
  /**
   * Seconds since their cancellation by key, for cancelled tasks that still hold a thread; `undefined` if
   * there are none.
   */
  heldThreads(): Record<string, number> | undefined;
  /** Its certificate, its peers' certificates and its refusals; `undefined` without TLS. */
  security(): SecurityFacts | undefined;
  /** Calls a function outside of all tasks. */
  run(request: Run, signal: AbortSignal): Promise<RunReply>;
  /** Calls a method of an actor. */
  callActor(request: ActorExecute, signal: AbortSignal): AsyncIterable<ActorReplies>;
  /** What it tells people. */
  readonly diagnostics: Diagnostics;
  /** Its plugins. */
  readonly plugins: Pick<WorkerPlugins, "add" | "remove">;
  /** What Dask's own scheduler asks for. */
  readonly dask: DaskWorker;
  /** Closes the worker after the answer was sent. */
  closeSoon(): void;
}

/**
 * Returns the handlers by operation. `worker` returns undefined while the worker starts. `takeData` keeps
 * values and returns the answer. At most `transfersMax` peers get data at the same time
 * (`distributed.worker.connections.incoming`), or its square if all get little, and twice as many on the same
 * host. `transfers` counts them; one that takes too long no longer counts, so silent peers can't block the
 * others.
 */
export function workerOperations(
  store: Store,
  worker: () => ServedWorker | undefined,
  takeData: (data: ReadonlyMap<Key, Serialized>, giver?: Comm) => Omit<UpdateWorkerDataReply, "status">,
  transfersMax: number,
  transfers: Transfers = new Transfers(systemClock),
): Handlers<typeof WORKER_OPERATIONS> {
  const started = (): ServedWorker => {
    const found = worker();
    if (found === undefined) throw new MessageError("This worker is still starting");
    return found;
  };
  const data = new DataServer(store, transfersMax, transfers, () => worker()?.memoryLimit);
  return {
    close: () => "OK",
    identity: () => identityOf(started()),
    echo: ({ data }) => data,
    links: () => started().links(),
    ping: () => PONG,
    keys: () => [...store.keys()],
    get_logs: ({ n }) => recentLines("distributed.worker", n),
    "plugin-add": ({ name, plugin }) => started().plugins.add(name, plugin),
    "plugin-remove": ({ name }) => started().plugins.remove(name),
    get_data: (request, comm) => data.serve(request, comm),
    update_data: (request, comm) => {
      started(); // throws while the worker starts: nothing could keep the values
      const values = new Map(Object.entries(request.data)) as Map<Key, Serialized>;
      // Python's late announcement of a value that was freed meanwhile could not be told from a valid one.
      const taken = takeData(values, isPython(comm.peerInfo) ? undefined : comm);
      const reply = { ...taken, status: "OK" } as const;
      // A pause stops no uploads, and they can be faster than the disk.
      return store.catchUp?.(sum(Object.values(taken.nbytes), (size) => size))?.then(() => reply) ?? reply;
    },
    run: (request, _comm, signal) => started().run(request, signal),
    actor_execute: (request, _comm, signal) => started().callActor(request, signal),
    call_stack: ({ keys }) => started().diagnostics.callStacks(keys),
    profile: (request) => started().diagnostics.profile(request),
    get_monitor_info: (request) => started().diagnostics.monitorInfo(request),
    versions: () => ownVersions(),
    benchmark_disk: ({ duration }, _comm, signal) =>
      started().diagnostics.benchmark("disk", duration, signal),
    benchmark_memory: ({ duration }, _comm, signal) =>
      started().diagnostics.benchmark("memory", duration, signal),
    benchmark_network: ({ address, duration }, _comm, signal) =>
      started().diagnostics.benchmark(address, duration, signal),
    ...daskRequests(() => started().dask),
    terminate: () => {
      queueMicrotask(() => started().closeSoon());
      return "OK";
    },
  };
}

/** Returns the answer to `identity`. */
export function identityOf(worker: ServedWorker): WorkerSelf {
  const { name, schedulerAddress, nthreads } = worker;
  const security = worker.security();
  const held_threads = worker.heldThreads();
  return {
    type: "Worker",
    id: name,
    scheduler: schedulerAddress,
    nthreads,
    memory_limit: worker.memoryLimit,
    ...held_threads !== undefined && { held_threads },
    ...security !== undefined && { security },
  };
}

/** Transfers with fewer bytes in all take little memory, and at most 0.15 s at 1 Gbit/s. */
const SMALL_TRANSFERS_BYTES = 16 * 2 ** 20;

/** Sends results, to a limited number of peers at a time. */
class DataServer {
  #store: Store;
  #transfersMax: number;
  #transfers: Transfers;
  /** Number of transfers that wait for the disk. Their sizes are not counted yet. */
  #reading = 0;
  #memoryLimit: () => number | null | undefined;

  constructor(
    store: Store,
    transfersMax: number,
    transfers: Transfers,
    memoryLimit: () => number | null | undefined,
  ) {
    this.#memoryLimit = memoryLimit;
    this.#store = store;
    this.#transfersMax = transfersMax;
    this.#transfers = transfers;
  }

  /**
   * Sends the reply and waits for the caller's `"OK"`. Until then the transfer counts, unless it takes too
   * long. Python's workers don't say it if they can't read a value: they use the link for the next request.
   */
  async serve(
    { keys, who, serializers }: GetData,
    comm: Comm,
  ): Promise<GetDataReply | typeof DONT_REPLY | ReadAhead> {
    if (this.#isBusyFor(comm)) return { status: "busy" };
    // Before a result is read from disk: the worker asks again several times a second.
    if (who !== null && keys.some((key) => this.#transfers.isTaken(key))) return { status: "busy" };
    const unread = keys.length > 1 ? this.#store.unread?.(keys) ?? 0 : 0;
    const most = Math.min(READ_AT_ONCE, Math.ceil(TRANSFER_SHARE * (this.#memoryLimit() || Infinity)));
    if (unread > most && !isPython(comm.peerInfo)) {
      // The peer asks for each half then. Python's would not.
      await comm.write(errorReply(tooLarge("bytes", unread, most)));
      return DONT_REPLY;
    }
    const taken = this.#store.take(keys);
    using held = taken instanceof Promise ? await this.#read(taken) : taken;
    const large = who === null ? undefined : held.values.find((result) => result[1].nbytes >= LARGE_BYTES);
    using place = large && this.#transfers.admit(large[0], large[1].nbytes);
    if (place === null) return { status: "busy" };
    const data: Record<string, Serialized> = {};
    // Dask's own scheduler asks for clients of this package, too. These name the family.
    const isForPython = serializers === undefined
      ? isPython(comm.peerInfo)
      : !serializers.includes("javascript");
    const { inline, others } = who === null || isForPython ? { others: held.values } : pickInline(keys, held);
    for (const [key, value] of isForPython ? resultsForPython(others, keys.length) : others) {
      data[key] = value;
    }
    using _transfer = this.#transfers.begin(sum(held.values, (result) => result[1].nbytes));
    await comm.write({ status: "OK", data, ...inline && { inline } } satisfies GetDataReply);
    const answer = await comm.read();
    return answer === CONFIRMATION ? DONT_REPLY : new ReadAhead(answer);
  }

  /** Whether a peer has to come again. More transfers may run while all are small. */
  #isBusyFor({ localAddress, peerAddress }: Comm): boolean {
    const { count, openBytes } = this.#transfers;
    const limit = sameHost(localAddress, peerAddress) ? 2 * this.#transfersMax : this.#transfersMax;
    const areSmall = this.#reading === 0 && openBytes < SMALL_TRANSFERS_BYTES;
    return count >= (areSmall ? limit * this.#transfersMax : limit);
  }

  /** Waits until results are in memory. This time is part of the transfer. */
  async #read(taken: Promise<Held>): Promise<Held> {
    using _transfer = this.#transfers.begin(0);
    this.#reading++;
    return await taken.finally(() => this.#reading--);
  }
}

/**
 * Converts results for Python. One that it can't read fails all `asked` keys of the request. So such results
 * are left out until the peer asks for no others.
 */
function resultsForPython(results: Held["values"], asked: number): Held["values"] {
  const all = results.map(([key, value]) => [key, payloadForPython(value)] as const);
  const readable = all.filter(([, { header }]) => header["serializer"] !== "error");
  return all.length - readable.length === asked ? all : readable;
}

/**
 * Returns small results as inline values, each in the place of its key, and the other results. As
 * payloads, they would take several times as long to send and to read.
 */
function pickInline(
  keys: readonly Key[],
  { values }: Held,
): { readonly inline?: readonly (Uint8Array | null)[]; readonly others: Held["values"] } {
  const inline = new Array<Uint8Array | null>(keys.length).fill(null);
  let [place, bytes] = [-1, 0];
  const others = values.filter(([key, value]) => { // hot: per result
    const frame = toInline(value);
    if (frame === undefined || (bytes += frame.length) > REPLY_INLINE_BYTES) return true;
    place = keys.indexOf(key, place + 1);
    assert(place >= 0, "Results are not in the order of their keys");
    inline[place] = frame;
    return false;
  });
  return others.length === values.length ? { others } : { inline, others };
}
