/** The probe port serves health checks to anyone, and nothing else. Tested with curl and openssl. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { Scheduler, Security } from "../../mod.ts";
import { freePort } from "../support/network/free_port.ts";
import { runToEnd } from "../support/processes.ts";

const TOKEN = "0123456789abcdef-0123";

interface Probed {
  readonly scheduler: Scheduler;
  readonly dashboard: number;
  readonly probes: number;
  readonly security: Security;
  readonly folder: string;
}

/** A scheduler with TLS, a dashboard, and a port for probes. */
async function start(stack: AsyncDisposableStack): Promise<Probed> {
  const folder = await Deno.makeTempDir();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  await Deno.writeTextFile(`${folder}/token`, `${TOKEN}\n`);
  const security = await Security.temporary();
  const probes = freePort();
  const scheduler = stack.use(
    await Scheduler.start({
      host: "127.0.0.1",
      port: 0,
      security,
      dashboardAddress: "127.0.0.1:0",
      probeAddress: `127.0.0.1:${probes}`,
      probeTokenFile: `${folder}/token`,
    }),
  );
  return {
    scheduler,
    security,
    probes,
    folder,
    dashboard: Number(scheduler.identity().services["dashboard"]),
  };
}

/** Returns status and content of an answer. */
async function curl(
  port: number,
  path: string,
  ...options: string[]
): Promise<[status: number, text: string]> {
  const url = `https://127.0.0.1:${port}${path}`;
  const { stdout } = await runToEnd({ command: ["curl", "-sk", "-w", "%{http_code}", ...options, url] });
  return [Number(stdout.slice(-3)), stdout.slice(0, -3)];
}

Deno.test("The probe port serves health to anyone, metrics with the token, and nothing else", async () => {
  await using stack = new AsyncDisposableStack();
  const { probes } = await start(stack);
  assertEquals(await curl(probes, "/health"), [200, "ok\n"]);
  assertEquals(await curl(probes, "/health/ready"), [200, "ready\n"]);
  const closed = [401, "This port is for probes of /health\n"];
  const others = [
    "/",
    "/metrics",
    "/status",
    "/json/identity.json",
    "/health/../metrics",
    "/api/v1/retire_workers",
  ];
  for (const path of others) assertEquals(await curl(probes, path, "--path-as-is"), closed, path);
  assertEquals(await curl(probes, "/api/v1/retire_workers", "-d", '{"n": 1}'), closed);
  const bearer = (token: string) => ["-H", `Authorization: Bearer ${token}`];
  assertEquals(await curl(probes, "/metrics", ...bearer(TOKEN.slice(1))), closed);
  assertEquals(await curl(probes, "/json/identity.json", ...bearer(TOKEN)), closed);
  const [status, metrics] = await curl(probes, "/metrics", ...bearer(TOKEN));
  assertEquals(status, 200);
  assertMatch(metrics, /^dask_scheduler_workers\{state="idle"\} 0$/m);
});

Deno.test("The dashboard sends only a TLS alert to a peer without a certificate", async () => {
  await using stack = new AsyncDisposableStack();
  const { dashboard, folder, security } = await start(stack);
  const ask = async (...options: string[]) => {
    const address = `127.0.0.1:${dashboard}`;
    const script = `printf 'GET /health HTTP/1.1\\r\\nHost: x\\r\\nConnection: close\\r\\n\\r\\n' | ` +
      `openssl s_client -connect ${address} -quiet -ign_eof ${
        options.join(" ")
      } 2>&1 | grep -av "^depth\\|^verify\\|get_servername"`;
    return (await runToEnd({ command: ["sh", "-c", script] })).stdout;
  };
  for (const version of ["-tls1_2", "-tls1_3"]) {
    const received = await ask(version);
    assertMatch(received, /alert|unexpected eof|errno=104/i); // or it just ends
    assertEquals(received.includes("HTTP/"), false, received);
  }
  await Deno.writeTextFile(`${folder}/client.pem`, security.tlsClientCert ?? "");
  await Deno.writeTextFile(`${folder}/client.key`, security.tlsClientKey ?? "");
  assertMatch(
    await ask(`-cert ${folder}/client.pem -key ${folder}/client.key`),
    /^HTTP\/1.1 200 OK\r\n.*\nok\n$/s,
  );
});

Deno.test("A scheduler does not start with a probe token that is guessable or would have no effect", async () => {
  const plain = { host: "127.0.0.1", port: 0, protocol: "tcp" } as const;
  const file = await Deno.makeTempFile();
  try {
    await Deno.writeTextFile(file, "secret");
    await assertRejects(
      () => Scheduler.start({ ...plain, probeAddress: "127.0.0.1:0", probeTokenFile: file }),
      Error,
      'it has 6 characters, but needs at least 16; generate a token with "openssl rand -hex 32"',
    );
    await assertRejects(
      () => Scheduler.start({ ...plain, probeTokenFile: file }),
      TypeError,
      "add --probe-address",
    );
    await assertRejects(
      () => Scheduler.start({ ...plain, probeAddress: "0.0.0.0:0" }),
      Error,
      "Cannot serve health at",
    );
  } finally {
    await Deno.remove(file);
  }
});

Deno.test("Probes get through, however many unauthenticated peers hold idle connections", async () => {
  const probes = freePort();
  const plain = { host: "127.0.0.1", port: 0, protocol: "tcp" } as const;
  await using _scheduler = await Scheduler.start({ ...plain, probeAddress: `127.0.0.1:${probes}` });
  const links: Deno.TcpConn[] = [];
  try {
    for (let i = 0; i < 150; i++) links.push(await Deno.connect({ hostname: "127.0.0.1", port: probes }));
    const response = await fetch(`http://127.0.0.1:${probes}/health`, { headers: { connection: "close" } });
    assertEquals([response.status, await response.text()], [200, "ok\n"]);
  } finally {
    for (const link of links) link.close();
  }
});
