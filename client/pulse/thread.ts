/**
 * The thread that `shared_thread.ts` starts.
 *
 * @module
 */

import { connect } from "../../comm/core/connect.ts";
import type { LinkOptions } from "../../comm/core/link_options.ts";
import { SchedulerRoute } from "../../comm/core/scheduler_route.ts";
import { linkOptions } from "../../comm/core/secure.ts";
import { Config } from "../../runtime/config/config.ts";
import { setLogLevel } from "../../runtime/config/logging.ts";
import { systemClock } from "../../internal/async/clock.ts";
import { messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/runtime.ts";
import type { Address, ClientId } from "../../protocol/messages/types/common.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { call } from "../../comm/rpc/call.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import type { Security } from "../../security/security.ts";

/** Data that the thread gets, and again whenever the client has other certificates. */
export interface PulseTask {
  /** The scheduler. */
  readonly scheduler: Address;
  /** IP address at which the client's stream has reached it. */
  readonly ip?: string | undefined;
  /** Name of the client. */
  readonly client: ClientId;
  /** Secret from the scheduler, which proves that signs of life are this client's. */
  readonly secret: string;
  /** Milliseconds between two signs of life. */
  readonly intervalMs: number;
  /** Certificates and policy. */
  readonly security: Security;
}

/** Program → thread. */
export interface PulseCommand {
  /** Number of the client in this thread. */
  readonly id: number;
  /** Null ends its signs of life. */
  readonly task: PulseTask | null;
}

/** Thread → program: a client gets no signs of life. */
export interface PulseFailure {
  /** Number of the client. */
  readonly id: number;
  /** Why not. */
  readonly reason: string;
}

/** A client that is served. */
interface Served {
  /** What it sent last. */
  task: PulseTask;
  readonly end: AbortController;
}

const clients = new Map<number, Served>();

/**
 * Gives signs of life until they are ended, or the scheduler does not know the client.
 *
 * @throws {SecurityError} If it never could read the certificates. The client then takes its promise back.
 */
async function beat(served: Served): Promise<void> {
  const { task: { scheduler, ip, client, secret, intervalMs }, end: { signal } } = served;
  const route = new SchedulerRoute();
  route.follow({ peerAddress: scheduler, peerIp: ip, closed: false }); // this call ends with the stream
  const load = () => linkOptions(served.task.security, "client", new Config());
  for (let links: LinkOptions = await load();;) {
    try {
      await using comm = await connect(scheduler, { ...links, route, expect: "scheduler", signal });
      for (;;) {
        await call(comm, SCHEDULER_OPERATIONS.client_pulse, { client, secret, ends: false }, signal);
        await systemClock.sleep(intervalMs, signal);
      }
    } catch (error) {
      if (error instanceof RpcError) return;
    }
    await systemClock.sleep(intervalMs, signal);
    links = await load().catch(() => links); // certificates may have been renewed
  }
}

function handle({ id, task }: PulseCommand): void {
  const known = clients.get(id);
  if (task === null) {
    clients.delete(id);
    known?.end.abort();
  } else if (known !== undefined) {
    known.task = task;
  } else {
    const served = { task, end: new AbortController() };
    clients.set(id, served);
    beat(served).catch((error) => {
      if (clients.has(id)) runtime.answer({ id, reason: messageOf(error) } satisfies PulseFailure);
    });
  }
}

setLogLevel("distributed", "critical"); // the program's own links tell what is wrong
runtime.onValue((command) => handle(command as PulseCommand));
