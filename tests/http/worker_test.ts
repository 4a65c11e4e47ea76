/** A worker's HTTP server, with and without a scheduler. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { Client, Scheduler, Security, SecurityError, Worker } from "../../mod.ts";
import { parseCertificate } from "../../security/x509/certificate.ts";
import { freePort } from "../support/network/free_port.ts";
import { RuledPki } from "../support/pki/authorization_rules.ts";
import { runToEnd } from "../support/processes.ts";

const PLAIN = { host: "127.0.0.1", port: 0, protocol: "tcp" } as const;

async function ask(port: number, path: string): Promise<[status: number, text: string]> {
  const response = await fetch(`http://127.0.0.1:${port}${path}`);
  return [response.status, await response.text()];
}

Deno.test("A worker serves its health and metrics, and reports the port to the scheduler", async () => {
  await using scheduler = await Scheduler.start(PLAIN);
  await using worker = await Worker.start(scheduler.address, {
    nthreads: 2,
    name: "<alice>",
    dashboard: true,
  });
  const port = Number(scheduler.identity().workers[worker.address]?.services["dashboard"]);
  await using client = await Client.connect(scheduler.address);
  assertEquals(await client.submit((x: number) => x + 1, 1).result(), 2);
  assertEquals(await ask(port, "/health"), [200, "ok\n"]);
  assertEquals(await ask(port, "/health/ready"), [200, "ready\n"]);
  const [, metrics] = await ask(port, "/metrics");
  assertMatch(metrics, /^dask_worker_threads 2$/m);
  assertMatch(metrics, /^dask_worker_executor_threads\{state="free"\} 2$/m);
  assertEquals(JSON.parse((await ask(port, "/json/identity.json"))[1]).id, "<alice>");
  assertMatch((await ask(port, "/status"))[1], /<h1>Dask worker &lt;alice&gt;<\/h1>/);
});

Deno.test("A worker that is looking for its scheduler is live but not ready", async () => {
  const [port, scheduler] = [freePort(), freePort()];
  const stop = new AbortController();
  const starting = Worker.start(`tcp://127.0.0.1:${scheduler}`, {
    nthreads: 1,
    probeAddress: `127.0.0.1:${port}`,
    signal: stop.signal,
  });
  const ended = starting.catch(() => "given up");
  while (await ask(port, "/health").catch(() => undefined) === undefined);
  assertEquals(await ask(port, "/health/ready"), [503, "looking for the scheduler\n"]);
  stop.abort();
  assertEquals(await ended, "given up");
  assertEquals(await ask(port, "/health").catch(() => "closed"), "closed");
});

/** Returns the metrics that a visitor with the client's certificate of `security` gets; "" if refused. */
async function visit(port: number | undefined, security: Security): Promise<string> {
  const file = await Deno.makeTempFile();
  try {
    const { tlsClientCert, tlsClientKey } = security;
    await Deno.writeTextFile(file, `${tlsClientCert}${tlsClientKey}`);
    const shown = tlsClientCert === undefined ? [] : ["--cert", file];
    return (await runToEnd({ command: ["curl", "-sk", ...shown, `https://127.0.0.1:${port}/metrics`] }))
      .stdout;
  } finally {
    await Deno.remove(file);
  }
}

Deno.test("A worker counts HTTP clients without a certificate as refused peers", async () => {
  const security = await Security.temporary();
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  const options = { nthreads: 1, security, dashboardAddress: "127.0.0.1:0" };
  await using worker = await Worker.start(scheduler.address, options);
  const port = scheduler.identity().workers[worker.address]?.services["dashboard"];
  assertEquals(await visit(port, {}), "");
  assertMatch(await visit(port, security), /^dask_worker_refused_peers_total\{reason="handshake"\} 1$/m);
  assertEquals(worker.security()?.refused.handshake, 1);
});

Deno.test("A worker refuses an HTTP client with a revoked certificate, even if the reload fails for its tasks", async () => {
  const pki = await RuledPki.make();
  const [security, visitor] = [await pki.lenient("all"), await pki.lenient("visitors")];
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security });
  const options = { nthreads: 1, security, dashboardAddress: "127.0.0.1:0" };
  await using worker = await Worker.start(scheduler.address, options);
  await using client = await Client.connect(scheduler.address, { security });
  using actor = await client.actor(() => ({ one: () => 1 }));
  const callFromTask = () => client.submit((actor) => actor.one(), actor).result();
  assertEquals(await callFromTask(), 1); // so the certificate of tasks is in use
  const port = scheduler.identity().workers[worker.address]?.services["dashboard"];
  assertMatch(await visit(port, visitor), /^dask_worker_threads 1$/m);

  const tlsRevoked = [parseCertificate(visitor.tlsClientCert ?? "").serial];
  const broken = { ...security, tlsRevoked, tlsClientCert: "missing.pem" };
  await assertRejects(() => worker.reloadSecurity(broken), SecurityError, "missing.pem");
  assertEquals(await visit(port, visitor), "");
  assertEquals(await callFromTask(), 1);
});
