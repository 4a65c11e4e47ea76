/**
 * Passes results on to workers that can dial none of their holders
 * (`state/model/records/transfer_routes.ts`). The caller only names keys: the scheduler chooses the holders
 * and writes its own request, so that its certificate serves for nothing else.
 */

import type { Comm } from "../../comm/core/comm.ts";
import { CommAuthError, CommClosed } from "../../comm/core/errors.ts";
import { isPython } from "../../comm/core/handshake.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import { gatherFault } from "../../comm/rpc/gather_failure.ts";
import { gatherFromWorkers, getDataWithRetries, type Results } from "../../comm/rpc/gather_from_workers.ts";
import { DONT_REPLY, ReadAhead } from "../../comm/rpc/handlers.ts";
import { UnansweredError } from "../../comm/rpc/min_transfer_rate.ts";
import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import { StringSet } from "../../internal/collections/string_map.ts";
import { tooLarge } from "../../protocol/framing/message_limits.ts";
import type { GetData, GetDataReply } from "../../protocol/messages/requests/data_transfer.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import type { Address, Key } from "../../protocol/messages/types/field_validators.ts";
import { CONFIRMATION } from "../../protocol/messages/types/operation_table.ts";
import { errorReply } from "../../protocol/values/errors/remote_error.ts";
import { readableForPython } from "../../protocol/values/python_payloads.ts";
import { vettedForPython } from "../../protocol/values/untrusted_payloads.ts";
import type { Driver } from "../driver/driver.ts";
import { serializersFor } from "../python/peer_adapter.ts";
import type { TaskQueries } from "../state/views/task_queries.ts";

/**
 * Bytes in transit from which further requests are told "busy", and the most that one request gets, unless it
 * is for a single result. Workers ask for at most 50 MB at once by default.
 */
const TRANSIT_BYTES = 64 * 2 ** 20;

/** What a {@linkcode ResultRelay} needs from its scheduler. */
export interface ResultRelayHost {
  /** Connections to workers. */
  readonly pool: Pick<ConnectionPool, "call">;
  /** Clock and ids. */
  readonly platform: Pick<Platform, "clock" | "ids">;
  /** The holders and sizes of results. */
  readonly state: { readonly tasks: Pick<TaskQueries, "whoHas" | "sizeOf"> };
  /** Runs the state machine. */
  readonly driver: Pick<Driver, "onWorkerMessages">;
}

/** Serves `get_data` on the scheduler. It keeps a result only until it is sent. */
export class ResultRelay {
  readonly #host: ResultRelayHost;
  #transitBytes = 0;

  constructor(host: ResultRelayHost) {
    this.#host = host;
  }

  /** Answers as a worker would: leaves out the results that it can't get, and waits for the confirmation. */
  async serve(
    request: GetData,
    comm: Comm,
    closing: AbortSignal,
  ): Promise<GetDataReply | typeof DONT_REPLY | ReadAhead> {
    if (this.#transitBytes >= TRANSIT_BYTES) return { status: "busy" };
    const wanted = new StringSet(request.keys);
    const keys: Key[] = [];
    let bytes = 0;
    for (const key of wanted) {
      const size = this.#host.state.tasks.sizeOf(key);
      if (keys.length === 0 || bytes + size <= TRANSIT_BYTES) {
        keys.push(key);
        bytes += size;
      } else if (!isPython(comm.peerInfo)) {
        // The caller splits its request. A Python worker can't, but asks again for what is left out.
        await comm.write(errorReply(tooLarge("bytes", bytes + size, TRANSIT_BYTES)));
        return DONT_REPLY;
      }
    }
    // Anything that arrives before the reply means that the caller has cancelled, or is gone.
    const gone = new AbortController();
    const next = comm.read();
    next.then(() => gone.abort(), () => gone.abort());
    const signal = AbortSignal.any([closing, gone.signal]);
    this.#transitBytes += bytes;
    try {
      await this.#send({ ...request, keys }, comm, signal);
    } catch (error) {
      if (!comm.closed) await comm.write(errorReply(error));
    } finally {
      this.#transitBytes -= bytes;
    }
    const answer = await next;
    return answer === CONFIRMATION ? DONT_REPLY : new ReadAhead(answer);
  }

  async #send({ keys, who }: GetData, comm: Comm, signal: AbortSignal): Promise<void> {
    const serializers = serializersFor(comm);
    const { data } = await gatherFromWorkers(keys, {
      holders: (some) => this.#host.state.tasks.whoHas(some),
      ask: (holder, some, given) => this.#ask(holder, { keys: some, who, serializers }, given),
    }, signal);
    const results = isPython(comm.peerInfo)
      ? readableForPython(
        Array.from(data, ([key, value]) => [key, vettedForPython(value)] as const),
        keys.length,
      )
      : data;
    await comm.write({ status: "OK", data: Object.fromEntries(results) } satisfies GetDataReply);
  }

  /** Fetches results from one holder. Returns undefined if that fails. */
  async #ask(
    holder: Address,
    { keys, who, serializers }: Pick<GetData, "keys" | "who"> & { serializers: readonly string[] | null },
    signal: AbortSignal,
  ): Promise<Results | undefined> {
    const { pool, platform, driver } = this.#host;
    const fields = { who: null, ...serializers !== null && { serializers } };
    try {
      const ask = (some: readonly Key[]) =>
        pool.call(holder, WORKER_OPERATIONS.get_data, { ...fields, keys: some }, signal);
      return await getDataWithRetries(keys, ask, platform, signal);
    } catch (error) {
      if (signal.aborted) throw error;
      // Report for the caller, because a Python worker would ask forever.
      if (who !== null && !mayPass(error)) {
        const { reason } = gatherFault("the scheduler", holder, error);
        const id = `relay-failed-${platform.clock.time()}`;
        driver.onWorkerMessages(who, [{ op: "fetch-failed", worker: holder, keys, reason, stimulus_id: id }]);
      }
      return undefined;
    }
  }
}

/** Whether only one connection has broken or gone silent. The next may work, or the holder may be leaving. */
function mayPass(error: unknown): boolean {
  if (error instanceof UnansweredError) return error.isConnectionSilent;
  return error instanceof CommClosed && !(error instanceof CommAuthError);
}
