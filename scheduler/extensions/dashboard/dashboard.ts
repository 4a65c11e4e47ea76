/**
 * What the dashboard's page shows. While nobody looks at it, a task costs one comparison more.
 *
 * @module
 */

import type { Moment, Present } from "../../../protocol/messages/types/picture.ts";
import type { TaskErred, TaskFinished } from "../../../protocol/messages/streams/worker_scheduler.ts";
import { decodeError } from "../../../protocol/values/remote_error.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { SchedulerMachine } from "../../state/model/machine.ts";
import type { TaskState } from "../../state/model/task_state.ts";
import type { WorkerState } from "../../state/model/worker_state.ts";
import { presentOf, totalsOf } from "./present.ts";
import { RunBlocks } from "./run_blocks.ts";
import { taskGraph } from "./task_graph.ts";
import { taskList } from "./task_list.ts";
import { keyMeant, taskPage } from "./task_page.ts";

/** Seconds for which runs are noted after a question; without another one, nobody looks any more. */
const WATCHED_SECONDS = 10;

/** The latest moment, and how things are now. */
export interface Picture {
  /** For charts. */
  readonly moment: Moment;
  /** For everything else; null if only the moment is wanted. */
  readonly present: Present | null;
}

/** Answers the questions of the dashboard. */
export class Dashboard implements Extension {
  readonly #runs = new RunBlocks();
  /** Time of the last question; later ones cover what happened since. */
  #askedAt = -Infinity;
  #watchedUntil = -Infinity;
  #finished = 0;
  #failed = 0;
  readonly #graphItems: number;

  /** @param graphItems Number of tasks up to which the graph has each of them. */
  constructor(graphItems = 5000) {
    this.#graphItems = graphItems;
  }

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    picture: (m, { isWhole }): Picture => ({
      moment: this.#moment(m),
      present: isWhole ? presentOf(m) : null,
    }),
    task_graph: (m) => taskGraph(m, this.#graphItems),
    task_list: (m, { filter }) => taskList(m, filter),
    task_page: (m, { key }) => taskPage(m, keyMeant(m, key)),
    task_error: (m, { key }) => {
      const failure = m.tasks.get(keyMeant(m, key))?.failure ?? null;
      return failure === null ? null : decodeError(failure.exception);
    },
  };

  /** Notes a run. */
  taskRan( // hot: per task
    m: SchedulerMachine,
    ts: TaskState,
    ws: WorkerState,
    message: TaskFinished | TaskErred,
  ): void {
    if (m.now > this.#watchedUntil) return;
    const isFinished = message.op === "task-finished";
    if (isFinished) this.#finished++;
    else this.#failed++;
    const thread = typeof message.thread === "number" ? message.thread : null;
    this.#runs.add(ws, thread, isFinished ? ts.group.name : `!${ts.group.name}`, message.startstops, m.now);
  }

  /** Its threads are shown no more. */
  workerLeft(_m: SchedulerMachine, ws: WorkerState): void {
    this.#runs.remove(ws);
  }

  /** The clock was set back; ahead, if `seconds` is negative. */
  setBack(seconds: number): void {
    this.#askedAt -= seconds;
    this.#watchedUntil -= seconds;
  }

  #moment(m: SchedulerMachine): Moment {
    if (m.now > this.#watchedUntil) {
      this.#runs.clear(); // workers may have left, and it was not told of runs
      this.#finished = this.#failed = 0;
      this.#askedAt = m.now;
    }
    const moment = {
      time: m.now,
      seconds: m.now - this.#askedAt,
      finished: this.#finished,
      failed: this.#failed,
      totals: totalsOf(m),
      runs: this.#runs.take(m.now),
    };
    this.#finished = this.#failed = 0;
    this.#askedAt = m.now;
    this.#watchedUntil = m.now + WATCHED_SECONDS;
    return moment;
  }
}
