/**
 * An HTTP listener of a role, with routing and access checks. As on all other connections, TLS clients need a
 * certificate from the cluster's CA. Only the port for health probes accepts unauthenticated clients.
 */

import { timingSafeEqual } from "node:crypto";
import { isIP } from "node:net";
import { formatAddress, formatHostPort, isWildcard, parseAddress } from "../core/address.ts";
import type { Listener } from "../core/comm.ts";
import { isLoopback } from "../core/host_resolution.ts";
import type { CommOptions } from "../core/connection_options.ts";
import { checkEncryption } from "../core/connection_options.ts";
import { listenForStreams, listenUnauthenticated, refuseAddress } from "../core/listen.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { systemClock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { DistributedError, messageOf } from "../../internal/errors.ts";
import type { GuardedOperation, RouteRow, RouteTable } from "../../protocol/messages/requests/http_routes.ts";
import type { TlsInfo } from "../../security/tls_session_info.ts";
import type { ByteStream } from "../transport/byte_stream.ts";
import { type HttpRequest, serveHttp } from "./http1.ts";
import { readHttpAddress } from "./options.ts";
import { RequestRateLimiter } from "./request_rate_limiter.ts";
import type { RouteGuard } from "./route_guard.ts";
import type { CertifiedPeer } from "../rpc/access_guard.ts";

const logger = getLogger("distributed.http");

/** Maximum number of connections, in total and per host. */
const [CONNECTIONS, CONNECTIONS_PER_HOST] = [512, 128];
/**
 * Idle timeout of a connection in milliseconds: on ordinary ports, and on ports for unauthenticated clients.
 */
const [IDLE_MS, UNAUTHENTICATED_IDLE_MS] = [60_000, 5000];

/** A request that matched a route. */
export interface RoutedRequest extends HttpRequest {
  /** The decoded part of the path that the route's `*` matched; empty if the route has no `*`. */
  readonly part: string;
  /** The parsed query string. */
  readonly query: URLSearchParams;
  /** Whether the client may also use another operation, whose data a part of the page shows. */
  readonly may: (operation: GuardedOperation) => boolean;
  /** The client's TLS session; undefined without TLS. */
  readonly tls: TlsInfo | undefined;
}

/**
 * Maximum number of concurrent TLS handshakes per host. Each costs a few milliseconds of CPU time, so a
 * hundred at once would noticeably block the role. A browser opens six connections.
 */
const HANDSHAKES_PER_HOST = 12;

/** Handles a request. A thrown error becomes a response with status 400 and the error's message. */
export type Answer = (request: RoutedRequest, signal: AbortSignal) => Response | Promise<Response>;

/** A row of a table of routes, with its handler. */
export interface Route extends RouteRow {
  /** The handler. */
  readonly answer: Answer;
}

/** Routes by path, as in {@linkcode RouteTable}. */
export type Routes = Readonly<Record<string, Route>>;

/** Handlers for some of the paths of a table. */
export type Answers<Table extends RouteTable> = { readonly [Path in keyof Table]?: Answer };

/** Returns the routes of a table for which there are handlers. */
export function routesOf<Table extends RouteTable>(table: Table, answers: NoInfer<Answers<Table>>): Routes {
  return Object.fromEntries(
    Object.entries(table).flatMap(([path, row]) => {
      const answer = answers[path];
      return answer === undefined ? [] : [[path, { ...row, answer }]];
    }),
  );
}

/** Options of an HTTP listener: where it listens, and who may connect. */
export interface HttpListenerOptions {
  /** Host and port, such as `":8787"` or `"0.0.0.0:8787"`. The prefix `http://` requests unencrypted HTTP. */
  readonly address: string;
  /** Port if `address` has none. */
  readonly port: number;
  /** What the port serves, for error messages. */
  readonly what: "the dashboard" | "health";
  /** Prefix of all paths, such as `"dask"`; plain or percent-encoded. Never logged: it may be secret. */
  readonly prefix?: string | undefined;
  /** Certificates and limits of the role. */
  readonly commOptions: CommOptions;
  /** Host names that are allowed in the `Host` header of unencrypted requests; `"*"` allows any. */
  readonly names?: readonly string[];
  /** Checks each request. Null for a proxy, whose requests the scheduler checks. */
  readonly guard: RouteGuard | null;
  /** Whether peers need no certificate. */
  readonly isUnauthenticated?: boolean;
}

/** An HTTP or HTTPS listener on one port. */
export class HttpListener implements AsyncDisposable {
  readonly #routes: Routes;
  readonly #guard: RouteGuard | null;
  /** The decoded segments of the path prefix. */
  readonly #prefix: readonly string[];
  readonly #names: readonly string[];
  readonly #isUnauthenticated: boolean;
  readonly #rateLimiter = new RequestRateLimiter(systemClock);
  readonly #open = new Map<ByteStream, Promise<void>>();
  readonly #ended = new AbortController();
  #listener: Listener | undefined;

  private constructor(
    routes: Routes,
    { prefix = "", names = [], address, guard, isUnauthenticated = false }: HttpListenerOptions,
  ) {
    this.#routes = routes;
    this.#guard = guard;
    this.#isUnauthenticated = isUnauthenticated;
    this.#prefix = prefix.split("/").filter((segment) => segment !== "").map(decoded);
    this.#names = [...names, readHttpAddress(address).host].map((name) => name.toLowerCase());
  }

  /**
   * Starts listening.
   *
   * @throws {DistributedError} With code `PLAIN_TEXT`, if other machines could connect unencrypted without
   * the user having requested that.
   */
  static async start(routes: Routes, place: HttpListenerOptions): Promise<HttpListener> {
    const { address, commOptions, isUnauthenticated = false } = place;
    const listener = new HttpListener(routes, place);
    const parsed = parseAddress(commAddress(place));
    checkEncryption("listen on", address, parsed, commOptions);
    const listen = isUnauthenticated ? listenUnauthenticated : listenForStreams;
    const { handshakesPerHost = HANDSHAKES_PER_HOST, ...others } = commOptions.limits ?? {};
    const limits = { ...others, handshakesPerHost: Math.min(handshakesPerHost, HANDSHAKES_PER_HOST) };
    listener.#listener = await listen(parsed, { ...commOptions, limits }, (stream, { limits }) => {
      return Promise.resolve(listener.#take(stream, limits.stallTimeout));
    }).catch((error) => refuseAddress(commAddress(place), error));
    return listener;
  }

  /** The bound port. */
  get port(): number {
    return parseAddress(this.#listener?.contactAddress ?? "tcp://").port ?? 0;
  }

  /** Returns the URL of a page. `roleHost` is used as its host if the listener is bound to all interfaces. */
  urlOf(page: string, roleHost: string): string {
    const { contactAddress = "tcp://", listenAddress = "tcp://" } = this.#listener ?? {};
    const { scheme, host, port } = parseAddress(contactAddress);
    const place = formatHostPort(isWildcard(parseAddress(listenAddress).host) ? roleHost : host, port);
    const path = [...this.#prefix.map(encodeURIComponent), page].join("/");
    return `${scheme === "tls" ? "https" : "http"}://${place}/${path}`;
  }

  get #isPlain(): boolean {
    return parseAddress(this.#listener?.listenAddress ?? "tcp://").scheme === "tcp";
  }

  #take(stream: ByteStream, stallMs: number): boolean {
    const { hostname } = stream.remoteAddr;
    const ofHost = [...this.#open.keys()].filter(({ remoteAddr }) => remoteAddr.hostname === hostname);
    if (this.#open.size >= CONNECTIONS || ofHost.length >= CONNECTIONS_PER_HOST) {
      if (!this.#isUnauthenticated) {
        stream.abort();
        return false;
      }
      // Evict the oldest connection, so that a health probe gets through however many others are open.
      const [oldest] = ofHost.length >= CONNECTIONS_PER_HOST ? ofHost : this.#open.keys();
      oldest?.abort();
    }
    const { tls, remoteAddr: { port } } = stream;
    const peer = { peerAddress: formatAddress(tls === undefined ? "tcp" : "tls", hostname, port), tls };
    const answer = (request: HttpRequest, signal: AbortSignal) =>
      this.#answer(request, peer, AbortSignal.any([signal, this.#ended.signal]));
    const idleMs = this.#isUnauthenticated ? UNAUTHENTICATED_IDLE_MS : IDLE_MS;
    const served = serveHttp(stream, answer, { stallMs, idleMs }).finally(() => this.#open.delete(stream));
    this.#open.set(stream, served);
    // Return true only if the peer showed a verified certificate. Its host then gets milder rate limits.
    return stream.tls !== undefined;
  }

  async #answer(request: HttpRequest, peer: CertifiedPeer, signal: AbortSignal): Promise<Response> {
    await this.#rateLimiter.acquire(signal);
    // Stop waiting on abort, because the handler may finish after this listener has closed, or never.
    const response = await orAborted(this.#find(request, peer, signal), signal);
    const { headers } = response;
    // Security headers: load nothing from other hosts, forbid framing, and disable caching.
    headers.set(
      "content-security-policy",
      "default-src 'none'; script-src 'self'; style-src 'self'; " +
        "connect-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    );
    headers.set("x-content-type-options", "nosniff");
    headers.set("referrer-policy", "no-referrer");
    headers.set("cross-origin-resource-policy", "same-origin");
    if (!headers.has("cache-control")) headers.set("cache-control", "no-store");
    return response;
  }

  async #find(request: HttpRequest, peer: CertifiedPeer, signal: AbortSignal): Promise<Response> {
    const { method, target, headers } = request;
    const host = headers.get("host") ?? "";
    // Guard against DNS rebinding, in which an attacker's host name resolves to this machine. With TLS, the
    // browser's certificate check already prevents it. A request without `Host` is allowed: browsers always
    // send that header, but load balancers may not.
    if (this.#isPlain && headers.has("host") && !this.#isOwnName(host)) return text(421, wrongName(host));
    if (isForeign(headers.get("origin"), host)) return text(403, "Cross-origin requests are not allowed");
    const [path = "", query = ""] = target.split("?", 2);
    const inner = this.#withoutPrefix(path);
    const [route, part] = inner === undefined ? [undefined, ""] : this.#routeOf(inner);
    if (route === undefined) return text(404, `There is nothing at ${path}`);
    const { method: needed = "GET", cost = 1 } = route;
    const asked = method === "HEAD" ? "GET" : method;
    if (needed !== "any" && asked !== needed) return text(405, `This path accepts only ${needed} requests`);
    // Guard against CSRF by requiring JSON. A browser sends JSON to another site only after a preflight
    // request, whereas it submits forms without one.
    if (needed === "POST" && mediaType(headers) !== "application/json") {
      return text(403, "The Content-Type of a POST request must be application/json");
    }
    const refusal = this.#guard?.refusal(route.operation, peer);
    if (refusal !== undefined) return text(403, refusal);
    if (cost > 1) await this.#rateLimiter.acquire(signal, cost - 1);
    try {
      const may = (operation: GuardedOperation) => this.#guard?.allows(operation, peer) ?? true;
      const routed = { ...request, part, query: new URLSearchParams(query), may, tls: peer.tls };
      return await route.answer(routed, signal);
    } catch (error) {
      logger.warning(`Cannot answer ${method} ${inner}: ${messageOf(error)}`);
      return text(400, messageOf(error));
    }
  }

  /** Returns the rest of a path below the prefix. Clients differ in which characters they percent-encode. */
  #withoutPrefix(path: string): string | undefined {
    const [root, ...segments] = path.split("/");
    const rest = segments.splice(this.#prefix.length);
    const isBelow = root === "" && rest.length > 0 &&
      segments.every((one, at) => isSameSecret(decoded(one), this.#prefix[at] ?? ""));
    return isBelow ? `/${rest.join("/")}` : undefined;
  }

  #routeOf(path: string): readonly [Route | undefined, part: string] {
    if (Object.hasOwn(this.#routes, path) && !path.includes("*")) return [this.#routes[path], ""];
    let [found, part, length]: [Route | undefined, string, number] = [undefined, "", 0];
    for (const [pattern, route] of Object.entries(this.#routes)) {
      const [before = "", after] = pattern.split("*", 2);
      if (after === undefined || pattern.length <= length || path.length < pattern.length - 1) continue;
      if (!path.startsWith(before) || !path.endsWith(after)) continue;
      [found, part, length] = [route, path.slice(before.length, path.length - after.length), pattern.length];
    }
    return [found, decoded(part)];
  }

  #isOwnName(host: string): boolean {
    const name = host.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1").toLowerCase();
    // Allow an IP address or a name without a dot, because neither can belong to another site.
    if (isIP(name) !== 0 || /^[\w-]+$/.test(name)) return true;
    return this.#names.includes("*") || this.#names.includes(name) ||
      this.#names.includes(host.toLowerCase());
  }

  /** Stops listening, and closes all connections. Idempotent. */
  async close(): Promise<void> {
    await this.#listener?.close();
    this.#ended.abort();
    for (const stream of this.#open.keys()) stream.abort();
    await Promise.all(this.#open.values());
  }

  /** Same as {@linkcode HttpListener.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Returns a plain-text response. */
export function text(status: number, message: string): Response {
  return new Response(`${message}\n`, { status, headers: { "content-type": "text/plain; charset=utf-8" } });
}

/**
 * Returns a JSON response. BigInts are written as strings, because JSON parsers would round them as numbers.
 */
export function json(value: unknown): Response {
  const body = JSON.stringify(value, (_, part) => typeof part === "bigint" ? String(part) : part);
  return new Response(body, { headers: { "content-type": "application/json" } });
}

/** Converts an HTTP address to the `tcp://` or `tls://` address to listen on. */
function commAddress(
  { address, port: defaultPort, what, commOptions: { context } }: HttpListenerOptions,
): string {
  const { scheme, host, port } = readHttpAddress(address);
  const isPlain = scheme === "http" || (scheme === undefined && context === undefined);
  if (!isPlain) return formatAddress("tls", host, port ?? defaultPort);
  if (host === "") return formatAddress("tcp", "127.0.0.1", port ?? defaultPort);
  if (scheme === "http" || isLoopback(host)) return formatAddress("tcp", host, port ?? defaultPort);
  throw new DistributedError(
    "PLAIN_TEXT",
    `Cannot serve ${what} at "${address}" to other machines: there are no certificates, and http:// was ` +
      `not requested. Give certificates, or use http://${
        formatHostPort(host, port)
      } if everybody who can reach it ` +
      "may have access",
  );
}

function wrongName(host: string): string {
  return `The Host header "${host}" is not allowed, because it may be the name of another site: use the address of this machine, or name this host in the ` +
    "setting distributed.scheduler.dashboard.bokeh-application.allow_websocket_origin";
}

/** Whether the `Origin` header shows a cross-origin request. */
function isForeign(origin: string | null, host: string): boolean {
  return origin !== null && !(URL.canParse(origin) && new URL(origin).host === host);
}

/** Compares two strings in a time that reveals only whether their lengths are equal. */
function isSameSecret(given: string, secret: string): boolean {
  const [left, right] = [new TextEncoder().encode(given), new TextEncoder().encode(secret)];
  return left.length === right.length && timingSafeEqual(left, right);
}

function mediaType(headers: Headers): string | undefined {
  return headers.get("content-type")?.split(";")[0]?.trim().toLowerCase();
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
