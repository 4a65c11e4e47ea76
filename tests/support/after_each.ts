/** Runs after each test of the whole suite, before Deno checks for leaked resources. */

import { afterSocketPoll } from "../../internal/async/event_loop_yield.ts";

/** Milliseconds that longer timers must have ended before. */
const SHORT_MS = 3;

// Links ask by timers of one millisecond whether this process is busy (`internal/async/event_loop_yield.ts`).
// Nobody waits for their ends. On a busy machine a pause may still be going on, and sets such a timer when it
// ends.
Deno.test.afterEach(async () => {
  await new Promise<void>((resolve) => afterSocketPoll(resolve));
  await new Promise<void>((resolve) => setTimeout(resolve, SHORT_MS));
});
