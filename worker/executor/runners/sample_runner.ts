/** Has one thread or process sample itself for some time, and explains it if that fails. */

import type { Clock } from "../../../internal/async/clock.ts";
import {
  type SampledTasks,
  SAMPLING_GRACE_SECONDS,
  SAMPLING_START_SECONDS,
} from "../../../protocol/messages/monitoring/sampled_calls.ts";
import type { SamplerReport } from "../channel/messages.ts";
import { SamplerCommand } from "../channel/slots.ts";

/** The executor's side of a runner's `TaskSampler`. */
export interface SamplerHandle {
  /** Gets the sampler's reports, and one without calls if the runner ends. */
  onSamplerReport: ((report: SamplerReport) => void) | undefined;
  /** Sends a {@linkcode SamplerCommand}. */
  commandSampler(command: number): void;
}

/** What to sample. */
export interface RunnerSampling {
  /** Slot of the task whose end also ends the sampling; `NOBODY` for none. */
  readonly slot: number;
  readonly seconds: number;
  /** Names what the runner is doing, such as `task "load-1"`. */
  readonly describe: () => string;
}

const UNINTERRUPTED =
  "a synchronous call that Deno can't interrupt: one of a package, WebAssembly or native " +
  "code, or in a task process, of any imported module";

/** Resolves to a runner's samples; at once, and to none, if `signal` is aborted. */
export async function sampleRunner(
  handle: SamplerHandle,
  { slot, seconds, describe }: RunnerSampling,
  clock: Pick<Clock, "timer">,
  signal: AbortSignal,
): Promise<SampledTasks> {
  const { promise, resolve } = Promise.withResolvers<SampledTasks>();
  const giveUp = (why: string) => resolve({ calls: [], notes: [`Could not sample ${describe()}: ${why}`] });
  let [hasStarted, isTimed] = [false, false];
  let cancelTimer = clock.timer(SAMPLING_START_SECONDS * 1000, startTiming);
  // The seconds count from the start of the profiler, which can take longer than they do on a busy machine.
  function startTiming(): void {
    if (isTimed) return;
    isTimed = true;
    cancelTimer();
    cancelTimer = clock.timer(seconds * 1000, stop);
  }
  function stop(): void {
    if (!hasStarted) return giveUp(`all the time, it was in ${UNINTERRUPTED}`);
    handle.commandSampler(SamplerCommand.stop);
    cancelTimer = clock.timer(SAMPLING_GRACE_SECONDS * 1000, () => giveUp(`it has entered ${UNINTERRUPTED}`));
  }
  handle.onSamplerReport = (report) => {
    if (report.op === "sampling") {
      hasStarted = true;
      startTiming();
    } else if (hasStarted || report.sampled.notes.length > 0) resolve(report.sampled);
    // Calls before the start are those of an earlier request, which has given up on them.
    else if (report.sampled.calls.length === 0) giveUp(`until it ended, it was in ${UNINTERRUPTED}`);
  };
  const onAbort = () => giveUp("the request was cancelled");
  signal.addEventListener("abort", onAbort);
  handle.commandSampler(SamplerCommand.start + slot);
  const sampled = await promise;
  cancelTimer();
  signal.removeEventListener("abort", onAbort);
  handle.onSamplerReport = undefined;
  if (sampled.calls.length === 0) handle.commandSampler(SamplerCommand.stop);
  return sampled;
}
