/** Planted bugs in the scheduler's journal; see `planted_bugs.ts`. */

import { Driver } from "../../../../scheduler/driver/driver.ts";
import { Commits } from "../../../../scheduler/state/features/journal/commits.ts";
import { RepeatedRequests } from "../../../../scheduler/state/features/journal/repeated_requests.ts";
import { Limiter } from "../../../../scheduler/state/features/limits/limiter.ts";
import type { Fact } from "../../../../scheduler/state/model/journal_facts.ts";
import type { WorkerCommand } from "../../../../protocol/messages/streams/scheduler_to_worker.ts";
import type { WorkerStreamMessage } from "../../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { Key } from "../../../../protocol/messages/types/field_validators.ts";
import type { PlantedBug } from "./planted_bugs.ts";
import { Parts, replacing } from "../setting.ts";

/** A worker that rejoins takes its result for that of the listed run, if only the key is the same. */
class RejoinByKey extends Parts {
  /** The run that last finished under each key. */
  readonly #finished = new Map<Key, number>();
  /** The listed runs, by the runs that are taken for them. */
  readonly #listed = new Map<number, number>();

  override toWorker(message: WorkerCommand): readonly WorkerCommand[] {
    if (message.op !== "still-assigned") return [message];
    const runs = message.runs.map(([key, listed]) => {
      const taken = key.startsWith("reused") ? this.#finished.get(key) ?? listed : listed;
      this.#listed.set(taken, listed);
      return [key, taken] as const;
    });
    return [{ ...message, runs }];
  }

  override fromWorker(message: WorkerStreamMessage): readonly WorkerStreamMessage[] {
    if (message.op !== "task-finished" && message.op !== "reschedule") return [message];
    const { key, run_id: run = -1 } = message;
    if (message.op === "task-finished") this.#finished.set(key, run);
    return [{ ...message, run_id: this.#listed.get(run) ?? run }];
  }
}

function withoutComputedResults(fact: Fact): Fact {
  if (fact.kind !== "progress") return fact;
  const { value } = fact as Fact<"progress">;
  const heldBy = value.heldBy.map((holders, i) => value.runIds[i] === -1 ? holders : -1);
  return { ...fact, value: { ...value, heldBy } };
}

function withDoneTwice(fact: Fact): Fact {
  if (fact.kind !== "job") return fact;
  const { value } = fact as Fact<"job">;
  return {
    ...fact,
    value: { ...value, functions: value.functions.map((one) => ({ ...one, done: 2 * one.done })) },
  };
}

/** The scheduler crashes often, and nothing else can explain a loss. */
const CRASHES = {
  journal: 1,
  crashes: 0.2,
  commitSeconds: 0.015,
  diskFaults: 0,
  limits: 0,
  churn: 0,
  pauses: 0,
  connectionFaults: 0,
  clientLosses: 0,
  gatherFailures: 0,
  failureShare: 0,
  pythonShare: 0,
  unreachable: 0,
  sharing: 0,
};

/** The bugs. */
export const PLANTED_JOURNAL_BUGS: readonly PlantedBug[] = [
  {
    name: "a request is answered before its commit",
    seeds: 60,
    sign: /has lost|is held by|was written since|taken twice|KeyError: queue/,
    // Only requests have a signal. The commits of registrations and of the start are still awaited.
    make: replacing(Driver.prototype, "committed", (committed) =>
      function (this: Driver, signal) {
        return signal === undefined ? committed.call(this) : Promise.resolve(undefined);
      }),
    profile: { ...CRASHES, sharing: 0.9 },
  },
  {
    name: "a stale result is believed under a reused key",
    seeds: 150,
    sign: /has a stale result/,
    make: () => new RejoinByKey(),
    profile: CRASHES,
  },
  {
    name: "a result is freed before the commit that stops listing it",
    seeds: 60,
    sign: /is cancelled|runs again/,
    make: replacing(Commits.prototype, "freesLater", () => () => false),
    profile: CRASHES,
  },
  {
    name: "a repeated put is handled twice",
    seeds: 100,
    sign: /taken twice/,
    make: replacing(
      RepeatedRequests.prototype,
      "admit",
      (admit) =>
        function (this: RepeatedRequests, stimulus) {
          return stimulus.request.op === "queue_put" || admit.call(this, stimulus);
        },
    ),
    profile: { ...CRASHES, sharing: 0.9 },
  },
  {
    name: "a restart computes finished tasks again",
    seeds: 30,
    sign: /runs again|is cancelled/,
    make: replacing(Driver.prototype, "openJournal", (open) =>
      function (this: Driver, id, facts) {
        return open.call(this, id, facts.map(withoutComputedResults));
      }),
    profile: CRASHES,
  },
  {
    name: "a restart counts a job's finished tasks again",
    seeds: 10,
    sign: /The job of .* but (it has submitted only|only \d+ of them)/,
    make: replacing(Driver.prototype, "openJournal", (open) =>
      function (this: Driver, id, facts) {
        return open.call(this, id, facts.map(withDoneTwice));
      }),
    profile: CRASHES,
  },
  {
    name: "a task with a limit is sent before its commit",
    seeds: 60,
    sign: /exceeds the (rate|concurrency)/,
    make: replacing(Commits.prototype, "holdCommands", () => () => {}),
    profile: { ...CRASHES, crashes: 0, limits: 1 },
  },
  {
    name: "a rate waits for the start of a task that began before the restart",
    seeds: 30,
    sign: /starts no more tasks|exceeds the rate/, // a start that is not recorded is not counted either
    make: replacing(Limiter.prototype, "noteStart", (noteStart) =>
      function (this: Limiter, ts, at) {
        return !this.isRestored(ts) && noteStart.call(this, ts, at);
      }),
    profile: { ...CRASHES, crashes: 0, limits: 1 },
  },
];
