/** An HTTP server that doubles the number in a request's path, and records how it is called. */

/** One request. */
export interface CountedCall {
  readonly row: number;
  /** The query's `worker`. */
  readonly worker: string | null;
  /** The query's `sent`, in milliseconds. On a busy machine, arrivals bunch up however they were sent. */
  readonly sent: number;
}

/** How the server answers. */
export interface Behaviour {
  /** Default: 0. */
  readonly delayMs?: (row: number) => number;
  /** The answer waits for this promise too. */
  readonly holds?: (row: number) => Promise<unknown> | undefined;
  /** Whether the first request for a row gets the status 500. */
  readonly failsFirst?: (row: number) => boolean;
}

/** The server, on loopback. */
export class CountingServer implements AsyncDisposable {
  readonly url: string;
  readonly calls: CountedCall[] = [];
  /** The requests that are neither answered nor aborted. */
  readonly open = new Set<CountedCall>();
  mostAtOnce = 0;
  readonly #server: Deno.HttpServer<Deno.NetAddr>;
  readonly #seen = new Set<number>();
  readonly #waits = new Set<() => void>();

  constructor(behaviour: Behaviour = {}) {
    const options = { hostname: "127.0.0.1", port: 0, onListen() {} };
    this.#server = Deno.serve(options, (request) => this.#answer(request, behaviour));
    this.url = `http://127.0.0.1:${this.#server.addr.port}`;
  }

  /** The most calls that were sent within any second. */
  get mostPerSecond(): number {
    const times = this.calls.map(({ sent }) => sent).sort((a, b) => a - b);
    return Math.max(...times.map((time, i) => times.findLastIndex((other) => other < time + 1000) - i + 1));
  }

  /** Resolves when `holds` is true, which is tested whenever a request begins or ends. */
  until(holds: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      const check = () => holds() && this.#waits.delete(check) && resolve();
      this.#waits.add(check);
      check();
    });
  }

  async #answer(request: Request, { delayMs, holds, failsFirst }: Behaviour): Promise<Response> {
    const { pathname, searchParams: query } = new URL(request.url);
    const row = Number(pathname.slice(1));
    const call = { row, worker: query.get("worker"), sent: Number(query.get("sent")) };
    const fails = failsFirst?.(row) === true && !this.#seen.has(row);
    this.#seen.add(row);
    this.calls.push(call);
    this.mostAtOnce = Math.max(this.mostAtOnce, this.open.add(call).size);
    for (const check of this.#waits) check();

    const { promise: ended, resolve: end } = Promise.withResolvers<unknown>();
    request.signal.addEventListener("abort", end);
    const timer = setTimeout(() => Promise.resolve(holds?.(row)).then(end), delayMs?.(row) ?? 0);
    await ended;
    clearTimeout(timer);
    this.open.delete(call);
    for (const check of this.#waits) check();
    return fails ? new Response("try again", { status: 500 }) : new Response(String(2 * row));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server.shutdown();
  }
}
