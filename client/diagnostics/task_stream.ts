/**
 * Which tasks ran during a part of a program (`distributed/diagnostics/task_stream.py`, `get_task_stream`).
 *
 * @module
 */

import { checkOptions, type Kinds } from "../../internal/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../internal/options/wait_options.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { Client } from "../client.ts";
import { sessionOf, type TaskRun, taskRuns } from "../cluster_view.ts";
import type { Session } from "../session/session.ts";
import { WATCH_OPTIONS, type WatchOptions } from "./which_client.ts";

/** Runs of tasks from its beginning to its end. */
export interface TaskStream extends AsyncDisposable {
  /** Returns the runs that ended since it began; once it has ended, always the same ones. */
  runs(options?: WaitOptions): Promise<readonly TaskRun[]>;
}

/** Values of a message that a run can take: the scheduler keeps 100 steps of 9. */
const RUN_VALUES = 1000;
/** Values that a message may have with any configuration. */
const VALUES_MIN = 100_000;

const { get_task_stream_index: INDEX } = SCHEDULER_OPERATIONS;

const OPTIONS: Kinds<WatchOptions> = WATCH_OPTIONS;

/**
 * Watches which tasks run from now on until the result is disposed of. Works with Dask's own scheduler, too.
 * Source: https://distributed.dask.org/en/stable/api.html#distributed.get_task_stream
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
  // A number, not a time: the clocks of this program and of the workers may differ.
  const first = await session.ask(INDEX, {}, wait, INDEX.op);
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
 * Returns the runs from number `first` on. They can be too many for one message, so they come in pages. The
 * latest come first: the scheduler forgets the oldest meanwhile, which must leave no gap.
 */
async function runsFrom(session: Session, first: number, options?: WaitOptions): Promise<readonly TaskRun[]> {
  const request = { start: null, stop: null, count: null, start_index: first };
  if (session.isPython) return await taskRuns(session, request, options); // it has no pages
  using deadline = session.deadline(options, "get_task_stream");
  const values = session.config.wholeNumber("distributed.comm.limits.message-values") ?? VALUES_MIN;
  const size = Math.floor(values / RUN_VALUES);
  const pages: (readonly TaskRun[])[] = [];
  for (let end = await session.ask(INDEX, {}, deadline, INDEX.op); end > first; end -= size) {
    const range = { start_index: Math.max(end - size, first), stop_index: end };
    const page = await taskRuns(session, { ...request, ...range }, deadline);
    pages.push(page);
    if (page.length < size) break;
  }
  return pages.reverse().flat();
}
