/** A proxy in front of a scheduler that could route by the name in the first message of TLS. */

import { assert, assertEquals } from "@std/assert";
import { Client, Nanny, Scheduler, Security, Worker } from "../../mod.ts";
import { TcpProxy } from "../support/network/tcp_proxy.ts";

for (const Role of [Worker, Nanny]) {
  Deno.test(`${Role.name}.start: schedulerSni is sent, and does not affect which certificates are trusted`, async () => {
    const security = await Security.temporary();
    const schedulerSni = "scheduler-7.example";
    await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
    await using proxy = new TcpProxy(scheduler.address);
    /** Whether the handshakes of links had the name. */
    const hellos: boolean[] = [];
    proxy.onBytes = (bytes) => {
      const isHello = bytes[0] === 0x16 && bytes[5] === 1;
      if (isHello) hellos.push(new TextDecoder("latin1").decode(bytes).includes(schedulerSni));
    };
    {
      await using _worker = await Role.start(proxy.address, { nthreads: 1, security, schedulerSni });
      await using client = await Client.connect(scheduler.address, { security });
      assertEquals(await client.submit((x: number) => x + 1, 41).result(), 42);
    }
    assert(hellos.length > 0 && !hellos.includes(false), String(hellos));
    hellos.length = 0;
    await using _plain = await Role.start(proxy.address, { nthreads: 1, security });
    assert(hellos.length > 0 && !hellos.includes(true), String(hellos));
  });
}

Deno.test("Client.connect sends the host name of the scheduler's address as SNI, as Dask's client does", async () => {
  const security = await Security.temporary();
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  await using proxy = new TcpProxy(scheduler.address);
  const hellos: boolean[] = [];
  proxy.onBytes = (bytes) => {
    const isHello = bytes[0] === 0x16 && bytes[5] === 1;
    if (isHello) hellos.push(new TextDecoder("latin1").decode(bytes).includes("localhost"));
  };
  await using client = await Client.connect(proxy.address.replace("127.0.0.1", "localhost"), { security });
  await client.schedulerInfo();
  assert(hellos.length > 0 && !hellos.includes(false), String(hellos));
});
