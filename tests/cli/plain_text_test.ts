/** Plain text must be requested explicitly: by flags, addresses, options or settings. */

import { assert, assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { Client, DistributedError, Scheduler, Security, Worker } from "../../mod.ts";
import { LogWatch } from "../support/logs.ts";
import { startRole } from "../support/processes.ts";

/** Runs a role that ends by itself; returns its exit code and what it logged. */
async function run(module: string, ...args: readonly string[]): Promise<{ code: number; stderr: string }> {
  await using process = startRole(module, args);
  const { code } = await process.ended;
  return { code, stderr: process.stderr };
}

/** Both ways to go on, TLS first. */
const BOTH_WAYS = /--tls-ca-file.*--protocol tcp/;
/** The warning of a role that serves other machines in plain text. */
const OPEN = /WARNING - Listening in plain text at tcp:\/\/0\.0\.0\.0:\d+: everybody who .*--tls-ca-file/;

Deno.test("scheduler.ts without certificates serves only localhost, and says how to allow remote access", async () => {
  const { stderr } = await run("scheduler.ts", "--port", "0", "--idle-timeout", "1ms");
  assertMatch(stderr, /Scheduler at: +tcp:\/\/127\.0\.0\.1:\d+$/m);
  assertNotMatch(stderr, /0\.0\.0\.0/);
  const notice = stderr.split("\n").find((line) => line.includes("WARNING")) ?? "";
  assertMatch(notice, /Listening in plain text at tcp:\/\/127\.0\.0\.1:\d+, for this machine only/);
  assertMatch(notice, BOTH_WAYS);
  assertMatch(notice, /DASK_… variables.*--allow-env=DASK_\*/); // certificates may be named there
});

Deno.test("scheduler.ts without certificates logs its listen address, not its contact address", async () => {
  const contact = ["--contact-address", "tcp://192.0.2.1:8786"];
  const { stderr } = await run("scheduler.ts", "--port", "0", "--idle-timeout", "1ms", ...contact);
  assertMatch(stderr, /Scheduler at: +tcp:\/\/192\.0\.2\.1:8786$/m);
  assertMatch(stderr, /Listening in plain text at tcp:\/\/127\.0\.0\.1:\d+, for this machine only/);
});

Deno.test("scheduler.ts --protocol tcp listens on all interfaces, as in Dask, and logs it", async () => {
  const { stderr } = await run("scheduler.ts", "--protocol", "tcp", "--port", "0", "--idle-timeout", "1ms");
  assertMatch(stderr, /Listening on: +tcp:\/\/0\.0\.0\.0:\d+$/m);
  assertNotMatch(stderr, /for this machine only\. For other/);
  assertMatch(stderr, OPEN);
});

const REFUSED: readonly (readonly [module: string, ...args: string[]])[] = [
  ["scheduler.ts", "--host", "0.0.0.0"],
  ["scheduler.ts", "--host", "[::]:9000"],
  ["worker.ts", "127.0.0.1:9", "--host", "0.0.0.0"],
  ["worker.ts", "192.0.2.1:8786"],
  ["client.ts", "status", "192.0.2.1:8786"],
];

for (const [module, ...args] of REFUSED) {
  Deno.test(`${module} ${args.join(" ")} exits with code 2, and names both alternatives`, async () => {
    const { code, stderr } = await run(module, ...args);
    assertEquals(code, 2, stderr);
    const last = stderr.trimEnd().split("\n").at(-1) ?? "";
    assertMatch(last, args.includes("--host") ? BOTH_WAYS : /tls:\/\/192.*--tls-ca-file.*tcp:\/\/192/);
  });
}

Deno.test("Scheduler.start, Worker.start and Client.connect reject implicit plain text with the code PLAIN_TEXT", async () => {
  const starts = [
    () => Scheduler.start({ host: "0.0.0.0", port: 0 }),
    () => Worker.start("127.0.0.1:9", { host: "0.0.0.0" }),
    () => Worker.start("192.0.2.1:8786"),
    () => Client.connect("192.0.2.1:8786"),
  ];
  for (const start of starts) assertEquals((await assertRejects(start, DistributedError)).code, "PLAIN_TEXT");
});

Deno.test("A worker of a tcp:// scheduler may listen on all interfaces, and logs it", async () => {
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0 });
  const cases = [[{ host: "0.0.0.0" }, 1], [{ listenAddress: "tcp://0.0.0.0:0" }, 1], [{}, 0]] as const;
  for (const [options, count] of cases) {
    using log = new LogWatch();
    await using worker = await Worker.start(scheduler.address, { ...options, nthreads: 1 });
    assert(worker.address.startsWith("tcp://127.0.0.1:"));
    const lines = log.lines.filter((line) => line.includes("plain text"));
    assertEquals(lines.length, count, JSON.stringify(options));
    for (const line of lines) assertMatch(line, OPEN);
  }
});

/** Whether this machine has IPv6. */
function hasIpv6(): boolean {
  try {
    Deno.listen({ hostname: "::1", port: 0 }).close();
    return true;
  } catch {
    return false;
  }
}

Deno.test({
  name: "Scheduler.start and Worker.start listen on hosts with scheme, port and IPv6 address",
  ignore: !hasIpv6(),
  fn: async () => {
    const security = await Security.temporary();
    await using scheduler = await Scheduler.start({ host: "tls://[::1]:0", security });
    assertMatch(scheduler.address, /^tls:\/\/\[::1\]:\d+$/);
    await using worker = await Worker.start(scheduler.address, { host: "::1", nthreads: 1, security });
    assertMatch(worker.address, /^tls:\/\/\[::1\]:\d+$/);
    await using client = await Client.connect(scheduler.address, { security });
    assertEquals(await client.submit(() => 1).result(), 1);
  },
});
