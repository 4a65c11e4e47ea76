/** The scheduler's record of one client (`distributed/scheduler.py`, `ClientState`). */

import type { Position } from "../../../../protocol/messages/functions/task_frames.ts";
import type { ClientReport } from "../../../../protocol/messages/streams/scheduler_to_client.ts";
import type { ClientId, FunctionHash, Key } from "../../../../protocol/messages/types/field_validators.ts";
import { Members } from "../../../../internal/collections/compact_sets.ts";
import type { JobOwner } from "../jobs/job.ts";
import { TaskDetails } from "./task_details.ts";
import { WantedTasks } from "./task_collections.ts";
import type { ClientAccess } from "../../../../protocol/messages/types/access_grant.ts";

/** The credentials with which a client resumes its session on a new connection. */
export interface ClientSession {
  /** SHA-256 of the client's session secret. Only the hash is kept, so that recordings contain no secrets. */
  readonly proof: string;
  /** Identity in the client's certificate; null without TLS. */
  readonly owner: string | null;
  /** The host under which the client counts for per-host limits. */
  readonly host: string;
  /** Grace period for reconnecting, in seconds. */
  readonly seconds: number;
  /** Whether the session survives a restart of the scheduler. Default: false. */
  readonly isJournaled?: boolean;
}

/** One client. Only code in `scheduler/state/` writes its fields. */
export class ClientState {
  /** Name under which the client registered. */
  readonly id: ClientId;
  /**
   * A set that contains only this client. All tasks that no other client wants share it as their `whoWants`.
   */
  readonly alone: Members<ClientState> = new Members([this]);
  /** Shared details of the tasks that this client submits without annotations. */
  readonly plainDetails: TaskDetails;
  /** Tasks whose results this client wants. */
  readonly wantsWhat: WantedTasks = new WantedTasks();
  /** Time of its last message, in seconds since the epoch. */
  lastSeen: number;
  /** Sequence number of the last handled message; 0 if the client does not number its messages. */
  lastHandled = 0;
  /** Last sequence number that was acknowledged to the client. */
  lastAcknowledged = 0;
  /** Sequence number of the last message of which all parts were handled. */
  lastComplete = 0;
  /** Sequence number of the last message that the journal reflects. */
  lastDurable = 0;
  /** Credentials for reconnecting; null if the client can't reconnect. */
  session: ClientSession | null;
  /** Number of times that the client has reconnected. */
  reconnects = 0;
  /** End of the grace period for reconnecting, in seconds since the epoch; null while connected. */
  reconnectDeadline: number | null = null;
  /** Time at which the connection broke; valid only while disconnected. */
  disconnectedAt = 0;
  /** Index in the heap of disconnected clients. Owned by `DisconnectedClients`. */
  heapIndex = -1;
  /**
   * Why keys of this client were refused, until it releases them. It may have sent dependents meanwhile,
   * which must not take the result of the other task with that key. For an internal client: why keys that it
   * held were cancelled.
   */
  readonly refusedKeys: Map<Key, string> = new Map();
  /** Functions for which the client was warned that its options are ignored; null stands for Python tasks. */
  readonly warnedOfOptions: Set<FunctionHash | null> = new Set();
  /** Whether the client was warned that its `concurrency` is more than the cluster's slots. */
  isWarnedOfConcurrency = false;
  /** Where positions in its functions are in the user's files; null while it has not answered. */
  places: Map<Position, string | null> | undefined = undefined;
  /** Name of the client's job, should it submit tasks. */
  jobName = "unnamed";
  /** The client's certificate; null without TLS. */
  owner: JobOwner | null = null;
  /** Key of the task that opened the client; null for other clients, and after a restart. */
  openedBy: Key | null = null;
  /** What its certificate allows; everything without TLS or rules. */
  access: ClientAccess = "administer";
  /** Whether this is an internal client that only keeps tasks alive, as for a dataset. It emits no events. */
  isInternal = false;
  /** Whether the client was removed. */
  hasLeft = false;
  /** Whether the client closed gracefully. */
  closedGracefully = false;
  /** Messages to be sent. Owned by `Outbox`. */
  outbox: ClientReport[] = [];

  constructor(id: ClientId, now: number, session: ClientSession | null = null) {
    this.id = id;
    this.plainDetails = new TaskDetails(id);
    this.session = session;
    this.lastSeen = now;
  }

  /** Whether the client may only observe. */
  get isReadOnly(): boolean {
    return this.access === "observe";
  }

  /**
   * Whether the client says which results it needs and has read. Those of this package do, and only they
   * number their messages. An internal client needs and reads nothing.
   */
  get reportsReads(): boolean { // hot: per batch
    return this.lastHandled > 0 || this.isInternal;
  }
}
