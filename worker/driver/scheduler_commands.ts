/**
 * Dispatches the messages that a worker receives on its scheduler stream: task and data commands go to the
 * state machine in batches, function bodies to the executor, and the rest to the worker's shell.
 */

import { unreachable } from "../../internal/assert.ts";
import type {
  Address,
  FunctionHash,
  RawMessage,
  WorkerStatus,
} from "../../protocol/messages/types/field_validators.ts";
import {
  type ComputeTask,
  type KeepResults,
  parseWorkerCommand,
} from "../../protocol/messages/streams/scheduler_to_worker.ts";
import type { ClusterTrust } from "../../protocol/messages/requests/joining.ts";
import type { JobId } from "../../protocol/messages/monitoring/jobs.ts";
import type { Executor } from "../executor/executor.ts";
import type { Rejoin, Stimulus } from "../state/stimulus.ts";
import type { TaskSpans } from "./task_spans.ts";
import { withReferences } from "../python/dask_task_decoder.ts";

/** The methods of the driver that commands are dispatched to. */
export interface CommandTarget {
  /** Stores function bodies, knows which programs are connected, and reaches running tasks. */
  readonly executor: Pick<Executor, "addFunction" | "removeFunctions" | "programs" | "grantPermits">;
  /** Creates tracing spans for tasks; undefined if tracing is off. */
  readonly spans?: Pick<TaskSpans, "stampArrival"> | undefined;
  /** Returns whether a task may fit in memory, and fails it otherwise. Default: all tasks do. */
  admits?(task: ComputeTask): boolean;
  /** Passes stimuli to the state machine. */
  handle(stimuli: readonly Stimulus[]): void;
  /** Stores results that the scheduler sent. */
  keepResults(command: KeepResults): void;
  /** Returns an ID for a stimulus that originates in this worker. */
  stimulusId(cause: string): string;
}

/** Callbacks for the commands that the worker's shell handles. */
export interface CommandEffects {
  /** Called when the scheduler tells the worker to close. */
  readonly onClose: (reason: string) => void;
  /** Called when the scheduler requests a status change. The worker must report its resulting status. */
  readonly onStatus: (status: WorkerStatus) => void;
  /** Called when clients start or stop reading all console output of tasks. */
  readonly onConsole: (isWanted: boolean) => void;
  /** Called when a peer has left the cluster. */
  readonly onPeerGone: (peer: Address) => void;
  /** Called when the program of a detached job must end. */
  readonly onEndProgram?: (job: JobId) => void;
  /** Called when the worker agrees with a restarted scheduler on its results and tasks. */
  readonly onRejoined?: () => void;
  /** Called with the scheduler's revocations and rules, at registration and after each change. */
  readonly onTrust?: (trust: ClusterTrust) => void;
  /** Called when the scheduler asks for a tunnel, which must be opened with `secret`. */
  readonly onOpenTunnel?: (secret: string) => void;
}

/** What a restarted scheduler has listed so far. */
interface Listed {
  readonly held: Rejoin["held"][];
  readonly runs: Rejoin["runs"][];
  readonly functions: Set<FunctionHash>;
}

/** Dispatches commands in order. */
export class SchedulerCommands {
  #driver: CommandTarget;
  #effects: CommandEffects;
  /** The functions that the executor has. */
  readonly #functions = new Set<FunctionHash>();
  /** Set while the worker rejoins a restarted scheduler. */
  #listed: Listed | undefined;

  constructor(driver: CommandTarget, effects: CommandEffects) {
    this.#driver = driver;
    this.#effects = effects;
  }

  /** Prepares for a stream that begins with the lists of a restarted scheduler. */
  expectLists(): void {
    this.#listed = { held: [], runs: [], functions: new Set() };
  }

  /** Handles one batch of messages. Throws {@linkcode MessageError} if one is malformed. */
  readonly receive = (messages: readonly RawMessage[]): void => {
    const batch = messages.map(parseWorkerCommand);
    const { spans } = this.#driver;
    let stimuli: Stimulus[] = [];
    const flush = () => {
      if (stimuli.length > 0) this.#driver.handle(stimuli);
      stimuli = [];
    };
    for (const command of batch) { // hot: per task
      switch (command.op) {
        case "compute-task":
          if (this.#driver.admits?.(command) === false) break;
          stimuli.push(withReferences(spans?.stampArrival(command) ?? command));
          break;
        case "free-keys":
        case "recall-tasks":
        case "steal-request":
        case "cancel-compute":
        case "acquire-replicas":
        case "remove-replicas":
        case "refresh-who-has":
          stimuli.push(command);
          break;
        case "remove-worker":
          stimuli.push(command);
          this.#effects.onPeerGone(command.worker);
          break;
        case "keep-results":
          flush();
          this.#driver.keepResults(command);
          break;
        case "register-functions":
          for (const [hash, body] of command.functions) this.#addFunction(hash, body);
          break;
        case "free-functions":
          flush(); // earlier tasks in this batch may still use these functions
          this.#removeFunctions(command.functions);
          break;
        case "program-joined":
          this.#driver.executor.programs?.join(command.program);
          break;
        case "program-left":
          flush(); // earlier tasks in this batch belong in the program's threads
          this.#driver.executor.programs?.leave(command.program);
          break;
        case "still-held":
          this.#listed?.held.push(command.keys);
          break;
        case "still-assigned":
          this.#listed?.runs.push(command.runs);
          break;
        case "rejoined":
          this.#driver.executor.programs?.reset(command.programs);
          this.#rejoin(command.frees);
          break;
        case "end-job-program":
          this.#effects.onEndProgram?.(command.job);
          break;
        case "permits-granted":
          this.#driver.executor.grantPermits?.(command);
          break;
        case "tell-console":
          this.#effects.onConsole(command.wanted);
          break;
        case "worker-status-change":
          flush();
          this.#effects.onStatus(command.status);
          break;
        case "close":
          flush();
          this.#effects.onClose(command.reason);
          break;
        case "trust-changed":
          this.#effects.onTrust?.(command.trust);
          break;
        case "open-tunnel":
          this.#effects.onOpenTunnel?.(command.secret);
          break;
        case "close-stream":
          break; // handled by the stream's reader
        default:
          unreachable(command);
      }
    }
    flush();
  };

  #addFunction(hash: FunctionHash, body: Uint8Array): void {
    this.#functions.add(hash);
    this.#listed?.functions.add(hash);
    this.#driver.executor.addFunction(hash, body);
  }

  #removeFunctions(hashes: readonly FunctionHash[]): void {
    for (const hash of hashes) this.#functions.delete(hash);
    this.#driver.executor.removeFunctions(hashes);
  }

  #rejoin(frees: number): void {
    if (this.#listed === undefined) return;
    const { held, runs, functions } = this.#listed;
    this.#listed = undefined;
    const stimulus_id = this.#driver.stimulusId("rejoin");
    this.#driver.handle([{ op: "rejoin", held: held.flat(), runs: runs.flat(), frees, stimulus_id }]);
    this.#removeFunctions([...this.#functions.difference(functions)]);
    this.#effects.onRejoined?.();
  }
}
