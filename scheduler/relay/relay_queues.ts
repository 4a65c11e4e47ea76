/** Counts what a relayed connection buffers towards `queued-bytes-per-host`. */

import { addressHost } from "../../comm/core/address.ts";
import type { Comm } from "../../comm/core/comm.ts";
import { hostGroup } from "../../comm/core/limits/admission.ts";
import type { RateLimitedLog } from "../../comm/core/rate_limited_log.ts";
import type { BackloggedStream, SendQueueLimits } from "../../comm/rpc/fairness/send_queue_limits.ts";

/**
 * Number of transfers with a full window that fit into a host's limit. A lower limit gives smaller windows.
 */
const WINDOWS_PER_HOST = 128;

/** The bytes that wait for one end of a relayed connection. */
interface Queue extends BackloggedStream {
  readonly host: string;
}

/** The two queues of one relayed connection. Each counts for the host that has yet to read it. */
export class RelayQueues implements Disposable {
  /** Size in bytes up to which the connection's flow-control windows may grow. */
  readonly windowBytes: number;
  readonly #limits: SendQueueLimits;
  readonly #queues = new Map<Comm, Queue>();

  constructor(caller: Comm, worker: Comm, limits: SendQueueLimits, log: RateLimitedLog) {
    this.windowBytes = limits.bytesPerHost / WINDOWS_PER_HOST;
    this.#limits = limits;
    for (const end of [caller, worker]) {
      const { peerAddress } = end;
      const drop = (reason: string) => {
        log.about(peerAddress, `Dropped a relayed connection of ${peerAddress}: ${reason}`);
        this[Symbol.dispose]();
        caller.abort();
        worker.abort();
      };
      this.#queues.set(end, { host: hostGroup(addressHost(peerAddress)), drop });
    }
  }

  /** Records that `bytes` wait for the peer of `to`. May drop this or another connection of its host. */
  update(to: Comm, bytes: number): void { // hot: per batch
    const queue = this.#queues.get(to);
    // The window bounds a single connection, so only the host's limit applies.
    if (queue !== undefined) this.#limits.update(queue.host, queue, bytes, 0);
  }

  /** Stops counting. Idempotent. */
  [Symbol.dispose](): void {
    for (const end of this.#queues.keys()) this.update(end, 0);
    this.#queues.clear();
  }
}
