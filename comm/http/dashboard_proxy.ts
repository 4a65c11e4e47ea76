/**
 * Serves a scheduler's dashboard to browsers on this machine, which have no client certificate. The proxy
 * forwards each request over an ordinary client connection (the operation `dashboard`), so the scheduler
 * needs no HTTP port, and applies the access level of the client's certificate.
 *
 * Other users of the machine, and other pages in the browser, can reach a loopback port too. So every path
 * begins with a random token. The token is not in a cookie, because browsers send cookies to all ports of a
 * host. It is never logged or sent to the scheduler, and the listener's `Referrer-Policy` keeps it out of
 * `Referer` headers.
 */

import { Deadline } from "../../internal/async/deadline.ts";
import { DistributedError, messageOf, TimeoutError } from "../../internal/errors.ts";
import { markup } from "../../internal/html_template_tags.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { connect } from "../core/connect.ts";
import type { CommOptions } from "../core/connection_options.ts";
import { isPython } from "../core/handshake.ts";
import { ConnectionPool } from "../rpc/pool.ts";
import { eventStream, type Updates } from "./event_stream.ts";
import { HttpListener, type Route, type Routes, text } from "./listener.ts";
import { type Get, PageEnding } from "./page_ending.ts";

const LOOPBACK = "127.0.0.1";
/** Milliseconds to wait for the scheduler to send the page itself. */
const PAGE_MS = 5000;
/** Reloads the notice that replaces the page. A `Refresh` header would not, if the URL has a fragment. */
const RELOAD_SCRIPT = "setTimeout(() => location.reload(), 2000);";
/** Number of random bytes in a token. */
const TOKEN_BYTES = 16;

/** Options of {@linkcode DashboardProxy.start}. */
export interface DashboardProxyOptions {
  /** Certificates and limits of the connections to the scheduler. */
  readonly commOptions: CommOptions;
  /** Port on the loopback interface. Default: any free port. */
  readonly port?: number;
  /** Whether a user's program serves the page, whose work ends with it. Default: true. */
  readonly isProgram?: boolean;
  /** Aborts the start. */
  readonly signal?: AbortSignal | undefined;
}

/** A read-only view of a scheduler's dashboard on the loopback interface. */
export class DashboardProxy implements AsyncDisposable {
  /** URL of the dashboard. It contains the token, so it is a secret. */
  readonly link: string;
  readonly #resources: AsyncDisposableStack;
  #closing: Promise<void> | undefined;

  private constructor(link: string, resources: AsyncDisposableStack) {
    this.link = link;
    this.#resources = resources;
  }

  /**
   * Makes the scheduler record its history, if it does not yet, and starts listening.
   *
   * @throws {DistributedError} With code `NO_DASHBOARD`, if the scheduler can't send its dashboard.
   */
  static async start(scheduler: Address, options: DashboardProxyOptions): Promise<DashboardProxy> {
    const { commOptions, port = 0, isProgram = true, signal } = options;
    await checkSupport(scheduler, options);
    await using resources = new AsyncDisposableStack();
    // Connect only once per request, because the page retries, and should show at once that it is cut off.
    const pool = resources.use(new ConnectionPool({ ...commOptions, expect: "scheduler", tries: 1 }));
    const get: Get = async (target, signal) => {
      const { status, type, body } = await pool.call(scheduler, DASHBOARD, { target }, signal);
      return new Response(body, { status, headers: { "content-type": type } });
    };
    await get("/health", signal);
    const ending = new PageEnding(get, isProgram);
    const listener = resources.use(
      await HttpListener.start(
        { ...proxyRoutes(get), "/ending": ending.route },
        {
          guard: null,
          address: `${LOOPBACK}:${port}`,
          port,
          what: "the dashboard",
          prefix: crypto.getRandomValues(new Uint8Array(TOKEN_BYTES)).toHex(),
          commOptions: {},
        },
      ),
    );
    resources.defer(() => ending.announce()); // runs first
    return new DashboardProxy(listener.urlOf("status", LOOPBACK), resources.move());
  }

  /** Sends open pages the final state, then stops listening and closes all connections. Idempotent. */
  close(): Promise<void> {
    return this.#closing ??= this.#resources.disposeAsync();
  }

  /** Same as {@linkcode DashboardProxy.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

const DASHBOARD = SCHEDULER_OPERATIONS.dashboard;

async function checkSupport(
  scheduler: Address,
  { commOptions, signal }: DashboardProxyOptions,
): Promise<void> {
  await using comm = await connect(scheduler, { ...commOptions, expect: "scheduler", signal });
  if (!isPython(comm.peerInfo)) return;
  const why = "it is Dask's Python scheduler, which serves its own dashboard, by default on port 8787";
  throw new DistributedError("NO_DASHBOARD", `Cannot show the dashboard of "${scheduler}": ${why}`);
}

function proxyRoutes(get: Get): Routes {
  const forwarded = (answer: Route["answer"]): Route => ({
    operation: SCHEDULER_OPERATIONS.dashboard,
    answer: async (request, signal) => {
      try {
        return await answer(request, signal);
      } catch (error) {
        return text(502, messageOf(error));
      }
    },
  });
  return {
    "/*": forwarded(({ part, query }, signal) => get(`/${part}?${query}`, signal)),
    "/status": { operation: SCHEDULER_OPERATIONS.dashboard, answer: (_, signal) => pageOrRetry(get, signal) },
    "/reload.js": {
      operation: SCHEDULER_OPERATIONS.dashboard,
      answer: () => new Response(RELOAD_SCRIPT, { headers: { "content-type": "text/javascript" } }),
    },
    "/dashboard/profile.json": {
      ...forwarded(({ query }, signal) => get(`/dashboard/profile.json?${query}`, signal)),
      method: "POST",
    },
    "/events": forwarded(({ headers }, signal) =>
      eventStream(headers.get("last-event-id") ?? "", async (position) => {
        const response = await get(`/dashboard/updates.json?${new URLSearchParams({ position })}`, signal);
        if (!response.ok) throw new Error((await response.text()).trim());
        return await response.json() as Updates;
      })
    ),
  };
}

/** Returns the page; if the scheduler does not send it, a notice that reloads itself. */
async function pageOrRetry(get: Get, signal: AbortSignal): Promise<Response> {
  using deadline = new Deadline({ timeout: PAGE_MS, signal }, () => new TimeoutError("It does not answer"));
  try {
    return await get("/status", deadline.signal);
  } catch (error) {
    const notice = markup`<!doctype html><html lang="en"><meta name="color-scheme" content="light dark">
      <meta name="viewport" content="width=device-width"><title>Dask</title><script src="reload.js"></script>
      <p>Waiting for the scheduler, and trying again every few seconds.<p>${messageOf(error)}`;
    return new Response(notice.text, {
      status: 502,
      headers: { "content-type": "text/html; charset=utf-8" },
    });
  }
}
