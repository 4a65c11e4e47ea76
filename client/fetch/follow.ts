/**
 * Follows tasks by the scheduler's numbers, which include all that the tasks need.
 *
 * @module
 */

import type { Comm } from "../../comm/core/comm.ts";
import { CommClosed } from "../../comm/core/errors.ts";
import type { LinkOptions } from "../../comm/core/link_options.ts";
import type { Platform } from "../../comm/core/platform.ts";
import { type DeadlineOptions, orAborted } from "../../internal/async/deadline.ts";
import { type Address, isRecord, type Key } from "../../protocol/messages/types/common.ts";
import { keyFromWire } from "../../protocol/messages/types/keys.ts";
import { MessageTooLarge } from "../../protocol/framing/message_limits.ts";
import { type EndWatch, OutcomePause } from "../futures/outcome_pause.ts";
import { type ProgressReport, reportOf, type TaskCounts } from "../futures/progress_report.ts";
import type { KeyState } from "../state/key_state.ts";
import { Rounds } from "./rounds.ts";

/** Tasks that a scheduler is asked about at once. With more, only what the client itself knows is told. */
const FOLLOWED_MAX = 50_000;
/** Maximum number of a client's links for this. Further calls tell only what the client itself knows. */
const FEEDS_MAX = 32;
/** Maximum milliseconds between checks for released tasks. */
const LOOK_MS = 250;

/** Number of these links, by client. */
const feeds = new WeakMap<FollowHost, number>();

/** What is needed of a client. */
export interface FollowHost extends EndWatch {
  /** Clock and network. */
  readonly platform: Platform;
  /** Address of the scheduler. */
  readonly schedulerAddress: Address;
  /** @throws {SchedulerClosed} If the scheduler is gone. */
  checkOpen(): void;
  /** Returns the state of a key that the client wants. */
  get(key: Key): KeyState | undefined;
  /** Resolves when the tasks have ended. */
  waitFor(states: readonly KeyState[], options: DeadlineOptions | undefined): Promise<void>;
}

/** How a scheduler is asked. */
export interface FollowOptions {
  /** Options of a link; undefined if the scheduler is Python's, which would have to run a function for it. */
  readonly links: LinkOptions | undefined;
  /** Milliseconds between two reports. */
  readonly intervalMs: number;
  /** Ends it. */
  readonly signal: AbortSignal | undefined;
}

/** Yields reports until the tasks have ended, or one has failed. */
export async function* follow(
  host: FollowHost,
  states: readonly KeyState[],
  { links, intervalMs, signal }: FollowOptions,
): AsyncGenerator<ProgressReport, undefined> {
  const { clock, ids, network } = host.platform;
  const rounds = new Rounds();
  const count = (step: number) => feeds.set(host, (feeds.get(host) ?? 0) + step);
  while (links !== undefined && states.length <= FOLLOWED_MAX && (feeds.get(host) ?? 0) < FEEDS_MAX) {
    count(1);
    let comm: Comm | undefined;
    try {
      const options = { ...links, expect: "scheduler", signal, clock, random: () => ids.random() } as const;
      comm = await network.connect(host.schedulerAddress, options);
      const keys = states.map(({ key }) => key);
      await comm.write({ op: "feed", setup: { progress: keys }, interval: intervalMs / 1000, reply: false });
      // The scheduler waits for tasks that it does not know, and these may have been given up.
      const given = new AbortController();
      const gone = givenUp(host, states, intervalMs, given.signal).catch(() =>
        new Promise<undefined>(() => {})
      );
      let message = await orAborted(Promise.race([comm.read(), gone]), signal).finally(() => given.abort());
      for (; message !== undefined; message = await orAborted(comm.read(), signal)) {
        const report = checked(host, parseReport(message));
        yield report;
        if (report.status !== "running") return undefined;
      }
      break;
    } catch (error) {
      if (error instanceof MessageTooLarge) break; // as with more than `FOLLOWED_MAX`
      if (!(error instanceof CommClosed) || signal?.aborted === true) throw error;
      host.checkOpen();
      await clock.sleep(rounds.broke(error), signal);
    } finally {
      comm?.abort();
      count(-1);
    }
  }
  using pause = new OutcomePause(host, states);
  const named = Map.groupBy(states, ({ key }) => nameOf(key));
  for (;;) {
    const report = checked(host, ownReport(named));
    yield report;
    if (report.status !== "running") return undefined;
    await pause.sleep(clock, intervalMs, signal);
  }
}

/** Throws in place of a report of failure if the client has ended: that cancels its tasks. */
function checked(host: FollowHost, report: ProgressReport): ProgressReport {
  if (report.status === "error") host.checkOpen();
  return report;
}

/** Resolves when all tasks have ended, and the client no longer wants one of them. */
async function givenUp(
  host: FollowHost,
  states: readonly KeyState[],
  intervalMs: number,
  signal: AbortSignal,
): Promise<void> {
  await host.waitFor(states, { signal });
  while (states.every(({ key }) => host.get(key) !== undefined)) {
    await host.platform.clock.sleep(Math.min(intervalMs, LOOK_MS), signal);
  }
}

/** Reads a message of `feed` (`scheduler/extensions/diagnostics/progress.ts`). */
function parseReport(message: unknown): ProgressReport {
  const { all, remaining, status, key } = isRecord(message) ? message : {};
  const left = isRecord(remaining) ? remaining : {};
  const byName: Record<string, TaskCounts> = Object.create(null);
  for (const [name, count] of Object.entries(isRecord(all) ? all : {})) {
    byName[name] = { all: Number(count), done: Number(count) - Number(left[name] ?? 0) };
  }
  if (status === "finished") return reportOf(byName, status);
  return status === "error" ? reportOf(byName, status, keyFromWire(key)) : reportOf(byName, "running");
}

/** What the client knows itself: of the tasks that it asked for, and not of what they need. */
function ownReport(named: ReadonlyMap<string, readonly KeyState[]>): ProgressReport {
  const byName: Record<string, TaskCounts> = Object.create(null);
  let [isRunning, failed] = [false, undefined as Key | undefined];
  for (const [name, states] of named) {
    let done = 0;
    for (const state of states) {
      if (state.status === "finished") done++;
      else if (state.ended) failed ??= state.key;
      else isRunning = true;
    }
    byName[name] = { all: states.length, done };
  }
  if (failed !== undefined) return reportOf(byName, "error", failed);
  return reportOf(byName, isRunning ? "running" : "finished");
}

/** The function's name in a key that this package made. */
function nameOf(key: Key): string {
  return key.replace(/-[0-9a-f]{32}$/, "");
}
