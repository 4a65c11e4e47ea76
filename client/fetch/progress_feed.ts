/** Streams the progress of tasks from the scheduler's `feed`, whose counts include all dependencies. */

import type { Comm } from "../../comm/core/comm.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import type { CommOptions } from "../../comm/core/connection_options.ts";
import type { Platform } from "../../comm/core/injected_dependencies.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { isRecord, type Key } from "../../protocol/messages/types/field_validators.ts";
import { keyFromWire } from "../../protocol/messages/types/keys.ts";
import { MessageTooLarge } from "../../protocol/framing/message_limits.ts";
import type { Clock } from "../../internal/async/clock.ts";
import {
  type ProgressReport,
  reportOf,
  type StepProgress,
  type TaskCounts,
} from "../futures/progress_report.ts";
import type { KeyState } from "../state/key_state.ts";
import { FetchRetries } from "./fetch_retries.ts";
import { taskName } from "../../protocol/messages/types/key_split.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import type { Lifecycle } from "../connection/lifecycle.ts";
import type { SchedulerClient } from "../connection/scheduler_client.ts";
import type { TaskRegistry } from "../futures/task_registry.ts";

/** Maximum number of tasks in one feed. With more, progress is computed from the client's own state. */
const FOLLOWED_MAX = 50_000;
/** Maximum number of open feeds per client. Further calls compute progress from the client's own state. */
const FEEDS_MAX = 32;
/** Maximum milliseconds between checks for released tasks. */
const POLL_MS = 250;

/** Number of open feed connections, by client. */
const feeds = new WeakMap<FollowHost, number>();

/** The parts of a session that progress feeds use. */
export interface FollowHost {
  readonly platform: Platform;
  readonly lifecycle: Lifecycle;
  readonly scheduler: SchedulerClient;
  readonly tasks: TaskRegistry;
}

/** Options of a progress feed. */
export interface FollowOptions {
  /**
   * Connection options; undefined for Dask's scheduler, whose `feed` would have to run a pickled function.
   */
  readonly commOptions: CommOptions | undefined;
  /** Milliseconds between two reports. */
  readonly intervalMs: number;
  /** Whether the first failure ends the feed. */
  readonly failFast: boolean;
  /** Stops the feed. */
  readonly signal: AbortSignal | undefined;
}

/** Yields reports until the tasks have ended, or with `failFast` until one has failed. */
export async function* follow(
  host: FollowHost,
  states: readonly KeyState[],
  { commOptions, intervalMs, failFast, signal }: FollowOptions,
): AsyncGenerator<ProgressReport, undefined> {
  const { clock, ids, network } = host.platform;
  let retries = new FetchRetries();
  const count = (step: number) => feeds.set(host, (feeds.get(host) ?? 0) + step);
  while (commOptions !== undefined && states.length <= FOLLOWED_MAX && (feeds.get(host) ?? 0) < FEEDS_MAX) {
    count(1);
    let comm: Comm | undefined;
    try {
      const options = {
        ...commOptions,
        expect: "scheduler",
        signal,
        clock,
        random: () => ids.random(),
      } as const;
      comm = await host.scheduler.despiteRestarts(
        () => network.connect(host.scheduler.address, options),
        signal,
      );
      const keys = states.map(({ key }) => key);
      const setup = { progress: keys, ...!failFast && { fail_fast: false } };
      await comm.write({ op: "feed", setup, interval: intervalMs / 1000, reply: false });
      // Stop waiting for the first report if the client releases the tasks. The scheduler sends no report
      // until it knows all the keys, so the wait would never end.
      const given = new AbortController();
      const gone = givenUp(host, states, intervalMs, given.signal).catch(() =>
        new Promise<undefined>(() => {})
      );
      let message = await orAborted(Promise.race([comm.read(), gone]), signal).finally(() => given.abort());
      for (; message !== undefined; message = await orAborted(comm.read(), signal)) {
        const report = checked(host, parseReport(message));
        // A long job may see any number of restarts.
        if (host.scheduler.isJournaled) retries = new FetchRetries();
        yield report;
        if (report.status !== "running") return undefined;
      }
      break;
    } catch (error) {
      // If the message is too large, compute progress from the client's own state instead.
      if (error instanceof MessageTooLarge) break;
      if (!(error instanceof CommClosed) || signal?.aborted === true) throw error;
      host.lifecycle.checkOpen();
      await clock.sleep(retries.broke(error), signal);
    } finally {
      comm?.abort();
      count(-1);
    }
  }
  using pause = new ProgressSleep(host, states, failFast);
  const named = Map.groupBy(states, ({ key }) => taskName(keyText(key)));
  for (;;) {
    const report = checked(host, ownReport(named, failFast));
    yield report;
    if (report.status !== "running") return undefined;
    await pause.sleep(clock, intervalMs, signal);
  }
}

/**
 * Returns `report`. If the report shows a failure and the client has closed, throws the client's closing
 * error instead.
 */
function checked(host: FollowHost, report: ProgressReport): ProgressReport {
  if (report.status === "error") host.lifecycle.checkOpen();
  return report;
}

/** Resolves when all tasks have ended and the client has released at least one of them. */
async function givenUp(
  host: FollowHost,
  states: readonly KeyState[],
  intervalMs: number,
  signal: AbortSignal,
): Promise<void> {
  await host.tasks.waitFor(states, { signal });
  while (states.every(({ key }) => host.tasks.get(key) !== undefined)) {
    await host.platform.clock.sleep(Math.min(intervalMs, POLL_MS), signal);
  }
}

/** Parses a `feed` message (`scheduler/extensions/diagnostics/progress.ts`). */
function parseReport(message: unknown): ProgressReport {
  const { all, remaining, status, key, failures, errors, steps } = isRecord(message) ? message : {};
  const left = isRecord(remaining) ? remaining : {};
  const byName: Record<string, TaskCounts> = Object.create(null);
  for (const [name, count] of Object.entries(isRecord(all) ? all : {})) {
    byName[name] = { all: Number(count), done: Number(count) - Number(left[name] ?? 0) };
  }
  const report = status === "error"
    ? reportOf(byName, status, keyFromWire(key))
    : reportOf(byName, status === "finished" ? status : "running");
  return {
    ...report,
    ...typeof failures === "number" && { failedAttempts: failures },
    ...typeof errors === "number" && { failedTasks: errors },
    ...Array.isArray(steps) && { steps: Object.fromEntries(steps.filter(isRecord).map(stepEntry)) },
  };
}

function stepEntry({ name, done, failed }: Readonly<Record<string, unknown>>): [string, StepProgress] {
  return [String(name), { rows: Number(done), failedRows: Number(failed) }];
}

/**
 * Computes progress from the client's own state, which covers the requested tasks but not their dependencies.
 */
function ownReport(named: ReadonlyMap<string, readonly KeyState[]>, failFast: boolean): ProgressReport {
  const byName: Record<string, TaskCounts> = Object.create(null);
  const failed: Key[] = [];
  let isRunning = false;
  for (const [name, states] of named) {
    let done = 0;
    for (const state of states) {
      if (state.status === "finished") done++;
      else if (state.ended) failed.push(state.key);
      else isRunning = true;
    }
    byName[name] = { all: states.length, done };
  }
  if (failed.length === 0) return reportOf(byName, isRunning ? "running" : "finished");
  if (failFast) return reportOf(byName, "error", failed[0]);
  const report = isRunning ? reportOf(byName, "running") : reportOf(byName, "error", failed[0]);
  return { ...report, failedTasks: failed.length };
}

/** The sleep between two progress reports. It ends early when the last report is due. */
class ProgressSleep implements Disposable {
  readonly #host: FollowHost;
  readonly #watchers = new Map<KeyState, () => void>();
  #due = new AbortController();

  constructor(host: FollowHost, states: readonly KeyState[], failFast: boolean) {
    this.#host = host;
    for (const state of states) {
      if (state.ended || this.#watchers.has(state)) continue;
      const watcher = () => {
        this.#watchers.delete(state);
        if (this.#watchers.size === 0 || (failFast && state.status !== "finished")) this.#due.abort();
      };
      this.#watchers.set(state, watcher);
      host.tasks.watch(state, watcher);
    }
  }

  /** Waits for at most `milliseconds`. */
  async sleep(clock: Clock, milliseconds: number, signal: AbortSignal | undefined): Promise<void> {
    const { signal: due } = this.#due;
    try {
      await clock.sleep(milliseconds, signal === undefined ? due : AbortSignal.any([signal, due]));
    } catch (error) {
      if (error !== due.reason) throw error;
      // Reset the wake-up signal, so that later sleeps work if reporting continues because a result was lost.
      this.#due = new AbortController();
    }
  }

  /** Stops watching. */
  [Symbol.dispose](): void {
    for (const [state, watcher] of this.#watchers) this.#host.tasks.unwatch(state, watcher);
  }
}
