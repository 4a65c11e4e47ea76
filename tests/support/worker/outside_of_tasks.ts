import { AsyncLocalStorage } from "node:async_hooks";

/**
 * Calls a function in the async context of no task. Deno gives later tests the context of the last
 * `import()`, which a simulated task may have made.
 */
export const outsideOfTasks = AsyncLocalStorage.snapshot();
