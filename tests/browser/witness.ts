/** Counts what tasks really do, without the scheduler: they report to an HTTP server, which can hold them. */

/** A server that tasks call as `fetch(url + "NAME")`, or as `fetch(url + "NAME?hold")` to wait there. */
export class Witness implements AsyncDisposable {
  readonly #calls = new Map<string, number>();
  readonly #held: (() => void)[] = [];
  #changed = Promise.withResolvers<void>();
  readonly #server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, async ({ url }) => {
    const { pathname, search } = new URL(url);
    this.#calls.set(pathname.slice(1), this.calls(pathname.slice(1)) + 1);
    const released = search === "?hold" && new Promise<void>((resolve) => this.#held.push(resolve));
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
    await released;
    return new Response(null);
  });

  /** The start of the URLs. */
  get url(): string {
    return `http://127.0.0.1:${this.#server.addr.port}/`;
  }

  /** Number of tasks that are waiting for an answer. */
  get held(): number {
    return this.#held.length;
  }

  /** Returns the number of calls with a name. */
  calls(name: string): number {
    return this.#calls.get(name) ?? 0;
  }

  /** Waits until `count` tasks are held. */
  async holds(count: number): Promise<void> {
    while (this.held < count) await this.#changed.promise;
  }

  /** Lets the tasks that are held continue. */
  release(): void {
    for (const resolve of this.#held.splice(0)) resolve();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.release();
    await this.#server.shutdown();
  }
}
