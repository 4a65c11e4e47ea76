/** Finds the longest chain of tasks in a scheduler's recording. */

import { sum } from "../../internal/sum.ts";
import type { SchedulerStimulus } from "../../scheduler/state/model/stimulus.ts";

/**
 * Returns the seconds that the tasks of the longest chain have computed: the time of a job on any number of
 * workers, without transfers and messages. A task follows its inputs. It also follows all tasks that ended
 * before it was submitted, because the client may have waited for them. So the result is an upper bound.
 */
export function longestChain(stimuli: readonly SchedulerStimulus[]): number {
  const submitted = new Map<string, { readonly after: number; readonly inputs: readonly string[] }>();
  const ends = new Map<string, number>();
  let longest = 0;
  for (const stimulus of stimuli) {
    if (stimulus.op !== "client-messages" && stimulus.op !== "worker-messages") continue;
    for (const message of stimulus.messages) {
      if (message.op === "update-graph") {
        for (const [key, , references] of message.groups.flatMap(({ tasks }) => tasks)) {
          submitted.set(key, { after: longest, inputs: references.map(([input]) => input) });
        }
      } else if (message.op === "task-finished") {
        const { after, inputs } = submitted.get(message.key) ?? { after: longest, inputs: [] };
        const steps = message.startstops.filter(({ action }) => action === "compute");
        const end = Math.max(after, ...inputs.map((input) => ends.get(input) ?? 0)) +
          sum(steps, ({ start, stop }) => stop - start);
        ends.set(message.key, end);
        longest = Math.max(longest, end);
      }
    }
  }
  return longest;
}
