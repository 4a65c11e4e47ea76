/**
 * The stimuli of the client's state machine: reports from the scheduler, and actions of user code and of the
 * session. All are plain data.
 */

import type { PositionsLocated } from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { Labels } from "../../protocol/messages/types/run_spec.ts";
import type {
  ClientDesiresKeys,
  ClientStreamMessage,
  GraphAnnotations,
  TaskRow,
} from "../../protocol/messages/streams/client_to_scheduler.ts";
import type { ClientReport } from "../../protocol/messages/streams/scheduler_to_client.ts";
import type { Address, FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import type { CoordinationMessage } from "../../protocol/messages/requests/coordination.ts";
import type { KeyRefId, KeyState } from "./key_state.ts";

/** A serialized function. */
export interface FunctionBody {
  /** SHA-256 of `body`, hexadecimal. */
  readonly hash: FunctionHash;
  /** The serialized bytes, see `docs/internals/wire.md`. */
  readonly body: Uint8Array;
  /** What the scheduler shows in place of the names in the keys, if that differs. */
  readonly labels?: Labels;
}

/**
 * Creates a Future of the task `row` of `fn`. Tasks of one turn with the same annotations share a message. A
 * task that the client already holds is sent again, once per turn, because any client may have cancelled it
 * since.
 */
export interface Submit {
  readonly op: "submit";
  /** The function. */
  readonly fn: FunctionBody;
  /** The task. */
  readonly row: TaskRow;
  /** Options of the task. */
  readonly annotations: GraphAnnotations;
  /** References to the task's inputs. If one is cancelled, so is the new Future, for the same reason. */
  readonly inputs?: readonly (KeyRefId & Partial<Pick<KeyState, "reason" | "isCancelledByProgram">>)[];
  /**
   * The signal that may {@linkcode Abort} the Future. Futures share no key reference if their signals differ,
   * or if they have both a signal and inputs.
   */
  readonly canceller?: object | undefined;
}

/**
 * Creates a Future of a key that other clients may have submitted. If the scheduler does not know the key,
 * the Future is cancelled.
 */
export interface Desire {
  readonly op: "desire";
  /** The requested key. */
  readonly key: Key;
  readonly canceller?: object | undefined;
  /**
   * Whether the key belongs to a value that is still being uploaded over another connection. If true, the key
   * is not requested. The Future instead gets the report that the scheduler sends when the value arrives,
   * unless the upload overtakes the client's earlier messages. Default: false.
   */
  readonly isComing?: boolean;
}

/** Creates a Future of a value that this client stored on workers. */
export interface Announce {
  readonly op: "announce";
  /** Key of the value. */
  readonly key: Key;
  /** The workers that stored the value. */
  readonly workers: readonly Address[];
  /** Size of the value in bytes. */
  readonly nbytes: number;
  /**
   * For each worker that reported it: the number of keys it had been told to free when it stored the value.
   */
  readonly frees?: Readonly<Record<Address, number>>;
}

/** One Future of each key was released. A key is released with its last Future. */
export interface Release {
  readonly op: "release";
  /** The key references to release. */
  readonly keyRefs: readonly KeyRefId[];
}

/**
 * User code cancels keys, with all their Futures. Their status changes immediately, as in Dask
 * (`Client._cancel`). Their dependents are cancelled when the scheduler reports them.
 */
export interface Cancel {
  readonly op: "cancel";
  /** References to the keys to cancel. */
  readonly keyRefs: readonly KeyRefId[];
  /** Whether the keys are cancelled for other clients too. */
  readonly force: boolean;
  /** The reason shown in the Futures' errors. */
  readonly reason: string;
}

/**
 * A signal cancels key references, with all their Futures. Unlike {@linkcode Cancel} it spares other
 * references to the same keys, and a task continues if something else needs it.
 */
export interface Abort {
  readonly op: "abort";
  /** The key references, each with the reason shown in its Futures' errors. */
  readonly keyRefs: ReadonlyMap<KeyRefId, string>;
}

/** Sends a heartbeat now. Before replying, the scheduler acknowledges the messages that it has handled. */
export interface Beat {
  readonly op: "beat";
}

/** User code retries failed tasks. They become pending, and are listed in the `retrying` effect. */
export interface Retry {
  readonly op: "retry";
  /** References to the failed tasks. */
  readonly keyRefs: readonly KeyRefId[];
}

/** The scheduler's reply to a retry request. */
export interface RetryAnswer {
  readonly op: "retry-answer";
  /** The key references from the `retrying` effect of {@linkcode Retry}. */
  readonly keyRefs: readonly KeyRefId[];
  /** Keys that run again; empty if the request failed. */
  readonly running: readonly Key[];
}

/** The results of finished tasks could be fetched neither from workers nor through the scheduler. */
export interface Lacking {
  readonly op: "lacking";
  /** References to the missing results. */
  readonly keyRefs: readonly KeyRefId[];
}

/**
 * The program begins to fetch results. Until {@linkcode EndRead}, those that are lost are recomputed, unless
 * the client has a copy.
 */
export interface BeginRead {
  readonly op: "begin-read";
  /** References to the results. */
  readonly keyRefs: readonly KeyRefId[];
}

/** Ends a {@linkcode BeginRead}. */
export interface EndRead {
  readonly op: "end-read";
  /** The same references. */
  readonly keyRefs: readonly KeyRefId[];
  /** Whether the program got the values. */
  readonly isRead: boolean;
}

/** The program needs results on workers. Finished tasks whose results no worker holds become lost. */
export interface Need {
  readonly op: "need";
  /** References to the results. */
  readonly keyRefs: readonly KeyRefId[];
}

/** Sends a message that creates no Future, after all earlier messages. */
export interface SendMessage {
  readonly op: "send";
  /** A coordination message, or a request for keys on behalf of another client (fire-and-forget). */
  readonly message: CoordinationMessage | ClientDesiresKeys;
}

/** The event-loop turn has ended: sends the buffered messages. */
export interface Flush {
  readonly op: "flush";
}

/** A message can't be sent, not even in parts. The key references that it requested are cancelled. */
export interface Unsendable {
  readonly op: "unsendable";
  /** The message. */
  readonly message: ClientStreamMessage;
  /** The reason shown in the Futures' errors. */
  readonly reason: string;
}

/** The next deadline has passed. */
export interface Tick {
  readonly op: "tick";
}

/** The connection to the scheduler broke, and a reconnect has started. Messages are buffered meanwhile. */
export interface Interrupt {
  readonly op: "interrupt";
  /** Whether the scheduler keeps this client's keys. If not, as with Dask's, all keys are cancelled. */
  readonly keeps: boolean;
  /** The reason shown in the Futures' errors. */
  readonly reason: string;
}

/** The client has reconnected to the scheduler. */
export interface Resume {
  readonly op: "resume";
  /**
   * Sequence number of the last message that the scheduler handled completely; 0 if it does not know this
   * client.
   */
  readonly acked: number;
}

/** The connection to the scheduler closed for good: all keys are cancelled, and nothing more is sent. */
export interface Disconnect {
  readonly op: "disconnect";
  /** The reason shown in the Futures' errors. */
  readonly reason: string;
}

/** A stimulus of the client's state machine. */
export type ClientStimulus =
  | ClientReport
  | Submit
  | Desire
  | Announce
  | Release
  | Cancel
  | Abort
  | Beat
  | Retry
  | RetryAnswer
  | Lacking
  | BeginRead
  | EndRead
  | Need
  | SendMessage
  | PositionsLocated
  | Flush
  | Unsendable
  | Tick
  | Interrupt
  | Resume
  | Disconnect;
