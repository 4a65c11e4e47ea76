/** The entry point of the heartbeat thread, which `heartbeat_thread.ts` starts. */

import { connect } from "../../comm/core/connect.ts";
import type { CommOptions } from "../../comm/core/connection_options.ts";
import { SchedulerRoute } from "../../comm/core/scheduler_route.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { Config } from "../../runtime/config/config.ts";
import { setLogLevel } from "../../runtime/config/logging.ts";
import { systemClock } from "../../internal/async/clock.ts";
import { messageOf } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { adoptPipes, type PipeContents } from "../../internal/user_files.ts";
import type { Address, ClientId } from "../../protocol/messages/types/field_validators.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { RpcError } from "../../comm/rpc/errors.ts";
import type { Security } from "../../security/security.ts";

/** The heartbeat settings of one client. They are sent again whenever its certificates change. */
export interface HeartbeatSettings {
  /** The scheduler's address. */
  readonly scheduler: Address;
  /** The IP address at which the client's stream reached the scheduler. */
  readonly ip?: string | undefined;
  /** The client's id. */
  readonly client: ClientId;
  /** A secret from the scheduler, which proves that the heartbeats are this client's. */
  readonly secret: string;
  /** Milliseconds between two heartbeats. */
  readonly intervalMs: number;
  /** Certificates and policy. */
  readonly security: Security;
  /** Contents of the certificate files that are pipes, which the main thread has already read. */
  readonly pipes?: PipeContents;
}

/** A message from the main thread to the heartbeat thread. */
export interface HeartbeatCommand {
  /** Identifies the client within the heartbeat thread. */
  readonly id: number;
  /** The client's settings; null stops its heartbeats. */
  readonly task: HeartbeatSettings | null;
}

/** A message from the heartbeat thread to the main thread: a client's heartbeats can't be sent. */
export interface HeartbeatFailure {
  /** Identifies the client within the heartbeat thread. */
  readonly id: number;
  /** Why the heartbeats can't be sent. */
  readonly reason: string;
}

/** A client whose heartbeats this thread sends. */
interface Served {
  /** The client's latest settings. */
  task: HeartbeatSettings;
  readonly end: AbortController;
}

const clients = new Map<number, Served>();

/**
 * Sends heartbeats until they are stopped, or the scheduler no longer knows the client.
 *
 * @throws {SecurityError} If the first load of the certificates fails. The client then withdraws its
 * announcement of heartbeats.
 */
async function beat(served: Served): Promise<void> {
  const { task: { scheduler, ip, client, secret, intervalMs }, end: { signal } } = served;
  const route = new SchedulerRoute();
  // Tell the route that the client's main connection is open. That holds for as long as this function runs,
  // because it is stopped when that connection closes.
  route.follow({ peerAddress: scheduler, peerIp: ip, closed: false });
  const load = () => loadCommOptions(served.task.security, "client", new Config());
  for (let commOptions: CommOptions = await load();;) {
    try {
      await using comm = await connect(scheduler, { ...commOptions, route, expect: "scheduler", signal });
      for (;;) {
        await call(comm, SCHEDULER_OPERATIONS.client_pulse, { client, secret, ends: false }, signal);
        await systemClock.sleep(intervalMs, signal);
      }
    } catch (error) {
      if (error instanceof RpcError) return;
    }
    await systemClock.sleep(intervalMs, signal);
    // Reload the certificates, because they may have been renewed. Keep the old ones if that fails.
    commOptions = await load().catch(() => commOptions);
  }
}

function handle({ id, task }: HeartbeatCommand): void {
  const known = clients.get(id);
  adoptPipes(task?.pipes ?? {});
  if (task === null) {
    clients.delete(id);
    known?.end.abort();
  } else if (known !== undefined) {
    known.task = task;
  } else {
    const served = { task, end: new AbortController() };
    clients.set(id, served);
    beat(served).catch((error) => {
      if (clients.has(id)) runtime.answer({ id, reason: messageOf(error) } satisfies HeartbeatFailure);
    });
  }
}

// Silence this thread's logs, because the main thread's connections report the same problems.
setLogLevel("distributed", "critical");
runtime.onValue((command) => handle(command as HeartbeatCommand));
