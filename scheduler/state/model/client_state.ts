/**
 * The scheduler's record of one client (`distributed/scheduler.py`, `ClientState`).
 *
 * @module
 */

import type { ClientReport } from "../../../protocol/messages/streams/scheduler_client.ts";
import type { ClientId, FunctionHash } from "../../../protocol/messages/types/common.ts";
import { Members } from "../../../internal/collections/members.ts";
import { TaskDetails } from "./task_details.ts";
import { WantedTasks } from "./task_set.ts";

/** With what a client takes up its registration on another link. */
export interface ClientSession {
  /** SHA-256 of the secret that it was given: recordings of a scheduler hold no secrets. */
  readonly proof: string;
  /** Identity of its certificate; null without TLS. */
  readonly owner: string | null;
  /** Its host, as far as limits are concerned. */
  readonly host: string;
  /** Seconds for which it is waited for. */
  readonly seconds: number;
}

/** One client. Fields are written by this folder only. */
export class ClientState {
  /** Name under which it registered. */
  readonly id: ClientId;
  /** The set of this one alone, shared by all tasks that no other client wants. */
  readonly alone: Members<ClientState> = new Members([this]);
  /** Details of the tasks that it submits without annotations. */
  readonly plainDetails: TaskDetails;
  /** Tasks whose results it wants. */
  readonly wantsWhat: WantedTasks = new WantedTasks();
  /** Time of its last message, in seconds since the epoch. */
  lastSeen: number;
  /** Number of its last message that was handled, 0 if it does not number them. */
  heard = 0;
  /** The number that it was told last. */
  told = 0;
  /** Number of its last message of which all parts were handled. */
  done = 0;
  /** With what it can come back; null if it can't. */
  session: ClientSession | null;
  /** Number of links on which it came back. */
  returns = 0;
  /** Time until which it is waited for, in seconds since the epoch; null while its link is up. */
  awayUntil: number | null = null;
  /** While its link is broken: since when. */
  awaySince = 0;
  /** Its place among those that are away. Owned by `AwayClients`. */
  heapIndex = -1;
  /** Functions of which it was told that a key of theirs has another one. */
  readonly redefined: Set<FunctionHash> = new Set();
  /** Functions of which it was told that its options have no effect; null stands for those of Python. */
  readonly overruled: Set<FunctionHash | null> = new Set();
  /** Whether it may only observe. */
  mayOnlyLook = false;
  /** Whether it only holds tasks, as for a dataset: nobody is told that it comes or goes. */
  isHolder = false;
  /** Whether it has left. */
  hasLeft = false;
  /** Whether it signed off when it left. */
  saidGoodbye = false;
  /** Messages to be sent. Owned by `Outbox`. */
  outbox: ClientReport[] = [];

  constructor(id: ClientId, now: number, session: ClientSession | null = null) {
    this.id = id;
    this.plainDetails = new TaskDetails(id);
    this.session = session;
    this.lastSeen = now;
  }
}
