// Workers that nobody can dial join by token, and work with an ordinary one.
import { assert, assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import { HAS_FIREWALLS, type Host, Hosts } from "../support/hosts/hosts.ts";
import { pollUntil } from "../support/poll.ts";
import { runToEnd } from "../support/processes.ts";

const ROWS = 6000;
const GROUPS = 7;
/** Certificates are renewed after 16 s, which leaves a busy machine 8 s to do so. */
const LIFETIME = "DASK_DISTRIBUTED__SCHEDULER__JOINED_CERTIFICATE_LIFETIME=24s";

/**
 * A shuffle whose input all three workers produce. Its last row waits for the file `go`. Before that, the
 * laptop reads a large result of the ordinary worker, and calls an actor there. In the end it takes over a
 * scattered value from the others, which retire.
 */
const shuffle = (shared: string) => `import { Client } from "jsr:@dask/distributed";
  import * as bag from "jsr:@dask/distributed/bag";
  await using client = await Client.connect(undefined, { config: "certs/client.yaml" });
  const [plain, laptop] = ["plain", "laptop"].map((name) => client.with({ workers: [name] }));
  const large = plain.submit(() => new Uint8Array(3_000_000));
  const bytes = await laptop.submit((value) => value.length, large).result();
  const actor = await plain.actor(class { host() { return Deno.env.get("HOST_NAME"); } });
  const called = await laptop.submit((one) => one.host(), actor).result();
  actor[Symbol.dispose]();
  const rows = bag.from(client, Array.from({ length: ${ROWS} }, (_, i) => i), { partitions: 12 });
  const marked = rows.map(async (i: number) => {
    const host = Deno.env.get("HOST_NAME");
    const meet = async (own: string, awaited: string[]) => {
      Deno.writeTextFileSync("${shared}/" + own, "");
      const has = (name: string) => Deno.stat("${shared}/" + name).then(() => true, () => false);
      for (const name of awaited) while (!await has(name)) await new Promise((done) => setTimeout(done, 20));
    };
    if (i % ${ROWS / 12} === 0) await meet(host, ["plain", "laptop", "walled"]);
    if (i === ${ROWS - 1}) await meet("held", ["go"]);
    return { i, host, ballast: String(i).repeat(100) };
  });
  const groups = await marked.groupBy(({ i }) => i % ${GROUPS}, { partitions: 6 }).toArray();
  const { workers } = await client.schedulerInfo();
  const value = await client.scatter(new Uint8Array(3_000_000), { workers: ["plain"] });
  for (const name of ["walled", "plain"]) {
    await client.retireWorkers({ workers: Object.keys(workers).filter((one) => workers[one].name === name) });
  }
  console.log(JSON.stringify({
    heirs: (await client.whoHas([value]))[value.key],
    bytes,
    called,
    sums: groups.sort(([a], [b]) => a - b).map(([, rows]) => rows.reduce((sum, { i }) => sum + i, 0)),
    hosts: [...new Set(groups.flatMap(([, rows]) => rows.map(({ host }) => host)))].sort(),
    workers: Object.keys(workers).sort(),
  }));`;

Deno.test(
  "Workers behind NAT and a firewall join by token, and finish a shuffle across a renewal and a restart",
  { ignore: !HAS_FIREWALLS },
  async () => {
    await using hosts = await Hosts.start();
    const shared = `${hosts.disk}/shared`;
    const [head, plain, laptop, walled] = [
      await hosts.add("head", "public"),
      await hosts.add("plain", "public"),
      await hosts.add("laptop", "public", "nat"),
      await hosts.add("walled", "public", "firewall"),
    ];
    await hosts.confine("laptop", head);
    await head.run("deno install -g -A jsr:@dask/distributed/dask");
    await head.run(`dask certs certs --address ${head.address}`);
    // A copy is cheaper than an installation, which `hosts_test.ts` does on every host.
    const installed = [".deno", ".cache"].map((name) => head.outside(`home/${name}`));
    for (const host of [plain, laptop, walled]) {
      const { code, stderr } = await runToEnd({ command: ["cp", "-a", ...installed, host.outside("home")] });
      assertEquals(code, 0, stderr);
    }
    const startScheduler = async () => {
      const scheduler = head.start(
        `env ${LIFETIME} dask scheduler --config certs/scheduler.yaml --journal journal.db`,
      );
      await scheduler.line(/Scheduler at/);
      return scheduler;
    };
    const first = await startScheduler();
    await head.run("dask token --config certs/scheduler.yaml --allow-submit --output token");

    const startWorker = (name: string, host: Host, flag: string, file: string) => {
      host.write("home/given", Deno.readTextFileSync(head.outside(`home/${file}`)));
      return host.start(`env HOST_NAME=${name} dask worker ${flag} given --nthreads 1 --name ${name}`);
    };
    const joined = [
      startWorker("laptop", laptop, "--join", "token"),
      startWorker("walled", walled, "--join", "token"),
    ];
    const workers = [...joined, startWorker("plain", plain, "--config", "certs/worker.yaml")];
    for (const worker of workers) await worker.line(/Registered to/);
    const count = (text: string, pattern: RegExp) => text.match(pattern)?.length ?? 0;
    const { stdout } = await head.run("dask status --config certs/client.yaml");
    const rows = stdout.matchAll(/^(plain|laptop|walled) +(\S+) +(running(?:, relayed)?)/gm);
    const before = Array.from(rows, (row) => row.slice(1)).sort();
    assertEquals(before.map(([name, , status]) => [name, status]), [
      ["laptop", "running, relayed"],
      ["plain", "running"],
      ["walled", "running, relayed"],
    ]);

    head.write("home/main.ts", shuffle(shared));
    const program = head.start("deno run -A main.ts");
    await pollUntil(() => existsSync(`${shared}/held`) || program.stderr.includes("error"));
    assert(existsSync(`${shared}/held`), program.stderr);
    await Promise.all(joined.map((worker) => {
      const earlier = count(worker.stderr, /Renewed the certificate/g);
      return worker.line(new RegExp(`(Renewed the certificate[^]*?){${earlier + 1}}`));
    }));
    first.kill("SIGKILL");
    await first.ended.then(startScheduler);
    Deno.writeTextFileSync(`${shared}/go`, "");

    assertEquals((await program.ended).code, 0, program.stderr);
    const sums = new Array<number>(GROUPS).fill(0);
    for (let i = 0; i < ROWS; i++) sums[i % GROUPS] = (sums[i % GROUPS] ?? 0) + i;
    assertEquals(JSON.parse(program.stdout), {
      heirs: [before[0]?.[1]],
      bytes: 3_000_000,
      called: "plain",
      sums,
      hosts: ["laptop", "plain", "walled"],
      workers: before.map(([, address]) => address).sort(),
    });
    assertEquals(workers.map(({ stderr }) => count(stderr, /goes through the scheduler/g)), [1, 1, 0]);
    assertEquals(joined.map(({ stderr }) => count(stderr, /Joined as/g)), [1, 1]);
  },
);
