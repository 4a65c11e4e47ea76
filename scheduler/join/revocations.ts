/** Revokes joined workers and tokens at an administrator's request, and saves that for the next scheduler. */

import type { Comm } from "../../comm/core/comm.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { messageOf, TimeoutError } from "../../internal/errors.ts";
import type { Revoke, Revoked } from "../../protocol/messages/requests/joining.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { joinIdKind } from "../../security/join_ids.ts";
import type { TlsContext } from "../../security/live/tls_context.ts";
import type { Driver } from "../driver/driver.ts";
import type { PeerRegistry } from "../driver/peer_registry.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";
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
  /** Path of the journal; undefined without one. */
  readonly journal: string | undefined;
  /** Saves an id in the configuration file, and returns its path. Rejects with the reason if it can't. */
  readonly saveInFile: (id: string) => Promise<string>;
}

/** The ids that were revoked by request. They add to the scheduler's `tlsRevoked`. */
export class Revocations {
  readonly #host: RevocationHost;
  readonly #ids: Set<string>;
  /** The latest write of the configuration file. Writes must not overlap. */
  #saving: Promise<unknown> = Promise.resolve();

  /** @param restored The ids in the journal. They take effect at once. */
  constructor(host: RevocationHost, restored: readonly string[]) {
    this.#host = host;
    this.#ids = new Set(restored);
    if (restored.length > 0) host.context.receive({ revoked: restored });
  }

  /**
   * Revokes a worker or a token. Repeating that is harmless, and tries again to save it.
   *
   * @throws {Error} A `KeyError`, if the name is not that of a joined worker, or of a token.
   */
  async revoke(request: Revoke, comm: Comm): Promise<Revoked> {
    const id = this.#idOf(request);
    const by = `"${comm.tls?.peer.name ?? "a client"}" at ${comm.peerAddress}`;
    logger.warning(`Revoking ${id} at the request of ${by}`);
    const saving = this.#save(id);
    const workers = await this.#dismiss(id);
    this.#ids.add(id);
    this.#host.context.receive({ revoked: [...this.#ids] });
    const saved = await saving;
    if (saved.unsaved !== null) {
      logger.error(`The revocation of ${id} is not saved, because ${saved.unsaved}`);
    }
    return { id, workers, ...saved };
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

  /** Saves `id` in the journal, or else in the configuration file. Never rejects. */
  async #save(id: string): Promise<Pick<Revoked, "saved_in" | "unsaved">> {
    const { driver, journal, saveInFile } = this.#host;
    let journalFault = "the scheduler has no journal";
    if (journal !== undefined) {
      driver.handle([{ op: "fact-changed", change: { kind: "revoked", id: [id], value: {} } }]);
      const refusal = await driver.committed().catch(messageOf);
      if (refusal === undefined) return { saved_in: journal, unsaved: null };
      journalFault = `the scheduler can't write its journal (${refusal})`;
    }
    return await (this.#saving = this.#saving.then(() => saveInFile(id)).then(
      (path) => ({ saved_in: path, unsaved: null }),
      (error) => ({ saved_in: null, unsaved: `${journalFault}, and ${messageOf(error)}` }),
    ));
  }
}

function notFound(name: string, why: string): Error {
  return Object.assign(new Error(`Cannot revoke "${name}": ${why}`), { name: "KeyError" });
}
