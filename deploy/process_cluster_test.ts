/** Clusters whose workers have processes of their own. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { getLogger } from "../runtime/config/logging.ts";
import { Config, DistributedError, LocalCluster } from "../mod.ts";
import { captureLog } from "../tests/support/logs.ts";
import { isAlive, programCommand, runToEnd, TestProcess, untilEnded } from "../tests/support/processes.ts";

const MOD = new URL("../mod.ts", import.meta.url).href;
const HAS_PROC = Deno.build.os === "linux";

Deno.test("LocalCluster with processes: tasks run there, scale moves results, and close ends them", async () => {
  await using cluster = await LocalCluster.start({ nWorkers: 2, processes: true });
  await using client = await cluster.connectClient();
  await client.restart();
  assertEquals(cluster.workers.size, 2, "the cluster knows the new workers at once");
  const pids = await client.gather(
    [...cluster.workers.values()].map((address) =>
      client.with({ workers: [address], pure: false }).submit(() => Deno.pid)
    ),
  );
  assertEquals(new Set([...pids, Deno.pid]).size, 3);
  const made = client.map((x: number) => ({ x, run: crypto.randomUUID() }), [1, 2, 3, 4]);
  const before = await client.gather(made);
  await cluster.scale(1);
  assertEquals([[...cluster.workers.keys()], await client.gather(made)], [["0"], before]);
  await cluster.close();
  if (HAS_PROC) assertEquals(pids.filter(isAlive), []);
});

Deno.test("LocalCluster with processes replaces a worker whose process a task has ended", async () => {
  await using cluster = await LocalCluster.start({
    nWorkers: 1,
    processes: true,
    silenceLogs: "critical",
    config: new Config().with({ "distributed.scheduler.allowed-failures": 0 }),
  });
  await using client = await cluster.connectClient();
  const error = await client.submit(() => process.kill(process.pid, "SIGKILL")).exception();
  assert(error instanceof DistributedError, String(error));
  assertEquals(await client.submit((x: number) => x + 1, 1).result(), 2);
  assertEquals([...cluster.workers.keys()], ["0"]);
});

Deno.test("LocalCluster with processes silences the log of its program only until it is closed", async () => {
  const printed = () => captureLog(() => getLogger("distributed.worker").info("a line")).length;
  await using cluster = await LocalCluster.start({ nWorkers: 1, processes: true, silenceLogs: "critical" });
  assertEquals(printed(), 0);
  await cluster.close();
  assertEquals(printed(), 1);
});

Deno.test("LocalCluster with processes is refused without --allow-run, and over inproc", async () => {
  const { code, stderr } = await runToEnd({
    command: programCommand(
      `import { LocalCluster } from "${MOD}"; await LocalCluster.start({ processes: true });`,
      "--allow-net",
      "--allow-read",
    ),
  });
  assertEquals(code, 1);
  assertMatch(stderr, /add --allow-run/);
  await assertRejects(() => LocalCluster.start({ processes: true, protocol: "inproc" }), TypeError, "inproc");
});

Deno.test({
  name: "LocalCluster's processes end when the program is killed, and get no key by arguments or environment",
  ignore: !HAS_PROC,
  fn: async () => {
    await using program = new TestProcess({
      command: programCommand(
        `import { LocalCluster } from "${MOD}";
        const cluster = await LocalCluster.start({ nWorkers: 2, processes: true });
        const client = await cluster.connectClient();
        const pids = [...cluster.workers.values()].map((one) => client.with({ workers: [one], pure: false }).submit(() => Deno.pid));
        console.log("pids", ...await client.gather(pids));`,
        "--allow-net",
        "--allow-read",
        "--allow-run",
      ),
    });
    const [, ...found] = await program.line(/pids (\d+) (\d+)/, { stream: "stdout" });
    const pids = found.map(Number);
    for (const pid of pids) {
      for (const file of ["cmdline", "environ"]) {
        const text = await Deno.readTextFile(`/proc/${pid}/${file}`);
        assert(!/PRIVATE KEY|CERTIFICATE/.test(text), `${file} of ${pid}`);
      }
    }
    program.kill("SIGKILL");
    await program.ended;
    await Promise.all(pids.map(untilEnded));
  },
});

Deno.test("LocalCluster starts the processes of its first workers after the preloads of their nannies", async () => {
  const preload = ['data:text/javascript,export const daskSetup = ({ env }) => void (env.PREPARED = "yes")'];
  const config = new Config().with({ "distributed.nanny.preload": preload });
  await using cluster = await LocalCluster.start({ nWorkers: 1, processes: true, config });
  await using client = await cluster.connectClient();
  assertEquals(await client.submit(() => Deno.env.get("PREPARED")).result(), "yes");
});
