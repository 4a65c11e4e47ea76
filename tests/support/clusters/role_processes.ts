/** Starts schedulers and workers as processes on loopback, with mutual TLS. */

import { roleCommand, startRole, TestProcess } from "../processes.ts";
import type { Certificates } from "./certificates.ts";

/** Options of a scheduler's process. */
export interface SchedulerProcessOptions {
  /** Default: a free one. */
  readonly port?: number;
  /** More flags of the scheduler. */
  readonly flags?: readonly string[];
  /** Flags of Deno, besides a role's permissions. */
  readonly denoFlags?: readonly string[];
  /** A command that runs Deno, such as `unshare`. */
  readonly prefix?: readonly string[];
}

/** Starts a scheduler, without waiting for it. */
export function launchScheduler(
  certificates: Certificates,
  options: SchedulerProcessOptions = {},
): TestProcess {
  const { port = 0, flags = [], denoFlags, prefix = [] } = options;
  const args = ["--host", "127.0.0.1", "--port", String(port), ...certificates.flags("scheduler"), ...flags];
  const [program = "", ...rest] = [...prefix, ...roleCommand("scheduler.ts", args, denoFlags)];
  return new TestProcess({ command: [program, ...rest], name: "scheduler.ts" });
}

/**
 * Waits until a scheduler, of this package or of Dask, accepts connections. Returns its address.
 *
 * @throws {Error} With its output, if it ends first.
 */
export async function schedulerAddress(scheduler: TestProcess): Promise<string> {
  const [, address = ""] = await scheduler.line(/Scheduler at:\s+(\S+)\s/);
  return address;
}

/** Starts a scheduler, and waits until it accepts connections. Returns it with its address. */
export async function startSchedulerProcess(
  certificates: Certificates,
  options?: SchedulerProcessOptions,
): Promise<[TestProcess, string]> {
  await using stack = new AsyncDisposableStack();
  const scheduler = stack.use(launchScheduler(certificates, options));
  const address = await schedulerAddress(scheduler);
  stack.move();
  return [scheduler, address];
}

/** Starts a worker with one thread, without waiting for it. */
export function launchWorker(
  address: string,
  certificates: Certificates,
  flags: readonly string[],
  denoFlags?: readonly string[],
): TestProcess {
  return startRole(
    "worker.ts",
    [address, "--nthreads", "1", ...certificates.flags("worker"), ...flags],
    denoFlags,
  );
}

/** Starts a worker with one thread, and waits until it is registered. */
export async function startWorkerProcess(
  address: string,
  certificates: Certificates,
  ...flags: readonly string[]
): Promise<TestProcess> {
  await using stack = new AsyncDisposableStack();
  const worker = stack.use(launchWorker(address, certificates, flags));
  await worker.line(/Registered to:/);
  stack.move();
  return worker;
}
