/** Clusters by SSH, with a real server on loopback. */

import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { AddressError, DistributedError, SSHCluster } from "../mod.ts";
import { pollUntil } from "../tests/support/poll.ts";
import { isAlive, programCommand, runToEnd, TestProcess, untilEnded } from "../tests/support/processes.ts";
import { SSHD, SshServer } from "../tests/support/servers/ssh_server.ts";

const MOD = new URL("../mod.ts", import.meta.url).href;
const HOSTS = ["127.0.0.1", "127.0.0.1", "127.0.0.1"];
const NEEDS = "(needs sshd: apt-get install openssh-server)";
const ignore = SSHD === undefined;

Deno.test({
  name: `SSHCluster runs tasks on machines that ssh reaches, scales, and ends what it started ${NEEDS}`,
  ignore,
  fn: async () => {
    await using server = await SshServer.start();
    await using cluster = await SSHCluster.start({
      hosts: HOSTS,
      connectOptions: server.connectOptions,
      workerOptions: { nthreads: 1 },
      remoteDeno: Deno.execPath(),
    });
    await using client = await cluster.connectClient();
    assertEquals([...cluster.workers.keys()], ["0", "1"]);
    const pids = await client.gather(
      [...cluster.workers.values()].map((one) =>
        client.with({ workers: [one], pure: false }).submit(() => Deno.pid)
      ),
    );
    const [connection] = await client.links();
    assert(connection?.tls !== undefined);
    await cluster.scale(1);
    assertEquals(await client.with({ pure: false }).submit(() => Deno.pid).result(), pids[0]);
    await cluster.close();
    assertEquals(pids.filter(isAlive), []);
  },
});

Deno.test({
  name: `SSHCluster's workers have nannies, which replace them when they die ${NEEDS}`,
  ignore,
  fn: async () => {
    await using server = await SshServer.start();
    await using cluster = await SSHCluster.start({
      hosts: HOSTS.slice(1),
      connectOptions: server.connectOptions,
      workerOptions: { nthreads: 1 },
      remoteDeno: Deno.execPath(),
    });
    await using client = await cluster.connectClient();
    const pidOf = () => client.with({ pure: false, workers: ["0"] }).submit(() => Deno.pid).result();
    const before = await pidOf();
    Deno.kill(before, "SIGKILL");
    const after = await pidOf();
    assert(after !== before && isAlive(after));
    const workers = Object.keys(await client.nthreads());
    assertEquals(workers.length, 1);
    await pollUntil(() => cluster.workers.get("0") === workers[0]); // the news comes by another way
  },
});

Deno.test({
  name:
    `SSHCluster's roles end when the program is killed, and no key is in arguments or environment ${NEEDS}`,
  ignore,
  fn: async () => {
    await using server = await SshServer.start();
    const options = {
      hosts: HOSTS.slice(1),
      connectOptions: server.connectOptions,
      workerOptions: { nthreads: 1 },
      remoteDeno: Deno.execPath(),
    };
    await using program = new TestProcess({
      command: programCommand(
        `import { SSHCluster } from "${MOD}";
        const cluster = await SSHCluster.start(${JSON.stringify(options)});
        const client = await cluster.connectClient();
        console.log("pid", await client.submit(() => Deno.pid).result());`,
        "--allow-net",
        "--allow-read",
        "--allow-run=ssh",
      ),
    });
    const [, pid = ""] = await program.line(/pid (\d+)/, { stream: "stdout" });
    for (const file of ["cmdline", "environ"]) {
      const text = await Deno.readTextFile(`/proc/${pid}/${file}`);
      assert(!/PRIVATE KEY|CERTIFICATE/.test(text), file);
    }
    program.kill("SIGKILL");
    await program.ended;
    await untilEnded(Number(pid));
  },
});

Deno.test({
  name: `SSHCluster says which machine it can't use, and why ${NEEDS}`,
  ignore,
  fn: async () => {
    await using server = await SshServer.start();
    const start = (remoteDeno: string) =>
      SSHCluster.start({ hosts: HOSTS, connectOptions: server.connectOptions, remoteDeno });
    const error = await assertRejects(
      () => start("/no/such/deno"),
      DistributedError,
      'The scheduler on "127.0.0.1"',
    );
    assertEquals(error.code, "PROCESS");
    assertStringIncludes(error.message, "No such file");
    const unreachable = SSHCluster.start({
      hosts: HOSTS.slice(1),
      connectOptions: server.connectOptions,
      remoteDeno: Deno.execPath(),
      workerOptions: { nthreads: 1, host: "192.0.2.1" }, // no address of this machine
    });
    await assertRejects(() => unreachable, DistributedError, 'Worker "0" on "127.0.0.1" did not start');
  },
});

Deno.test({
  name: `SSHCluster turns to other machines when one is out of reach ${NEEDS}`,
  ignore,
  fn: async () => {
    await using server = await SshServer.start();
    await using cluster = await SSHCluster.start({
      hosts: ["127.0.0.1", "127.0.0.2", "127.0.0.1"], // the server does not listen on the second
      nWorkers: 0,
      connectOptions: { ...server.connectOptions, settings: { ConnectTimeout: "10" } },
      workerOptions: { nthreads: 1 },
      remoteDeno: Deno.execPath(),
    });
    await assertRejects(() => cluster.scale(1), DistributedError, 'on "127.0.0.2" did not start');
    await cluster.scale(1);
    assertEquals(cluster.workers.size, 1);
  },
});

Deno.test({
  name: `SSHCluster.start refuses to send another machine to a scheduler on loopback ${NEEDS}`,
  ignore,
  fn: async () => {
    await using server = await SshServer.start();
    const start = SSHCluster.start({
      hosts: ["127.0.0.1", "127.0.0.1", "192.0.2.1"],
      nWorkers: 0, // so nothing connects to the last host
      connectOptions: server.connectOptions,
      remoteDeno: Deno.execPath(),
    });
    const error = await assertRejects(async () => await (await start).close(), AddressError, '"192.0.2.1"');
    assertStringIncludes(error.message, "contactAddress");
  },
});

Deno.test("SSHCluster.start needs a host for workers, too", async () => {
  await assertRejects(() => SSHCluster.start({ hosts: ["one"] }), TypeError, "2 to");
  await assertRejects(
    () => SSHCluster.start({ hosts: HOSTS, workerOptions: { nthreds: 1 } as never }),
    TypeError,
    'did you mean "nthreads"',
  );
});

Deno.test("SSHCluster.start without permission to run ssh names the flag, and does not ask for it", async () => {
  const program = `import { SSHCluster } from "${MOD}"; await SSHCluster.start({ hosts: ["a", "b"] });`;
  const { code, stderr } = await runToEnd({
    command: programCommand(program, "--allow-net", "--allow-read"),
  });
  assertEquals(code, 1);
  assertStringIncludes(stderr, 'Cannot start "ssh": add --allow-run=ssh');
});
