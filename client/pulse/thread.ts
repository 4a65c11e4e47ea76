/**
 * The thread that `pulse.ts` starts.
 *
 * @module
 */

import { connect } from "../../comm/connect.ts";
import type { LinkOptions } from "../../comm/link_options.ts";
import { SchedulerRoute } from "../../comm/scheduler_route.ts";
import { linkOptions } from "../../comm/secure.ts";
import { Config } from "../../config/config.ts";
import { setLogLevel } from "../../config/logging.ts";
import { systemClock } from "../../internal/clock.ts";
import { runtime } from "../../internal/runtime.ts";
import type { Address, ClientId } from "../../messages/common.ts";
import { SCHEDULER_OPERATIONS } from "../../messages/scheduler_operations.ts";
import { call } from "../../rpc/call.ts";
import { RpcError } from "../../rpc/errors.ts";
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

/** What the client sent last. */
let latest: PulseTask | undefined;

/**
 * Gives signs of life until the thread is ended, or the scheduler does not know the client.
 *
 * @throws {SecurityError} If it never could read the certificates. The client then takes its promise back.
 */
async function beat(first: PulseTask): Promise<void> {
  const { scheduler, ip, client, secret, intervalMs } = first;
  const route = new SchedulerRoute();
  route.follow({ peerAddress: scheduler, peerIp: ip, closed: false }); // this thread ends with the stream
  const load = () => linkOptions((latest ?? first).security, "client", new Config());
  for (let links: LinkOptions = await load();;) {
    try {
      await using comm = await connect(scheduler, { ...links, route, expect: "scheduler" });
      for (;;) {
        await call(comm, SCHEDULER_OPERATIONS.client_pulse, { client, secret, ends: false });
        await systemClock.sleep(intervalMs);
      }
    } catch (error) {
      if (error instanceof RpcError) return;
    }
    await systemClock.sleep(intervalMs);
    links = await load().catch(() => links); // certificates may have been renewed
  }
}

setLogLevel("distributed", "critical"); // the program's own links tell what is wrong
runtime.onValue((value) => {
  const isFirst = latest === undefined;
  latest = value as PulseTask;
  if (isFirst) void beat(latest);
});
