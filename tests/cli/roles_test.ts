/** The roles as a user starts them: real processes, a role's permissions, exit codes and what is printed. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { Client } from "../../mod.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import { startSchedulerProcess } from "../support/clusters/role_processes.ts";
import { startRole, type TestProcess } from "../support/processes.ts";

/** Waits for its end; returns its exit code and what it said last on stderr. */
async function ending(process: TestProcess): Promise<{ code: number; last: string }> {
  const { code } = await process.ended;
  return { code, last: process.stderr.trimEnd().split("\n").at(-1) ?? "" };
}

Deno.test("scheduler.ts --idle-timeout exits with code 0 after being idle for that long", async () => {
  await using certificates = await Certificates.make();
  const [scheduler] = await startSchedulerProcess(certificates, { flags: ["--idle-timeout", "300ms"] });
  await using _ = scheduler;
  assertEquals((await scheduler.ended).code, 0);
  assertMatch(scheduler.stderr, /Scheduler closing after being idle for 0\.3 s/);
});

Deno.test("worker.ts --death-timeout exits with code 1 and names the scheduler that did not answer", async () => {
  // Taken, so that nobody else answers there; and it does not answer.
  using silent = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const address = `tcp://127.0.0.1:${silent.addr.port}`;
  await using worker = startRole("worker.ts", [address, "--death-timeout", "500ms"]);
  const { code, last } = await ending(worker);
  assertEquals(code, 1);
  assert(last.startsWith(`worker: No scheduler answered at "${address}" within 0.5 s`), last);
});

Deno.test("worker.ts --nworkers, --name and --worker-port start named workers on ports in the range", async () => {
  await using certificates = await Certificates.make();
  const [scheduler, address] = await startSchedulerProcess(certificates);
  await using _ = scheduler;
  const first = freePort();
  const flags = ["--nworkers", "2", "--name", "pair", "--nthreads", "1"];
  await using worker = startRole("worker.ts", [
    address,
    ...flags,
    "--worker-port",
    `${first}:${first + 50}`,
    ...certificates.flags("worker"),
  ]);
  await using client = await Client.connect(address, { security: certificates.security });
  await client.waitForWorkers(2, { timeout: "120s" });
  const { workers } = await client.schedulerInfo();
  assertEquals(Object.values(workers).map(({ name, nthreads }) => `${name} ${nthreads}`).sort(), [
    "pair-0 1",
    "pair-1 1",
  ]);
  for (const at of Object.keys(workers)) {
    const port = Number(new URL(at.replace("tls:", "http:")).port);
    assert(port >= first && port <= first + 50, at);
  }
  assertEquals(await client.submit((x: number) => x + 1, 1).result(), 2);
  worker.kill("SIGTERM");
  assertEquals((await worker.ended).code, 0, worker.stderr);
});

/** A port that was free a moment ago, with room for a range behind it. */
function freePort(): number {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  return Math.min(listener.addr.port, 65_000);
}

Deno.test("worker.ts exits with code 1 and names the address if its port is in use", async () => {
  await using certificates = await Certificates.make();
  const [scheduler, address] = await startSchedulerProcess(certificates);
  await using _ = scheduler;
  using taken = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const port = String(taken.addr.port);
  await using worker = startRole("worker.ts", [
    address,
    "--worker-port",
    port,
    ...certificates.flags("worker"),
  ]);
  const { code, last } = await ending(worker);
  assertEquals(code, 1);
  assert(last.includes(port), last);
});

Deno.test("scheduler.ts exits with code 1 and names the address if its port is in use", async () => {
  using taken = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const port = String(taken.addr.port);
  await using scheduler = startRole("scheduler.ts", ["--host", "127.0.0.1", "--port", port]);
  const { code, last } = await ending(scheduler);
  assertEquals(code, 1);
  assert(last.includes(port), last);
});

Deno.test("scheduler.ts without permission to listen exits with code 1 and names the flag to add", async () => {
  await using certificates = await Certificates.make();
  const flags = ["--host", "127.0.0.1", "--port", "0", ...certificates.flags("scheduler")];
  await using scheduler = startRole("scheduler.ts", flags, ["--deny-net"]);
  const { code, last } = await ending(scheduler);
  assertEquals(code, 1);
  assertEquals(last, 'scheduler: Cannot listen on "127.0.0.1:0": add --allow-net');
});

for (const signal of ["SIGINT", "SIGTERM"] as const) {
  Deno.test(`${signal} makes a scheduler exit with code 0, and closes its workers and clients`, async () => {
    await using certificates = await Certificates.make();
    const [scheduler, address] = await startSchedulerProcess(certificates);
    await using _ = scheduler;
    await using worker = startRole("worker.ts", [
      address,
      ...certificates.flags("worker"),
      "--nthreads",
      "1",
    ]);
    await worker.line(/Registered to:/);
    scheduler.kill(signal);
    assertEquals((await scheduler.ended).code, 0, scheduler.stderr);
    assertMatch(scheduler.stderr, new RegExp(`Received signal ${signal}\n.*Scheduler closing`));
    assertEquals((await worker.ended).code, 0, worker.stderr);
  });
}

/** What is wrong with the files, and what the last line must name. */
const badFiles: readonly (readonly [what: string, flag: string, text: string | null, reason: RegExp])[] = [
  [
    "a missing certificate file",
    "--tls-cert",
    null,
    /no such file|not found|does not exist|can't be read/i,
  ],
  ["a missing key file", "--tls-key", null, /no such file|not found|does not exist|can't be read/i],
  ["a missing CA file", "--tls-ca-file", null, /no such file|not found|does not exist|can't be read/i],
  ["an invalid certificate file", "--tls-cert", "hello", /certificate/i],
  ["an invalid key file", "--tls-key", "hello", /key/i],
  ["an invalid CA file", "--tls-ca-file", "hello", /certificate/i],
];

for (const [what, flag, text, reason] of badFiles) {
  Deno.test(`${what} makes scheduler and worker exit with code 1 and a line that names the file and the reason`, async () => {
    await using certificates = await Certificates.make();
    const path = `${certificates.folder}/bad.pem`;
    if (text !== null) await Deno.writeTextFile(path, text);
    for (const role of ["scheduler", "worker"] as const) {
      const flags = certificates.flags(role);
      flags[flags.indexOf(flag) + 1] = path;
      const where = role === "scheduler" ? ["--host", "127.0.0.1", "--port", "0"] : ["tls://127.0.0.1:9"];
      await using process = startRole(`${role}.ts`, [...where, ...flags]);
      const { code, last } = await ending(process);
      assertEquals(code, 1, process.stderr);
      assert(last.startsWith(`${role}: `) && last.includes(path), last);
      assertMatch(last.replace(path, ""), reason);
    }
  });
}

Deno.test("A role's log message about a TLS problem names the flag that was passed", async () => {
  await using certificates = await Certificates.make();
  const [scheduler] = await startSchedulerProcess(certificates, {
    flags: ["--tls-ciphers", "ECDHE+AESGCM:NONSENSE"],
  });
  await using _ = scheduler;
  assertMatch(scheduler.stderr, / - WARNING - --tls-ciphers has "NONSENSE"/);
});

Deno.test("A key that does not match the certificate makes a role exit with code 1 and name the file", async () => {
  await using certificates = await Certificates.make();
  const flags = certificates.flags("scheduler");
  flags[flags.indexOf("--tls-key") + 1] = `${certificates.folder}/worker.key`;
  await using process = startRole("scheduler.ts", ["--port", "0", ...flags]);
  const { code, last } = await ending(process);
  assertEquals(code, 1);
  assertMatch(last, /worker\.key/);
});

Deno.test("An invalid command line causes exit code 2 and a message that names the problem", async () => {
  await using certificates = await Certificates.make();
  const tls = certificates.flags("scheduler");
  const wrong: [module: string, args: string[], text: string][] = [
    ["worker.ts", [], "the address of the scheduler is missing"],
    ["worker.ts", ["tcp://127.0.0.1:9", "--nthread", "1"], "did you mean --nthreads?"],
    [
      "worker.ts",
      ["tcp://127.0.0.1:9", "--worker-port", "9:8"],
      '--worker-port must be a port or FROM:TO, got "9:8"',
    ],
    ["worker.ts", ["tcp://127.0.0.1:9", "--memory-limit", "much"], "--memory-limit must be"],
    ["worker.ts", ["tcp://127.0.0.1:9", "--thread-heap", "1MiB"], "--thread-heap must be"],
    [
      "worker.ts",
      ["tcp://127.0.0.1:9", "--name", "n".repeat(201)],
      "must be a string of 1 to 200 characters",
    ],
    ["worker.ts", ["nonsense://127.0.0.1:1"], 'unknown address scheme "nonsense"'],
    ["worker.ts", ["tls://127.0.0.1:99999"], 'Invalid address "tls://127.0.0.1:99999"'],
    ["worker.ts", ["tcp://127.0.0.1:9", "--host", "tcp://a:b"], 'port "b" is not a number'],
    ["worker.ts", ["tcp://127.0.0.1:9", "--listen-address", "x://h:1"], 'unknown address scheme "x"'],
    ["client.ts", ["status", "http://127.0.0.1:9"], 'unknown address scheme "http"'],
    ["scheduler.ts", ["--contact-address", "x://h"], 'unknown address scheme "x"'],
    ["scheduler.ts", ["--idle-timeout", "soon"], "--idle-timeout"],
    ["scheduler.ts", ["--dashboard-address", "foo:bar"], '"foo:bar": port "bar" is not a number'],
    ["worker.ts", ["tcp://127.0.0.1:9", "--probe-address", "x:99999"], "port 99999 is not between"],
    ["scheduler.ts", ["--host", "tls://127.0.0.1:0"], "TLS needs certificates"],
    ["worker.ts", ["tls://127.0.0.1:9"], "TLS needs certificates"],
    ["scheduler.ts", [...tls, "--tls-ciphers", "BOGUS"], '"BOGUS": unknown'],
    [
      "scheduler.ts",
      [...tls, "--tls-min-version", "1.3", "--tls-max-version", "1.2"],
      "--tls-min-version 1.3 is above --tls-max-version 1.2",
    ],
    ["scheduler.ts", [...tls, "--protocol", "tcp"], "encryption is required"],
    ["scheduler.ts", ["tls://127.0.0.1:9"], "extra arguments are passed to preload modules"],
  ];
  await Promise.all(wrong.map(async ([module, args, text]) => {
    await using process = startRole(module, args);
    assertEquals((await process.ended).code, 2, process.stderr);
    assert(process.stderr.includes(text), process.stderr);
  }));
});
