/**
 * Answers the operation `dashboard`, with which a client requests a path of the dashboard over its own
 * connection (`comm/http/dashboard_proxy.ts`). The guard and the rate limit are those of the HTTP
 * port.
 */

import { type Routes, text } from "../../comm/http/listener.ts";
import { RequestRateLimiter } from "../../comm/http/request_rate_limiter.ts";
import type { Clock } from "../../internal/async/clock.ts";
import type { DashboardReply } from "../../protocol/messages/requests/scheduler_operations.ts";
import type { CertifiedPeer } from "../../comm/rpc/access_guard.ts";
import type { RouteGuard } from "../../comm/http/route_guard.ts";

/** Answers a request for `target`, a path with an optional query. */
export type DashboardOperation = (
  target: string,
  peer: CertifiedPeer,
  signal: AbortSignal,
) => Promise<DashboardReply>;

/**
 * Returns the handler of the operation. `routes` must change no state, and their responses must be finite.
 */
export function dashboardOperation(routes: Routes, guard: RouteGuard, clock: Clock): DashboardOperation {
  const rateLimiter = new RequestRateLimiter(clock);
  const respond = async (target: string, peer: CertifiedPeer, signal: AbortSignal) => {
    const [path = "", query = ""] = target.split("?", 2);
    const route = Object.hasOwn(routes, path) ? routes[path] : undefined;
    await rateLimiter.acquire(signal, route?.cost);
    if (route === undefined) return text(404, `There is nothing at ${path}`);
    const refusal = guard.refusal(route.operation, peer);
    if (refusal !== undefined) return text(403, refusal);
    return await route.answer({
      method: "GET",
      target,
      headers: new Headers(),
      body: new Uint8Array(),
      part: "",
      query: new URLSearchParams(query),
      may: (operation) => guard.allows(operation, peer),
      tls: peer.tls,
    }, signal);
  };
  return async (target, peer, signal) => {
    const response = await respond(target, peer, signal).catch((error) => {
      // A request for updates is pending whenever a page is closed. That is not a failure to log.
      if (signal.aborted) return text(503, "The request was cancelled");
      throw error;
    });
    const type = response.headers.get("content-type") ?? "text/plain";
    return { status: response.status, type, body: await response.text() };
  };
}
