/**
 * Entry point of a Slurm job: runs one worker. Stdin is the job script, with the token (`job_task.ts`).
 * The arguments are what is known about the job's memory, in MiB, with 0 for unknown.
 */

import { systemPlatform } from "../../comm/core/injected_dependencies.ts";
import { interfaceAddress } from "../../comm/core/network_interfaces.ts";
import { Config } from "../../runtime/config/config.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { assert } from "../../internal/assert.ts";
import { messageOf } from "../../internal/errors.ts";
import { fromLine } from "../../runtime/processes/messages.ts";
import { decodeToken } from "../../security/join/token.ts";
import { Enrolment } from "../../worker/join/enrolment.ts";
import { startRemoteWorker } from "../remote_worker.ts";
import { type JobTask, tokenIn } from "./job_task.ts";

const MIB = 2 ** 20;
/** The part of the job's memory that is left to the nanny. */
const NANNY_MIB = 128;
/** Milliseconds for which a job looks for the scheduler, to get its settings. */
const SEARCH_MS = 60_000;

/** Returns the worker's memory limit, from the smallest of the requested and the granted sizes. */
function memoryLimit(args: readonly string[]): number | "auto" {
  const jobMib = Math.min(...args.map(Number).filter((mib) => mib > 0));
  return jobMib === Infinity ? "auto" : Math.max(jobMib - NANNY_MIB, jobMib / 2) * MIB;
}

async function main(): Promise<void> {
  const join = tokenIn(await new Response(Deno.stdin.readable).text());
  const enrolment = new Enrolment(
    undefined,
    { deathTimeout: SEARCH_MS, config: new Config() },
    systemPlatform,
  );
  const task = fromLine(await enrolment.settings(decodeToken(join))) as JobTask;
  assert(task.role.role === "worker", "A Slurm job was told to run a scheduler");
  const options = {
    memoryLimit: memoryLimit(Deno.args),
    ...task.interface !== undefined && { host: interfaceAddress(task.interface) },
    ...task.role.options,
  };
  const { denoFlags } = task;
  const worker = await startRemoteWorker(task, { ...task.role, options }, { join, denoFlags });
  // Slurm sends SIGTERM for `scancel` and at the time limit, and SIGKILL usually 30 s later.
  Deno.addSignalListener("SIGTERM", () => void worker.closeGracefully().catch(() => {})); // see `finished`
  await worker.finished;
}

if (import.meta.main) {
  // Exit explicitly: a thread in an endless loop would keep the process alive.
  await main().catch((error) => {
    getLogger("distributed.worker").error(messageOf(error));
    Deno.exit(1);
  });
  Deno.exit(0);
}
