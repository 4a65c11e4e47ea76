/**
 * Starts a scheduler in its own process, with a client and simulated workers in this one. The workers reply
 * at once, over real connections, so that only the scheduler does real work.
 */

import { Client } from "../mod.ts";
import { startRole, type TestProcess } from "../tests/support/processes.ts";
import { SimulatedWorkers } from "../tests/support/peers/simulated_workers.ts";
import { type Certificates, type Protocol, securityOf, tlsFlags } from "./clusters.ts";

/** A running cluster, which is stopped on disposal. */
export interface SimulatedCluster extends AsyncDisposable {
  /** The scheduler's process. */
  readonly scheduler: TestProcess;
  /** A client that is connected to the scheduler. */
  readonly client: Client;
}

/** Starts a scheduler with these `flags` besides the usual ones, and `count` workers of one thread. */
export async function startSimulated(
  count: number,
  protocol: Protocol,
  certificates: Certificates,
  flags: readonly string[] = [],
): Promise<SimulatedCluster> {
  await using cleanup = new AsyncDisposableStack();
  const config = `${certificates.folder}/dask.yaml`;
  await Deno.writeTextFile(config, "distributed: {scheduler: {verify-contact-address: false}}\n");
  const scheduler = cleanup.use(startRole("scheduler.ts", [
    ...["--host", "127.0.0.1", "--port", "0", "--protocol", protocol, "--config", config],
    ...tlsFlags(certificates, "scheduler", protocol),
    ...flags,
  ]));
  const [, address = ""] = await scheduler.line(/Scheduler at:\s+(\S+)/);
  const security = securityOf(certificates, protocol);
  const taskOf = () => ({ seconds: 0, nbytes: 100 });
  cleanup.use(
    await SimulatedWorkers.start(address, { count, nthreads: 1, memoryLimit: 2 ** 30, security, taskOf }),
  );
  const client = cleanup.use(await Client.connect(address, { security }));
  const stack = cleanup.move();
  return { scheduler, client, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}
