/**
 * Samples this thread on demand. Deno can't attach a profiler to another thread, so the thread starts and
 * stops its own. It finds the executor's command in shared memory: when it is idle, after a task, or at a
 * stop check.
 *
 * Deno's inspector reaches other threads only through a debugging port, which would let any local user run
 * code in the worker. Revisit this if `Session.connectToMainThread` and `NodeWorker.enable` work: any code
 * could then be sampled.
 */

import { messageOf } from "../../../../internal/errors.ts";
import {
  SAMPLE_MICROSECONDS,
  type SampledCall,
} from "../../../../protocol/messages/monitoring/sampled_calls.ts";
import type { SamplerReport } from "../../channel/messages.ts";
import { NOBODY, SamplerCommand, type Slots, SlotState } from "../../channel/slots.ts";
import type { TaskSettings } from "../../task_settings.ts";
import { callsIn } from "./call_tree.ts";
import { CpuProfiler } from "./cpu_profiler.ts";

const queryPermission = Deno.permissions.querySync.bind(Deno.permissions);

/** Carries out the executor's {@linkcode SamplerCommand}s. */
export class TaskSampler {
  readonly #slots: Slots;
  readonly #settings: TaskSettings;
  readonly #post: (report: SamplerReport) => void;
  #profiler: CpuProfiler | undefined = undefined;
  /** Slot of the task whose end also ends the sampling. */
  #slot: number = NOBODY;

  constructor(slots: Slots, settings: TaskSettings, post: (report: SamplerReport) => void) {
    this.#slots = slots;
    this.#settings = settings;
    this.#post = post;
  }

  /** Called when the task in a slot has ended. */
  afterTask(slot: number): void { // hot: per task
    if (slot === this.#slot) this.#carryOut(SamplerCommand.stop);
    this.obey();
  }

  /** Carries out the pending command, if there is one. Never throws, as a task may be on the stack. */
  obey(): void { // hot: per task
    const command = this.#slots.takeSamplerCommand();
    if (command !== SamplerCommand.none) this.#carryOut(command);
  }

  #carryOut(command: number): void {
    const profiler = this.#profiler;
    this.#profiler = undefined;
    this.#slot = NOBODY;
    try {
      const profile = profiler?.stop();
      if (command !== SamplerCommand.stop) this.#start(command - SamplerCommand.start);
      else if (profile !== undefined) this.#report(callsIn(profile));
    } catch (error) {
      this.#report([], `The profiler failed: ${messageOf(error)}`);
    }
  }

  #start(slot: number): void {
    if (queryPermission({ name: "sys" }).state !== "granted") {
      const cure = this.#settings.permissions === undefined
        ? "Start the worker with --allow-sys"
        : 'Start the worker with --allow-sys, and add "sys" to --task-permissions or the option "permissions"';
      return this.#report([], `Sampling needs the permission "sys", for V8's inspector. ${cure}`);
    }
    if (slot !== NOBODY && Atomics.load(this.#slots.states, slot) !== SlotState.begun) {
      return this.#report([]);
    }
    this.#profiler = new CpuProfiler(SAMPLE_MICROSECONDS);
    this.#slot = slot;
    this.#post({ op: "sampling" });
  }

  #report(calls: readonly SampledCall[], ...notes: string[]): void {
    this.#post({ op: "sampled", sampled: { calls, notes } });
  }
}
