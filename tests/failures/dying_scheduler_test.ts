/** Schedulers that die while a client or worker registers, as in the middle of an upgrade. */

import { assertEquals } from "@std/assert";
import { listen } from "../../comm/core/listen.ts";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { Client, Config, Nanny, Scheduler, type Security, Worker } from "../../mod.ts";
import { TestCa } from "../support/pki/pki.ts";

/** A scheduler that ends when the first one wants to register, and another one at its address after that. */
async function restartedScheduler(security: Security): Promise<{
  readonly address: string;
  readonly next: Promise<Scheduler>;
}> {
  const { promise: next, resolve, reject } = Promise.withResolvers<Scheduler>();
  const listener = await listen("tls://127.0.0.1:0", {
    ...await loadCommOptions(security, "scheduler", new Config()),
    onComm: async (comm) => {
      await comm.read();
      await listener.close();
      comm.abort();
      const port = Number(listener.contactAddress.split(":").at(-1));
      Scheduler.start({ host: "127.0.0.1", port, security }).then(resolve, reject);
    },
  });
  return { address: listener.contactAddress, next };
}

const ROLES: Readonly<Record<string, (address: string, security: Security) => Promise<AsyncDisposable>>> = {
  client: (address, security) => Client.connect(address, { security }),
  worker: (address, security) => Worker.start(address, { nthreads: 1, security }),
  nanny: (address, security) => Nanny.start(address, { nthreads: 1, security }),
};

for (const [role, start] of Object.entries(ROLES)) {
  Deno.test(`A ${role} whose scheduler dies during registration connects to the next scheduler`, async () => {
    const security = await (await TestCa.make()).security();
    const { address, next } = await restartedScheduler(security);
    await using _started = await start(address, security);
    await using scheduler = await next;
    assertEquals<string>(scheduler.address, address);
  });
}
