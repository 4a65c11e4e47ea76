/** The scheduler's HTTP server: who has access, and what it shows. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { Client, Scheduler, Security, Worker } from "../../mod.ts";

/** Sends `request` on a connection of its own, and returns all that comes. */
async function exchange(conn: Deno.Conn, request: string): Promise<string> {
  using _conn = conn;
  await conn.write(new TextEncoder().encode(request));
  return await new Response(conn.readable).text();
}

function get(path: string, ...headers: string[]): string {
  return [`GET ${path} HTTP/1.1`, "Host: localhost", "Connection: close", ...headers, "", ""].join("\r\n");
}

interface Shown {
  readonly scheduler: Scheduler;
  readonly security: Security;
  readonly port: number;
}

/** A scheduler with TLS and a dashboard. */
async function start(stack: AsyncDisposableStack, authorization?: Security["authorization"]): Promise<Shown> {
  const security = { ...await Security.temporary(), ...authorization !== undefined && { authorization } };
  const options = { host: "127.0.0.1", port: 0, security, dashboardAddress: "127.0.0.1:0" };
  const scheduler = stack.use(await Scheduler.start(options));
  return { scheduler, security, port: Number(scheduler.identity().services["dashboard"]) };
}

function visit({ security, port }: Shown, as: "client" | "worker" | "nobody"): Promise<Deno.TlsConn> {
  const own = as === "client"
    ? { cert: security.tlsClientCert ?? "", key: security.tlsClientKey ?? "" }
    : { cert: security.tlsWorkerCert ?? "", key: security.tlsWorkerKey ?? "" };
  return Deno.connectTls({
    hostname: "127.0.0.1",
    port,
    caCerts: [security.tlsCaFile ?? ""],
    unsafelyDisableHostnameVerification: true,
    ...as !== "nobody" && own,
  });
}

Deno.test("The dashboard shows the cluster to a peer with a certificate, at Dask's paths", async () => {
  await using stack = new AsyncDisposableStack();
  const shown = await start(stack);
  const { scheduler: { address }, security } = shown;
  stack.use(await Worker.start(address, { name: "alice", nthreads: 2, security }));
  const client = stack.use(await Client.connect(address, { security }));
  const future = client.submit((x: number) => x + 1, 1);
  assertEquals(await future.result(), 2);
  const ask = async (path: string) =>
    (await exchange(await visit(shown, "client"), get(path))).split("\r\n\r\n");
  assertEquals((await ask("/health"))[1], "ok\n");
  const counts = JSON.parse((await ask("/json/counts.json"))[1] ?? "");
  assertEquals([counts.workers, counts.cores, counts.memory, counts.clients], [1, 2, 1, 1]);
  const [head = "", metrics = ""] = await ask("/metrics");
  assertMatch(head, /^HTTP\/1.1 200 OK\r\n/);
  assertMatch(head, /content-security-policy: default-src 'none'/);
  assertMatch(metrics, /^dask_scheduler_workers\{state="idle"\} 1$/m);
  assertMatch(metrics, /^dask_scheduler_tasks\{state="memory"\} 1$/m);
  assertMatch((await ask("/status"))[1] ?? "", /<title>Dask<\/title>/);
  assertMatch((await ask("/nothing"))[0] ?? "", /^HTTP\/1.1 404 /);
});

Deno.test("The dashboard's port serves nothing without a certificate", async () => {
  await using stack = new AsyncDisposableStack();
  const shown = await start(stack);
  const received = exchange(await visit(shown, "nobody"), get("/health"));
  assertMatch(
    String(await received.catch((error: unknown) => error)),
    /CertificateRequired|certificate required|reset/i,
  );
});

Deno.test("Without certificates the dashboard serves only localhost, unless plain text is explicitly requested", async () => {
  const plain = { host: "127.0.0.1", port: 0, protocol: "tcp" } as const;
  await assertRejects(
    () => Scheduler.start({ ...plain, dashboardAddress: "0.0.0.0:0" }),
    Error,
    "use http://0.0.0.0:0 if everybody who can reach it may have access",
  );
  await using scheduler = await Scheduler.start({ ...plain, dashboardAddress: "127.0.0.1:0" });
  const port = Number(scheduler.identity().services["dashboard"]);
  const ask = async (request: string) => await exchange(await Deno.connect({ port }), request);
  assertMatch(await ask(get("/health")), /\r\n\r\nok\n$/);
  assertMatch(await ask("GET /health HTTP/1.0\r\n\r\n"), /\r\n\r\nok\n$/, "load balancers name no host");
  // A page of another site whose name leads here.
  assertMatch(await ask(get("/health").replace("localhost", "evil.example")), /^HTTP\/1.1 421 /);
  const retire = "POST /api/v1/retire_workers HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n";
  const json = "Content-Type: application/json\r\nContent-Length: 8\r\n";
  assertMatch(await ask(`${retire}${json}Origin: http://evil.example\r\n\r\n{"n": 1}`), /^HTTP\/1.1 403 /);
  assertMatch(await ask(`${retire}Content-Length: 8\r\n\r\n{"n": 1}`), /^HTTP\/1.1 403 /);
  for (
    const [wrong, status] of [
      ["GET http://localhost/health HTTP/1.1\r\n\r\n", 400],
      ["GET /health HTTP/0.9\r\n\r\n", 400],
      ["PUT /health HTTP/1.1\r\n\r\n", 501],
      [get("/health", "X : y"), 400],
      [get("/health", "Transfer-Encoding: chunked"), 411],
      [get("/health", "Content-Length: 99999999"), 413],
      [get("/health", `X: ${"y".repeat(20_000)}`), 431],
    ] as const
  ) {
    assertMatch(await ask(wrong), new RegExp(`^HTTP/1.1 ${status} `), wrong.slice(0, 60));
  }
});

Deno.test("The dashboard's page gets updates as long as it is open", async () => {
  await using scheduler = await Scheduler.start({
    host: "127.0.0.1",
    port: 0,
    protocol: "tcp",
    dashboardAddress: ":0",
    dashboardPrefix: "/dask/",
  });
  const port = Number(scheduler.identity().services["dashboard"]);
  const response = await fetch(`http://127.0.0.1:${port}/dask/events`);
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let received = "";
  while (received.split("\n\n").length < 3) received += (await reader?.read())?.value ?? "";
  await reader?.cancel();
  const [first = ""] = received.split("\n\n");
  const [name, data = ""] = first.split("\n");
  assertEquals(name, "event: scheduler");
  assertEquals(JSON.parse(data.slice(6)).address, scheduler.address);
});
