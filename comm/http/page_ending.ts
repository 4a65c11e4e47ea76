/**
 * Sends the final state to the open pages of a dashboard, before the program that serves them ends. A page
 * needs no further request, so it gets all of that state however slow its browser is.
 * `scheduler/http/page/ending.js` is the other side.
 */

import { Deadline, orAborted } from "../../internal/async/deadline.ts";
import { TimeoutError } from "../../internal/errors.ts";
import type { FinalReply, FinalState } from "../../protocol/messages/monitoring/final_state.ts";
import type { JobList } from "../../protocol/messages/monitoring/jobs.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { eventStream, type Updates } from "./event_stream.ts";
import type { Route } from "./listener.ts";

/**
 * Maximum milliseconds to wait for a frozen scheduler, and again for a browser that reads nothing of a state
 * which is larger than the system's buffers.
 */
const STALL_MS = 15_000;
/** Number of the latest jobs whose pages are sent. */
const JOBS_MAX = 5;

/** Requests a path, with its query, from the scheduler. */
export type Get = (target: string, signal: AbortSignal | undefined) => Promise<Response>;

/** Holds the streams of the open pages until the end. */
export class PageEnding {
  readonly #get: Get;
  readonly #isProgram: boolean;
  /** For each open stream: a function that sends the final state, and resolves when that is written. */
  readonly #streams = new Set<() => Promise<void>>();

  /** @param isProgram See {@linkcode FinalState.isProgram}. */
  constructor(get: Get, isProgram: boolean) {
    this.#get = get;
    this.#isProgram = isProgram;
  }

  /**
   * A stream of server-sent events, whose only event is `ending`, with a {@linkcode FinalState}. Each
   * parameter `keep` is a path whose reply the page wants in that.
   */
  readonly route: Route = {
    operation: SCHEDULER_OPERATIONS.dashboard,
    answer: async ({ query }, signal) => {
      const [loaded, written] = [Promise.withResolvers<FinalState>(), Promise.withResolvers<void>()];
      const send = async () => {
        loaded.resolve({ ...await finalState(this.#get, query.getAll("keep")), isProgram: this.#isProgram });
        using deadline = stallDeadline(signal);
        await orAborted(written.promise, deadline.signal);
      };
      this.#streams.add(send);
      signal.addEventListener("abort", () => this.#streams.delete(send), { once: true });
      const response = await eventStream("", async (position) => {
        if (position === "") return { events: ": waiting\n\n", position: "waiting" };
        if (position === "sent") {
          written.resolve(); // the next batch is asked for only when the last one is written
          return await orAborted(new Promise<never>(() => {}), signal);
        }
        const state = await orAborted(loaded.promise, signal);
        return { events: `event: ending\ndata: ${JSON.stringify(state)}\n\n`, position: "sent" };
      });
      // Closing the connection then completes the response. A browser drops unread parts of a broken one.
      response.headers.set("connection", "close");
      return response;
    },
  };

  /** Sends the final state to the pages, if any are open. Never rejects. */
  async announce(): Promise<void> {
    await Promise.allSettled(Array.from(this.#streams, (send) => send()));
  }
}

function stallDeadline(signal?: AbortSignal): Deadline {
  return new Deadline({ timeout: STALL_MS, ...signal && { signal } }, () => new TimeoutError("No answer"));
}

/** Loads `targets` and the pages of the latest jobs. What the scheduler does not send is left out. */
async function finalState(get: Get, targets: readonly string[]): Promise<Omit<FinalState, "isProgram">> {
  using deadline = stallDeadline();
  const replies = new Map<string, FinalReply>();
  const load = async (target: string): Promise<FinalReply> => {
    const response = await get(`/${target}`, deadline.signal);
    if (!response.ok && response.status !== 403) throw new Error(await response.text());
    return response.ok ? { value: await response.json() } : { refusal: (await response.text()).trim() };
  };
  const keep = (paths: readonly string[]) =>
    Promise.allSettled(paths.map(async (path) => replies.set(path, await load(path))));
  const keepJobs = async () => {
    const { value } = await load(`dashboard/jobs.json?limit=${JOBS_MAX}`) as { value: JobList };
    await keep(
      value.jobs.flatMap(({ id }) => ["job", "output"].map((it) => `dashboard/${it}.json?job=${id}`)),
    );
  };
  let events = "";
  const keepEvents =
    async () => ({ events } = (await load("dashboard/latest.json") as { value: Updates }).value);
  await Promise.allSettled([keepEvents(), keepJobs(), keep(targets)]);
  return { time: Date.now() / 1000, events, replies: Object.fromEntries(replies) };
}
