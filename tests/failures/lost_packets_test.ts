/** Real processes that can't reach each other any more, and others that are only busy. */

import { assert, assertEquals } from "@std/assert";
import { Certificates } from "../support/clusters/certificates.ts";
import { schedulerAddress, startWorkerProcess } from "../support/clusters/role_processes.ts";
import { startRole } from "../support/processes.ts";
import { TcpProxy } from "../support/network/tcp_proxy.ts";
import { SplitNetwork } from "../support/network/split_network.ts";

const TIMEOUT = "3s";
/** Logged when a client can be missed though its program may be busy. */
const PROMISED = /Client \S+ sends heartbeats from a separate thread/;

/** Flags of a role with these certificates and that time-out. */
async function flagsOf(
  certificates: Certificates,
  role: "scheduler" | "worker",
  timeout = TIMEOUT,
): Promise<string[]> {
  const file = `${certificates.folder}/timeouts.yaml`;
  const logging = "logging: {distributed.scheduler: debug}";
  const settings = `comm: {timeouts: {tcp: ${timeout}}}, scheduler: {client-ttl: 1s}`;
  await Deno.writeTextFile(file, `distributed: {${settings}, ${logging}}\n`);
  return ["--config", file, ...certificates.flags(role)];
}

const probe = await SplitNetwork.make();
await probe?.[Symbol.asyncDispose]();

Deno.test({
  name: "Scheduler, worker and client detect a network partition (needs root and iproute2)",
  ignore: probe === undefined,
  async fn() {
    await using certificates = await Certificates.make();
    await using network = await SplitNetwork.make();
    assert(network !== undefined);
    const host = network.host("right");
    await using scheduler = network.start("right", "scheduler.ts", [
      ...["--host", host, "--port", "0"],
      ...await flagsOf(certificates, "scheduler"),
    ]);
    const address = await schedulerAddress(scheduler);
    const worker = ["--nthreads", "2", ...await flagsOf(certificates, "worker")];
    await using far = network.start("left", "worker.ts", [address, "--name", "far", ...worker]);
    await far.line(/Registered to:/);
    await using client = network.start("left", "tests/support/fixtures/busy_program.ts", [
      ...[address, certificates.folder, TIMEOUT],
    ]);
    await using _quiet = network.start("left", "tests/support/fixtures/quiet_client.ts", [
      ...[address, certificates.folder],
    ]);
    await scheduler.line(/Receive client connection: Client-quiet/);
    await client.line(/waiting/, { stream: "stdout" });
    await scheduler.line(PROMISED);
    await network.cut();
    await Promise.all([
      client.line(/^SchedulerClosed: Lost the scheduler at .*No heartbeat from/m, { stream: "stdout" }),
      far.line(/Connection to scheduler broken.* No heartbeat from .* new connections to it fail/),
      scheduler.line(/No heartbeat from .*Removing worker .*\n(.*\n)*.*Remove worker addr: \S+ name: far/),
      scheduler.line(/Remove client Client-quiet/),
      scheduler.line(/No heartbeat from .*Client \S+ may still reconnect\n(.*\n)*.*Remove client/),
    ]);
  },
});

for (const protocol of ["tls", "tcp"] as const) {
  Deno.test({
    name:
      `A scheduler detects clients over ${protocol} that vanish right after connecting (needs root and iproute2)`,
    ignore: probe === undefined,
    async fn() {
      await using certificates = await Certificates.make();
      await using network = await SplitNetwork.make();
      assert(network !== undefined);
      const flags = async (role: "scheduler" | "worker") => {
        const all = await flagsOf(certificates, role);
        return protocol === "tls"
          ? all
          : ["--protocol", "tcp", ...all.slice(0, all.indexOf("--tls-ca-file"))];
      };
      const place = ["--host", network.host("right"), "--port", "0"];
      await using scheduler = network.start("right", "scheduler.ts", [...place, ...await flags("scheduler")]);
      const address = await schedulerAddress(scheduler);
      const options = ["--nthreads", "1", ...await flags("worker")];
      await using worker = network.start("right", "worker.ts", [address, ...options]);
      await worker.line(/Registered to:/);
      const args = [address, ...protocol === "tls" ? [certificates.folder] : []];
      await using _quiet = network.start("left", "tests/support/fixtures/quiet_client.ts", args);
      await scheduler.line(/Receive client connection: Client-quiet/);
      await using client = network.start("left", "tests/support/fixtures/reported_program.ts", args);
      await client.line(/told/, { stream: "stdout" });
      await network.cut();
      await Promise.all([
        scheduler.line(/No heartbeat from .*Client \S+ may still reconnect\n(.*\n)*.*Remove client/),
        scheduler.line(/Remove client Client-quiet/),
      ]);
    },
  });
}

Deno.test("Worker and client disconnect from a scheduler behind an unresponsive proxy in the end", async () => {
  const limit = 2; // seconds
  await using certificates = await Certificates.make();
  await using scheduler = startRole("scheduler.ts", [
    ...["--host", "127.0.0.1", "--port", "0"],
    ...await flagsOf(certificates, "scheduler", `${limit}s`),
  ]);
  const address = await schedulerAddress(scheduler);
  await using proxy = new TcpProxy(address);
  const settings = ["--config", `${certificates.folder}/timeouts.yaml`];
  await using worker = await startWorkerProcess(proxy.address, certificates, ...settings);
  const args = [proxy.address, certificates.folder, `${limit}s`];
  await using client = startRole("tests/support/fixtures/busy_program.ts", args);
  await client.line(/waiting/, { stream: "stdout" });
  proxy.dropTraffic();
  // These seconds are counted in steps, so a busy machine does not make them more.
  const silence = /No heartbeat from \S+ for (\S+) s, though its machine accepts connections/;
  const lines = await Promise.all([client.line(silence, { stream: "stdout" }), worker.line(silence)]);
  for (const [line, seconds] of lines) {
    assert(Number(seconds) >= 10 * limit && Number(seconds) <= 12 * limit, line);
  }
});

Deno.test("A client that is blocked in synchronous code and a frozen worker are not treated as disconnected", async () => {
  await using certificates = await Certificates.make();
  await using scheduler = startRole("scheduler.ts", [
    ...["--host", "127.0.0.1", "--port", "0"],
    ...await flagsOf(certificates, "scheduler"),
  ]);
  const address = await schedulerAddress(scheduler);
  const settings = ["--config", `${certificates.folder}/timeouts.yaml`];
  await using worker = await startWorkerProcess(address, certificates, ...settings);
  await using client = startRole("tests/support/fixtures/busy_program.ts", [
    address,
    certificates.folder,
    TIMEOUT,
    "9",
  ]);
  await client.line(/ready/, { stream: "stdout" });
  await scheduler.line(PROMISED);
  client.kill("SIGUSR1");
  await client.line(/busy/, { stream: "stdout" });
  worker.kill("SIGSTOP");
  await client.line(/free/, { stream: "stdout" });
  worker.kill("SIGCONT");
  await client.line(new RegExp(`the result is -${worker.pid}`), { stream: "stdout" });
  assertEquals((await client.ended).code, 0, client.stderr);
  assert(!scheduler.stderr.includes("No heartbeat from"), scheduler.stderr);
  assert(!client.stderr.includes("No heartbeat from"), client.stderr);
});
