/**
 * Entry point of a Slurm job: runs one worker. Stdin is the job script, with the instructions of
 * `job_task.ts`. The arguments are what is known about the job's memory, in MiB, with 0 for unknown.
 */

import { interfaceAddress } from "../../comm/core/network_interfaces.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import { assert } from "../../internal/assert.ts";
import { messageOf } from "../../internal/errors.ts";
import { startRemoteWorker } from "../remote_worker.ts";
import { taskIn } from "./job_task.ts";

const MIB = 2 ** 20;
/** The part of the job's memory that is left to the nanny. */
const NANNY_MIB = 128;

/** Returns the worker's memory limit, from the smallest of the requested and the granted sizes. */
function memoryLimit(args: readonly string[]): number | "auto" {
  const jobMib = Math.min(...args.map(Number).filter((mib) => mib > 0));
  return jobMib === Infinity ? "auto" : Math.max(jobMib - NANNY_MIB, jobMib / 2) * MIB;
}

async function main(): Promise<void> {
  const task = taskIn(await new Response(Deno.stdin.readable).text());
  assert(task.role.role === "worker", "A Slurm job was told to run a scheduler");
  const options = {
    memoryLimit: memoryLimit(Deno.args),
    ...task.interface !== undefined && { host: interfaceAddress(task.interface) },
    ...task.role.options,
  };
  const { join, denoFlags } = task;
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
