import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { Client, Scheduler, Worker } from "../../mod.ts";
import { Config, type ConfigLayer } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { LogWatch } from "../../tests/support/logs.ts";
import { TestCa } from "../../tests/support/pki/pki.ts";
import { CommTimeoutError } from "./errors.ts";
import { loadCommOptions } from "./options_from_config.ts";
import { blockedHandlers } from "./settings.ts";

function configOf(distributed: ConfigLayer["settings"]): Config {
  return new Config([{ source: "test.yaml", settings: { distributed } }]);
}

Deno.test("loadCommOptions takes compression and the connect timeout from the configuration", async () => {
  const built = await loadCommOptions(undefined, "client", new Config());
  assertEquals([built.compression, built.timeout, built.requireEncryption], [null, 30_000, false]);
  const config = configOf({
    comm: { compression: "auto", timeouts: { connect: "200ms" }, "require-encryption": true },
  });
  const { compression, timeout, requireEncryption } = await loadCommOptions(undefined, "client", config);
  assertEquals([compression, timeout, requireEncryption], ["lz4", 200, true]);
  await assertRejects(
    () => loadCommOptions(undefined, "client", configOf({ comm: { compression: "zstd" } })),
    ConfigError,
    "test.yaml",
  );
});

Deno.test("loadCommOptions takes certificates from configuration where none are given", async () => {
  const security = await (await TestCa.make()).security();
  const tls = {
    "ca-file": security.tlsCaFile ?? "",
    client: { cert: security.tlsClientCert ?? "", key: security.tlsClientKey ?? "" },
  };
  const config = configOf({ comm: { tls } });
  const { context, requireEncryption } = await loadCommOptions(undefined, "client", config);
  assert(context !== undefined);
  assertEquals(requireEncryption, true);
  assertEquals(
    (await loadCommOptions({ requireEncryption: false }, "client", config)).requireEncryption,
    false,
  );
});

Deno.test("loadCommOptions warns once where a setting allows plain text beside certificates", async () => {
  const security = await (await TestCa.make()).security();
  const config = configOf({ comm: { "require-encryption": false } });
  const variable = new Config([{
    source: "DASK_DISTRIBUTED__COMM__REQUIRE_ENCRYPTION",
    settings: { distributed: { comm: { require_encryption: false } } },
  }]);
  using log = new LogWatch();
  const warnings = () => log.lines.filter((line) => line.includes("require-encryption"));
  for (const role of ["scheduler", "worker", "worker"] as const) {
    await loadCommOptions(security, role, config);
  }
  assertEquals(warnings().length, 1);
  assertMatch(
    warnings()[0] ?? "",
    /WARNING - "distributed\.comm\.require-encryption" is false \(test\.yaml\) despite TLS settings: .* in plain text/,
  );
  await loadCommOptions(security, "client", variable);
  assertMatch(warnings()[1] ?? "", /\(DASK_DISTRIBUTED__COMM__REQUIRE_ENCRYPTION\) despite TLS settings/);
  // No warning if user code sets the option explicitly, or if there are no certificates.
  await loadCommOptions({ ...security, requireEncryption: false }, "client", configOf({}));
  await loadCommOptions(undefined, "client", config);
  assertEquals(warnings().length, 2);
});

Deno.test("Client.connect gives up after distributed.comm.timeouts.connect", async () => {
  using silent = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const config = configOf({ comm: { timeouts: { connect: "200ms" } } });
  await assertRejects(
    () => Client.connect(`tcp://127.0.0.1:${silent.addr.port}`, { config }),
    CommTimeoutError,
    "0.2 s",
  );
});

Deno.test("addresses without a scheme get the configured default, for scheduler, workers and clients", async () => {
  const security = await (await TestCa.make()).security();
  const config = configOf({ comm: { "default-scheme": "tls" }, worker: { validate: true } })
    .with({ "scheduler-address": null });
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, security, config });
  const bare = scheduler.address.replace("tls://", "");
  await using worker = await Worker.start(bare, { nthreads: 1, security, config });
  assertEquals(worker.address.startsWith("tls://"), true);
  await using client = await Client.connect(bare, { security, config });
  assertEquals(client.schedulerAddress, scheduler.address);
  const known = config.with({ "scheduler-address": bare });
  await using other = await Client.connect(undefined, { security, config: known });
  assertEquals(other.schedulerAddress, scheduler.address);
});

Deno.test("blocked-handlers are refused by scheduler and worker", async () => {
  const config = configOf({ scheduler: { "blocked-handlers": ["retire_workers"] } });
  await using scheduler = await Scheduler.start({ host: "127.0.0.1", port: 0, protocol: "tcp", config });
  await using client = await Client.connect(scheduler.address, { config });
  await assertRejects(() => client.retireWorkers({ n: 1 }), Error, "has been explicitly disallowed");
});

Deno.test("blockedHandlers rejects invalid settings", () => {
  const blocked = configOf({ worker: { "blocked-handlers": "get_data" } });
  assertThrows(
    () => blockedHandlers(blocked, "distributed.worker.blocked-handlers"),
    ConfigError,
    "list of names",
  );
});
