/** A client and a worker of the baseline version work with the current scheduler and workers, over TLS. */

import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { fileURLToPath } from "node:url";
import { SCENARIOS } from "./client_program.ts";
import { RUNNABLE_BASELINE, Version } from "./versions.ts";
import { Client, DistributedError } from "../../mod.ts";

const PROGRAM = fileURLToPath(new URL("client_program.ts", import.meta.url));

Deno.test(`clients and workers of ${RUNNABLE_BASELINE.name} work in a current cluster`, async (t) => {
  const [old, current] = await Promise.all([Version.at(RUNNABLE_BASELINE), Version.current()]);
  await using stack = new AsyncDisposableStack();
  const certs = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  await old.run(old.entry("./security/create"), [certs], [`--allow-write=${certs}`]);
  const flagsOf = (role: string): string[] => [
    "--host=127.0.0.1",
    `--tls-ca-file=${certs}/ca.pem`,
    `--tls-cert=${certs}/${role}.pem`,
    `--tls-key=${certs}/${role}.key`,
  ];

  const scheduler = stack.use(
    current.start(current.entry("./scheduler"), ["--port=0", ...flagsOf("scheduler")]),
  );
  const [, address = ""] = await scheduler.line(/Scheduler at:\s+(tls:\S+)\n/);
  const workers = Object.entries({ old, new: current }).map(([name, version]) => {
    const args = [address, `--name=${name}`, "--nthreads=1", ...flagsOf("worker")];
    return stack.use(version.start(version.entry("./worker"), args));
  });
  await Promise.all(workers.map((worker) => worker.line(/Registered to:/)));

  await t.step("an old worker refuses a cached task", async () => {
    const security = {
      tlsCaFile: `${certs}/ca.pem`,
      tlsClientCert: `${certs}/client.pem`,
      tlsClientKey: `${certs}/client.key`,
    };
    await using client = await Client.connect(address, { security });
    using future = client.with({ cache: `${certs}/cache`, workers: ["old"] }).submit(() => 1);
    await assertRejects(() => future.result(), Error, 'Cannot load a function of kind "cached"');
  });

  for (const client of [old, current]) {
    for (const scenario of Object.keys(SCENARIOS)) {
      await t.step(`client of ${client.name}: ${scenario}`, async () => {
        assertEquals(await client.run(PROGRAM, [client.entry("."), address, certs, scenario]), "ok");
      });
    }
  }
});

Deno.test(`a limit is refused, not ignored, if the scheduler is of ${RUNNABLE_BASELINE.name}`, async () => {
  const old = await Version.at(RUNNABLE_BASELINE);
  await using scheduler = old.start(old.entry("./scheduler"), [
    "--port=0",
    "--host=127.0.0.1",
    "--protocol=tcp",
  ]);
  const [, address = ""] = await scheduler.line(/Scheduler at:\s+(tcp:\S+)\n/);
  await using client = await Client.connect(address);
  const limited = client.with({ rate: "20/s" });
  assertThrows(() => limited.map((x: number) => x, [1, 2]), DistributedError, "older release");
  assertEquals(client.submit(() => 1).status, "pending");
});
