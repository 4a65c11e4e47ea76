/**
 * Data between Python's peers and joined workers, which can't dial each other. Run by `deno task test
 * interop`.
 */

import { assertEquals, assertRejects } from "@std/assert";
import { fileURLToPath } from "node:url";
import { workerClient } from "../../mod.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import { TokenCluster } from "../support/clusters/token_cluster.ts";
import { LogWatch } from "../support/logs.ts";
import { runToEnd } from "../support/processes.ts";
import { pythonProgram, startDaskWorker } from "../support/python/python.ts";

const SCRIPT = fileURLToPath(new URL("joined_data.py", import.meta.url));
const LAST_SOURCE = `
from distributed import get_worker
lambda value: get_worker().transfer_incoming_log[-1]["who"]`;
const timeout = "120s";

class Lengths {
  total = 0;
  add(bytes: Uint8Array): number {
    return this.total += bytes.length;
  }
}

Deno.test("Python's peers and joined workers use each other's results", async (t) => {
  using log = new LogWatch();
  await using cluster = await TokenCluster.start({ rules: true });
  const { address, client, folder, pki: { security } } = cluster;
  await using certificates = await Certificates.make(security);
  const joined = await cluster.worker({ name: "joined", join: await cluster.token({ allowSubmit: true }) });
  await using _python = await startDaskWorker(address, ["--name", "python", ...certificates.flags("worker")]);
  const onJoined = client.with({ workers: ["joined"] });
  const fromJoined = (length: number) => onJoined.submit((n: number) => new Uint8Array(n), length);
  const fromPython = client.python<Uint8Array>("lambda n: bytes(n)");
  const [len, lastSource] = [client.python<number>("builtins:len"), client.python<string>(LAST_SOURCE)];

  await t.step(
    "a Python worker fetches from the scheduler if no other worker can pass a result on",
    async () => {
      assertEquals(await lastSource(fromJoined(100_000)).result({ timeout }), address);
    },
  );

  await t.step("more data than the scheduler holds at once goes in both directions", async () => {
    const sizes = [1e6, 1e6 + 1, 68e6];
    const inPython = sizes.map((size) => len(fromJoined(size)));
    const inJoined = sizes.map((size) =>
      onJoined.submit(({ length }: Uint8Array) => length, fromPython(size))
    );
    assertEquals(await client.gather([...inPython, ...inJoined], { timeout }), [...sizes, ...sizes]);
    for (const future of [...inPython, ...inJoined]) future.release();
  });

  await t.step("a value that Python can't read fails only the task that needs it", async () => {
    const [bad, good] = [len(onJoined.submit(() => new RegExp("x".repeat(9000)))), len(fromJoined(9000))];
    await assertRejects(() => bad.result({ timeout }), Error, "to Python: it is an instance of a class");
    assertEquals(await good.result({ timeout }), 9000);
  });

  await t.step(
    "a joined worker's tasks fetch Python's results with their client, and it hosts actors",
    async () => {
      const fetching = onJoined.submit(async () => {
        await using own = await workerClient();
        return (await own.python<Uint8Array>("lambda: bytes(100_001)")().result()).length;
      });
      assertEquals(await fetching.result({ timeout }), 100_001);
      await using actor = await onJoined.actor(Lengths);
      assertEquals(await actor.add(await fromPython(100_002).result({ timeout })), 100_002);
      assertEquals(log.lines.filter((line) => line.includes("Cannot fetch from")), []);
    },
  );

  await t.step("a Python client gathers, scatters, replicates and rebalances", async () => {
    await client.variable("joined-value").set(fromJoined(100_003));
    const [ca] = certificates.files("client");
    const pair = folder.file("client.pem", `${security.tlsClientCert}${security.tlsClientKey}`);
    // A dial of the joined worker would outlast the test.
    const env = { DASK_DISTRIBUTED__COMM__TIMEOUTS__CONNECT: "1h" };
    const command = [pythonProgram(), SCRIPT, address, ca, pair] as const;
    const { code, stdout, stderr } = await runToEnd({ command, env });
    assertEquals(code, 0, stderr);
    assertEquals(JSON.parse(stdout), {
      gathered: [100_003, 100_003],
      scattered: 100_000,
      replicas: 2,
      refused: "Pass direct=False",
    });
  });

  await t.step("an ordinary worker passes results on, and takes over those of a retired one", async () => {
    const ordinary = await cluster.worker({ security });
    assertEquals(await lastSource(fromJoined(100_004)).result({ timeout }), ordinary.address);
    const scattered = await client.scatter(new Uint8Array(100_005), { workers: ["joined"] });
    await client.retireWorkers({ workers: [joined.address] });
    assertEquals(await len(scattered).result({ timeout }), 100_005);
  });
});
