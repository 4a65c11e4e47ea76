/** Files that earlier versions wrote still open. `testdata/README.md` describes them. */

import { assertEquals, assertMatch } from "@std/assert";
import { fileURLToPath } from "node:url";
import { Client, Scheduler, Worker } from "../../mod.ts";
import { runToEnd } from "../support/processes.ts";
import { root } from "../../tools/package.ts";

function testFile(name: string): string {
  return fileURLToPath(new URL(`testdata/${name}`, import.meta.url));
}

/** Runs the `dask` command, and returns its standard output. */
async function dask(...args: string[]): Promise<string> {
  const command = [Deno.execPath(), "run", "-A", "dask.ts", ...args] as const;
  const { code, stdout, stderr } = await runToEnd({ command, cwd: root });
  assertEquals(code, 0, stdout + stderr);
  return stdout;
}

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
