/** How fast tasks pass through a process. Run with `deno bench -A worker/executor/processes/`. */

import { benchExecutor } from "../../../tests/support/worker/executor_bench.ts";
import { ProcessExecutor } from "./process_executor.ts";

await benchExecutor(ProcessExecutor.start, " in a process", "process");
