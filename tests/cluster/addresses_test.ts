/** The addresses that workers announce, and the ports that they need, on two machines. */

import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { Scheduler, Security, Worker } from "../../mod.ts";
import { Certificates } from "../support/clusters/certificates.ts";
import type { TestProcess } from "../support/processes.ts";
import { SplitNetwork } from "../support/network/split_network.ts";

const probe = await SplitNetwork.make();
await probe?.[Symbol.asyncDispose]();

/** A scheduler that listens on all interfaces of one machine. `near` workers run there, `far` ones don't. */
interface TwoMachines {
  readonly network: SplitNetwork;
  /** The address of the scheduler's machine. */
  readonly host: string;
  /** Starts a worker on the scheduler's machine that dials it on loopback. */
  near(...flags: string[]): TestProcess;
  /** Starts a worker on the other machine. */
  far(...flags: string[]): TestProcess;
  /** Runs a job of `admin_client.ts` on the other machine. */
  run(job: string): Promise<unknown>;
}

function test(name: string, flags: (host: string) => string[], fn: (two: TwoMachines) => Promise<void>) {
  Deno.test(`${name} (needs root and iproute2)`, { ignore: probe === undefined }, async () => {
    await using stack = new AsyncDisposableStack();
    const certificates = stack.use(await Certificates.make());
    const network = stack.use(await SplitNetwork.make());
    assert(network !== undefined);
    const host = network.host("right");
    const scheduler = stack.use(
      network.start("right", "scheduler.ts", [
        "--port",
        "0",
        ...flags(host),
        ...certificates.flags("scheduler"),
      ]),
    );
    const [, port] = await scheduler.line(/Scheduler at:\s+tls:\S+:(\d+)/);
    const address = `tls://${host}:${port}`;
    const worker = (name: string) => ["--name", name, "--nthreads", "1", ...certificates.flags("worker")];
    await fn({
      network,
      host,
      near: (...more) =>
        stack.use(
          network.start("right", "worker.ts", [`tls://127.0.1.1:${port}`, ...worker("near"), ...more]),
        ),
      far(...more) {
        const permissions = more.includes("--nanny") ? ["--allow-run"] : [];
        return stack.use(
          network.start("left", "worker.ts", [address, ...worker("far"), ...more], permissions),
        );
      },
      async run(job) {
        const module = "tests/support/fixtures/admin_client.ts";
        await using client = network.start("left", module, [address, certificates.folder, job]);
        return JSON.parse((await client.line(/.+\n/, { stream: "stdout" }))[0]);
      },
    });
  });
}

/** Returns the host that a worker announces, once it has registered. */
async function announced(worker: TestProcess): Promise<string | undefined> {
  return (await worker.line(/Start worker at:\s+tls:\/\/(\S+):/))[1];
}

/** Returns why a worker was refused. */
async function refusal(worker: TestProcess): Promise<string> {
  const [line] = await worker.line(/Cannot register with .*|Registered to/);
  return line;
}

test(
  "A worker that dials its scheduler on loopback announces the scheduler's contact address",
  (host) => ["--contact-address", `tls://${host}`],
  async ({ host, near, far, run }) => {
    assertEquals(await announced(near()), host);
    await announced(far());
    assertEquals(await run("transfer"), 1e6);
  },
);

test(
  "A scheduler that does not know its address never has loopback workers beside those of other machines",
  () => [],
  async ({ host, near, far }) => {
    const first = near();
    assertEquals(await announced(first), "127.0.0.1");
    assertMatch(
      await refusal(far()),
      new RegExp(`worker near .* loopback .* Restart it with --host ${host}`),
    );
    first.kill();
    await first.ended;
    await announced(far());
    assertMatch(
      await refusal(near("--host", "127.0.0.1")),
      new RegExp(`loopback .*worker far .* --host ${host}`),
    );
    // The other machine has shown the scheduler its address.
    assertEquals(await announced(near("--host", "0.0.0.0")), host);
  },
);

Deno.test("A worker stays on loopback if its scheduler listens only there, whatever its contact address", async () => {
  const security = await Security.temporary();
  const outer = Deno.networkInterfaces().find(({ family, address }) =>
    family === "IPv4" && !address.startsWith("127.")
  );
  const contactAddress = outer?.address ?? "192.0.2.1";
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, contactAddress, security });
  const address = scheduler.address.replace(contactAddress, "127.0.0.1");
  await using worker = await Worker.start(address, { nthreads: 1, security });
  assertStringIncludes(worker.address, "tls://127.0.0.1:");
});

test(
  "Client.restart and restartWorkers replace the process of a worker whose nanny's port is closed",
  () => [],
  async ({ network, far, run }) => {
    await network.closePort(9001);
    await announced(far("--nanny", "--nanny-port", "9001"));
    assertEquals(await run("restart"), { outcomes: ["OK"], processes: 3 });
  },
);
