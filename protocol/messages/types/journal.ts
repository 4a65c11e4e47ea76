/**
 * Not in Dask: what clients and workers need to continue after the restart of a scheduler that has a journal,
 * such as the ids with which clients repeat their requests (`docs/internals/wire.md`).
 */

import { type ClientId, isInteger, isName, optional, type RawMessage } from "./field_validators.ts";

/** Default milliseconds for which clients and workers wait for a scheduler that has a journal. */
export const JOURNAL_WAIT_MS = 300_000;

/**
 * Identifies a request across its repetitions. A client uses a slot for one request at a time, so the
 * scheduler has to remember only the last request of each slot.
 */
export type RequestId = readonly [client: ClientId, slot: number, number: number];

/** Parses the field `request_id`. Throws `MessageError` if it is invalid. */
export function requestIdOf(message: RawMessage): { readonly request_id?: RequestId } {
  const id = optional(message, "request_id", isRequestId);
  return id === undefined ? {} : { request_id: id };
}

function isRequestId(value: unknown): value is RequestId {
  return Array.isArray(value) && value.length === 3 && isName(value[0]) && isInteger(value[1]) &&
    isInteger(value[2]);
}

/** How a scheduler with a journal treats a request about a lock, queue, variable or the like. */
export interface SharedRequest {
  /** Whether the request fails while the journal can't be written. */
  readonly needsJournal: boolean;
  /** Whether a repetition gets the recorded reply. Otherwise it is harmless, and is handled again. */
  readonly runsOnce: boolean;
}

const IDEMPOTENT: SharedRequest = { needsJournal: false, runsOnce: false };
const DELETE: SharedRequest = { needsJournal: false, runsOnce: true };
const WRITE: SharedRequest = { needsJournal: true, runsOnce: true };
/** A recorded grant could be replayed after its lease has expired. The lease id already prevents a second. */
const LEASE: SharedRequest = { needsJournal: true, runsOnce: false };

/**
 * The requests that are answered only after the journal has everything that the answer reflects, and that a
 * client repeats if its connection breaks.
 */
export const SHARED_REQUESTS: ReadonlyMap<string, SharedRequest> = new Map(Object.entries({
  semaphore_register: LEASE,
  semaphore_acquire: LEASE,
  semaphore_release: IDEMPOTENT,
  semaphore_refresh_leases: IDEMPOTENT,
  semaphore_value: IDEMPOTENT,
  semaphore_close: DELETE,
  multi_lock_acquire: WRITE,
  multi_lock_release: IDEMPOTENT,
  event_wait: IDEMPOTENT,
  event_set: WRITE,
  event_clear: WRITE,
  event_is_set: IDEMPOTENT,
  variable_set: WRITE,
  variable_get: IDEMPOTENT,
  queue_create: WRITE,
  queue_put: WRITE,
  queue_get: WRITE,
  queue_qsize: IDEMPOTENT,
  publish_put: WRITE,
  publish_delete: DELETE,
  publish_get: IDEMPOTENT,
  publish_list: IDEMPOTENT,
  set_metadata: WRITE,
  get_metadata: IDEMPOTENT,
}));
