/** The state machine as the journal sees it. */

import type { FeatureHooks } from "../../model/feature_hooks.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { DisconnectedClients } from "../disconnected_clients/disconnected_clients.ts";
import type { Jobs } from "../jobs/jobs.ts";
import type { Limiters } from "../limits/limiters.ts";
import type { Retries } from "../retries/retries.ts";

/** A machine with the features whose state the journal stores. */
export type JournaledMachine = SchedulerMachine<
  FeatureHooks & {
    readonly disconnectedClients: DisconnectedClients;
    readonly jobs: Jobs;
    readonly limiters: Limiters;
    readonly retries: Retries;
  }
>;
