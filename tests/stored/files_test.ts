/** Files that earlier versions wrote still open. `testdata/README.md` describes them. */

import { assertEquals, assertMatch } from "@std/assert";
import { Client, type Future, Scheduler, Worker } from "../../mod.ts";
import { Folder } from "../support/files/files.ts";
import { copiedRelease, dask, testFile } from "../support/stored.ts";

Deno.test("status, explain and story read a dump of f4abc92f", async () => {
  const dump = testFile("dump.json");
  const ask = (...args: string[]) => dask(...args, "--from", dump);
  const [json, status, explanation, story] = await Promise.all([
    ask("status", "--json"),
    ask("status"),
    ask("explain", "later"),
    ask("story", "total"),
  ]);
  assertEquals(JSON.parse(json), JSON.parse(await Deno.readTextFile(dump)).status);
  assertMatch(status, /^alice +tls:\S+ +running [^]*^1 waiting, 1 no-worker, 5 memory, 1 erred$/m);
  assertMatch(explanation, /^needs-gpu +no-worker .*GPU/m);
  assertMatch(story, /released +waiting[^]*waiting +processing[^]*processing +memory[^]*on alice/);
});

Deno.test("a cluster runs with the certificate folder and the scheduler file of 0.1.0", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const files: Record<string, string> = JSON.parse(await Deno.readTextFile(testFile("certificates.json")));
  for (const [name, text] of Object.entries(files)) {
    await Deno.writeTextFile(`${folder}/${name}`, text, { mode: 0o600 });
  }
  // One client gets a new certificate, which tests the old CA key.
  await dask("certs", "--pair=new-client", "--role=client", folder);
  const securityWith = (client: string) => ({
    tlsCaFile: `${folder}/ca.pem`,
    tlsSchedulerCert: `${folder}/scheduler.pem`,
    tlsSchedulerKey: `${folder}/scheduler.key`,
    tlsWorkerCert: `${folder}/worker.pem`,
    tlsWorkerKey: `${folder}/worker.key`,
    tlsClientCert: `${folder}/${client}.pem`,
    tlsClientKey: `${folder}/${client}.key`,
  });
  const security = securityWith("client");
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });

  const schedulerFile = `${folder}/scheduler.json`;
  const written = await Deno.readTextFile(testFile("scheduler_file.json"));
  await Deno.writeTextFile(schedulerFile, written.replace(/tls:\/\/127\.0\.0\.1:\d+/, scheduler.address));
  await using _worker = await Worker.start(undefined, { nthreads: 1, schedulerFile, security });
  for (const name of ["client", "new-client"]) {
    await using client = await Client.connect(undefined, { schedulerFile, security: securityWith(name) });
    assertEquals(await client.submit((x: number) => x + 1, 1).result(), 2);
  }
});

Deno.test("a worker joins by token after issuers are added to the certificate folder of 0.1.0", async () => {
  using folder = new Folder();
  const files: Record<string, string> = JSON.parse(await Deno.readTextFile(testFile("certificates.json")));
  for (const [name, text] of Object.entries(files)) Deno.chmodSync(folder.file(name, text), 0o600);
  await dask("certs", folder.path, "--issuers");
  const configOf = (...names: string[]) => {
    const at = (name: string) => `${folder.path}/${name}`;
    const pairs = names.map((name) => [name, { cert: at(`${name}.pem`), key: at(`${name}.key`) }]);
    const tls = { "ca-file": at("ca.pem"), ...Object.fromEntries(pairs) };
    return folder.file(`${names[0]}.json`, JSON.stringify({ distributed: { comm: { tls } } }));
  };
  const config = configOf("scheduler", "worker-issuer", "token-issuer");
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, config });
  const join = await dask("token", "--config", config, "--address", scheduler.address);
  await using _worker = await Worker.start(undefined, { nthreads: 1, join });
  await using client = await Client.connect(scheduler.address, { config: configOf("client") });
  assertEquals(await client.submit((x: number) => x + 1, 1).result(), 2);
});

Deno.test("a cluster runs with the role files of 0.2.0, and finishes the work in its journal", async () => {
  using folder = copiedRelease("0.2.0");
  const [journal, config] = [`${folder.path}/scheduler.journal`, `${folder.path}/scheduler.yaml`];
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, config, journal });
  // The worker replaces the one in the journal, which has the same name.
  const place = { name: "old", nthreads: 1, resources: { later: 1 } };
  await using _worker = await Worker.start(scheduler.address, {
    ...place,
    config: `${folder.path}/worker.yaml`,
  });
  await using client = await Client.connect(scheduler.address, { config: `${folder.path}/client.yaml` });
  assertMatch(scheduler.address, /^tls:/);

  assertEquals(await client.variable("settings").get(), { rate: 0.5, bytes: new Uint8Array([1, 2]) });
  assertEquals(await client.metadata("run").get(), { owner: "ada" });
  assertEquals(await client.event("started").isSet(), true);
  await using queue = await client.queue<string | Future<number>>("jobs");
  const shared = {
    squares: await client.dataset<Future<number>[]>("squares").get(),
    total: await client.variable<Future<number>>("total").get(),
    jobs: [await queue.get(), await queue.get()],
  };
  assertEquals(await client.gather(shared), { squares: [1, 4, 9], total: 140, jobs: ["first", 7] });
});

Deno.test("tasks load their results from a cache of 0.2.0", async () => {
  using folder = copiedRelease("0.2.0");
  const cache = `${folder.path}/cache`;
  await using client = await Client.connect();
  assertEquals((await client.listCache(cache)).length, 2);
  // The source is part of the entries' keys, so no transpiler may reformat it. A miss draws other numbers.
  const source = "return { id, at: new Date(id), drawn: Math.random() }";
  const draw = new Function("id", source) as (id: number) => unknown;
  assertEquals(await client.gather(client.with({ cache, pure: true }).map(draw, [1, 2])), [
    { id: 1, at: new Date(1), drawn: 0.7618135884013545 },
    { id: 2, at: new Date(2), drawn: 0.8864495717642341 },
  ]);
});
