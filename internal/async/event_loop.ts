/**
 * Which event loop this code runs in. Roles in one event loop are busy at the same time, so none of them can
 * be too busy to answer while another one waits for it.
 *
 * @module
 */

/** Unique id of this thread's event loop. */
export const EVENT_LOOP: string = crypto.randomUUID();
