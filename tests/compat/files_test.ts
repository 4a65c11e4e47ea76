/** Files that earlier versions wrote still open. `testdata/README.md` describes them. */

import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { Client, Scheduler, Worker } from "../../mod.ts";
import { runToEnd } from "../support/processes.ts";
import { root } from "../../tools/package.ts";
import { Version } from "./versions.ts";

function testFile(name: string): string {
  return fileURLToPath(new URL(`testdata/${name}`, import.meta.url));
}

Deno.test("status, explain and story read a dump of f4abc92f", async () => {
  const current = await Version.current();
  const dump = testFile("dump.json");
  const ask = (...args: string[]) => current.run(current.entry("./client"), [...args, "--from", dump]);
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

Deno.test("replay reads a whole recording of f4abc92f, and says why it does not reproduce the run", async () => {
  const { code, stdout, stderr } = await runToEnd({
    command: [Deno.execPath(), "task", "replay", testFile("recording.jsonl")],
    cwd: root,
  });
  assertEquals(code, 0, stdout + stderr);
  assertStringIncludes(stdout, "Read 107 stimuli");
  assertStringIncludes(stdout, "Only the version that wrote a recording can repeat its decisions");
});

Deno.test("a cluster runs with the certificate folder and the scheduler file of 0.1.0", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const files: Record<string, string> = JSON.parse(await Deno.readTextFile(testFile("certificates.json")));
  for (const [name, text] of Object.entries(files)) {
    await Deno.writeTextFile(`${folder}/${name}`, text, { mode: 0o600 });
  }
  // One client gets a new certificate, which tests the old CA key.
  const current = await Version.current();
  const pair = ["--pair=new-client", "--role=client", folder];
  await current.run(current.entry("./security/create"), pair, [`--allow-write=${folder}`]);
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
