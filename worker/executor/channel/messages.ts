/** The commands that an executor sends to a thread or process, and the reports that come back. */

import type { SampledTasks } from "../../../protocol/messages/monitoring/sampled_calls.ts";
import type { MessagePort } from "node:worker_threads";
import type { LedgerMemory } from "../../../runtime/memory/ledger.ts";
import type { FunctionHash } from "../../../protocol/messages/types/field_validators.ts";
import type { Profile } from "../../../protocol/messages/monitoring/profile.ts";
import type { PermitsGranted, TaskReport } from "../../../protocol/messages/streams/running_tasks.ts";
import type { PendingWorkChanged } from "../../../protocol/messages/types/pending_work.ts";
import type { ConsoleReport } from "../output_limit.ts";
import type { ProxyMessage } from "../connection_proxy.ts";
import type { PackedBytes } from "./batch_format.ts";

/** Minimum bytes of a proxied connection's chunk that is transferred, not copied, to the other thread. */
const MOVED_BYTES_MIN = 4096;

/** The command to run a batch of tasks. */
export interface RunTasks<Large = ArrayBufferLike> {
  /** Operation. */
  readonly op: "run";
  /** JSON of `PackedTasks`. */
  readonly text: string;
  /** The frames that the JSON refers to. */
  readonly bytes: PackedBytes<Large>;
}

/** A batch of actor calls from tasks, or one part of the reply (`actor_calls.ts`). */
export interface PackedCalls<Large = ArrayBufferLike> extends Omit<RunTasks<Large>, "op"> {
  /** Operation. */
  readonly op: "calls";
}

/** Cancels the remaining actor calls of a request, because no task waits for them any more. */
export interface DroppedCalls {
  /** Operation. */
  readonly op: "calls-dropped";
  /** Id of the request. */
  readonly id: number;
}

/** Main thread → executor thread. */
export type ThreadCommand =
  | RunTasks
  | PackedCalls
  | {
    /**
     * Aborts the `AbortSignal` of a task that must stop. The stop request itself is sent through shared
     * memory (`Slots`).
     */
    readonly op: "interrupt";
    /** Slot of the task. */
    readonly slot: number;
  }
  | {
    /** A message for a connection that the worker proxies for a task. */
    readonly op: "proxy";
    /** The message. */
    readonly message: ProxyMessage;
  }
  | Omit<PermitsGranted, "key">
  | {
    readonly op: "collect-garbage";
    /** Whether memory is tight. */
    readonly isTight: boolean;
  }
  | {
    /** Wakes an idle thread, so that it takes the `SamplerCommand` in its `Slots`. */
    readonly op: "sampler";
  }
  | {
    /** Shuts the thread down. */
    readonly op: "close";
  };

/** The sampler has started; or it has ended, or could not start. */
export type SamplerReport = { readonly op: "sampling" } | {
  readonly op: "sampled";
  readonly sampled: SampledTasks;
};

/** Executor thread → main thread. */
export type ThreadReport<Large = ArrayBufferLike> =
  | PackedCalls<Large>
  | DroppedCalls
  | SamplerReport
  | {
    /** The thread has started, and accepts commands. */
    readonly op: "ready";
    /** The thread's time origin, in milliseconds since the epoch. */
    readonly timeOrigin: number;
  }
  | {
    /** A batch of task outcomes. */
    readonly op: "outcomes";
    /** JSON of a list of `PackedOutcome`. */
    readonly text: string;
    /** The frames that the JSON refers to. */
    readonly bytes: PackedBytes<Large>;
  }
  | {
    /** The heap filled up during an asynchronous task, and the thread is exiting. */
    readonly op: "out-of-memory";
  }
  | {
    /** The thread is about to exit. */
    readonly op: "exit";
    /** Slot of the task that caused the exit; -1 if no running task did. */
    readonly slot: number;
  }
  | {
    /** Profiler samples since the last such report. */
    readonly op: "stacks";
    /** Call tree of the tasks. */
    readonly stacks: Profile;
  }
  | {
    /** An uncaught error or unhandled rejection that failed no task. */
    readonly op: "stray";
    /** Description of the error, with its stack trace and the task that threw it. */
    readonly text: string;
  }
  | ConsoleReport
  | PendingWorkChanged
  | {
    /** A running task has a report for the scheduler. */
    readonly op: "task-report";
    /** Slot of the task. */
    readonly slot: number;
    /** The report. */
    readonly report: TaskReport;
  }
  | {
    /** A task has seceded: it frees its thread for other tasks while it waits for them. */
    readonly op: "secede";
    /** Slot of the task. */
    readonly slot: number;
  }
  | {
    /** A message for a connection that the worker proxies for a task. */
    readonly op: "proxy";
    /** The message. */
    readonly message: ProxyMessage;
  }
  | {
    /** The thread can run no more tasks, and must be replaced. */
    readonly op: "unusable";
    /** The reason, as a clause for an error message about the thread. */
    readonly reason: string;
    /** Function of the task that caused this, if known. */
    readonly functionHash: FunctionHash | undefined;
  };

/**
 * Data that a thread gets at its start. The thread removes it from `workerData`, so that tasks can't find it.
 */
export interface ThreadData {
  /** Shared memory of the thread's `Slots`. */
  slots?: SharedArrayBuffer;
  /** The thread's port for commands and reports. */
  port?: MessagePort;
  /** Shared memory of the thread's `ThreadChannel`. */
  mailboxes?: SharedArrayBuffer;
  /** Shared memory of the thread's `Ledger`. */
  ledger?: LedgerMemory;
  /** Main module of the process. */
  program?: string;
  /**
   * The port on which the thread gets its settings: a pre-started thread has to wait for them. Deno would
   * delay a message to `parentPort` by up to a second while the process has an inspector session.
   */
  settings?: MessagePort;
}

/** Calls `listener` with each message. `onmessage` has a third less latency than Node's `"message"` event. */
export function listenTo<Message>(port: MessagePort, listener: (message: Message) => void): void {
  const own = port as unknown as { onmessage: (event: MessageEvent<Message>) => void };
  own.onmessage = ({ data }) => listener(data);
}

/** Returns the transfer list for a proxied connection's message. Small chunks are faster to copy. */
export function movedWith(message: ProxyMessage): ArrayBuffer[] {
  return message.kind === "bytes" && message.bytes.byteLength >= MOVED_BYTES_MIN ? [message.bytes] : [];
}
