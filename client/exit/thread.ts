/** The entry point of the thread that `exit_report.ts` starts. */

import { connect } from "../../comm/core/connect.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { adoptPipes, type PipeContents } from "../../internal/user_files.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import type { Address, ClientId } from "../../protocol/messages/types/field_validators.ts";
import { Config } from "../../runtime/config/config.ts";
import { setLogLevel } from "../../runtime/config/logging.ts";
import type { Security } from "../../security/security.ts";

/** What the thread reports, and to whom. */
export interface ExitReport {
  readonly scheduler: Address;
  readonly client: ClientId;
  /** The program's exit code. */
  readonly code: number;
  readonly security: Security;
  /** Contents of the certificate files that are pipes, which the main thread has already read. */
  readonly pipes: PipeContents;
  /** The thread sets its element to 1 when it has finished, also without success. */
  readonly done: Int32Array<SharedArrayBuffer>;
}

async function report({ scheduler, client, code, security, pipes, done }: ExitReport): Promise<void> {
  try {
    adoptPipes(pipes);
    const commOptions = await loadCommOptions(security, "client", new Config());
    // One attempt, so that a scheduler that has gone does not hold up the exit.
    await using comm = await connect(scheduler, { ...commOptions, expect: "scheduler", tries: 1 });
    await call(comm, SCHEDULER_OPERATIONS.report_exit, { job: client, code });
  } catch {
    // The program's own error is the one that its user needs to see.
  }
  Atomics.store(done, 0, 1);
  Atomics.notify(done, 0);
}

setLogLevel("distributed", "critical");
runtime.onValue((value) => void report(value as ExitReport));
