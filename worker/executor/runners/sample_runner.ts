/** Has one thread or process sample itself for some time, and explains it if that fails. */

import type { Clock } from "../../../internal/async/clock.ts";
import { sum } from "../../../internal/sum.ts";
import {
  type SampledTasks,
  SAMPLING_GRACE_SECONDS,
  SAMPLING_START_SECONDS,
} from "../../../protocol/messages/monitoring/sampled_calls.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { keySplit } from "../../../protocol/messages/types/key_split.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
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
  /** The task whose end also ends the sampling; null for none. */
  readonly key: Key | null;
  /** Its slot; `NOBODY` for none. */
  readonly slot: number;
  readonly seconds: number;
  /** Returns the sampled tasks that are in progress. */
  readonly running: () => readonly Key[];
}

/** Share of the time in percent, below which a runner's computing counts as none. */
const WAITING_PERCENT = 2;

const UNINTERRUPTED =
  "a synchronous call that Deno can't interrupt: one of a package, WebAssembly or native " +
  "code, or in a task process, of any imported module";

/** Resolves to a runner's samples; at once, and to none, if `signal` is aborted. */
export async function sampleRunner(
  handle: SamplerHandle,
  { key, slot, seconds, running }: RunnerSampling,
  clock: Pick<Clock, "timer">,
  signal: AbortSignal,
): Promise<SampledTasks> {
  const { promise, resolve } = Promise.withResolvers<SampledTasks>();
  const giveUp = (why: string) => {
    const busy = key ?? running()[0];
    const what = busy === undefined ? "a thread" : `task "${keyText(busy)}"`;
    resolve({ calls: [], notes: [`Could not sample ${what}: ${why}`] });
  };
  const runningAtStart = running();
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
    } else if (report.sampled.notes.length > 0) resolve(report.sampled);
    else if (hasStarted) resolve(withWaiting(report.sampled, seconds, runningAtStart, running()));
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

/**
 * If a runner has hardly computed, notes which functions were in progress both `before` and `after`. Samples
 * show only computing, so such tasks would otherwise seem not to run.
 */
function withWaiting(
  { calls }: SampledTasks,
  seconds: number,
  before: readonly Key[],
  after: readonly Key[],
): SampledTasks {
  const percent = 100 * sum(calls, ({ self }) => self) / (seconds * 1e6);
  const namesOf = (keys: readonly Key[]) => new Set(keys.map((key) => keySplit(keyText(key))));
  const waiting = percent < WAITING_PERCENT ? namesOf(before).intersection(namesOf(after)) : [];
  const noteOf = (name: string) =>
    `Tasks of "${name}" only waited, as for the network or a timer: they computed for under ` +
    `${WAITING_PERCENT} % of the time`;
  return { calls, notes: Array.from(waiting, noteOf) };
}
