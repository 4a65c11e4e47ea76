/** `dask worker --join`, as a process. */

import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { Certificates } from "../support/clusters/certificates.ts";
import { TokenCluster, workerIdIn } from "../support/clusters/token_cluster.ts";
import { Folder } from "../support/files/files.ts";
import { JoinPki } from "../support/pki/join_pki.ts";
import { roleCommand, runToEnd, startRole, TestProcess } from "../support/processes.ts";

const MODES = { "without a nanny": [], "with nannies": ["--allow-run"] };

/** Returns the arguments and environment of the children of a process; on Linux. */
function childrenOf(pid: number): string[] {
  const threads = Array.from(Deno.readDirSync(`/proc/${pid}/task`), ({ name }) => name);
  const children = threads.flatMap((id) =>
    Deno.readTextFileSync(`/proc/${pid}/task/${id}/children`).match(/\d+/g) ?? []
  );
  return children.map((id) =>
    ["cmdline", "environ"].map((file) => Deno.readTextFileSync(`/proc/${id}/${file}`)).join()
  );
}

for (const [mode, permissions] of Object.entries(MODES)) {
  Deno.test(`worker --join - starts workers that are revoked singly, and hand over results on SIGTERM, ${mode}`, async () => {
    await using cluster = await TokenCluster.start({ journal: true });
    const { client } = cluster;
    const token = await cluster.token();
    const args = ["--join", "-", "--nworkers", "3", "--nthreads", "1", "--name", "w"];
    await using process = new TestProcess({
      command: roleCommand("worker.ts", args, permissions),
      stdin: "piped",
    });
    await process.write(`${token}\n`);
    await process.closeInput();
    await process.line(/(Registered to:[^]*){3}/);
    assertEquals(new Set(process.stderr.match(/(?<=Joined as )[\w-]+/g)).size, 3);
    if (Deno.build.os === "linux" && permissions.length > 0) {
      const children = childrenOf(process.pid);
      assertEquals(children.map((text) => /dasktoken|PRIVATE KEY/.test(text)), [false, false, false]);
    }

    await cluster.revoke("w-2");
    await process.line(/has revoked this worker/);
    await cluster.worker({ security: cluster.pki.security });
    // Scattered values can't be computed again.
    const [a, b] = [
      await client.scatter("a", { workers: ["w-0"] }),
      await client.scatter("b", { workers: ["w-1"] }),
    ];
    process.kill("SIGTERM");
    assertEquals((await process.ended).code, 3, process.stderr);
    assertEquals(await client.submit((a: string, b: string) => a + b, a, b).result(), "ab");
    assert(!/dasktoken|PRIVATE KEY|without having moved/.test(process.stderr), process.stderr);
  });
}

Deno.test("worker --identity-directory keeps its id after a kill, and exits with 3 when it is revoked", async () => {
  await using cluster = await TokenCluster.start({ journal: true });
  const file = cluster.folder.file("token", await cluster.token());
  const directory = `${cluster.folder.path}/identity`;
  const args = ["--join", file, "--identity-directory", directory, "--nthreads", "1"];
  const start = () => startRole("worker.ts", args, [`--allow-write=${directory}`, "--allow-run"]);
  await using first = start();
  await first.line(/Registered to:/);
  await first[Symbol.asyncDispose]();
  await Deno.writeTextFile(file, await cluster.token({ ttlMs: -1000 }));

  await using second = start();
  await second.line(/Registered to:/);
  assertEquals(workerIdIn(second.stderr), workerIdIn(first.stderr));
  await cluster.revoke(workerIdIn(first.stderr));
  assertEquals((await second.ended).code, 3, second.stderr);
  assertStringIncludes(second.stderr, "The scheduler has revoked this worker");
  assert(!second.stderr.includes("Restarting worker"), second.stderr);

  await using third = start();
  assertEquals((await third.ended).code, 3, third.stderr);
  assertStringIncludes(third.stderr, `refuses ${workerIdIn(first.stderr)}, which is most likely revoked`);
});

Deno.test("worker --join says so if the clock of its machine is wrong", async () => {
  await using cluster = await TokenCluster.start();
  const DAY_MS = 86_400_000;
  const ahead = `const Real = Date;
    globalThis.Date = class extends Real {
      static now() { return Real.now() + ${8 * DAY_MS}; }
      constructor(...args) { super(...args.length === 0 ? [Date.now()] : args); }
    };`;
  const preload = `--preload=${cluster.folder.file("clock.js", ahead)}`;
  const failure = async (ttlMs: number) => {
    const token = cluster.folder.file(`token-${ttlMs}`, await cluster.token({ ttlMs }));
    return (await runToEnd({ command: roleCommand("worker.ts", ["--join", token], [preload]) })).stderr;
  };
  const [short, long] = await Promise.all([failure(DAY_MS), failure(30 * DAY_MS)]);
  assertMatch(short, /has expired on .* by this machine's clock: if that is wrong, set the clock/);
  assertMatch(long, /This machine's clock says .*, but the scheduler's says .*: set the clock/);
});

Deno.test("worker --identity-directory starts the workers that are not revoked", async () => {
  await using cluster = await TokenCluster.start({ journal: true });
  const [join, identityDirectory] = [await cluster.token(), `${cluster.folder.path}/identity`];
  await cluster.worker({ name: "revoked", join, identityDirectory });
  const kept = await cluster.worker({ join, identityDirectory });
  const id = workerIdIn(kept.security()?.certificate.subject);
  await cluster.revoke("revoked");
  await kept.close();
  for (
    const [count, last] of [["1", /Registered to:/], ["2", /Starting one worker fewer.*revoked/]] as const
  ) {
    const args = ["--identity-directory", identityDirectory, "--nworkers", count, "--nthreads", "1"];
    await using process = startRole("worker.ts", args, [`--allow-write=${identityDirectory}`]);
    await process.line(last);
    assertStringIncludes(process.stderr, `Joined as ${id}`);
    process.kill("SIGTERM");
    assertEquals((await process.ended).code, 0, process.stderr);
  }
});

Deno.test("worker --join runs a detached job, and subtasks in task processes, if its token allows submitting", async () => {
  await using cluster = await TokenCluster.start({ rules: true });
  const { address, folder, pki } = cluster;
  await using certificates = await Certificates.make(pki.security);
  const file = folder.file("token", await cluster.token({ allowSubmit: true }));
  const args = ["--join", file, "--nthreads", "1", "--executor", "processes"];
  await using worker = startRole("worker.ts", args, ["--allow-run"]);
  await worker.line(/Registered to:/);
  const program = folder.file(
    "program.ts",
    `import { Client, workerClient } from "${import.meta.resolve("../../mod.ts")}";
    await using client = await Client.connect();
    console.log(await client.submit(async () => (await workerClient()).submit(() => 42).result()).result());`,
  );
  const submit = ["job", "submit", program, address, "--wait", ...certificates.flags("client")];
  const { code, stdout, stderr } = await runToEnd({
    command: roleCommand("dask.ts", submit, ["--allow-run", "--allow-env"]),
  });
  assertEquals(code, 0, stderr);
  assertMatch(stdout, /^42$/m);
});

Deno.test("worker --join refuses a wrong command line before it connects, without quoting the token", async () => {
  using folder = new Folder();
  const token = await (await JoinPki.make()).token("tls://127.0.0.1:1");
  const file = folder.file("token", token);
  const cases: [args: string[], code: number, RegExp][] = [
    [["--join", token], 2, /can't be given on the command line/],
    [[`--join=${token}`], 2, /can't be given on the command line/],
    [[token], 2, /can't be given on the command line/],
    [["--join", file, "--tls-cert", file], 2, /--tls-cert can't be used with --join/],
    [["--join", file, "tls://127.0.0.1:2"], 2, /token is for the scheduler at "tls:\/\/127.0.0.1:1"/],
    [["--join", "-"], 1, /token on standard input.*empty/],
    [["--join", file, "--identity-directory", folder.path], 1, /add --allow-write=/],
  ];
  await Promise.all(cases.map(async ([args, expected, pattern]) => {
    const { code, stdout, stderr } = await runToEnd({ command: roleCommand("worker.ts", args) });
    assertMatch(stderr, pattern);
    assertEquals([code, (stdout + stderr).includes(token.slice(100, 130))], [expected, false]);
  }));
});
