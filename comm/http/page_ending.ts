/**
 * Gives the open pages of a dashboard a moment to load the final state, before the program that serves them
 * ends. `scheduler/http/page/ending.js` is the other side.
 */

import { orAborted } from "../../internal/async/deadline.ts";
import { eventStream } from "./event_stream.ts";
import type { Route } from "./listener.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";

/** Maximum milliseconds to wait for the pages. One that works takes about 0.3 s. */
const WAIT_MS = 2000;

/** Announces the end to pages, each of which closes its stream when it is done. */
export class PageEnding {
  readonly #announced = Promise.withResolvers<void>();
  /** For each open stream, a promise that resolves when its page closes it. */
  readonly #streams = new Set<Promise<unknown>>();

  /** A stream of server-sent events, whose only event is `ending`. */
  readonly route: Route = {
    operation: SCHEDULER_OPERATIONS.dashboard,
    answer: (_, signal) => {
      const closed = orAborted(new Promise<never>(() => {}), signal);
      const forgotten: Promise<unknown> = closed.catch(() => this.#streams.delete(forgotten));
      this.#streams.add(forgotten);
      return eventStream("", async (position) => {
        if (position === "") return { events: ": waiting\n\n", position: "waiting" };
        if (position === "announced") return await closed;
        await orAborted(this.#announced.promise, signal);
        return { events: "event: ending\ndata: null\n\n", position: "announced" };
      });
    },
  };

  /** Announces the end, and waits for the pages, if any are open. */
  async announce(): Promise<void> {
    this.#announced.resolve();
    const { promise: late, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, WAIT_MS);
    await Promise.race([Promise.all(this.#streams), late]);
    clearTimeout(timer);
  }
}
