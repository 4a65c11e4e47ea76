/**
 * Requests that the scheduler's extensions handle (`scheduler/extensions/`): coordination between clients and
 * tasks (locks, semaphores, events, variables, queues, published datasets, metadata, topics), replication,
 * and queries about tasks and workers. `diagnostics.ts` has the requests that record activity over time.
 * Unless marked otherwise, all of them exist in Dask.
 */

import {
  type Address,
  checkArray,
  checkBoolean,
  checkCount,
  checkKey,
  checkKeyed,
  checkKeys,
  checkName,
  checkNames,
  checkNumber,
  type ClientId,
  isInteger,
  isName,
  isNumber,
  isRecord,
  type Key,
  mapOf,
  MessageError,
  optional,
  optionalKey,
  optionalKeys,
  optionalNumber,
  optionalSeconds,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";
import { CLOSING } from "./closing.ts";
import { DIAGNOSTICS } from "./diagnostics.ts";
import type { TaskExplanation, TaskReason } from "../monitoring/cluster_info.ts";
import { keyFromWire, keyList, keysFromWire, recordsByTask } from "../types/keys.ts";
import { type Numbered, numberOf } from "../types/sequence_numbers.ts";
import { ADMINISTER, converted, nothing, OBSERVE, SUBMIT, WORKERS } from "../types/operation_table.ts";
import type { PerformanceInfo } from "../monitoring/performance_metrics.ts";
import { forTasks, question, row, timed, waiting } from "../types/operation_table_builders.ts";

/** Parses the field `name`, which may be a string or anything else that is valid as a task key. */
const named = (message: RawMessage) => ({ name: checkKey(message, "name") });
const namedWithin = (message: RawMessage) => ({
  name: checkKey(message, "name"),
  timeout: optionalSeconds(message, "timeout"),
});
const leased = (message: RawMessage) => ({
  name: checkKey(message, "name"),
  lease_id: checkName(message, "lease_id"),
});

/** Not in Dask: parses the fields with which a request for a lease also registers its semaphore. */
function semaphoreOf(
  message: RawMessage,
): { readonly max_leases?: number; readonly lease_timeout?: number | null } {
  if (message["max_leases"] === undefined) return {};
  return {
    max_leases: checkCount(message, "max_leases"),
    lease_timeout: optionalSeconds(message, "lease_timeout"),
  };
}
/** Parses the reply to `explain`, converting the keys of the tasks and of their blockers. */
function explanations(value: unknown): TaskExplanation[] | undefined {
  const all: TaskExplanation[] = [];
  for (const task of recordsByTask<TaskExplanation>(value, "key") ?? [undefined]) {
    const blockers = recordsByTask<TaskReason>(task?.blockers, "key");
    if (task === undefined || blockers === undefined) return undefined;
    all.push({ ...task, blockers });
  }
  return all;
}

const isTrue = (value: unknown): boolean => value === true;
const toNumbers = (value: unknown) => value as Readonly<Record<string, number>>;
const toNumber = (value: unknown): number => Number(value);

/** The value of a variable or a queue item: plain data, or a reference to a task. */
export type SharedRecord =
  | { readonly type: "msgpack"; readonly value: unknown }
  | {
    readonly type: "Future";
    readonly value: Key;
    /** State of the task; `"lost"` if it is unknown. */
    readonly state: string;
    /** Error of a failed task. */
    readonly exception?: unknown;
    /** Traceback of the error in `exception`. */
    readonly traceback?: unknown;
    /** Token that the client echoes in `variable-future-received-confirm`. */
    readonly token?: string;
  };

/**
 * One transition in a task's story (its history of states). In `others`, Dask's scheduler lists the further
 * transitions that this transition caused.
 */
export type StoryRow = readonly [
  key: Key,
  start: string,
  finish: string,
  others: unknown,
  cause: string,
  seconds: number,
];

/** Parses the value for a variable or queue: a task key, or plain data. */
function shared(message: RawMessage): { readonly key: Key | null; readonly data: unknown } {
  return { key: optionalKey(message, "key"), data: message["data"] ?? null };
}

/** Parses the content of a variable or queue, converting a Future's key to its canonical form. */
function recordOf(answer: unknown): SharedRecord | undefined {
  const record = answer as SharedRecord;
  if (!isRecord(answer) || record.type !== "Future") return record?.type === "msgpack" ? record : undefined;
  const value = keyFromWire(record.value);
  return value === undefined ? undefined : { ...record, value };
}

const toRecord = converted("data or a Future", recordOf);

const toRecords = converted("data or Futures", (answer) => {
  if (!Array.isArray(answer)) return recordOf(answer);
  const records = answer.map(recordOf).filter((record) => record !== undefined);
  return records.length === answer.length ? records : undefined;
});

/** A published dataset. */
export interface Dataset {
  /** The published data, which only clients of the publisher's runtime can read. */
  readonly data: unknown;
  /** Keys of the tasks that the data refers to. */
  readonly keys: readonly Key[];
}

/** Names of datasets. Older Dask releases send a single name, and expect a single dataset back. */
export interface DatasetNames {
  readonly names: readonly Key[];
  readonly isOne?: boolean;
}

function namesOf(message: RawMessage): DatasetNames {
  if ("name" in message) return { names: [checkKey(message, "name")], isOne: true };
  return { names: checkKeys(message, "names") };
}

/**
 * Before it handles a dataset request, the scheduler waits for the client's earlier stream messages to arrive
 * (a flush). These fields identify the flush. Both are null if the client has already waited for it.
 */
interface Flushed {
  readonly uid: string | null;
  readonly client: ClientId | null;
}

function flushed(message: RawMessage): Flushed {
  if ("name" in message) return { uid: null, client: null };
  return { uid: checkToken(message), client: checkName(message, "client") as ClientId };
}

/** Returns the field `uid`, which identifies a flush of a client's stream, as a string. */
function checkToken(message: RawMessage): string {
  const { uid } = message as { readonly uid?: unknown };
  if (uid instanceof Uint8Array && uid.byteLength <= 64) return uid.toHex();
  return isName(uid) ? uid : refuse(message, "uid", "a short id");
}

function publication(message: RawMessage) {
  const { names, isOne } = namesOf(message);
  const data = isOne ? [message["data"]] : checkArray(message, "data");
  const keys = (isOne ? [message["keys"]] : checkArray(message, "keys")).map((some) =>
    Array.isArray(some) ? keysFromWire(some) : undefined
  );
  if (keys.includes(undefined) || keys.length !== names.length || data.length !== names.length) {
    throw new MessageError(`Cannot handle "publish_put": each name needs its data and a list of keys`);
  }
  return {
    names,
    keys: keys as readonly (readonly Key[])[],
    data,
    override: message["override"] === true,
    ...flushed(message),
  };
}

/** Maximum number of topics of one event. */
const TOPICS_MAX = 1000;

/** Returns the topics of an event. Throws {@linkcode MessageError}. */
export function checkTopics(message: RawMessage): readonly string[] {
  const { topic } = message as { readonly topic?: unknown };
  const topics: readonly unknown[] = Array.isArray(topic)
    ? topic
    : topic instanceof Set
    ? [...topic]
    : [topic];
  const isValid = topics.length <= TOPICS_MAX && topics.every(isName);
  return isValid ? topics : refuse(message, "topic", `a name, or a list of at most ${TOPICS_MAX} names`);
}

/** Maximum number of topics that one client may subscribe to. */
export const SUBSCRIPTIONS_MAX = 100;

/** A logged event with its arrival time, in seconds since the epoch. */
export type TopicEvent = readonly [time: number, msg: unknown];

/** Response to `replicate` and `rebalance`. */
export interface CopyReply {
  /** `"partial-fail"` if some results could not be copied. */
  readonly status: "OK" | "partial-fail";
  /** Keys of the results that could not be copied. */
  readonly keys?: readonly Key[];
  /** Not in Dask: why the first result in `keys` could not be copied. */
  readonly reason?: string;
}

function restrictionsOf(message: RawMessage) {
  const byKey = checkKeyed(message, "worker");
  const restrictions = Object.keys(byKey).map((key) => {
    return [key as Key, checkNames({ op: message["op"], worker: byKey[key as Key] }, "worker")] as const;
  });
  return { worker: new Map(restrictions) };
}

/** Requests that extensions handle, by operation. */
export const COORDINATION = {
  semaphore_register: forTasks(row("semaphore_register", (message) => ({
    name: checkKey(message, "name"),
    max_leases: checkCount(message, "max_leases"),
    lease_timeout: optionalSeconds(message, "lease_timeout"),
  }), nothing)),
  semaphore_acquire: forTasks(timed("semaphore_acquire", (message) => ({
    ...leased(message),
    timeout: optionalSeconds(message, "timeout"),
    ...semaphoreOf(message),
    // Not in Dask: a number grants the lease too, with a timeout that is shorter than the requested one.
  }), (reply) => typeof reply === "number" ? reply : isTrue(reply))),
  semaphore_release: forTasks(row("semaphore_release", leased, nothing)),
  semaphore_refresh_leases: forTasks(row("semaphore_refresh_leases", (message) => ({
    name: checkKey(message, "name"),
    lease_ids: checkArray(message, "lease_ids").filter(isName),
  }), isTrue)), // not in Dask: whether one of the leases had expired
  semaphore_value: forTasks(row("semaphore_value", named, toNumber)),
  semaphore_close: forTasks(row("semaphore_close", named, nothing)),

  multi_lock_acquire: timed("multi_lock_acquire", (message) => ({
    locks: checkKeys(message, "locks"),
    id: checkName(message, "id"),
    timeout: optionalSeconds(message, "timeout"),
    num_locks: checkNumber(message, "num_locks"),
  }), isTrue),
  multi_lock_release: row("multi_lock_release", (message) => ({ id: checkName(message, "id") }), nothing),

  event_wait: timed("event_wait", namedWithin, isTrue),
  event_set: row("event_set", named, nothing),
  event_clear: row("event_clear", named, nothing),
  event_is_set: row("event_is_set", named, isTrue),

  variable_set: timed(
    "variable_set",
    (message) => ({ ...namedWithin(message), ...shared(message) }),
    nothing,
  ),
  variable_get: timed("variable_get", (message) => {
    const client = checkName(message, "client") as ClientId;
    // Not in Dask: identifies this request in `variable-get-ended`, which the client sends if it gives up.
    const token = optional(message, "token", isName);
    return { ...namedWithin(message), client, ...token !== undefined && { token } };
  }, toRecord),

  queue_create: row("queue_create", (message) => ({
    name: checkKey(message, "name"),
    maxsize: optionalNumber(message, "maxsize") ?? 0,
  }), nothing),
  queue_put: timed("queue_put", (message) => {
    // `arrival` is not in Dask. It limits only the wait for a task that the scheduler does not know yet,
    // whereas `timeout` also limits the wait for space in the queue.
    const arrival = optionalSeconds(message, "arrival");
    return { ...namedWithin(message), ...shared(message), ...arrival !== null && { arrival } };
  }, nothing),
  queue_get: timed("queue_get", (message) => {
    const batch = typeof message["batch"] === "number"
      ? checkCount(message, "batch")
      : isTrue(message["batch"]);
    // Not in Dask: identifies this request in `queue-get-ended`, which says whether the client got the item.
    const token = optional(message, "token", isName);
    return { ...namedWithin(message), batch, ...token !== undefined && { token } };
  }, toRecords),
  queue_qsize: row("queue_qsize", named, toNumber),

  publish_put: waiting("publish_put", publication, nothing),
  publish_wait_flush: waiting("publish_wait_flush", (message) => ({ uid: checkToken(message) }), nothing),
  publish_delete: waiting(
    "publish_delete",
    (message) => ({ ...namesOf(message), ...flushed(message) }),
    nothing,
  ),
  publish_get: question("publish_get", namesOf, (value) => value as readonly (Dataset | null)[]),
  publish_list: question("publish_list", () => ({}), converted("a list of names", keyList)),

  set_metadata: row("set_metadata", (message) => ({
    keys: checkKeys(message, "keys"),
    value: message["value"] ?? null,
  }), nothing),
  get_metadata: question(
    "get_metadata",
    (message): { readonly keys: readonly Key[]; readonly default?: unknown; readonly boxed?: true } => ({
      keys: checkKeys(message, "keys"),
      default: message["default"],
      ...message["boxed"] === true && { boxed: true },
    }),
    (value) => value,
  ),

  // Workers and nannies may send this request too. A nanny, which has a worker's certificate, needs the
  // request because it has no stream on which to log events.
  log_event: forTasks(
    row("log_event", (message) => ({ topic: checkTopics(message), msg: message["msg"] ?? null }), nothing),
  ),
  events: {
    ...question("events", (message) => {
      const topic = message["topic"] ?? null;
      return { topic: topic === null ? null : checkName(message, "topic") };
    }, (value) => value as readonly TopicEvent[] | Readonly<Record<string, readonly TopicEvent[]>>),
    access: OBSERVE,
  },

  replicate: waiting("replicate", (message) => ({
    keys: checkKeys(message, "keys"),
    n: optionalNumber(message, "n"),
    workers: checkNames(message, "workers"),
    delete: message["delete"] !== false,
  }), (value) => value as CopyReply | null),
  rebalance: waiting("rebalance", (message) => ({
    keys: optionalKeys(message, "keys"),
    workers: checkNames(message, "workers"),
  }), (value) => value as CopyReply),

  amm_handler: {
    ...row("amm_handler", (message) => {
      const { method } = message as { readonly method?: unknown };
      if (method === "start" || method === "stop" || method === "run_once" || method === "running") {
        return { method };
      }
      return refuse(message, "method", "start, stop, run_once or running");
    }, (value) => value as boolean | null),
    access: ADMINISTER,
  },

  get_error_cause: row("get_error_cause", (message) => ({ keys: checkKeys(message, "keys") }), (value) => {
    return value as Key | null;
  }),
  get_runspec: question("get_runspec", (message) => ({ key: checkKey(message, "key") }), (value) => value),
  ncores_running: {
    ...question("ncores_running", (message) => ({ workers: checkNames(message, "workers") }), toNumbers),
    access: OBSERVE,
  },
  nbytes: {
    ...question(
      "nbytes",
      (message) => ({ keys: optionalKeys(message, "keys"), summary: message["summary"] !== false }),
      toNumbers,
    ),
    access: OBSERVE,
  },
  get_task_status: {
    ...question(
      "get_task_status",
      (message) => ({ keys: checkKeys(message, "keys") }),
      (value) => value as Readonly<Record<Key, string | null>>,
    ),
    access: OBSERVE,
  },
  get_story: {
    ...question(
      "get_story",
      (message) => ({ keys_or_stimuli: checkKeys(message, "keys_or_stimuli") }),
      converted("a list of transitions", (value) => recordsByTask<StoryRow>(value, 0)),
    ),
    access: OBSERVE,
  },
  // Not in Dask.
  performance: {
    ...question("performance", () => ({}), (value) => value as PerformanceInfo),
    access: OBSERVE,
  },
  explain: {
    ...question(
      "explain",
      (message) => ({ keys: checkKeys(message, "keys") }),
      converted("a list of explanations", explanations),
    ),
    access: OBSERVE,
  },
  similar_keys: {
    ...question(
      "similar_keys",
      (message) => ({ text: checkName(message, "text") }),
      converted("a list of keys", keyList),
    ),
    access: OBSERVE,
  },
  check_idle: { ...row("check_idle", () => ({}), (value) => value as number | null), access: OBSERVE },
  set_resources: {
    ...row("set_resources", (message) => {
      const resources = optional(message, "resources", mapOf(isNumber)) ?? {};
      return { worker: checkName(message, "worker") as Address, resources };
    }, String),
    access: WORKERS,
  },
  set_restrictions: row("set_restrictions", restrictionsOf, nothing),
  workers_to_close: {
    ...row("workers_to_close", (message) => ({
      n: optionalNumber(message, "n") ?? undefined,
      target: optionalNumber(message, "target") ?? undefined,
      minimum: optionalNumber(message, "minimum") ?? undefined,
      memory_ratio: optionalNumber(message, "memory_ratio") ?? undefined,
      attribute: message["attribute"] === "name" ? "name" : "address",
    } as const), (value) => value as readonly (string | number)[]),
    access: OBSERVE,
  },
  adaptive_target: {
    ...row(
      "adaptive_target",
      (message) => ({ target_duration: optionalSeconds(message, "target_duration") }),
      toNumber,
    ),
    access: OBSERVE,
  },

  shuffle_get: {
    ...row("shuffle_get", (message) => ({
      id: checkName(message, "id"),
      worker: checkName(message, "worker") as Address,
    }), (value) => value),
    access: WORKERS,
  },
  shuffle_get_or_create: {
    ...row("shuffle_get_or_create", (message) => ({
      shuffle_id: checkName(message, "shuffle_id"),
      key: checkKey(message, "key"),
      worker: checkName(message, "worker") as Address,
    }), (value) => value),
    access: WORKERS,
  },
  shuffle_restrict_task: {
    ...row("shuffle_restrict_task", (message) => ({
      id: checkName(message, "id"),
      run_id: checkNumber(message, "run_id"),
      key: checkKey(message, "key"),
      worker: checkName(message, "worker") as Address,
    }), (value) => value),
    access: WORKERS,
  },
  shuffle_barrier: {
    ...waiting("shuffle_barrier", (message) => ({
      id: checkName(message, "id"),
      run_id: checkNumber(message, "run_id"),
      consistent: message["consistent"] !== false,
    }), nothing),
    access: WORKERS,
  },

  ...CLOSING,
  ...DIAGNOSTICS,
} as const;

/** A request that an extension handles. */
export type CoordinationRequest = ReturnType<
  typeof COORDINATION[keyof typeof COORDINATION]["request"]
>;

/**
 * Builds the operation-table entry for a client's stream message about a variable, queue, dataset or topic.
 */
function about<const Op extends string, Fields extends object>(
  op: Op,
  fields: (message: RawMessage) => Fields,
) {
  const parse = (message: RawMessage): Readonly<Fields> & Numbered & { readonly op: Op } => {
    return { op, ...fields(message), ...numberOf(message) };
  };
  return { access: SUBMIT, parse } as const;
}

/** Messages on a client's stream that extensions handle, by operation. */
export const COORDINATION_STREAM = {
  "variable_delete": about("variable_delete", named),
  "variable-future-received-confirm": about("variable-future-received-confirm", (message) => ({
    name: checkKey(message, "name"),
    key: checkKey(message, "key"),
    token: checkName(message, "token"),
  })),
  "variable-get-ended": about("variable-get-ended", (message) => ({
    name: checkKey(message, "name"),
    token: checkName(message, "token"),
  })),
  "queue_release": about("queue_release", named),
  "queue-future-release": about("queue-future-release", (message) => ({
    name: checkKey(message, "name"),
    key: checkKey(message, "key"),
  })),
  "queue-get-ended": about("queue-get-ended", (message) => ({
    name: checkKey(message, "name"),
    token: checkName(message, "token"),
    got: checkBoolean(message, "got"),
  })),
  "publish_flush_batched_send": about(
    "publish_flush_batched_send",
    (message) => ({ uid: checkToken(message) }),
  ),
  "subscribe-topic": {
    ...about("subscribe-topic", (message) => {
      const heard = optional(message, "heard", isInteger);
      return { topic: checkName(message, "topic"), ...heard !== undefined && { heard } };
    }),
    access: OBSERVE,
  },
  "unsubscribe-topic": {
    ...about("unsubscribe-topic", (message) => ({ topic: checkName(message, "topic") })),
    access: OBSERVE,
  },
} as const;

/** A message on a client's stream that an extension handles: one of {@linkcode COORDINATION_STREAM}. */
export type CoordinationMessage =
  & Numbered
  & (
    | { readonly op: "variable_delete" | "queue_release"; readonly name: Key }
    | {
      readonly op: "variable-future-received-confirm";
      readonly name: Key;
      readonly key: Key;
      readonly token: string;
    }
    | { readonly op: "variable-get-ended"; readonly name: Key; readonly token: string }
    | { readonly op: "queue-future-release"; readonly name: Key; readonly key: Key }
    | {
      readonly op: "queue-get-ended";
      readonly name: Key;
      readonly token: string;
      /** Whether the client received the item. */
      readonly got: boolean;
    }
    | { readonly op: "publish_flush_batched_send"; readonly uid: string }
    | {
      readonly op: "subscribe-topic";
      readonly topic: string;
      /** Not in Dask: after a reconnect, the number of events received since the first subscription. */
      readonly heard?: number;
    }
    | { readonly op: "unsubscribe-topic"; readonly topic: string }
  );

/** Scheduler → client: an event of a topic to which the client has subscribed. */
export interface TopicReport {
  /** Operation name. */
  readonly op: "event";
  /** Topic of the event. */
  readonly topic: string;
  /** The event. */
  readonly event: TopicEvent;
  /** Not in Dask: set if the client may not subscribe. The event then holds the reason. */
  readonly refused?: true;
}

/** Parses a {@linkcode TopicReport}. Throws {@linkcode MessageError}. */
export function parseTopicReport(message: RawMessage): TopicReport {
  const event = checkArray(message, "event") as unknown as TopicEvent;
  return {
    op: "event",
    topic: checkName(message, "topic"),
    event,
    ...message["refused"] === true && { refused: true },
  };
}
