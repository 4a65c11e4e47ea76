/**
 * Our roles and Python's `distributed`, face to face. Run by `deno task test interop`, which makes the Python
 * environment; the name of this file keeps it out of `deno test`.
 */

import { assert, assertEquals, assertInstanceOf, assertMatch, assertRejects } from "@std/assert";
import type { Comm } from "../../comm/core/comm.ts";
import { connect } from "../../comm/core/connect.ts";
import { CommAuthError } from "../../comm/core/errors.ts";
import { loadTlsContext } from "../../security/live/tls_context.ts";
import { runToEnd, startRole, TestProcess } from "../support/processes.ts";
import { CertificateFolder, pythonProgram, startDaskScheduler } from "../support/python/python.ts";

/** Certificates that Python's `Security.temporary()` makes. */
async function madeByPython(): Promise<CertificateFolder> {
  const folder = await CertificateFolder.empty();
  const { code, stderr } = await runToEnd({ command: python("temporary.py", `${folder}`) });
  assertEquals(code, 0, stderr);
  return folder;
}

const makers = [["Python's", madeByPython], ["our", CertificateFolder.temporary]] as const;

function python(script: string, ...args: readonly string[]): readonly [string, ...string[]] {
  return [pythonProgram(), new URL(script, import.meta.url).pathname, ...args];
}

/** Starts our scheduler, and returns it with its address. */
async function ourScheduler(flags: readonly string[]): Promise<[TestProcess, string]> {
  const process = startRole("scheduler.ts", ["--host", "127.0.0.1", "--port", "0", ...flags]);
  return [process, await addressOf(process, /Scheduler at:\s+(\S+:\/\/\S+:\d+)/, "stderr")];
}

/** Starts a server of Python's, and returns it with its address. */
async function pythonServer(script: string, ...args: readonly string[]): Promise<[TestProcess, string]> {
  const process = new TestProcess({ command: python(script, ...args), name: script });
  return [process, await addressOf(process, /^at (\S+)$/m, "stdout")];
}

async function addressOf(process: TestProcess, line: RegExp, stream: "stdout" | "stderr"): Promise<string> {
  try {
    return (await process.line(line, { stream, deadline: 60 }))[1] as string;
  } catch (error) {
    await process[Symbol.asyncDispose]();
    throw error;
  }
}

interface Identity {
  readonly type: string;
  readonly id: string;
  readonly address: string;
  readonly workers: Readonly<Record<string, unknown>>;
}

async function askByPython(address: string, ...folder: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await runToEnd({ command: python("ask.py", address, ...folder) });
  assertEquals(code, 0, stderr);
  const answers = JSON.parse(stdout) as Record<string, Identity>;
  for (const by of ["comm", "again", "rpc"]) {
    const identity = answers[by];
    assertEquals(identity?.type, "Scheduler", by);
    assertEquals(identity?.address, address, by);
    assertEquals(identity?.workers, {}, by);
  }
  assertEquals(answers["comm"]?.id, answers["rpc"]?.id);
}

async function askByUs(address: string, pair?: CertificateFolder): Promise<void> {
  const context = pair === undefined ? undefined : await loadTlsContext(pair.security, "client");
  await using comm = await connect(address, { context, timeout: "20s" });
  assertEquals(comm.peerInfo.python.length, 3);
  for (let i = 0; i < 2; i++) {
    await comm.write({ op: "identity", reply: true });
    const identity = await comm.read() as Identity;
    assertEquals(identity.type, "Scheduler");
    assertEquals(identity.address, address);
  }
}

Deno.test("our scheduler answers identity requests from Python's comm and rpc, over tcp", async () => {
  const [scheduler, address] = await ourScheduler([]);
  await using _ = scheduler;
  assert(address.startsWith("tcp://"), address);
  await askByPython(address);
});

for (const [whose, make] of makers) {
  Deno.test(`our scheduler answers identity requests from Python's comm and rpc, over tls with ${whose} Security.temporary()`, async () => {
    await using pair = await make();
    const [scheduler, address] = await ourScheduler(pair.flags);
    await using _ = scheduler;
    assert(address.startsWith("tls://"), address);
    await askByPython(address, `${pair}`);
  });
}

Deno.test("our scheduler refuses a Python peer with a certificate from another CA, and serves the next peer", async () => {
  await using ours = await CertificateFolder.temporary();
  await using other = await madeByPython();
  const [scheduler, address] = await ourScheduler(ours.flags);
  await using _ = scheduler;
  const { code, stderr } = await runToEnd({ command: python("ask.py", address, `${other}`) });
  assert(code !== 0);
  assertMatch(stderr, /CommClosedError/);
  await scheduler.line(/refused/i);
  await askByPython(address, `${ours}`);
});

Deno.test("our comm requests the identity of Python's scheduler, over tcp", async () => {
  const [scheduler, address] = await pythonServer("scheduler.py");
  await using _ = scheduler;
  await askByUs(address);
});

for (const [whose, make] of makers) {
  Deno.test(`our comm requests the identity of Python's scheduler, over tls with ${whose} Security.temporary()`, async () => {
    await using pair = await make();
    const [scheduler, address] = await pythonServer("scheduler.py", `${pair}`);
    await using _ = scheduler;
    await askByUs(address, pair);
  });
}

Deno.test("our comm and Python's scheduler refuse each other if their CAs differ", async () => {
  await using theirs = await madeByPython();
  await using other = await CertificateFolder.temporary();
  const [scheduler, address] = await pythonServer("scheduler.py", `${theirs}`);
  await using _ = scheduler;
  const error = await assertRejects(() => askByUs(address, other));
  assertInstanceOf(error, CommAuthError);
});

async function ask(comm: Comm, op: string, fields: Readonly<Record<string, unknown>> = {}): Promise<unknown> {
  await comm.write({ op, ...fields, reply: true });
  return await comm.read();
}

async function checkEcho(comm: Comm): Promise<void> {
  const whole = [0, -1, 2 ** 40, 2 ** 52];
  const plain = { text: "ä €😀", whole, half: 1.5, none: null, yes: true, nested: [[{}]] };
  assertEquals(await ask(comm, "echo", { data: plain }), plain);
  const bytes = new Uint8Array(3_000_000).map((_, i) => i >> 8);
  const [back] = await ask(comm, "echo", { data: [bytes] }) as [Uint8Array];
  assertEquals(back.length, bytes.length);
  assertEquals(back.findIndex((byte, i) => byte !== bytes[i]), -1);
}

Deno.test("messages round-trip unchanged between our comm and Python", async () => {
  const [server, address] = await pythonServer("echo.py", "127.0.0.1");
  await using _ = server;
  await using comm = await connect(address, { timeout: "20s" });
  assertEquals(await ask(comm, "compression"), null);
  await checkEcho(comm);
});

Deno.test("messages round-trip unchanged between our comm and Python with lz4 compression", async () => {
  // Python compresses if the addresses differ; we don't on a machine, unless told to.
  const [server, address] = await pythonServer("echo.py", "127.0.0.2", "lz4");
  await using _ = server;
  await using comm = await connect(address, { timeout: "20s", handshake: { compression: "lz4" } });
  assertEquals(await ask(comm, "compression"), "lz4");
  await checkEcho(comm);
});

Deno.test("a Python program runs on our scheduler and a Python worker with its nanny, over mutual TLS", async () => {
  await using pair = await CertificateFolder.temporary();
  const [scheduler, address] = await ourScheduler(pair.flags);
  await using _ = scheduler;
  const worker = python("worker.py", address, "--nthreads", "2", "--no-dashboard", ...pair.flags);
  await using _worker = new TestProcess({ command: worker, name: "dask worker" });
  const { code, stdout, stderr } = await runToEnd({ command: python("client.py", address, `${pair}`) });
  assertEquals(code, 0, stderr);
  const { lock, ...answers } = JSON.parse(stdout) as Record<string, unknown>;
  assertEquals(answers, {
    submit: 2,
    gather: 285,
    futures: 285,
    array: 10_000,
    delayed: 6,
    error: "ZeroDivisionError: division by zero",
    scatter: 2,
    "no key": "FutureCancelledError", // Python's workers would end over it
    priority: "TypeError: 'priority' must be a number, but is 'high'",
    "no task": Array.from({ length: 3 }, () => "KeyError: 'none'"),
    "no worker": "KeyError: 'tls://127.0.0.1:1'",
    after: "still here",
  });
  assertEquals(lock, "no error: True");
});

Deno.test("a Python program restarts our workers through their nannies, over mutual TLS", async () => {
  await using pair = await CertificateFolder.temporary();
  const [scheduler, address] = await ourScheduler(pair.flags);
  await using _ = scheduler;
  const flags = [address, "--name", "w", "--nthreads", "1", ...pair.flags];
  await using nanny = startRole("worker.ts", flags, ["--allow-run"]);
  await nanny.line(/Registered to:/, { deadline: 60 });
  const { stdout, stderr } = await runToEnd({ command: python("nanny.py", address, `${pair}`) });
  assertEquals(stdout.trim(), '[3, 1, ["OK"], [null, "running", "OK", "OK"]]', stderr);
  assertEquals((await nanny.ended).code, 0, nanny.stderr);
});

Deno.test("Dask's own scheduler restarts our worker through its nanny", async () => {
  const [scheduler, address] = await startDaskScheduler();
  await using _ = scheduler;
  await using nanny = startRole("worker.ts", [address, "--name", "w", "--nthreads", "1"], ["--allow-run"]);
  await nanny.line(/Registered to:/, { deadline: 60 });
  const { stdout, stderr } = await runToEnd({ command: python("nanny.py", address) });
  assertEquals(stdout.trim(), '[3, 1, ["OK"], [null, "running", "OK", "OK"]]', stderr);
  assertEquals((await nanny.ended).code, 0, nanny.stderr);
});

Deno.test("Python's SpecCluster scales down on our scheduler", async () => {
  const [scheduler, address] = await ourScheduler(["--protocol", "tcp"]);
  await using _ = scheduler;
  const { code, stdout, stderr } = await runToEnd({ command: python("scaling.py", address) });
  assertEquals([code, stdout], [0, "2\n1\n"], stderr);
});

Deno.test("Python's fire_and_forget and shared Futures work on our scheduler if their client leaves before a worker joins", async () => {
  const [scheduler, address] = await ourScheduler(["--protocol", "tcp"]);
  await using _ = scheduler;
  const { code, stdout, stderr } = await runToEnd({ command: python("unattended.py", address) });
  assertEquals([code, stdout], [0, "[1, 2, 3]\n7\nforgotten\n"], stderr);
});
