import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { loadCommOptions } from "../../comm/core/options_from_config.ts";
import { CommAuthError, Scheduler, Security, Worker } from "../../mod.ts";
import { startCluster } from "../../tests/support/clusters/cluster.ts";
import { TestCa } from "../../tests/support/pki/pki.ts";
import { rolePermissions, runToEnd } from "../../tests/support/processes.ts";
import type { ClusterStatus } from "./cluster_status.ts";
import { asciiJson } from "../program/json.ts";
import { fetchStatus, statusText } from "./status.ts";
import type { CommandTarget } from "./subcommand.ts";

async function question(address: string, security: Security | undefined): Promise<CommandTarget> {
  return {
    address: address as CommandTarget["address"],
    commOptions: await loadCommOptions(security, "client"),
    timeoutMs: 60_000,
  };
}

Deno.test("status shows workers, tasks by state, and the connections with their certificates", async () => {
  await using cluster = await startCluster();
  const { client, scheduler, workers, security } = cluster;
  const double = (x: number) => 2 * x;
  const fail = () => {
    throw new Error("no");
  };
  const futures = [...client.map(double, [1, 2, 3]), client.submit(fail)];
  await Promise.all(futures.map((future) => future.exception()));

  const status = await fetchStatus(await question(scheduler.address, security));
  const text = statusText(status);
  const expected = [
    new RegExp(`^Scheduler  ${scheduler.address}, Scheduler-\\S+, up \\d`, "m"),
    /^Workers {4}2, with 2 threads$/m,
    /^Security {3}TLSv1\.3, TLS_\S+; \S*CN=scheduler\S*, signed by \S*CN=dask-internal-ca\S*$/m,
    new RegExp(`^w0 +${workers[0]?.address} +running +1 `, "m"),
    new RegExp(`^w1 +${workers[1]?.address} +running +1 `, "m"),
    /^prefix +memory +erred$/m,
    /^double +3 +0$/m,
    /^fail +0 +1$/m,
    /^3 memory, 1 erred$/m,
    /^from +tls:\S+ +TLSv1\.3 +TLS_\S+ +\S*CN=worker\S*, signed by/m,
  ];
  for (const pattern of expected) assertMatch(text, pattern);
});

Deno.test("status shows what waits for a worker, and why", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const { client, scheduler, security } = cluster;
  const futures = client.with({ workers: ["typo"] }).map((x: number) => x, [1, 2]);
  for (const future of futures) await client.story(future); // other questions can overtake the tasks
  const { waiting } = await client.schedulerInfo();
  assertEquals(waiting, [{ reason: "there is no worker", tasks: 2, graphs: 0 }]);
  const text = statusText(await fetchStatus(await question(scheduler.address, security)));
  assertMatch(
    text,
    /^ +2 +0 +there is no worker$/m,
  );
  await client.cancel(futures);
});

Deno.test("status reports a plain-text connection", async () => {
  await using cluster = await startCluster({ protocol: "tcp" });
  const text = statusText(await fetchStatus(await question(cluster.scheduler.address, undefined)));
  assertMatch(text, /^Security {3}plain text, no certificates$/m);
  assertMatch(text, /^from +tcp:\S+ +plain text/m);
});

Deno.test("status is refused with a certificate of another CA", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const stranger = await (await TestCa.make()).security();
  const asked = await question(cluster.scheduler.address, stranger);
  await assertRejects(() => fetchStatus(asked), CommAuthError);
});

Deno.test("status refuses an address that is not a scheduler's", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const asked = await question(cluster.workers[0]?.address ?? "", cluster.security);
  await assertRejects(() => fetchStatus(asked), Error);
});

Deno.test("statusText escapes terminal control characters in the names of peers", async () => {
  await using cluster = await startCluster({ nWorkers: 0 });
  const evil = "\x1b[2Jevil\n\x9b31m\u202e\u200b";
  await cluster.addWorker({ name: evil });
  const text = statusText(await fetchStatus(await question(cluster.scheduler.address, cluster.security)));
  assertMatch(text, /evil/);
  assert(!/[^\n\P{C}]/u.test(text));
  const json = asciiJson(await fetchStatus(await question(cluster.scheduler.address, cluster.security)));
  assert(/^[\n -~]+$/.test(json));
  assertEquals(Object.values<{ name: string }>(JSON.parse(json).identity.workers)[0]?.name, evil);
  assertMatch(text, /^\\u\{1b\}\[2Jevil\\u\{a\}\\u\{9b\}31m\\u\{202e\}\\u\{200b\} +tls:/m);
});

Deno.test("statusText truncates tables to fit a screen, and counts the omitted rows", () => {
  const tasks = Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`f${i}`, { memory: 1 }]));
  const status = {
    identity: { workers: {}, address: "tcp://h:1", id: "s", nWorkers: 0, totalThreads: 0, started: 0 },
    tasks,
    connections: undefined,
    tls: undefined,
    now: 90,
  } as unknown as ClusterStatus;
  const text = statusText(status);
  assertMatch(text, /^… and 70 more prefixes$/m);
  assertMatch(text, /^100 memory$/m);
  assert(text.split("\n").length < 50);
});

const program = new URL("../../client.ts", import.meta.url).href;

async function clientProgram(...args: string[]): Promise<{ code: number; stdout: string; stderr: string }> {
  return await runToEnd({ command: [Deno.execPath(), "run", ...rolePermissions, program, ...args] });
}

Deno.test("client.ts status runs as a program with the client's TLS flags, and ends with 0, 1 or 2", async () => {
  await using cluster = await startCluster({ nWorkers: 1 });
  const { security, scheduler } = cluster;
  const folder = await Deno.makeTempDir({ prefix: "dask-status-" });
  try {
    const pems: [string, string, string | undefined][] = [
      ["--tls-ca-file", "ca.pem", security?.tlsCaFile],
      ["--tls-cert", "client.pem", security?.tlsClientCert],
      ["--tls-key", "client.key", security?.tlsClientKey],
    ];
    for (const [, name, pem] of pems) await Deno.writeTextFile(`${folder}/${name}`, pem ?? "");
    const flags = pems.flatMap(([flag, name]) => [flag, `${folder}/${name}`]);

    const good = await clientProgram("status", scheduler.address.replace("tls://", ""), ...flags);
    assertEquals([good.code, good.stderr], [0, ""]);
    assertMatch(good.stdout, /^Workers {4}1, with 1 thread$/m);

    const plain = await clientProgram("status", scheduler.address);
    assertEquals([plain.code, plain.stdout], [2, ""]);
    assertMatch(plain.stderr, /^client: .*TLS needs certificates/);

    const wrong = await clientProgram("state", scheduler.address);
    assertEquals(wrong.code, 2);
    assertMatch(wrong.stderr, /"state" is not a client command; the commands are .*status/);

    assertEquals((await clientProgram("status")).code, 2);
    const help = await clientProgram("--help");
    assertEquals(help.code, 0);
    assertMatch(help.stdout, /^ {2}status +Workers, jobs, tasks by state/m);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("status reports which role answered instead of a scheduler, and the scheduler's address", async () => {
  const security = await Security.temporary();
  const options = { host: "127.0.0.1", port: 0, security, dashboardAddress: "127.0.0.1:0" };
  await using scheduler = await Scheduler.start(options);
  await using worker = await Worker.start(scheduler.address, { nthreads: 1, security });
  const refused = async (address: string, what: RegExp) => {
    const asked = await question(address, security);
    assertMatch((await assertRejects(() => fetchStatus(asked), Error)).message, what);
  };
  const dashboard = `tls://127.0.0.1:${scheduler.identity().services["dashboard"]}`;
  await refused(dashboard, /speaks HTTP, such as a dashboard: use the address of the scheduler/);
  await refused(worker.address, new RegExp(`itself as a Worker; its scheduler is at ${scheduler.address}$`));
});
