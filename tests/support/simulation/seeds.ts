/** Which seeds tests simulate, and with which options. */

import type { SimulationOptions } from "./simulation.ts";

/** Runs that differ only in their seeds, which begin at 1. */
export interface Series {
  /** Ends the sentence "Simulation finds nothing wrong". */
  readonly what: string;
  /** Options of each run. */
  readonly options: Omit<SimulationOptions, "seed">;
  /** Last seed of `deno task test integration`. */
  readonly tested: number;
  /** Last seed of `deno task test seeds`, which goes on from there. */
  readonly last: number;
}

/** Runs in which the seed decides everything. `transitions_test.ts` has the first ones. */
export const USUAL: Series = { what: "in usual runs", options: {}, tested: 250, last: 1000 };

/** Runs with what is rare in usual ones. */
export const SERIES: readonly Series[] = [
  { what: "in long runs", options: { steps: 200 }, tested: 7, last: 20 },
  { what: "if round trips are long", options: { profile: { latency: 0.03 } }, tested: 30, last: 100 },
  {
    what: "with large results",
    options: { profile: { largeShare: 0.5, breadth: 4, workerSaturation: Infinity } },
    tested: 15,
    last: 60,
  },
  {
    what: "where everything is in trouble at once",
    options: {
      profile: {
        latency: 0.005,
        failureShare: 0.2,
        transfersMax: 1,
        gatherFailures: 0.5,
        slowConnections: 0.3,
        lostEnds: 0.2,
        connectionFaults: 0.3,
        churn: 1,
        pauses: 0.7,
        cancels: 0.8,
        forced: 0.5,
        runnerFaults: 0.2,
        clientLosses: 0.3,
        allowedFailures: 1,
      },
    },
    tested: 50,
    last: 150,
  },
  {
    what: "with Python's workers and clients, and what programs share",
    options: {
      profile: {
        pythonShare: 0.6,
        sharing: 0.3,
        clientLosses: 0.3,
        churn: 0.7,
        graphFailures: 0.2,
        unreachable: 0,
      },
    },
    tested: 50,
    last: 150,
  },
  {
    what: "if a scheduler with a journal crashes",
    options: { profile: { journal: 1 } },
    tested: 40,
    last: 100,
  },
  {
    what: "with relayed workers, whose tunnels break",
    options: { profile: { relayed: 0.6, relayFaults: 0.3 } },
    tested: 25,
    last: 100,
  },
  {
    what: "with relayed workers, if a scheduler with a journal crashes",
    options: { profile: { relayed: 0.6, journal: 1 } },
    tested: 10,
    last: 40,
  },
  {
    what: "with side effects and random results",
    options: { steps: 80, profile: { impure: 0.8, churn: 0.7 } },
    tested: 50,
    last: 150,
  },
  {
    what: "with side effects and random results, if a scheduler with a journal crashes",
    options: { steps: 60, profile: { impure: 0.8, churn: 0.5, journal: 1 } },
    tested: 20,
    last: 60,
  },
  {
    what: "with results in parts",
    options: { steps: 80, profile: { parts: 0.6, churn: 0.7 } },
    tested: 15,
    last: 80,
  },
  {
    what: "with random results in parts",
    options: { steps: 80, profile: { parts: 0.6, impure: 0.8, failureShare: 0, churn: 0.7 } },
    tested: 10,
    last: 60,
  },
  {
    what: "with results in parts, if a scheduler with a journal crashes",
    options: { steps: 60, profile: { parts: 0.6, impure: 0.4, failureShare: 0, journal: 1 } },
    tested: 10,
    last: 60,
  },
  {
    what: "with tasks that may not rerun",
    options: { steps: 80, profile: { once: 0.7, churn: 0.7 } },
    tested: 15,
    last: 100,
  },
  {
    what: "with tasks that may not rerun, if a scheduler with a journal crashes",
    options: { steps: 60, profile: { once: 0.7, journal: 1, diskFaults: 0.05 } },
    tested: 10,
    last: 60,
  },
];
