/** Fault profiles: how often each kind of fault occurs in a run. */

import { Config } from "../../../runtime/config/config.ts";
import { Random, seedOf } from "../../../internal/random.ts";

/** How bad things are in a run. Chances are between 0 and 1. */
export interface Profile {
  /** Mean seconds of a message's way. */
  readonly latency: number;
  /** Share of tasks that fail, for ever or at first. */
  readonly failureShare: number;
  /** Transfers of data that a worker serves at once. */
  readonly transfersMax: number;
  /** Chance that a dial to a worker fails, or a request for results meets an error. */
  readonly gatherFailures: number;
  /** Share of links on which a write waits until it has arrived. */
  readonly slowConnections: number;
  /** Chance that the end of a link is noticed late by the other side. */
  readonly lostEnds: number;
  /** How often links break, compared to what clients do. */
  readonly connectionFaults: number;
  /** How often workers die, leave and join, compared to what clients do. */
  readonly churn: number;
  /** How often workers pause, and are retired. */
  readonly pauses: number;
  /** How often clients cancel. */
  readonly cancels: number;
  /** Share of cancellations that are for everybody. */
  readonly forced: number;
  /** Share of submissions that are tasks which don't end. */
  readonly endless: number;
  /** Chance that a task crashes or blocks its thread or process. */
  readonly runnerFaults: number;
  /** How often clients are lost. */
  readonly clientLosses: number;
  readonly allowedFailures: number;
  readonly workerSaturation: number;
  readonly manyInputs: number;
  readonly transferMessageBytesLimit: number;
  readonly transferIncomingBytesLimit: number;
  /** Share of workers that only the scheduler can reach, or that never give a result, also in peace. */
  readonly unreachable: number;
  /** Share of TypeScript workers that accept no connections, and are reached through the relay. */
  readonly relayed: number;
  /** Chance that a tunnel, or a connection to the relay, breaks at a step. Needs `relayed`. */
  readonly relayFaults: number;
  /** Share of workers, programs and tasks that are Python's. */
  readonly pythonShare: number;
  /** Chance that a Python worker can't turn graphs into tasks. */
  readonly graphFailures: number;
  /** How often programs use locks, queues, variables and events, compared to tasks. */
  readonly sharing: number;
  /** How often programs use tasks with side effects and random results, compared to other tasks. */
  readonly impure: number;
  /** How often programs use tasks with `rerun: false`, compared to other tasks. */
  readonly once: number;
  /** Share of results that are in parts, of which most tasks take a range. Python's roles are then absent. */
  readonly parts: number;
  /** Seconds after which a silent peer is given up. */
  readonly silence: number;
  /** How many times more tasks are in graphs that can run at a time. */
  readonly breadth: number;
  /** Share of results that are so large that the scheduler avoids to copy them. They make a run slow. */
  readonly largeShare: number;
  /** Number of tasks that are submitted before the first fault, so that every seed has that much work. */
  readonly firstMap: number;
  /** 1 if the scheduler has a journal, and crashes at least once. The next three fields need it. */
  readonly journal: number;
  /** Chance that the scheduler ends soon after an action of a program. */
  readonly crashes: number;
  /** Chance that the disk fills up at an action of a program. */
  readonly diskFaults: number;
  /** Chance that a run with a journal ends with crashes during tasks that have a limit. */
  readonly limits: number;
  /** Mean seconds of a commit. */
  readonly commitSeconds: number;
}

/**
 * A profile by lot: every kind of trouble is absent in many runs, so that the others are seen alone.
 *
 * @param changes What is not left to chance.
 */
export function makeProfile(random: Random, changes: Partial<Profile>): Profile {
  const profile = {
    ...profileByLot(random),
    ...(changes.journal ?? 0) > 0 && journalByLot(random),
    ...changes,
    ...(changes.parts ?? 0) > 0 && { pythonShare: 0 },
  };
  // As in Dask, Python's roles wait for ever for who does not answer.
  return profile.pythonShare > 0 ? { ...profile, unreachable: 0 } : profile;
}

/** Returns how much a run uses the relay. It has a lot of its own, so that it changes no other run. */
export function relayByLot(seed: number): Partial<Profile> {
  const random = new Random(seedOf(`relay ${seed}`));
  return {
    relayed: random.chance(0.2) ? random.pick([0.3, 0.6, 1]) : 0,
    relayFaults: random.pick([0, 0.1, 0.3]),
  };
}

/** Reads changes to a profile, such as `"churn=1,latency=0.03"`. */
export function parseProfile(text: string): Partial<Profile> {
  const names = Object.keys(profileByLot(new Random(0)));
  return Object.fromEntries(
    text.split(",").filter(Boolean).map((pair) => {
      const [name = "", value] = pair.split("=");
      if (names.includes(name) && value !== "" && Number(value) >= 0) return [name, Number(value)];
      throw new RangeError(
        `Cannot read "${pair}" of a profile: write NAME=NUMBER, with one of ${names.join(", ")}`,
      );
    }),
  );
}

function profileByLot(random: Random): Profile {
  const sometimes = (share: number, most: number) => random.chance(share) ? most * random.next() : 0;
  return {
    latency: random.pick([0.0003, 0.002, 0.01]),
    failureShare: sometimes(0.5, 0.3),
    transfersMax: random.pick([1, 1, 2, 10]),
    gatherFailures: sometimes(0.4, 0.7),
    slowConnections: sometimes(0.3, 1),
    lostEnds: sometimes(0.2, 0.5),
    connectionFaults: sometimes(0.4, 0.4),
    churn: sometimes(0.7, 1),
    pauses: sometimes(0.4, 0.7),
    cancels: sometimes(0.5, 0.8),
    forced: sometimes(0.4, 0.5),
    endless: sometimes(0.3, 0.3),
    runnerFaults: sometimes(0.3, 0.2),
    clientLosses: sometimes(0.3, 0.3),
    allowedFailures: random.chance(0.2) ? random.below(2) : 1000,
    workerSaturation: random.pick([1.1, 1.1, 2, Infinity]),
    transferMessageBytesLimit: random.pick([50_000_000, 50_000_000, 2000]),
    transferIncomingBytesLimit: random.pick([Infinity, Infinity, 3000]),
    unreachable: sometimes(0.2, 0.7),
    relayed: 0,
    relayFaults: 0,
    pythonShare: sometimes(0.5, 1),
    graphFailures: sometimes(0.3, 0.5),
    sharing: sometimes(0.4, 0.5),
    impure: 0,
    once: 0,
    parts: 0,
    silence: 2,
    breadth: random.pick([1, 1, 4]),
    manyInputs: random.pick([1, 2, 4, 32]),
    largeShare: 0,
    firstMap: 0,
    journal: 0,
    crashes: 0,
    diskFaults: 0,
    limits: 0,
    commitSeconds: 0,
  };
}

/** What is different with a journal. Python's roles are rarer, because they don't survive a restart. */
function journalByLot(random: Random): Partial<Profile> {
  return {
    crashes: random.pick([0.02, 0.05, 0.12]),
    diskFaults: random.chance(0.2) ? 0.05 : 0,
    limits: 0.3,
    commitSeconds: random.pick([0.001, 0.005, 0.015]),
    sharing: random.pick([0, 0.2, 0.4, 0.7]),
    pythonShare: random.chance(0.1) ? random.next() : 0,
    unreachable: random.chance(0.03) ? 0.7 * random.next() : 0,
  };
}

/**
 * What is different with many workers: there is work for all, and their signs of life are rarer. So it would
 * take too long to find out who never answers.
 */
export function profileFor(workers: number): Partial<Profile> {
  return { silence: 30, breadth: Math.max(4, Math.ceil(workers / 10)), unreachable: 0 };
}

/**
 * Seconds for which a client whose links broke is waited for: each end notices that at another time. The
 * client looks for its scheduler for as long, or with a journal for {@linkcode OUTAGE_SECONDS}.
 */
export function absenceOf({ silence, journal }: Profile): number {
  return (journal > 0 ? 6 : 4) * silence;
}

/** Seconds for which clients and workers wait for a scheduler that has a journal. */
export const OUTAGE_SECONDS = 60;

/** What the roles of a run are configured with. */
export function configOf(profile: Profile): Config {
  return new Config().with({
    "distributed.client.heartbeat": "1s",
    "distributed.client.reconnect": `${profile.journal > 0 ? OUTAGE_SECONDS : absenceOf(profile)}s`,
    "distributed.scheduler.client-ttl": `${absenceOf(profile)}s`,
    "distributed.comm.timeouts.connect": "5s",
    "distributed.comm.timeouts.tcp": `${profile.silence}s`,
    "distributed.scheduler.allowed-failures": profile.allowedFailures,
    "distributed.scheduler.many-inputs": profile.manyInputs,
    "distributed.scheduler.worker-saturation": profile.workerSaturation === Infinity
      ? "inf"
      : profile.workerSaturation,
    "distributed.scheduler.worker-ttl": `${3 * profile.silence}s`,
    "distributed.worker.connections.incoming": profile.transfersMax,
    "distributed.worker.transfer.message-bytes-limit": profile.transferMessageBytesLimit,
  }, "the simulation");
}

/**
 * The same for Python's roles: they leave it to the kernel to find dead links, and clients that lost theirs
 * are not used any more.
 */
export function pythonConfigOf(profile: Profile): Config {
  const changes = { "distributed.comm.timeouts.tcp": null, "distributed.client.reconnect": 0 };
  return configOf(profile).with(changes, "the simulation");
}
