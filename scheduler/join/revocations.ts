/** Revokes joined workers and tokens at an administrator's request, and saves that for the next scheduler. */

import type { Comm } from "../../comm/core/comm.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { TimeoutError } from "../../internal/errors.ts";
import type { Revoke, Revoked } from "../../protocol/messages/requests/joining.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { joinIdKind } from "../../security/join_ids.ts";
import type { TlsContext } from "../../security/live/tls_context.ts";
import type { Driver } from "../driver/driver.ts";
import type { PeerRegistry } from "../driver/peer_registry.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";
import type { TokenRecords } from "./token_records.ts";
import type { TrustUpdates } from "./trust_updates.ts";

const logger = getLogger("distributed.scheduler");

/** Milliseconds for which a revoked worker's stream stays open, so that the worker can learn why it ends. */
const NOTICE_MS = 1000;

/** What revocations need from their scheduler. */
export interface RevocationHost {
  readonly context: TlsContext;
  readonly state: SchedulerView;
  readonly driver: Driver;
  readonly peers: PeerRegistry;
  readonly updates: TrustUpdates;
  readonly clock: Clock;
  readonly records: TokenRecords;
}

/** The ids that were revoked by request. They add to the scheduler's `tlsRevoked`. */
export class Revocations {
  readonly #host: RevocationHost;

  /** The saved revocations take effect at once. */
  constructor(host: RevocationHost) {
    this.#host = host;
    this.#apply();
  }

  #apply(): void {
    const revoked = this.#host.records.of("revoked").map(({ id }) => id);
    if (revoked.length > 0) this.#host.context.receive({ revoked });
  }

  /**
   * Revokes a worker or a token. Repeating that is harmless, and tries again to save it.
   *
   * @throws {Error} A `KeyError`, if the name is not that of a joined worker, or of a token.
   */
  async revoke(request: Revoke, comm: Comm): Promise<Revoked> {
    const id = this.#idOf(request);
    const { records, clock } = this.#host;
    const by = comm.tls?.peer.name ?? "a client";
    logger.warning(`Revoking ${id} at the request of "${by}" at ${comm.peerAddress}`);
    records.add({ kind: "revoked", id, at: new Date(clock.time() * 1000).toISOString(), by });
    const saving = records.save();
    const workers = await this.#dismiss(id);
    this.#apply();
    const { paths, fault } = await saving;
    if (fault !== null) logger.error(`The revocation of ${id} is not saved, because ${fault}`);
    return { id, workers, saved_in: paths, unsaved: fault };
  }

  #idOf({ kind, name }: Revoke): string {
    const { state, peers } = this.#host;
    // Ids come first, so that a worker can't shield another by taking its id as a name.
    if (joinIdKind(name) === kind) return name;
    if (kind === "token") throw notFound(name, "it is not the id of a token, which `dask token` prints");
    const address = state.workers.named(name);
    const peer = address === undefined ? undefined : peers.workers.get(address);
    const id = peer?.comm.tls?.peer.joined?.id;
    if (id !== undefined) return id;
    throw notFound(
      name,
      peer !== undefined
        ? "this worker did not join by token. Add the serial number of its certificate to " +
          '"distributed.comm.tls.revoked" on all machines; that ends all workers that share the certificate'
        : joinIdKind(name) === "token"
        ? "it is the id of a token. Use --token to withdraw the token with all its workers"
        : "no connected worker has this name or address. For a worker that is offline, give its id " +
          "(worker-…), which the scheduler logged when it registered",
    );
  }

  /** Removes the registered workers that `id` covers, and tells them why. Returns their names. */
  async #dismiss(id: string): Promise<string[]> {
    const { context, state, driver, peers, updates, clock } = this.#host;
    const ended = state.workers.ofRuntime("deno").flatMap(({ address, name }) => {
      const peer = peers.workers.get(address);
      const joined = peer?.comm.tls?.peer.joined;
      return peer !== undefined && [joined?.id, joined?.token].includes(id) ? [{ address, name, peer }] : [];
    });
    const trust = context.sharedPolicy();
    updates.send(ended.map(({ peer }) => peer), { ...trust, revoked: [...trust.revoked, id] });
    // Expected, so that the tasks that they run are not blamed.
    const removal = {
      expected: true,
      departure: "revoked",
      close: false,
      stimulusId: `revoke-${id}`,
    } as const;
    driver.handle(ended.map(({ address }) => ({ op: "remove-worker", worker: address, ...removal })));
    const tooLate = () => new TimeoutError("Timed out telling a worker of its revocation");
    using deadline = new Deadline({ timeout: NOTICE_MS }, tooLate, clock);
    await Promise.all(ended.map(({ peer }) => peer.stream.close(deadline.signal)));
    return ended.map(({ name }) => name);
  }
}

function notFound(name: string, why: string): Error {
  return Object.assign(new Error(`Cannot revoke "${name}": ${why}`), { name: "KeyError" });
}
