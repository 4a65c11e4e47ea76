/**
 * Finds out whether a process or its machine can still be reached. The operating system answers, so a process
 * that is busy needs no thread for it.
 *
 * @module
 */

import { systemClock } from "../../internal/async/clock.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { codeOf, TimeoutError } from "../../internal/errors.ts";
import { runtime } from "../../internal/runtime.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import { dialTcp } from "../transport/tcp.ts";
import { hostPort } from "../transport/tls/hand_out.ts";
import { DEFAULT_PORT, parseAddress } from "./address.ts";
import { dialKnownFirst, type SchedulerRoute } from "./scheduler_route.ts";

/** Milliseconds after a refused connection until the next try. */
const PAUSE_MS = 250;

/** Milliseconds of a try: after an outage, the system would wait for as long again before its next packet. */
const ATTEMPT_MS = 2000;

/** Reasons for which this machine can't open any connection. */
const OWN_FAULTS: ReadonlySet<unknown> = new Set([
  ...["EMFILE", "ENFILE", "ENOBUFS", "ENOMEM", "EADDRNOTAVAIL", "EACCES", "EPERM"],
]);

/** A peer could not be asked, for a reason on this side. It says nothing about the peer. */
export class NotAskedError extends Error {
  /** Class name. */
  override readonly name = "NotAskedError";
}

/**
 * Resolves when a connection to `address` could be opened; it is closed at once, without a word. Tries again
 * until then.
 *
 * @param route Tells the IP address to try first, if `address` is that of the role's scheduler.
 * @throws The reason of `signal`, when that is aborted.
 * @throws {NotAskedError} If this machine can't open connections.
 */
export function knock(address: Address, signal: AbortSignal, route?: SchedulerRoute): Promise<void> {
  return tryUntil(address, signal, () => false, route);
}

/**
 * Resolves when the machine of `address` answers, if only by refusing the connection: nobody needs to listen
 * there. Many firewalls let it say nothing. Tries again until then.
 *
 * @throws The reason of `signal`, when that is aborted.
 * @throws {NotAskedError} If this machine can't open connections, or this process may not.
 */
export async function findMachine(address: Address, signal: AbortSignal): Promise<void> {
  const { host, port } = parseAddress(address);
  const place = hostPort(host, port ?? DEFAULT_PORT);
  // Peers that only connect to us can be served without such a permission, and Deno must not ask for it.
  if (!runtime.may({ name: "net", host: place })) throw new NotAskedError(`${place} may not be asked`);
  await tryUntil(address, signal, isRefusal);
}

/** Connects, until that succeeds or fails with an error that `isEnough`. */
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
      if (OWN_FAULTS.has(codeOf(error))) throw new NotAskedError(`Cannot ask "${address}"`, { cause: error });
      await systemClock.sleep(PAUSE_MS, signal);
    }
  }
}

/** Whether the other machine refused a connection. */
function isRefusal(error: unknown): boolean {
  return codeOf(error) === "ECONNREFUSED";
}
