/**
 * Feeds: periodic reports to a client on a dedicated connection, such as for progress bars
 * (`distributed/scheduler.py`, `feed`).
 */

import type { Comm } from "../../comm/core/comm.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import type { Clock } from "../../internal/async/clock.ts";
import type { Feed, FeedSource } from "../../protocol/messages/requests/feed.ts";
import { errorReply } from "../../protocol/values/errors/remote_error.ts";
import { charged, turnOf } from "../../comm/rpc/fairness/cpu_accounting.ts";
import type { ProgressReport } from "../extensions/diagnostics/progress.ts";
import type { NewRuns } from "../extensions/diagnostics/task_stream.ts";
import type { ExtensionRequest } from "../state/model/extension_requests.ts";
import { callerOf } from "../streams/authorization.ts";
import type { SchedulerView } from "../state/views/scheduler_view.ts";

/** Minimum milliseconds between two messages of a feed. */
const PAUSE_MIN = 10;
/** Maximum fraction of the scheduler's time that one feed may take. */
const SHARE_MAX = 0.1;

/** What a feed needs from its scheduler. */
export interface FeedHost {
  /** The state machine, for reading only. */
  readonly state: SchedulerView;
  /** Source of time and timers. */
  readonly clock: Clock;
  /** Sends a request to an extension of the state machine. */
  request(request: ExtensionRequest, signal: AbortSignal): Promise<unknown>;
}

type OpenedSource = Exclude<FeedSource, { readonly kind: "refused" }>;

/** Produces the messages of a feed. */
interface Source extends AsyncDisposable {
  next(): unknown;
  /** Replaces the sleep between two messages, for a source whose next message can be due early. */
  pause?(milliseconds: number): Promise<unknown>;
}

/** Sends a feed's messages until the connection or the scheduler closes. */
export async function serveFeed(
  { setup: source, interval }: Feed,
  comm: Comm,
  signal: AbortSignal,
  host: FeedHost,
): Promise<void> {
  const { clock } = host;
  if (source.kind === "refused") return await comm.write(refusalOf(source.reason));
  try {
    await using opened = await open(source, comm, signal, host);
    for (;;) {
      await turnOf(comm); // yield to other peers: one observer can have many feeds
      signal.throwIfAborted();
      const begin = clock.now();
      const message = await charged(comm, () => opened.next());
      await charged(comm, () => comm.prepare(message))();
      const taken = clock.now() - begin;
      const least = Math.max(PAUSE_MIN, taken / SHARE_MAX);
      await clock.sleep(least, signal);
      const rest = interval * 1000 - least;
      if (rest > 0) await (opened.pause?.(rest) ?? clock.sleep(rest, signal));
    }
  } catch (error) {
    if (!signal.aborted && !(error instanceof CommClosed)) throw error;
  }
}

/** Formats a refusal like a task's error, so that progress bars display it. */
function refusalOf(reason: string): unknown {
  const error = Object.assign(new Error(reason), { name: "NotImplementedError" });
  return { ...errorReply(error, "error"), all: {}, remaining: {} };
}

async function open(source: OpenedSource, comm: Comm, signal: AbortSignal, host: FeedHost): Promise<Source> {
  if (source.kind === "progress") return await openProgress(source, comm, signal, host);
  const next = source.kind === "counts" ? () => counts(host.state) : await eventsSince(host, comm, signal);
  return { next, [Symbol.asyncDispose]: () => Promise.resolve() };
}

async function openProgress(
  { keys, complete, by, toTheEnd = false }: OpenedSource & { readonly kind: "progress" },
  comm: Comm,
  signal: AbortSignal,
  host: FeedHost,
): Promise<Source> {
  const begin = { op: "progress_begin", keys, complete, by, toTheEnd, caller: callerOf(comm) } as const;
  const id = await host.request(begin, signal) as number;
  let last: ProgressReport | undefined;
  return {
    next: async () => {
      last = await host.request({ op: "progress_read", id }, signal) as ProgressReport;
      return last;
    },
    pause: (milliseconds) =>
      last?.status === null
        ? host.request({ op: "progress_wait", id, seconds: milliseconds / 1000 }, signal)
        : host.clock.sleep(milliseconds, signal),
    [Symbol.asyncDispose]: async () => {
      const lasting = new AbortController().signal; // the connection's signal may be aborted already
      // Ignore errors: this request fails only if the scheduler is closing.
      await host.request({ op: "progress_end", id }, lasting).catch(() => {});
    },
  };
}

/** Returns a function that lists the task runs that have finished since that function was last called. */
async function eventsSince(host: FeedHost, comm: Comm, signal: AbortSignal): Promise<() => Promise<unknown>> {
  const ask = async (from: number | null) =>
    await host.request({ op: "runs_since", from, caller: callerOf(comm) }, signal) as NewRuns;
  let { next } = await ask(null);
  return async () => {
    const news = await ask(next);
    next = news.next;
    return news.runs;
  };
}

/** Returns task counts by prefix, in total and by state, and the bytes of results (`progress_stream.py`). */
function counts(state: SchedulerView): unknown {
  const names = Object.entries(state.tasks.prefixStates());
  const numbers = (count: (states: Readonly<Record<string, number>>) => number) => {
    return Object.fromEntries(
      names.map(([name, states]) => [name, count(states)]).filter(([, some]) => some !== 0),
    );
  };
  const byState = ["memory", "erred", "released", "processing", "queued"].map((state) => {
    return [state, numbers((states) => states[state] ?? 0)];
  });
  return {
    all: numbers((states) => Object.values(states).reduce((sum, count) => sum + count, 0)),
    ...Object.fromEntries(byState),
    nbytes: state.tasks.prefixBytes(),
  };
}
