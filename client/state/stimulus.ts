/**
 * Stimuli of a client's machine: reports of the scheduler, and actions of the program and of the shell. All
 * are plain data.
 *
 * @module
 */

import type {
  ClientDesiresKeys,
  ClientStreamMessage,
  GraphAnnotations,
  TaskRow,
} from "../../protocol/messages/streams/client_scheduler.ts";
import type { ClientReport } from "../../protocol/messages/streams/scheduler_client.ts";
import type { Address, FunctionHash, Key } from "../../protocol/messages/types/common.ts";
import type { CoordinationMessage } from "../../protocol/messages/requests/coordination.ts";
import type { WantRef } from "./key_state.ts";

/** A function as it is sent. */
export interface FunctionBody {
  /** SHA-256 of `body`, hexadecimal. */
  readonly hash: FunctionHash;
  /** The body, see `docs/wire.md`. */
  readonly body: Uint8Array;
}

/**
 * Creates a Future of the task `row` of `fn`. Tasks of one turn with the same annotations share a message. A
 * task that is already wanted is sent again, once per turn: it may have been cancelled since, by anybody.
 */
export interface Submit {
  /** Kind. */
  readonly op: "submit";
  /** The function. */
  readonly fn: FunctionBody;
  /** The task. */
  readonly row: TaskRow;
  /** Options of the task. */
  readonly annotations: GraphAnnotations;
  /** Wants whose results it takes. If one is cancelled, so is the new Future, for the same reason. */
  readonly inputs?: readonly (WantRef & { readonly reason?: string | undefined })[];
  /**
   * The signal that may {@linkcode Abort} the Future. Futures with different ones share no want, nor do those
   * with a signal and inputs.
   */
  readonly canceller?: object | undefined;
}

/**
 * Creates a Future of a key that other clients may have submitted. If the scheduler does not know the key, it
 * is cancelled.
 */
export interface Desire {
  /** Kind. */
  readonly op: "desire";
  /** Key. */
  readonly key: Key;
  /** See {@linkcode Submit.canceller}. */
  readonly canceller?: object | undefined;
  /**
   * Whether it is a value that is on its way to the scheduler by another link. The Future then gets the
   * report of its arrival, unless the value overtakes what the client said before. Default: false.
   */
  readonly isComing?: boolean;
}

/** Creates a Future of a value that this client stored on workers. */
export interface Announce {
  /** Kind. */
  readonly op: "announce";
  /** Key. */
  readonly key: Key;
  /** Workers that took it. */
  readonly workers: readonly Address[];
  /** Its size. */
  readonly nbytes: number;
  /** How many keys each worker had been told to free when it took the value, as far as it said so. */
  readonly frees?: Readonly<Record<Address, number>>;
}

/** One Future of each key was released. A key is released with its last Future. */
export interface Release {
  /** Kind. */
  readonly op: "release";
  /** Wants. */
  readonly wants: readonly WantRef[];
}

/**
 * The program cancels keys, whichever of their Futures is named. Their status changes at once, as in Dask
 * (`Client._cancel`). What depends on them ends when the scheduler says so.
 */
export interface Cancel {
  /** Kind. */
  readonly op: "cancel";
  /** Wants. */
  readonly wants: readonly WantRef[];
  /** Whether they are cancelled for other clients, too. */
  readonly force: boolean;
  /** Reason in the errors of waits. */
  readonly reason: string;
}

/**
 * A signal cancels wants, with all their Futures. Unlike {@linkcode Cancel} it leaves other wants of their
 * keys alone, and a task goes on if something else needs it.
 */
export interface Abort {
  /** Kind. */
  readonly op: "abort";
  /** Wants, each with the reason in the errors of waits. */
  readonly wants: ReadonlyMap<WantRef, string>;
}

/** Sends a heartbeat now. Before its answer, the scheduler says which messages it has handled. */
export interface Beat {
  /** Kind. */
  readonly op: "beat";
}

/** The program runs failed tasks again. They become pending, and are in the effects. */
export interface Retry {
  /** Kind. */
  readonly op: "retry";
  /** Wants. */
  readonly wants: readonly WantRef[];
}

/** The scheduler's answer to the request to run `wants` again. */
export interface RetryAnswer {
  /** Kind. */
  readonly op: "retry-answer";
  /** Wants that were in the effects of {@linkcode Retry}. */
  readonly wants: readonly WantRef[];
  /** Keys that run again; empty if the request failed. */
  readonly running: readonly Key[];
}

/** Neither workers nor the scheduler gave the results of finished tasks. */
export interface Lacking {
  /** Kind. */
  readonly op: "lacking";
  /** Wants. */
  readonly wants: readonly WantRef[];
}

/** The program says something that no Future comes of, after all that it said before. */
export interface Say {
  /** Kind. */
  readonly op: "say";
  /** The message: about what programs share, or in the name of somebody else. */
  readonly message: CoordinationMessage | ClientDesiresKeys;
}

/** The turn has ended: sends the waiting messages. */
export interface Flush {
  /** Kind. */
  readonly op: "flush";
}

/**
 * The scheduler does not take a message, not even a part of it: the wants that it asked for are cancelled.
 */
export interface Unsendable {
  /** Kind. */
  readonly op: "unsendable";
  /** The message. */
  readonly message: ClientStreamMessage;
  /** Reason in the errors of waits. */
  readonly reason: string;
}

/** The next deadline has passed. */
export interface Tick {
  /** Kind. */
  readonly op: "tick";
}

/** The link to the scheduler broke, and another one is looked for. Messages wait until it is there. */
export interface Interrupt {
  /** Kind. */
  readonly op: "interrupt";
  /** Whether the scheduler keeps what this client wants. If not, as Dask's, all keys are cancelled. */
  readonly keeps: boolean;
  /** Reason in the errors of waits. */
  readonly reason: string;
}

/** There is a link to the scheduler again. */
export interface Resume {
  /** Kind. */
  readonly op: "resume";
  /**
   * Number of the last message that the scheduler handled as a whole; 0 if it knows nothing of this client.
   */
  readonly heard: number;
}

/** The link to the scheduler ended for good: all keys are cancelled, and nothing is sent any more. */
export interface Disconnect {
  /** Kind. */
  readonly op: "disconnect";
  /** Reason in the errors of waits. */
  readonly reason: string;
}

/** A stimulus of a client's machine. */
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
  | Say
  | Flush
  | Unsendable
  | Tick
  | Interrupt
  | Resume
  | Disconnect;
