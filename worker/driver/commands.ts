/**
 * Dispatches the scheduler's messages on a worker's stream: those about tasks and data go to the state
 * machine, in batches; function bodies go to the threads; the rest goes to the worker.
 *
 * @module
 */

import { unreachable } from "../../internal/assert.ts";
import type { Address, RawMessage, WorkerStatus } from "../../protocol/messages/types/common.ts";
import { type KeepResults, parseWorkerCommand } from "../../protocol/messages/streams/scheduler_worker.ts";
import type { Executor } from "../executor/executor.ts";
import type { Stimulus } from "../state/stimulus.ts";
import type { TaskSpans } from "./task_spans.ts";

/** Carries out commands. */
export interface Commanded {
  /** Keeps function bodies. */
  readonly executor: Pick<Executor, "addFunction" | "removeFunctions">;
  /** Makes the spans of tasks, if they are wanted. */
  readonly spans?: Pick<TaskSpans, "came"> | undefined;
  /** Handles stimuli. */
  handle(stimuli: readonly Stimulus[]): void;
  /** Stores results that the scheduler sent. */
  keepResults(command: KeepResults): void;
  /** Returns an id for a stimulus that the shell causes. */
  stimulusId(cause: string): string;
}

/** Commands that the worker carries out itself. */
export interface CommandEffects {
  /** Called when the scheduler tells the worker to close. */
  readonly onClose: (reason: string) => void;
  /** The scheduler wants another status, and to be told what it is then. */
  readonly onStatus: (status: WorkerStatus) => void;
  /** A client wants to know what tasks write to their console, or none does any more. */
  readonly onConsole: (isWanted: boolean) => void;
  /** Called when a peer has left the cluster. */
  readonly onPeerGone: (peer: Address) => void;
}

/** Dispatches commands in order. */
export class Commands {
  #performer: Commanded;
  #effects: CommandEffects;

  constructor(performer: Commanded, effects: CommandEffects) {
    this.#performer = performer;
    this.#effects = effects;
  }

  /** Handles one batch. Throws {@linkcode MessageError} for a message that can't be read. */
  readonly receive = (messages: readonly RawMessage[]): void => {
    const batch = messages.map(parseWorkerCommand);
    const { spans } = this.#performer;
    let stimuli: Stimulus[] = [];
    const flush = () => {
      if (stimuli.length > 0) this.#performer.handle(stimuli);
      stimuli = [];
    };
    for (const command of batch) { // hot: per task
      switch (command.op) {
        case "compute-task":
          stimuli.push(spans?.came(command) ?? command);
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
          this.#performer.keepResults(command);
          break;
        case "register-functions":
          for (const [hash, body] of command.functions) this.#performer.executor.addFunction(hash, body);
          break;
        case "free-functions":
          flush(); // tasks before it may still name them
          this.#performer.executor.removeFunctions(command.functions);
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
          break; // the stream's reader ends
        default:
          unreachable(command);
      }
    }
    flush();
  };
}
