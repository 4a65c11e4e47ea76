/** Starts the thread that runs user code in a process with restricted read permissions. */

import { SHARE_ENV, Worker } from "node:worker_threads";
import { threadUrl } from "../../../runtime/modules/import_module.ts";
import { packageModule } from "../../../runtime/modules/package_files.ts";

/** Runs a module of this package in a thread. The process exits when the thread does, with its code. */
export function startSandboxThread(path: string): Worker {
  return new Worker(threadUrl(packageModule(path)), { env: SHARE_ENV }).on("exit", Deno.exit);
}
