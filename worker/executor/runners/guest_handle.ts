/** What the handles of threads and processes share: both run `guest/`, and exchange the same messages. */

import { getLogger } from "../../../runtime/config/logging.ts";
import { timeOrigin } from "../../../internal/async/clock.ts";
import type { FunctionHash } from "../../../protocol/messages/types/field_validators.ts";
import type { ProgramId } from "../../../protocol/messages/types/programs.ts";
import type { CallServer } from "../channel/actor_calls.ts";
import { FilePayload } from "../../../runtime/memory/file_frames.ts";
import {
  headerAt,
  isSuccess,
  OutcomeField,
  OutcomeKind,
  type PackedBytes,
  type PackedOutcome,
} from "../channel/batch_format.ts";
import type { SamplerReport, ThreadCommand, ThreadReport } from "../channel/messages.ts";
import { type TaskPacker, unpackOutcome } from "../channel/task_packer.ts";
import {
  NO_PROXY_ERROR,
  type ProxiedSandbox,
  type ProxyMessage,
  type ProxyServer,
} from "../connection_proxy.ts";
import type { ExecutorOptions } from "../executor.ts";
import type { PermitsGranted } from "../../../protocol/messages/streams/running_tasks.ts";
import type { PendingWorkChanged } from "../../../protocol/messages/types/pending_work.ts";
import { logFromTask } from "../failure_and_output_reports.ts";
import { Tenancy } from "../programs.ts";
import type { Exit, Outcomes } from "../supervisor/events.ts";
import type { Runner, Task } from "../supervisor/records.ts";
import { RunnerFolder, sharesFiles } from "./runner_folder.ts";
import type { RunnerHost } from "./supervised_executor.ts";

const logger = getLogger("distributed.worker.executor");

/** The executor's options that concern what tasks do: their connections, calls, output, reports and files. */
export type GuestOptions = Pick<
  ExecutorOptions,
  "startProxy" | "callActor" | "onConsole" | "onTaskReport" | "disk"
>;

/** A command that carries no frames. */
export type ControlCommand = Exclude<ThreadCommand, { op: "run" | "calls" }>;

/** The base class of the handles. `Large` is the form in which large frames are sent. */
export abstract class GuestHandle<Large> {
  readonly tenancy: Tenancy;
  onSamplerReport: ((report: SamplerReport) => void) | undefined = undefined;
  protected readonly runner: Runner;
  protected readonly send: RunnerHost["send"];
  protected abstract readonly packer: TaskPacker<Large>;
  protected abstract readonly calls: CallServer<Large>;
  /** Has the files of its tasks; undefined if they can have none. */
  protected readonly folder: RunnerFolder | undefined;
  /** The runner's time origin, on this thread's `performance.now()` clock. */
  protected zeroAt = 0;
  /** Why the runner must end, as a clause for an error message. */
  protected reason: string | undefined = undefined;
  /** The function and the task that caused the runner to end, if known. */
  protected functionHash: FunctionHash | undefined = undefined;
  protected culprit: Task | undefined = undefined;
  /** Whether the runner has announced its exit. Without a culprit, a finished task's code caused it. */
  #hasAnnouncedExit = false;
  readonly #options: GuestOptions;
  readonly #onPendingWork: RunnerHost["onPendingWork"];
  readonly #sandbox: ProxiedSandbox | undefined;
  #proxy: ProxyServer | undefined = undefined;

  /** `sandbox` has the permissions of a process; a thread has none of its own. */
  protected constructor(
    { runner, programs, send, onPendingWork }: RunnerHost,
    options: GuestOptions,
    sandbox?: ProxiedSandbox,
  ) {
    this.tenancy = new Tenancy(programs);
    this.runner = runner;
    this.send = send;
    this.#onPendingWork = onPendingWork;
    this.#options = options;
    this.#sandbox = sandbox;
    this.folder = options.disk &&
      new RunnerFolder(options.disk, sandbox === undefined || sharesFiles(sandbox));
  }

  protected abstract post(command: ControlCommand): void;

  abstract runningFor(task: Task): number | undefined;

  forget(hashes: readonly FunctionHash[]): void {
    this.packer.forget(hashes);
  }

  collectGarbage(isTight: boolean): void {
    this.post({ op: "collect-garbage", isTight });
  }

  grantPermits({ op, run, granted }: PermitsGranted): void {
    this.post({ op, run, granted });
  }

  disconnect(): void {
    this.#proxy?.close();
    this.calls.close();
  }

  /** Unpacks the rows of a report into `batch`. Throws if a row is malformed. */
  protected unpack(rows: readonly PackedOutcome[], bytes: PackedBytes, batch: Outcomes): void {
    const { runner } = this;
    const zeroTime = timeOrigin() + this.zeroAt;
    for (let i = 0; i < rows.length; i++) { // hot: per task
      const row = rows[i] as PackedOutcome;
      const task = row[OutcomeField.kind] === OutcomeKind.skipped
        ? undefined
        : runner.inSlot(row[OutcomeField.slot]);
      if (row[OutcomeField.kind] === OutcomeKind.foreign) batch.owner = row[OutcomeField.detail] as ProgramId;
      const files = isSuccess(row[OutcomeField.kind]) && row[OutcomeField.detail] !== ""
        ? this.#filesOf(row, bytes)
        : undefined;
      batch.outcomes.push(task && unpackOutcome(task.request, row, bytes, zeroTime, runner.number, files));
      batch.slots.push(row[OutcomeField.slot]);
    }
  }

  #filesOf(row: PackedOutcome, bytes: PackedBytes): FilePayload {
    if (this.folder === undefined) throw new TypeError("Malformed batch: a result can't have files here");
    const frames = this.folder.framesOf(row[OutcomeField.detail]);
    const length = frames.length === 1 ? frames[0]?.byteLength : undefined;
    return new FilePayload(headerAt(bytes, row[OutcomeField.header], length), frames);
  }

  /** Passes outcomes to the supervisor, which reports those that are still wanted. */
  protected sendOutcomes({ slots, outcomes, owner }: Outcomes): void { // hot: per batch
    this.send({ op: "outcomes", slots, outcomes, owner });
    this.folder?.sweep();
  }

  /** Handles the reports that mean the same from a thread and from a process. */
  protected onReport(
    report:
      | Extract<ThreadReport, { op: "exit" | "stray" | "log" | "secede" | "proxy" | "task-report" }>
      | PendingWorkChanged
      | SamplerReport,
  ): void {
    if (report.op === "proxy") return this.#onProxyMessage(report.message);
    if (report.op === "pending-work") return this.#onPendingWork(report);
    if (report.op === "sampling" || report.op === "sampled") return this.onSamplerReport?.(report);
    if (report.op === "stray") {
      const kind = this.#sandbox === undefined ? "thread" : "process";
      return logger.warning(`Uncaught error in ${kind} ${this.runner.number}, ${report.text}`);
    }
    const task = this.runner.inSlot(report.slot);
    if (report.op === "log") {
      logFromTask(report, task?.request, this.#options.onConsole);
    } else if (report.op === "task-report") {
      if (task !== undefined) this.#options.onTaskReport?.({ ...report.report, key: task.request.key });
    } else if (report.op === "exit") {
      this.#hasAnnouncedExit = true;
      this.culprit ??= task;
    } else if (task !== undefined) {
      this.send({ op: "seceded", slot: report.slot, seconds: this.runningFor(task) ?? 0 });
    }
  }

  /** Passes a message to the proxy for the connections of tasks' clients. */
  #onProxyMessage(message: ProxyMessage): void {
    const answer = (given: ProxyMessage) => this.post({ op: "proxy", message: given });
    this.#proxy ??= this.#options.startProxy?.(answer, this.#sandbox);
    if (this.#proxy !== undefined && !this.runner.hasHadClients) this.send({ op: "client-opened" });
    if (this.#proxy !== undefined) this.#proxy.handle(message);
    else if (message.kind === "open") answer({ kind: "end", id: message.id, error: NO_PROXY_ERROR });
  }

  /** Tells the supervisor that the runner has exited. */
  protected onExit({ reason, states, mayBeOlder }: Pick<Exit, "reason" | "states" | "mayBeOlder">): void {
    this.disconnect();
    this.folder?.remove();
    const notes = ["A thread or process ended, and its samples are lost"];
    this.onSamplerReport?.({ op: "sampled", sampled: { calls: [], notes } });
    const { culprit, functionHash } = this;
    mayBeOlder ||= this.#hasAnnouncedExit && culprit === undefined;
    this.send({ op: "exited", reason, states, culprit, functionHash, mayBeOlder });
  }
}
