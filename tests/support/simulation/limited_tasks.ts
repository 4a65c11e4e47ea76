/**
 * Runs tasks with a `rate` or a `concurrency` through crashes of the scheduler, and checks on the workers'
 * threads that the limit holds and goes on. No other fault may happen meanwhile, because a cancelled task and
 * the task of a lost worker stop counting while they still run.
 */

import type { Session } from "../../../client/session/session.ts";
import type { Future } from "../../../client/futures/future.ts";
import type { GraphAnnotations } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { TaskLimit } from "../../../protocol/messages/types/task_limit.ts";
import { check } from "../../../testing/world/world.ts";
import type { JournalPromises, TimedRun } from "./journal_checks.ts";
import type { Outages } from "./outages.ts";
import type { Setting } from "./setting.ts";
import type { Waits } from "./waits.ts";
import { bodyOf, type Definition, NO_ARGUMENTS } from "./workload.ts";

/** Number of tasks that end by themselves. */
const TASKS = 7;
/** Virtual seconds after the last outage within which they must end, also on a slow worker. */
const PATIENCE = 200;

/** What {@linkcode runLimitedTasks} acts on. */
export interface LimitedParts {
  /** The run. */
  readonly setting: Setting;
  /** Records the runs. */
  readonly journal: JournalPromises;
  /** Crashes the scheduler. */
  readonly outages: Outages;
  /** Advances time. */
  readonly waits: Waits;
  /** Submits the tasks. */
  readonly session: Session;
}

/** Submits tasks with a random limit, crashes the scheduler while they run, and checks their runs. */
export async function runLimitedTasks(
  { setting, journal, outages, waits, session }: LimitedParts,
): Promise<void> {
  const { world, catalogue } = setting;
  const { random } = world;
  const kind = random.pick(["concurrency", "rate beside endless tasks", "rate on busy threads"] as const);
  const count = 1 + random.below(2) + (kind === "rate on busy threads" ? 1 : 0);
  const limit: TaskLimit = kind === "concurrency" ? { concurrency: count } : { rate: [count, 2] };
  world.note(`tasks are limited by ${kind}: ${count}`);

  const runs: TimedRun[] = [];
  const submit = (definition: Definition, annotations: GraphAnnotations): Future<unknown> => {
    const { key, hash } = definition;
    journal.watched.set(key, runs);
    const state = session.tasks.submit({ hash, body: bodyOf(hash) }, [key, NO_ARGUMENTS, []], annotations);
    return session.tasks.future(state);
  };
  const endless = Array.from(
    { length: kind === "rate beside endless tasks" ? count : 0 },
    () => submit(catalogue.makeTimed(Infinity), { limit }),
  );
  // Tasks that wait for a thread start together later, although they were sent at even intervals.
  const place = kind === "rate on busy threads" ? { workers: ["10.0.0.0"] } : {};
  const blockers = Array.from({ length: "workers" in place ? 3 : 0 }, () => catalogue.makeTimed(2));
  const unlimited = blockers.map((one) => submit(one, place));
  for (const { key } of blockers) journal.watched.delete(key);
  const futures = Array.from({ length: TASKS }, () => {
    const seconds = random.pick([0.001, 0.001, kind === "concurrency" ? 1 : 0.2]);
    return submit(catalogue.makeTimed(seconds, random.chance(0.2)), { limit, retries: 3, ...place });
  });

  const isDone = () => futures.every(({ status }) => status === "finished");
  for (let crashes = 0; crashes < 2; crashes++) {
    // The risk is highest just after a start, before the next commit.
    const next = runs.length + 1 + random.below(3);
    await waits.pass(0); // lets the client schedule its first event
    const until = world.now + 10;
    await waits.until(() => runs.length >= next || isDone() || world.now > until);
    if (random.chance(0.4)) await waits.pass(random.next());
    outages.plan(4);
    await outages.finish();
  }
  const until = world.now + PATIENCE;
  await waits.until(() => isDone() || world.now > until);
  check(isDone(), () => `The limit starts no more tasks: ${futures.map(({ status }) => status).join(", ")}`);
  checkRuns(runs, limit);
  for (const future of [...endless, ...unlimited, ...futures]) future.release();
  await waits.pass(3); // the journal keeps a rate for one more period
}

/** Checks runs, which are in the order of their starts. */
function checkRuns(runs: readonly TimedRun[], { rate, concurrency = Infinity }: TaskLimit): void {
  for (const [i, { key, start }] of runs.entries()) {
    const running = runs.slice(0, i).filter(({ stop }) => stop > start);
    check(running.length < concurrency, () => {
      return `"${key}" exceeds the concurrency, beside ${running.map(({ key }) => key).join(", ")}`;
    });
    if (rate === undefined) continue;
    const seconds = start - (runs[i - rate[0]]?.start ?? -Infinity);
    check(seconds >= rate[1], () => `"${key}" exceeds the rate: ${rate[0] + 1} starts in ${seconds} s`);
  }
}
