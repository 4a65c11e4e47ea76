/** The inputs and outputs of the supervisor. Runners name their tasks by slot. */

import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { ProgramId } from "../../../protocol/messages/types/programs.ts";
import type { ExecutionOutcome, ProcessUsage, StopReason, Threads } from "../executor.ts";
import type { Sandbox } from "../task_settings.ts";
import type { Runner, Task } from "./records.ts";

/** What a periodic poll sees of a runner. */
export interface Observation {
  /** Threads: a copy of the `SlotState` of each slot. */
  readonly states?: ArrayLike<number>;
  /** Threads: the number of reports received so far. */
  readonly reportCount?: number;
  /** Processes: whether a batch of tasks is still being written. */
  readonly isReceiving?: boolean;
  /** Processes: the last reported resource usage. */
  readonly usage?: ProcessUsage;
}

/** What is known about the exit of a runner. */
export interface Exit {
  /** What happened, as a clause for an error message. */
  readonly reason: string;
  /** The last `SlotState` of each slot; undefined if unknown, so that every task may have started. */
  readonly states: ArrayLike<number> | undefined;
  /** The task that the runner named as the cause. */
  readonly culprit: Task | undefined;
  /** The function that the runner named as the cause. */
  readonly functionHash: FunctionHash | undefined;
  /** Whether the cause may be older than the running tasks. */
  readonly mayBeOlder: boolean;
}

/** A batch of a runner's outcomes. */
export interface Outcomes {
  readonly slots: number[];
  /** The outcome for each of `slots`; undefined if the task was skipped, because it was withdrawn. */
  readonly outcomes: (ExecutionOutcome | undefined)[];
  /** The program that owns the runner, if it says so. It has then declined the tasks that are `withdrawn`. */
  owner?: ProgramId | undefined;
}

/** An event of one runner. */
export type RunnerEvent =
  /** It has finished starting. */
  | { readonly op: "ready" }
  /** It has finished or skipped tasks. */
  | { readonly op: "outcomes" } & Outcomes
  /** A task has seceded, `seconds` after it started. */
  | { readonly op: "seceded"; readonly slot: number; readonly seconds: number }
  /** The worker has handled its outcomes or a secession, and has submitted the tasks that follow. */
  | { readonly op: "reported" }
  /** It answers its oldest `withdraw` instruction with the tasks that it gives back. */
  | { readonly op: "withdrawn"; readonly slots: readonly number[] }
  /** A task has opened a client. */
  | { readonly op: "client-opened" }
  /** Its ended tasks have left work pending, or that work has finished. */
  | { readonly op: "pending-work"; readonly hasWork: boolean }
  /** Its programs have left. It is replaced soon; at once if `isUrgent`, which frees its memory. */
  | { readonly op: "spent"; readonly isUrgent: boolean }
  /** A process can run no more tasks, and must be killed. */
  | { readonly op: "unusable" }
  /** It has exited, and all its reports have arrived. */
  | { readonly op: "exited" } & Exit;

/** An input of the supervisor. `withdraw`, `interrupt` and `abandon` are as in `Executor`. */
export type SupervisorEvent =
  | { readonly op: "start" }
  | { readonly op: "submit"; readonly tasks: readonly Task[] }
  | { readonly op: "withdraw"; readonly keys: readonly Key[] }
  | { readonly op: "interrupt"; readonly key: Key; readonly reason: StopReason }
  | { readonly op: "abandon"; readonly key: Key; readonly seconds: number }
  /** Suspends or resumes the tasks of a sandbox, whose runners can't start yet. */
  | { readonly op: "suspend"; readonly sandbox: Sandbox; readonly isSuspended: boolean }
  | { readonly op: "runner"; readonly runner: Runner; readonly event: RunnerEvent }
  /** The periodic poll of all working runners. */
  | { readonly op: "poll"; readonly observations: ReadonlyMap<Runner, Observation> }
  /** The supervisor's deadline has passed. */
  | { readonly op: "deadline" }
  /** The executor closes. Its tasks get no outcome, and its shell ends the runners. */
  | { readonly op: "close" };

/** An action for the shell. They must be carried out in order. */
export type Instruction =
  | { readonly op: "start"; readonly runner: Runner }
  | { readonly op: "run"; readonly runner: Runner; readonly tasks: readonly Task[] }
  /** Take back the tasks that have not started, and perhaps those whose outcomes are not reported yet. */
  | {
    readonly op: "withdraw";
    readonly runner: Runner;
    readonly slots: readonly number[];
    readonly includesFinished: boolean;
  }
  /** Ask a task to stop, for its `stopReason`. If `isDue`, its grace period is over. */
  | { readonly op: "interrupt"; readonly runner: Runner; readonly task: Task; readonly isDue: boolean }
  /** Tell a runner that its `stopCount` has fallen. */
  | { readonly op: "count-stops"; readonly runner: Runner }
  /** Ask an idle runner to exit. */
  | { readonly op: "close"; readonly runner: Runner }
  /** Force a runner to exit, as far as that is possible. */
  | { readonly op: "terminate"; readonly runner: Runner }
  /**
   * Close the connections of a lost runner's clients, so that the scheduler frees their locks and results.
   */
  | { readonly op: "disconnect"; readonly runner: Runner }
  /** Give the worker a runner's outcomes, and answer with `reported`. */
  | { readonly op: "report"; readonly runner: Runner; readonly outcomes: readonly ExecutionOutcome[] }
  /** Tell the worker that a task has seceded, and answer with `reported`. */
  | { readonly op: "report-secession"; readonly runner: Runner; readonly key: Key; readonly seconds: number }
  | { readonly op: "report-withdrawn"; readonly task: Task }
  | { readonly op: "report-timeout"; readonly runner: Runner; readonly task: Task }
  /** Fail a task, because `runner` has exited, was lost or could not start. */
  | { readonly op: "report-crash"; readonly runner: Runner; readonly task: Task; readonly reason: string }
  /** Fail a task with `rerun: false` that may have started in `runner`, which has exited or was lost. */
  | { readonly op: "report-not-rerun"; readonly runner: Runner; readonly task: Task; readonly reason: string }
  /** Tell the worker that runners were lost or replaced. `failed` could not start, and was the last one. */
  | { readonly op: "report-capacity"; readonly threads: Threads; readonly failed?: StartFailure }
  /** All runners of the pool are ready. */
  | { readonly op: "started" }
  | { readonly op: "start-failed" } & StartFailure
  /** Write to the log; only once for each `functionHash`. */
  | {
    readonly op: "log";
    readonly level: "info" | "warning" | "error";
    readonly text: string;
    readonly functionHash?: FunctionHash | undefined;
  };

/** The last of several runners in a row that could not start. */
export interface StartFailure {
  readonly runner: Runner;
  /** What happened, as a clause for an error message. */
  readonly reason: string;
}
