/**
 * Records which tasks ran during a section of a program (`get_task_stream` in
 * `distributed/diagnostics/task_stream.py`).
 */

import { checkOptions, type Validators } from "../../runtime/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { Client, sessionOf } from "../client.ts";
import { type TaskRun, taskRuns } from "../cluster_queries.ts";
import type { Session } from "../session/session.ts";
import { WATCH_OPTIONS, type WatchOptions } from "./client_option.ts";

/** A recording of task runs, which lasts until it is disposed of. */
export interface TaskStream extends AsyncDisposable {
  /**
   * Returns the runs that have ended since the recording started. After disposal, the list no longer changes.
   */
  runs(options?: WaitOptions): Promise<readonly TaskRun[]>;
}

/**
 * Upper bound on the number of values that one task run adds to a message. The scheduler keeps up to 100
 * steps per run, each with 9 values.
 */
const RUN_VALUES = 1000;
/** Fallback for the maximum number of values in one message: the lowest limit that can be configured. */
const VALUES_MIN = 100_000;

const { get_task_stream_index: INDEX } = SCHEDULER_OPERATIONS;

const OPTIONS: Validators<WatchOptions> = WATCH_OPTIONS;

/**
 * Records the tasks that run from now until the result is disposed of. Works with Dask's Python scheduler
 * too. Source: https://distributed.dask.org/en/stable/api.html#distributed.get_task_stream
 *
 * ```ts
 * import { Client, getTaskStream } from "jsr:@dask/distributed";
 *
 * await using client = await Client.connect();
 * await client.submit((x: number) => x + 1, 1).result();
 * await using stream = await getTaskStream();
 * await client.gather(client.map((x: number) => x * x, [1, 2, 3]));
 * const runs = await stream.runs();
 * console.log(runs.length, runs[0]?.status); // 3 OK
 * ```
 */
export async function getTaskStream(options: WatchOptions = {}): Promise<TaskStream> {
  checkOptions("getTaskStream", options, OPTIONS);
  const { client = Client.current, ...wait } = options;
  const session = sessionOf(client);
  // Start from an index, not a time: the clocks of the client and the workers may differ.
  const first = await session.scheduler.ask(INDEX, {}, wait, INDEX.op);
  let ended: Promise<readonly TaskRun[]> | undefined;
  return {
    runs(waiting) {
      checkOptions("TaskStream.runs", waiting, WAIT_OPTIONS);
      return ended ?? runsFrom(session, first, waiting);
    },
    async [Symbol.asyncDispose]() {
      await (ended ??= runsFrom(session, first));
    },
  };
}

/**
 * Returns the task runs from index `first` on. They may not fit into one message, so they are fetched in
 * pages. The newest page is fetched first: the scheduler keeps evicting the oldest runs, which would
 * otherwise leave a gap between two pages.
 */
async function runsFrom(session: Session, first: number, options?: WaitOptions): Promise<readonly TaskRun[]> {
  const request = { start: null, stop: null, count: null, start_index: first };
  // Dask's scheduler has no paging.
  if (session.scheduler.isPython) return await taskRuns(session, request, options);
  using deadline = session.lifecycle.deadline(options, "get_task_stream");
  const values = session.config.wholeNumber("distributed.comm.limits.message-values") ?? VALUES_MIN;
  const size = Math.floor(values / RUN_VALUES);
  const pages: (readonly TaskRun[])[] = [];
  for (let end = await session.scheduler.ask(INDEX, {}, deadline, INDEX.op); end > first; end -= size) {
    const range = { start_index: Math.max(end - size, first), stop_index: end };
    const page = await taskRuns(session, { ...request, ...range }, deadline);
    pages.push(page);
    if (page.length < size) break;
  }
  return pages.reverse().flat();
}
