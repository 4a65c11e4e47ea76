/** Planted bugs in the supervisor of a worker's threads or processes; see `planted_bugs.ts`. */

import type { SupervisorEvent } from "../../../../worker/executor/supervisor/events.ts";
import { Supervisor } from "../../../../worker/executor/supervisor/supervisor.ts";
import type { PlantedBug } from "./planted_bugs.ts";
import { type Parts, replacing } from "../setting.ts";

/** Returns parts whose supervisors get altered events. */
function altering(alter: (event: SupervisorEvent) => SupervisorEvent): () => Parts {
  return replacing(Supervisor.prototype, "handle", (handle) =>
    function (this: Supervisor, event, now) {
      return handle.call(this, alter(event), now);
    });
}

const profile = { runnerFaults: 0.4, cancels: 0.8, churn: 0, pythonShare: 0 };

/** The bugs. */
export const PLANTED_SUPERVISOR_BUGS: readonly PlantedBug[] = [
  {
    name: "a supervisor blames the first task of a runner for its crash",
    seeds: 20,
    sign: /blames .* which has crashed nothing/,
    make: altering((given) =>
      given.op === "runner" && given.event.op === "exited"
        ? { ...given, event: { ...given.event, states: undefined, culprit: given.runner.next } }
        : given
    ),
    profile,
  },
  {
    name: "a supervisor takes back tasks that have started",
    seeds: 20,
    sign: /again for no reason/,
    make: altering((given) =>
      given.op === "runner" && given.event.op === "withdrawn"
        ? { ...given, event: { op: "withdrawn", slots: Array.from(given.runner.tasks, ({ slot }) => slot) } }
        : given
    ),
    profile,
  },
  {
    name: "a supervisor does not notice runners that hang",
    seeds: 20,
    sign: /not come to an end/,
    make: altering((given) => given.op === "poll" ? { op: "poll", observations: new Map() } : given),
    profile,
  },
];
