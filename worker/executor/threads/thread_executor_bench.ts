/** How fast tasks pass through a thread. Run with `deno bench -A worker/executor/threads/`. */

import { benchExecutor } from "../../../tests/support/worker/executor_bench.ts";
import { ThreadExecutor } from "./thread_executor.ts";

await benchExecutor(ThreadExecutor.start, "", "thread");
