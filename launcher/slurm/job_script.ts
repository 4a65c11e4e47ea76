/** Writes the batch script of a worker. Only the prologue is shell code; all other text is quoted. */

import { denoRunArguments } from "../../runtime/processes/child.ts";
import { packageModule } from "../../runtime/modules/package_files.ts";
import { shellCommand } from "../ssh.ts";
import type {} from "./job_entry.ts"; // for `deno cache`: see `runtime/modules/package_files.ts`
import { logPath } from "./job_log.ts";
import type { JobRequest, OwnDirective } from "./options.ts";

/**
 * Keeps other users from reading what tasks print. A umask would also apply to the files that tasks write,
 * and a folder's default ACL overrides it.
 */
const PRIVATE_LOGS = 'for log in /dev/fd/{1,2}; do [ ! -f "$log" ] || chmod go= "$log" || exit; done';

/** Returns the options of `sbatch` for a request, without quotes. */
export function directivesOf(request: JobRequest): string[] {
  const values: Record<OwnDirective, string | number | true | undefined> = {
    "--job-name": "dask-worker",
    "--nodes": 1,
    "--ntasks": 1,
    "--cpus-per-task": request.cores,
    "--time": request.minutes,
    "--mem": request.memoryMib && `${request.memoryMib}M`,
    "--partition": request.queue,
    "--account": request.account,
    "--output": logPath(request.logDirectory.replaceAll("%", "%%"), "%j"),
    "--no-requeue": true, // the cluster replaces a job itself, under a new name
  };
  const own = Object.entries(values)
    .filter(([name, value]) => value !== undefined && !request.omitted.has(name))
    .map(([name, value]) => value === true ? name : `${name}=${value}`);
  return [...own, ...request.directives];
}

/** Returns the script. `tokenLine` is the comment with the worker's token. */
export function jobScript(request: JobRequest, tokenLine: string): string {
  const { memoryMib = 0, deno, flags } = request;
  const module = packageModule("launcher/slurm/job_entry.ts", request.packageUrl);
  // Directives may have changed the request, so the worker also gets what Slurm has granted.
  const cpus = "${SLURM_CPUS_PER_TASK:-${SLURM_CPUS_ON_NODE:-1}}";
  const memory = `${memoryMib} "\${SLURM_MEM_PER_NODE:-0}" "$((\${SLURM_MEM_PER_CPU:-0} * ${cpus}))"`;
  return [
    "#!/bin/bash",
    ...directivesOf(request).map((directive) => `#SBATCH ${quoted(directive)}`),
    tokenLine, // before the prologue, so that neither `set -v` nor an open here-document prints it
    PRIVATE_LOGS,
    ...request.prologue,
    "", // ends a line of the prologue that is continued by mistake
    `exec ${shellCommand([deno, ...denoRunArguments(module, flags)])} ${memory} < "$0"`,
    "",
  ].join("\n");
}

/** Quotes the value of `--name=value` for `sbatch`, which has rules of its own, and expands nothing. */
function quoted(directive: string): string {
  const [, name, value] = /^([^=]+)=(.*)$/s.exec(directive) ?? [];
  if (value === undefined || /^[\w@%+=:,./-]+$/.test(value)) return directive;
  return `${name}="${value.replaceAll(/["\\]/g, "\\$&")}"`;
}
