/**
 * Entry point of a scheduler or worker that a cluster starts on a remote machine. It exits when the cluster's
 * process does. With `--allow-run`, the worker runs in its own process under a nanny.
 */

import { silenceLogs } from "../runtime/config/logging.ts";
import { DistributedError, messageOf } from "../internal/errors.ts";
import { Parent } from "../runtime/processes/parent.ts";
import { Scheduler } from "../scheduler/scheduler.ts";
import { configOf, type RemoteAnswer, type RemoteTask } from "./remote_messages.ts";
import { startRemoteWorker } from "./remote_worker.ts";
import type { ClusterRole } from "./spec.ts";

async function startRole(
  task: RemoteTask,
  signal: AbortSignal,
  onWorker: (address: string) => void,
): Promise<ClusterRole> {
  const { role, security } = task;
  if (role.role === "worker") return await startRemoteWorker(task, role, { signal, onWorker });
  return await Scheduler.start({ ...role.options, security, config: configOf(task) });
}

async function main(): Promise<number> {
  // `ssh` may forward Ctrl-C. Ignore it: the process that owns the cluster handles it.
  Deno.addSignalListener("SIGINT", () => {});
  const parent = await Parent.connect();
  const answer = (message: RemoteAnswer) => parent.send(message);
  const task = parent.task as RemoteTask;
  if (task.silenceLogs !== false) silenceLogs(task.silenceLogs);
  const unwanted = new AbortController();
  const end = parent.next().then(() => unwanted.abort()); // on any message, or when stdin closes
  let role: ClusterRole;
  try {
    role = await startRole(task, unwanted.signal, (address) => answer({ op: "started", address }));
  } catch (error) {
    const code = error instanceof DistributedError ? error.code : "PROCESS";
    answer({ op: "failed", code, message: messageOf(error) });
    return 1;
  }
  answer({ op: "started", address: role.address });
  const close = () => void role.close().catch(() => {}); // `finished` reports errors
  end.then(close);
  if (Deno.build.os !== "windows") Deno.addSignalListener("SIGTERM", close);
  try {
    await role.finished;
    return 0;
  } catch {
    return 1; // the scheduler or worker has logged the reason
  }
}

// Exit explicitly: a thread in an endless loop would keep the process alive.
if (import.meta.main) Deno.exit(await main());
