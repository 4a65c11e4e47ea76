/** A cluster whose two worker processes are killed with SIGKILL in the middle of jobs. */

import type { Client } from "../../../mod.ts";
import { Folder } from "../files/files.ts";
import { startCluster } from "./cluster.ts";

/** The cluster. Each worker that dies is replaced. */
export interface DyingWorkers extends AsyncDisposable {
  readonly client: Client;
  readonly folder: Folder;
  /** Runs `job` with a function for its tasks, whose call number `fatal` in the cluster kills its worker. */
  withDeath<T>(fatal: number, job: (tick: () => void) => Promise<T>): Promise<T>;
  /** Kills both workers, so that all results are lost. */
  killAll(): Promise<void>;
}

/** Starts the cluster. */
export async function startDyingWorkers(): Promise<DyingWorkers> {
  await using stack = new AsyncDisposableStack();
  const folder = stack.use(new Folder());
  const cluster = stack.use(await startCluster({ nWorkers: 0 }));
  const start = async () => {
    const nanny = await cluster.addNanny({ nthreads: 1 });
    return { nanny, pid: nanny.pid as number };
  };
  let workers = await Promise.all([start(), start()]) as Awaited<ReturnType<typeof start>>[];

  /** Replaces their nannies too, which would wait longer after each death. */
  async function replace(dead: readonly number[]): Promise<void> {
    workers = await Promise.all(workers.map(async (worker) => {
      if (!dead.includes(worker.pid)) return worker;
      await worker.nanny.close();
      return await start();
    }));
  }

  async function withDeath<T>(fatal: number, job: (tick: () => void) => Promise<T>): Promise<T> {
    const calls = folder.file(crypto.randomUUID(), "");
    function tick() {
      Deno.writeTextFileSync(calls, ".", { append: true });
      if (Deno.statSync(calls).size < fatal) return;
      try {
        Deno.writeTextFileSync(`${calls}.died`, String(Deno.pid), { createNew: true });
      } catch {
        return;
      }
      Deno.kill(Deno.pid, "SIGKILL");
    }
    // Reading the file also fails the test if no worker has died.
    return await job(tick).finally(() => replace([Number(Deno.readTextFileSync(`${calls}.died`))]));
  }

  async function killAll(): Promise<void> {
    const pids = workers.map(({ pid }) => pid);
    for (const pid of pids) Deno.kill(pid, "SIGKILL");
    await replace(pids);
  }

  const { client } = cluster;
  const owned = stack.move();
  return { client, folder, withDeath, killAll, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}
