/**
 * Identifies the current event loop. A scheduler, worker or client that shares a peer's event loop is blocked
 * whenever that peer is, so the peer's silence is no sign of a failure.
 */

/** Unique id of this thread's event loop. */
export const EVENT_LOOP: string = crypto.randomUUID();
