/**
 * A port on which a role speaks HTTP. Peers are judged as those of all other links: with TLS they need a
 * certificate of the cluster's CA. Only ports for probes let strangers in.
 *
 * @module
 */

import { isIP } from "node:net";
import { formatAddress, formatHostPort, isWildcard, parseAddress } from "../core/address.ts";
import type { Listener } from "../core/comm.ts";
import { isLoopback } from "../core/host.ts";
import type { LinkOptions } from "../core/link_options.ts";
import { checkLink } from "../core/link_options.ts";
import { listenForStreams, listenToStrangers, refuseAddress } from "../core/listen.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { systemClock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { DistributedError, messageOf } from "../../internal/errors.ts";
import { type ClientAccess, includes } from "../../protocol/messages/types/grant.ts";
import type { TlsInfo } from "../../security/peer.ts";
import type { ByteStream } from "../transport/byte_stream.ts";
import { type HttpRequest, serveHttp } from "./http1.ts";
import { readHttpAddress } from "./options.ts";
import { RequestPacer } from "./pace.ts";

const logger = getLogger("distributed.http");

/** Maximum number of connections, in all and of one host. */
const [CONNECTIONS, CONNECTIONS_PER_HOST] = [512, 128];
/** Milliseconds without a request after which a link ends: of admitted peers, and of strangers. */
const [IDLE_MS, STRANGERS_IDLE_MS] = [60_000, 5000];

/** A request with what its path says. */
export interface RoutedRequest extends HttpRequest {
  /** What stands in the path for the `*` of the route, decoded; empty if it has none. */
  readonly part: string;
  /** What stands behind the `?` of the target. */
  readonly query: URLSearchParams;
  /** What the visitor may do; everything if there are no rules. */
  readonly access: ClientAccess;
}

/**
 * Maximum number of visitors of one host in their TLS handshake. Each costs some milliseconds; a hundred at a
 * time would keep the role from its work for as long. A browser opens six.
 */
const HANDSHAKES_PER_HOST = 12;

/** What a path answers. */
export interface Route {
  /** What the peer's certificate must allow, if there are rules. */
  readonly access: ClientAccess;
  /** Method. HEAD is answered as GET. Default: GET. */
  readonly method?: "GET" | "POST" | "any";
  /** Number of usual answers that take as long as this one. Default: 1. */
  readonly cost?: number;
  /** Answers. What it throws is told as the reason, with status 400. */
  readonly answer: (request: RoutedRequest, signal: AbortSignal) => Response | Promise<Response>;
}

/**
 * Answers by path, without the prefix. One `*` in a path stands for anything; of several such paths the
 * longest counts.
 */
export type Routes = Readonly<Record<string, Route>>;

/** Where to listen, and for which visitors. */
export interface HttpPlace {
  /** Host and port, such as `":8787"` or `"0.0.0.0:8787"`. Plain text is asked for by `http://` in front. */
  readonly address: string;
  /** Port if `address` has none. */
  readonly port: number;
  /** What is shown, for messages. */
  readonly what: "the dashboard" | "health";
  /** Path before all others, such as `"dask"`. */
  readonly prefix?: string | undefined;
  /** Certificates and limits of the role. */
  readonly links: LinkOptions;
  /** Names of this machine under which browsers may ask for plain text; `"*"`: any. */
  readonly names?: readonly string[];
  /** Whether peers need no certificate. */
  readonly isForStrangers?: boolean;
}

/** A listening port. */
export class HttpSide implements AsyncDisposable {
  readonly #routes: Routes;
  readonly #prefix: string;
  readonly #names: readonly string[];
  readonly #isForStrangers: boolean;
  readonly #pace = new RequestPacer(systemClock);
  readonly #open = new Map<ByteStream, Promise<void>>();
  readonly #ended = new AbortController();
  #listener: Listener | undefined;

  private constructor(
    routes: Routes,
    { prefix = "", names = [], address, isForStrangers = false }: HttpPlace,
  ) {
    this.#routes = routes;
    this.#isForStrangers = isForStrangers;
    this.#prefix = prefix === "" ? "" : `/${prefix.replace(/^\/+|\/+$/g, "")}`;
    this.#names = [...names, readHttpAddress(address).host].map((name) => name.toLowerCase());
  }

  /**
   * Begins to listen.
   *
   * @throws {DistributedError} With code `PLAIN_TEXT`, if other machines could look in plain text that was
   * not asked for.
   */
  static async start(routes: Routes, place: HttpPlace): Promise<HttpSide> {
    const { address, links, isForStrangers = false } = place;
    const side = new HttpSide(routes, place);
    const parsed = parseAddress(commAddress(place));
    checkLink("listen on", address, parsed, links);
    const listen = isForStrangers ? listenToStrangers : listenForStreams;
    const { handshakesPerHost = HANDSHAKES_PER_HOST, ...others } = links.limits ?? {};
    const limits = { ...others, handshakesPerHost: Math.min(handshakesPerHost, HANDSHAKES_PER_HOST) };
    side.#listener = await listen(parsed, { ...links, limits }, (stream, { limits }) => {
      return Promise.resolve(side.#take(stream, limits.stallTimeout));
    }).catch((error) => refuseAddress(commAddress(place), error));
    return side;
  }

  /** Port. */
  get port(): number {
    return parseAddress(this.#listener?.contactAddress ?? "tcp://").port ?? 0;
  }

  /** URL of a page. `roleHost`: where the role is reached, for one that listens on all interfaces. */
  urlOf(page: string, roleHost: string): string {
    const { contactAddress = "tcp://", listenAddress = "tcp://" } = this.#listener ?? {};
    const { scheme, host, port } = parseAddress(contactAddress);
    const place = formatHostPort(isWildcard(parseAddress(listenAddress).host) ? roleHost : host, port);
    return `${scheme === "tls" ? "https" : "http"}://${place}${this.#prefix}/${page}`;
  }

  get #isPlain(): boolean {
    return parseAddress(this.#listener?.listenAddress ?? "tcp://").scheme === "tcp";
  }

  #take(stream: ByteStream, stallMs: number): boolean {
    const { hostname } = stream.remoteAddr;
    const ofHost = [...this.#open.keys()].filter(({ remoteAddr }) => remoteAddr.hostname === hostname);
    if (this.#open.size >= CONNECTIONS || ofHost.length >= CONNECTIONS_PER_HOST) {
      if (!this.#isForStrangers) {
        stream.abort();
        return false;
      }
      // A probe must get through, however many others hold links: the oldest one goes.
      const [oldest] = ofHost.length >= CONNECTIONS_PER_HOST ? ofHost : this.#open.keys();
      oldest?.abort();
    }
    const answer = (request: HttpRequest, signal: AbortSignal) =>
      this.#answer(request, stream.tls, AbortSignal.any([signal, this.#ended.signal]));
    const idleMs = this.#isForStrangers ? STRANGERS_IDLE_MS : IDLE_MS;
    const served = serveHttp(stream, answer, { stallMs, idleMs }).finally(() => this.#open.delete(stream));
    this.#open.set(stream, served);
    return stream.tls !== undefined; // others have not proved anything
  }

  async #answer(request: HttpRequest, tls: TlsInfo | undefined, signal: AbortSignal): Promise<Response> {
    await this.#pace.turn(signal);
    // What it waits for may come after this side has closed, or never.
    const response = await orAborted(this.#find(request, tls, signal), signal);
    const { headers } = response;
    // Nothing of other hosts is loaded, no page is shown inside another one, and nothing is kept.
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

  async #find(request: HttpRequest, tls: TlsInfo | undefined, signal: AbortSignal): Promise<Response> {
    const { method, target, headers } = request;
    const host = headers.get("host") ?? "";
    // A page of another site could get here by a name of its own that leads to this machine. With TLS, the
    // browser compares the name with the certificate. Browsers always name a host; load balancers may not.
    if (this.#isPlain && headers.has("host") && !this.#isOwnName(host)) return text(421, wrongName(host));
    if (isForeign(headers.get("origin"), host)) return text(403, "Pages of other sites may ask nothing");
    const [path = "", query = ""] = target.split("?", 2);
    const [route, part] = path.startsWith(`${this.#prefix}/`)
      ? this.#routeOf(path.slice(this.#prefix.length))
      : [undefined, ""];
    if (route === undefined) return text(404, `There is nothing at ${path}`);
    const { method: needed = "GET", cost = 1 } = route;
    const asked = method === "HEAD" ? "GET" : method;
    if (needed !== "any" && asked !== needed) return text(405, `Use ${needed}`);
    // A page of another site can have a browser send anything else without asking first.
    if (needed === "POST" && mediaType(headers) !== "application/json") {
      return text(403, "Send application/json");
    }
    const grant = tls?.peer.grant;
    if (grant !== undefined && (grant.role !== "client" || !includes(grant.access, route.access))) {
      return text(403, `The certificate "${tls?.peer.name}" may not ${route.access} here`);
    }
    if (cost > 1) await this.#pace.turn(signal, cost - 1);
    try {
      const [access, parameters] = [grant?.access ?? "administer", new URLSearchParams(query)];
      return await route.answer({ ...request, part, query: parameters, access }, signal);
    } catch (error) {
      logger.warning(`Cannot answer ${method} ${path}: ${messageOf(error)}`);
      return text(400, messageOf(error));
    }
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
    // No other site can have an address, or a name without a dot.
    if (isIP(name) !== 0 || /^[\w-]+$/.test(name)) return true;
    return this.#names.includes("*") || this.#names.includes(name) ||
      this.#names.includes(host.toLowerCase());
  }

  /** Ends all connections. Idempotent. */
  async close(): Promise<void> {
    await this.#listener?.close();
    this.#ended.abort();
    for (const stream of this.#open.keys()) stream.abort();
    await Promise.all(this.#open.values());
  }

  /** Same as {@linkcode HttpSide.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Returns an answer of plain text. */
export function text(status: number, message: string): Response {
  return new Response(`${message}\n`, { status, headers: { "content-type": "text/plain; charset=utf-8" } });
}

/** Returns an answer of JSON. Large integers, which peers can send, are texts: readers would round them. */
export function json(value: unknown): Response {
  const body = JSON.stringify(value, (_, part) => typeof part === "bigint" ? String(part) : part);
  return new Response(body, { headers: { "content-type": "application/json" } });
}

/** Returns the address of a comm for one of HTTP. */
function commAddress({ address, port: defaultPort, what, links: { context } }: HttpPlace): string {
  const { scheme, host, port } = readHttpAddress(address);
  const isPlain = scheme === "http" || (scheme === undefined && context === undefined);
  if (!isPlain) return formatAddress("tls", host, port ?? defaultPort);
  if (host === "") return formatAddress("tcp", "127.0.0.1", port ?? defaultPort);
  if (scheme === "http" || isLoopback(host)) return formatAddress("tcp", host, port ?? defaultPort);
  throw new DistributedError(
    "PLAIN_TEXT",
    `Cannot show ${what} at "${address}" to other machines: there are no certificates, and http:// was ` +
      `not asked for. Give certificates, or say http://${
        formatHostPort(host, port)
      } if everybody who reaches it ` +
      "may look",
  );
}

function wrongName(host: string): string {
  return `"${host}" may be the name of another site: use the address of this machine, or name this host in the ` +
    "setting distributed.scheduler.dashboard.bokeh-application.allow_websocket_origin";
}

/** Whether a page of another site asks. */
function isForeign(origin: string | null, host: string): boolean {
  return origin !== null && !(URL.canParse(origin) && new URL(origin).host === host);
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
