/** The worker's RPC handlers, for requests from other workers, clients and the scheduler. */

import { recentLines } from "../runtime/config/logging.ts";
import { assert } from "../internal/assert.ts";
import { systemClock } from "../internal/async/clock.ts";
import { sum } from "../internal/sum.ts";
import { sameHost } from "../comm/core/host_resolution.ts";
import type { Comm } from "../comm/core/comm.ts";
import { isPython } from "../comm/core/handshake.ts";
import { ownVersions } from "../internal/versions.ts";
import { type Address, type Key, MessageError } from "../protocol/messages/types/field_validators.ts";
import type { ActorExecute, ActorReplies } from "../protocol/messages/requests/actors.ts";
import type {
  ConnectionInfo,
  SecurityFacts,
  WorkerOwnIdentity,
} from "../protocol/messages/monitoring/cluster_info.ts";
import { CONFIRMATION } from "../protocol/messages/types/operation_table.ts";
import type {
  GetData,
  GetDataReply,
  UpdateWorkerDataReply,
} from "../protocol/messages/requests/data_transfer.ts";
import type { Run, RunReply, WORKER_OPERATIONS } from "../protocol/messages/requests/worker_operations.ts";
import { BIG_FRAME_BYTES } from "../protocol/framing/frames.ts";
import { tooLarge } from "../protocol/framing/message_limits.ts";
import { errorReply } from "../protocol/values/errors/remote_error.ts";
import { isUntrusted, type Serialized } from "../protocol/msgpack/serialized.ts";
import { toInline } from "../protocol/values/payload_kinds.ts";
import { payloadForPython, readableForPython } from "../protocol/values/python_payloads.ts";
import { vettedForPython } from "../protocol/values/untrusted_payloads.ts";
import { DONT_REPLY, type Handlers, ReadAhead } from "../comm/rpc/handlers.ts";
import type { DetachedJobs } from "./jobs/detached_jobs.ts";
import type { Diagnostics } from "./monitoring/diagnostics.ts";
import { TRANSFER_SHARE } from "../runtime/memory/policy.ts";
import type { DiskStore, Held, Store } from "./memory/store.ts";
import { daskRequests, type DaskWorker } from "./python/dask_requests.ts";
import { sendFiles } from "./memory/file_transfers.ts";
import { LARGE_BYTES, OutgoingTransfers } from "./driver/outgoing_transfers.ts";
import type { WorkerPlugins } from "./worker_plugins.ts";

/** Answer to `ping`. */
const PONG = new TextEncoder().encode("pong");

/**
 * Maximum bytes read from disk for one request. Results stay in memory until they are sent, so a client that
 * gathers everything could otherwise exhaust the worker's memory. The value equals the default of
 * `distributed.worker.transfer.message-bytes-limit`.
 */
const DISK_READ_BYTES_MAX = 50_000_000;

/**
 * Maximum bytes of results inlined in one reply. The limit is needed because inlined results are copied
 * synchronously, and a request may name the same key many times.
 */
const REPLY_INLINE_BYTES = 2 ** 20;

/** The view of a worker that the RPC handlers use. */
export interface ServedWorker {
  /** Contact address. */
  readonly address: Address;
  /** Worker name, unique in the cluster. */
  readonly name: string;
  /** Number of threads. */
  readonly nthreads: number;
  /** Memory limit in bytes, or null for no limit. */
  readonly memoryLimit: number | null;
  /** Address of the worker's scheduler. */
  readonly schedulerAddress: Address;
  /** Describes the open connections. */
  links(): ConnectionInfo[];
  /**
   * Maps each cancelled task that still occupies a thread to the seconds since its cancellation; `undefined`
   * if there are none.
   */
  heldThreads(): Record<string, number> | undefined;
  /**
   * Describes the worker's and its peers' certificates, and counts rejected peers; `undefined` without TLS.
   */
  security(): SecurityFacts | undefined;
  /** Runs a function for `Client.run`, outside of any task. */
  run(request: Run, signal: AbortSignal): Promise<RunReply>;
  /** The local paths that tasks may read, if those are fewer than the worker may. */
  readonly readablePaths: readonly string[] | undefined;
  /** Calls a method of an actor. */
  callActor(request: ActorExecute, signal: AbortSignal): AsyncIterable<ActorReplies>;
  /** Admits large scattered values. */
  readonly driver: { admitUpload(nbytes: number): Promise<void> };
  /** Call stacks, profiles, system samples and hardware benchmarks. */
  readonly diagnostics: Diagnostics;
  /** The programs of detached jobs. */
  readonly jobs: Pick<DetachedJobs, "refusal" | "start">;
  /** The worker's plugins. */
  readonly plugins: Pick<WorkerPlugins, "add" | "remove">;
  /** State used by the operations that only Dask's Python scheduler calls. */
  readonly dask: DaskWorker;
  /** Starts closing the worker without waiting, so that the reply can still be sent. */
  closeSoon(): void;
}

/**
 * Returns the RPC handlers, keyed by operation.
 *
 * @param worker Returns the worker, or undefined while it is starting.
 * @param takeData Stores scattered values and returns the reply.
 * @param transfersMax Maximum number of concurrent outgoing transfers
 * (`distributed.worker.connections.incoming`). The limit is squared if all transfers are small, and doubled
 * for peers on the same host.
 * @param transfers Counts outgoing transfers. Overdue ones stop counting, so that unresponsive peers cannot
 * block the others.
 */
export function workerOperations(
  store: Store,
  worker: () => ServedWorker | undefined,
  takeData: (data: ReadonlyMap<Key, Serialized>, sender?: Comm) => Omit<UpdateWorkerDataReply, "status">,
  transfersMax: number,
  transfers: OutgoingTransfers = new OutgoingTransfers(systemClock),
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
      const { driver } = started(); // throws while the worker is starting, when it cannot store values yet
      if (request.upcoming !== undefined) {
        return driver.admitUpload(request.upcoming).then(() => ({ nbytes: {}, status: "OK" } as const));
      }
      const values = new Map(Object.entries(request.data)) as Map<Key, Serialized>;
      // For a Python client, don't pass the connection, so that its values are never freed as unreported. The
      // client may still report such a value later, and the scheduler could not tell that it has been freed.
      const taken = takeData(values, isPython(comm.peerInfo) ? undefined : comm);
      const reply = { ...taken, status: "OK" } as const;
      // Delay the reply if spilling to disk has fallen behind, because pausing the worker does not stop
      // uploads.
      return store.catchUp?.(sum(Object.values(taken.nbytes), (size) => size))?.then(() => reply) ?? reply;
    },
    run: (request, _comm, signal) => started().run(request, signal),
    list_files: async (request, _comm, signal) => {
      const { listFiles, PROCESS_ID } = await import("../runtime/file_listing.ts");
      if (request.process === PROCESS_ID) return { isInClientProcess: true };
      return await listFiles(request, signal, [started().readablePaths, request.readable]);
    },
    check_job: (request) => started().jobs.refusal(request),
    start_job: (request) => started().jobs.start(request).then(() => null),
    actor_execute: (request, _comm, signal) => started().callActor(request, signal),
    call_stack: ({ keys }) => started().diagnostics.callStacks(keys),
    profile: (request) => started().diagnostics.profile(request),
    sample_tasks: ({ seconds, key }, _comm, signal) =>
      started().diagnostics.sampleTasks(seconds, key, signal),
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
export function identityOf(worker: ServedWorker): WorkerOwnIdentity {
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

/** Transfers below this total size use little memory, and take at most 0.15 s at 1 Gbit/s. */
const SMALL_TRANSFERS_BYTES = 16 * 2 ** 20;

/** Serves `get_data` requests, with a limit on concurrent transfers. */
class DataServer {
  #store: Store;
  #transfersMax: number;
  #transfers: OutgoingTransfers;
  /** Number of transfers waiting for a disk read. Their sizes are not counted yet. */
  #reading = 0;
  #memoryLimit: () => number | null | undefined;

  constructor(
    store: Store,
    transfersMax: number,
    transfers: OutgoingTransfers,
    memoryLimit: () => number | null | undefined,
  ) {
    this.#memoryLimit = memoryLimit;
    this.#store = store;
    this.#transfersMax = transfersMax;
    this.#transfers = transfers;
  }

  /**
   * Sends the reply and waits for the caller's `"OK"`. The transfer counts towards the limit until then, or
   * until it is overdue. A Python worker that cannot deserialize a value skips the `"OK"` and sends its next
   * request on the same connection.
   */
  async serve(
    { keys, who, serializers }: GetData,
    comm: Comm,
  ): Promise<GetDataReply | typeof DONT_REPLY | ReadAhead> {
    if (this.#isBusyFor(comm)) return { status: "busy" };
    // Check before reading from disk: a worker that is told "busy" retries several times a second, and each
    // retry would read the results again.
    if (who !== null && keys.some((key) => this.#transfers.isSaturated(key))) return { status: "busy" };
    // Choose the format by the request's `serializers` if given, not by the peer's language: Dask's Python
    // scheduler also fetches on behalf of JavaScript clients.
    const isForPython = serializers === undefined
      ? isPython(comm.peerInfo)
      : !serializers.includes("javascript");
    const { disk } = this.#store;
    using files = who === null || isForPython ? undefined : disk?.takeFiles(keys, BIG_FRAME_BYTES);
    const streamed = new Map(files?.values);
    const inReply = streamed.size === 0 ? keys : keys.filter((key) => !streamed.has(key));
    const unread = inReply.length > 1 ? this.#store.unread?.(inReply) ?? 0 : 0;
    const maxBytes = Math.min(
      DISK_READ_BYTES_MAX,
      Math.ceil(TRANSFER_SHARE * (this.#memoryLimit() || Infinity)),
    );
    if (unread > maxBytes && !isPython(comm.peerInfo)) {
      // Refuse the request as too large, so that the peer splits it in two. Python peers can't, so they are
      // exempt.
      await comm.write(errorReply(tooLarge("bytes", unread, maxBytes)));
      return DONT_REPLY;
    }
    const taken = this.#store.take(inReply);
    using held = taken instanceof Promise ? await this.#read(taken) : taken;
    const large = who === null ? undefined : held.values.find((result) => result[1].nbytes >= LARGE_BYTES);
    using place = large && this.#transfers.admit(large[0], large[1].nbytes);
    if (place === null) return { status: "busy" };
    const data: Record<string, Serialized> = {};
    const { inline, others } = who === null || isForPython ? { others: held.values } : pickInline(keys, held);
    for (const [key, value] of isForPython ? resultsForPython(others, keys.length) : others) {
      data[key] = value;
    }
    using _transfer = this.#transfers.begin(sum([...held.values, ...streamed], (result) => result[1].nbytes));
    for (const [key, value] of streamed) await sendFiles(comm, disk as DiskStore, key, value);
    await comm.write({ status: "OK", data, ...inline && { inline } } satisfies GetDataReply);
    const answer = await comm.read();
    return answer === CONFIRMATION ? DONT_REPLY : new ReadAhead(answer);
  }

  /** Whether the peer must retry later. The limit is higher while all open transfers are small. */
  #isBusyFor({ localAddress, peerAddress }: Comm): boolean {
    const { count, openBytes } = this.#transfers;
    const limit = sameHost(localAddress, peerAddress) ? 2 * this.#transfersMax : this.#transfersMax;
    const areSmall = this.#reading === 0 && openBytes < SMALL_TRANSFERS_BYTES;
    return count >= (areSmall ? limit * this.#transfersMax : limit);
  }

  /** Waits until spilled results are back in memory. The wait counts as an open transfer. */
  async #read(taken: Promise<Held>): Promise<Held> {
    using _transfer = this.#transfers.begin(0);
    this.#reading++;
    return await taken.finally(() => this.#reading--);
  }
}

/** Converts results for a Python peer, which has asked for `asked` results. */
function resultsForPython(results: Held["values"], asked: number): Held["values"] {
  const convert = (value: Serialized) =>
    isUntrusted(value) ? vettedForPython(value) : payloadForPython(value);
  return readableForPython(results.map(([key, value]) => [key, convert(value)] as const), asked);
}

/**
 * Splits results into small inline values, indexed like `keys`, and the rest. Small results take several
 * times longer to send and decode as separate payloads.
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
