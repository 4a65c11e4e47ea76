/**
 * A tunnel: the listener of a role that can't be dialled. The role connects to its scheduler, which opens a
 * channel on that connection for each caller. A tunnel that breaks or falls silent is opened again.
 */

import { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import { onAbort } from "../../internal/async/abort.ts";
import { exponentialBackoff } from "../../internal/async/retry.ts";
import { DistributedError, messageOf } from "../../internal/errors.ts";
import { RELAY_OPERATIONS } from "../../protocol/messages/requests/relay.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { CONFIRMATION } from "../../protocol/messages/types/operation_table.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Comm, Listener } from "../core/comm.ts";
import type { ConnectOptions } from "../core/connect.ts";
import type { CommOptions } from "../core/connection_options.ts";
import { CommClosed, isTransientFailure } from "../core/errors.ts";
import type { Platform } from "../core/injected_dependencies.ts";
import { RateLimitedLog } from "../core/rate_limited_log.ts";
import { LivenessMonitor, SCHEDULER_TIMEOUT_FACTOR } from "../rpc/liveness.ts";
import { call } from "../rpc/send_recv.ts";
import type { Server } from "../rpc/server.ts";
import { acceptRelayed } from "./accept_relayed.ts";
import type { RelayedAddress } from "./relayed_address.ts";

const logger = getLogger("distributed.comm");

/** Maximum milliseconds before the next attempt, by the number of failures in a row. */
const pauseMs = exponentialBackoff(100, 2000);

/** What a {@linkcode Tunnel} needs from its role. */
export interface TunnelParts {
  /** The address at which the role is reached. */
  readonly own: RelayedAddress;
  /** Whether a refusal by the scheduler ends the tunnel, without a warning. Default: false. */
  readonly endsIfRefused?: boolean;
  /** Returns the current address of the scheduler. */
  readonly scheduler: () => Address;
  /** Serves the callers. */
  readonly server: Pick<Server, "serve">;
  /** Options for the role's connections. */
  readonly commOptions: CommOptions;
  /** Clock, randomness and network. */
  readonly platform: Platform;
}

/** Keeps a tunnel open, and passes its callers to a server. Dispose of it after that server has closed. */
export class Tunnel implements Listener {
  readonly listenAddress: Address;
  readonly contactAddress: Address;
  /** Settles with the outcome of the first attempt. A lost scheduler rejects it with `CommClosed`. */
  readonly opened: Promise<void>;
  readonly #opened = Promise.withResolvers<void>();
  readonly #parts: TunnelParts;
  readonly #liveness: LivenessMonitor;
  readonly #log: RateLimitedLog;
  readonly #tasks = new AsyncTaskGroup();
  #isAccepting = true;
  /** Number of attempts since the tunnel was last open. */
  #failures = 0;

  /** Starts to open the tunnel. */
  constructor(parts: TunnelParts) {
    const { own, commOptions, platform } = parts;
    this.#parts = parts;
    this.listenAddress = this.contactAddress = own.address;
    this.opened = this.#opened.promise;
    this.opened.catch(() => {}); // not an unhandled rejection if nobody awaits it
    this.#log = RateLimitedLog.warnings(logger, platform.clock);
    this.#liveness = new LivenessMonitor({
      ...commOptions,
      platform,
      connect: (_address, signal) => this.#dial({ signal, isProbe: true }),
    });
    this.#tasks.add((signal) => this.#keepOpen(signal));
  }

  /** Whether the tunnel takes callers, and is opened again if it breaks. */
  get isAccepting(): boolean {
    return this.#isAccepting;
  }

  async #keepOpen(signal: AbortSignal): Promise<void> {
    const { clock, ids } = this.#parts.platform;
    while (this.#isAccepting) {
      try {
        await this.#serve(await this.#dial({ signal }), signal);
      } catch (error) {
        signal.throwIfAborted();
        const scheduler = this.#parts.scheduler();
        const text = `Cannot open the tunnel of ${this.contactAddress}: ${messageOf(error)}`;
        const isOutage = isTransientFailure(error);
        this.#opened.reject(isOutage ? new CommClosed(scheduler, text, { cause: error }) : error);
        if (isOutage || !this.#isAccepting) logger.debug(text); // the worker's stream reports an outage
        else this.#log.about(scheduler, text);
      }
      await clock.sleep(pauseMs(++this.#failures) * (0.5 + ids.random() / 2), signal);
    }
  }

  #dial(more: ConnectOptions): Promise<Comm> {
    const { commOptions, scheduler, platform: { network, clock, ids } } = this.#parts;
    const options = { ...commOptions, expect: "scheduler", clock, random: () => ids.random() } as const;
    return network.connect(scheduler(), { ...options, ...more });
  }

  /** Turns a connection into the tunnel, and serves it until it ends. */
  async #serve(comm: Comm, signal: AbortSignal): Promise<void> {
    using stack = new DisposableStack();
    stack.defer(() => comm.abort());
    stack.defer(onAbort(signal, () => comm.abort()));
    stack.defer(this.#liveness.watch({
      comm,
      address: comm.peerAddress,
      isRegular: () => true,
      timeoutFactor: () => SCHEDULER_TIMEOUT_FACTOR,
    }));
    const { error } = await call(comm, RELAY_OPERATIONS.open_tunnel, this.#parts.own, signal);
    if (error === undefined) await comm.write(CONFIRMATION);
    const channels = error === undefined ? comm.startMultiplexing?.((one) => this.#accept(one)) : undefined;
    if (channels === undefined) {
      if (this.#parts.endsIfRefused === true) this.#isAccepting = false;
      throw new DistributedError("REGISTER", `"${comm.peerAddress}" refuses to relay: ${error}`);
    }
    this.#opened.resolve();
    this.#failures = 0;
    await channels.ended;
  }

  #accept(channel: Comm): void {
    const { commOptions, server } = this.#parts;
    const isServed = this.#isAccepting &&
      this.#tasks.add(() =>
        acceptRelayed(channel, commOptions, (comm) => server.serve(comm)).catch((error) => {
          channel.abort();
          // A channel that closes without a message is the scheduler's heartbeat.
          if (error instanceof CommClosed) return;
          this.#log.about(channel.peerAddress, `Refused a relayed connection: ${messageOf(error)}`);
        })
      );
    if (!isServed) channel.abort();
  }

  /** Stops accepting callers. Their open comms still use the tunnel. Idempotent. */
  close(): Promise<void> {
    this.#isAccepting = false;
    return Promise.resolve();
  }

  /** Drops the tunnel, with all its comms. Idempotent. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.close(), this.#tasks.close(), this.#liveness.close()]);
  }
}
