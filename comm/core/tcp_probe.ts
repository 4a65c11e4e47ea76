/**
 * TCP probes, which check whether a process or its machine is still reachable. The peer's operating system
 * answers them, so they succeed even while the process is busy.
 */

import { systemClock } from "../../internal/async/clock.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { codeOf, TimeoutError } from "../../internal/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { dialTcp } from "../transport/tcp.ts";
import { hostPort } from "../transport/tls/socket_to_stream.ts";
import { DEFAULT_PORT, parseAddress } from "./address.ts";
import { dialKnownFirst, type SchedulerRoute } from "./scheduler_route.ts";

/** Milliseconds between a failed attempt and the next one. */
const PAUSE_MS = 250;

/**
 * Timeout of one connection attempt, in ms. It is short because the OS resends an unanswered SYN at growing
 * intervals, so a new attempt notices the end of an outage sooner.
 */
const ATTEMPT_MS = 2000;

/** Error codes that indicate a local problem: this machine cannot open any connection. */
const LOCAL_ERROR_CODES: ReadonlySet<unknown> = new Set([
  ...["EMFILE", "ENFILE", "ENOBUFS", "ENOMEM", "EADDRNOTAVAIL", "EACCES", "EPERM"],
]);

/** A probe could not be sent because of a local problem. The state of the peer is unknown. */
export class NotAskedError extends Error {
  /** Class name. */
  override readonly name = "NotAskedError";
}

/**
 * Retries until a TCP connection to `address` succeeds, then closes it without sending anything.
 *
 * @param route Provides the IP address to try first, if `address` is the scheduler's.
 * @throws The reason of `signal`, when it is aborted.
 * @throws {NotAskedError} If this machine can't open connections.
 */
export function probePort(address: Address, signal: AbortSignal, route?: SchedulerRoute): Promise<void> {
  return tryUntil(address, signal, () => false, route);
}

/**
 * Retries until the machine of `address` responds. A refused connection counts as a response, so nothing
 * needs to listen there. Many firewalls drop such probes silently.
 *
 * @throws The reason of `signal`, when it is aborted.
 * @throws {NotAskedError} If this machine can't open connections, or this process lacks the permission.
 */
export async function probeMachine(address: Address, signal: AbortSignal): Promise<void> {
  const { host, port } = parseAddress(address);
  const place = hostPort(host, port ?? DEFAULT_PORT);
  // A server may lack the permission to dial its peers, because it does not normally need it. Check first, so
  // that Deno does not prompt for the permission.
  if (!runtime.may({ name: "net", host: place })) throw new NotAskedError(`No permission to probe ${place}`);
  await tryUntil(address, signal, isRefusal);
}

/** Retries connecting until it succeeds, or fails with an error that `isEnough` accepts. */
async function tryUntil(
  address: Address,
  signal: AbortSignal,
  isEnough: (error: unknown) => boolean,
  route?: SchedulerRoute,
): Promise<void> {
  const { scheme, host, port = DEFAULT_PORT } = parseAddress(address);
  if (scheme === "inproc") return;
  const hostname = host === "" ? "127.0.0.1" : host;
  const dial = (hostname: string, signal: AbortSignal) => dialTcp({ hostname, port, signal });
  for (;;) {
    using attempt = new Deadline({ signal, timeout: ATTEMPT_MS }, () => new TimeoutError("No answer"));
    try {
      const probe = { signal: attempt.signal ?? signal, isProbe: true };
      const stream = await dialKnownFirst(route?.ipOf(address), hostname, dial, probe);
      stream.abort();
      return;
    } catch (error) {
      signal.throwIfAborted();
      if (isEnough(error)) return;
      if (LOCAL_ERROR_CODES.has(codeOf(error))) {
        throw new NotAskedError(`Cannot probe "${address}"`, { cause: error });
      }
      await systemClock.sleep(PAUSE_MS, signal);
    }
  }
}

/** Whether the other machine refused a connection. */
function isRefusal(error: unknown): boolean {
  return codeOf(error) === "ECONNREFUSED";
}
