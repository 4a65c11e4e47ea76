/**
 * Dispatches the messages that a worker receives on its scheduler stream: task and data commands go to the
 * state machine in batches, function bodies to the executor, and the rest to the worker's shell.
 *
 * @module
 */

import { unreachable } from "../../internal/assert.ts";
import type { Address, RawMessage, WorkerStatus } from "../../protocol/messages/types/field_validators.ts";
import {
  type ComputeTask,
  type KeepResults,
  parseWorkerCommand,
} from "../../protocol/messages/streams/scheduler_to_worker.ts";
import type { Executor } from "../executor/executor.ts";
import type { Stimulus } from "../state/stimulus.ts";
import type { TaskSpans } from "./task_spans.ts";

/** The methods of the driver that commands are dispatched to. */
export interface CommandTarget {
  /** Stores function bodies. */
  readonly executor: Pick<Executor, "addFunction" | "removeFunctions">;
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
  /** Called when forwarding of the tasks' console output is switched on or off. */
  readonly onConsole: (isWanted: boolean) => void;
  /** Called when a peer has left the cluster. */
  readonly onPeerGone: (peer: Address) => void;
}

/** Dispatches commands in order. */
export class Commands {
  #driver: CommandTarget;
  #effects: CommandEffects;

  constructor(driver: CommandTarget, effects: CommandEffects) {
    this.#driver = driver;
    this.#effects = effects;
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
          if (this.#driver.admits?.(command) !== false) stimuli.push(spans?.stampArrival(command) ?? command);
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
          for (const [hash, body] of command.functions) this.#driver.executor.addFunction(hash, body);
          break;
        case "free-functions":
          flush(); // earlier tasks in this batch may still use these functions
          this.#driver.executor.removeFunctions(command.functions);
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
        case "close-stream":
          break; // handled by the stream's reader
        default:
          unreachable(command);
      }
    }
    flush();
  };
}
