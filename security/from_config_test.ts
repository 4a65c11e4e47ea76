import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import { withConfigured } from "../comm/core/options_from_config.ts";
import { Config, type ConfigLayer } from "../runtime/config/config.ts";
import { ConfigError } from "../runtime/config/errors.ts";
import { loadConfig } from "../runtime/config/load.ts";
import { loadVectors, type Vector } from "../tests/support/protocol/vectors.ts";
import { SecurityError } from "./material/errors.ts";
import { asksForTls, configuredSecurity, requiresEncryption } from "./security.ts";
import { resolve } from "node:path";
import { withAbsoluteFiles } from "./absolute_files.ts";

function tls(settings: ConfigLayer["settings"]): Config {
  return new Config([{ source: "tls.yaml", settings: { distributed: { comm: { tls: settings } } } }]);
}

Deno.test("configuredSecurity reads every setting", () => {
  const config = tls({
    "ca-file": "ca.pem",
    ciphers: "ECDHE+AESGCM",
    "min-version": 1.3,
    "max-version": 1.3,
    scheduler: { cert: "s.pem", key: "s.key" },
    worker: { cert: "w.pem", key: "w.key" },
    client: { cert: "c.pem", key: "c.key" },
    "crl-file": "crl.pem",
    revoked: ["0a1b"],
    authorization: [{ cn: "worker-*", role: "worker" }],
  }).with({ "distributed.comm.require_encryption": true });
  assertEquals<unknown>(
    { ...configuredSecurity(config) },
    {
      requireEncryption: true,
      tlsCaFile: "ca.pem",
      tlsCiphers: "ECDHE+AESGCM",
      tlsMinVersion: "1.3",
      tlsMaxVersion: "1.3",
      tlsSchedulerCert: "s.pem",
      tlsSchedulerKey: "s.key",
      tlsWorkerCert: "w.pem",
      tlsWorkerKey: "w.key",
      tlsClientCert: "c.pem",
      tlsClientKey: "c.key",
      tlsCrlFile: "crl.pem",
      tlsRevoked: ["0a1b"],
      authorization: { rules: [{ cn: "worker-*", role: "worker" }] },
    },
  );
});

Deno.test("configuredSecurity does not enable TLS for the built-in settings", () => {
  const security = configuredSecurity(new Config());
  assertEquals<unknown>({ ...security }, {});
  assertEquals([asksForTls(security), requiresEncryption(security)], [false, false]);
});

Deno.test("configuredSecurity does not enable TLS for Dask's default file", () => {
  const config = tls({ "ca-file": null, ciphers: null, "min-version": 1.2, "max-version": null });
  assertEquals(asksForTls(configuredSecurity(config)), false);
});

Deno.test("configuredSecurity takes rules as a section, too", () => {
  const rules = [{ uri: "spiffe://acme/worker/*", role: "worker" }];
  assertEquals<unknown>(
    configuredSecurity(tls({ "ca-file": "ca.pem", authorization: { rules } })).authorization,
    {
      rules,
    },
  );
});

Deno.test("configuredSecurity: certificates from configuration forbid plain text", () => {
  assertEquals(requiresEncryption(configuredSecurity(tls({ "ca-file": "ca.pem" }))), true);
  const off = tls({ "ca-file": "ca.pem" }).with({ "distributed.comm.require-encryption": false });
  assertEquals(requiresEncryption(configuredSecurity(off)), false);
});

Deno.test("configuredSecurity hides PEM text", () => {
  const pem = "-----BEGIN PRIVATE KEY-----\nMIGHSECRET\n-----END PRIVATE KEY-----\n";
  const config = tls({ "ca-file": "ca.pem", client: { cert: "c.pem", key: pem } });
  const security = configuredSecurity(config);
  assertEquals(security.tlsClientKey, pem);
  assertEquals(Deno.inspect(security).includes("SECRET"), false);
  assertEquals(JSON.stringify(security).includes("SECRET"), false);
  assertEquals(Deno.inspect(config, { depth: 100 }).includes("SECRET"), false);
  assertEquals(JSON.stringify(config).includes("SECRET"), false);
});

const REFUSED: readonly [
  settings: ConfigLayer["settings"],
  type: typeof SecurityError | typeof ConfigError,
  message: RegExp,
][] = [
  [
    { "min-version": "1.3" },
    SecurityError,
    /"distributed\.comm\.tls\.min-version" must be the number 1\.2 or 1\.3.*tls\.yaml/,
  ],
  [{ "max-version": 1.1 }, SecurityError, /max-version" must be .* not 1\.1/],
  [{ "min-version": 1.3, "max-version": 1.2 }, SecurityError, /\(tls\.yaml\): .*above/],
  [{ client: { key: "k.pem" } }, SecurityError, /tls\.yaml.*without "tlsClientCert"/],
  [{ ciphers: "nope" }, SecurityError, /tls\.yaml.*nope/],
  [{ revoked: "0a1b" }, SecurityError, /tls\.yaml/],
  [{ "ca-file": "c", authorization: [{ cn: "*" }] }, SecurityError, /authorization\.rules\[0\]\.role/],
  [{ "ca-file": 5 }, ConfigError, /"distributed\.comm\.tls\.ca-file" must be a non-empty string.*tls\.yaml/],
];

for (const [settings, type, message] of REFUSED) {
  Deno.test(`configuredSecurity refuses ${JSON.stringify(settings)}, naming the source`, () => {
    assertMatch(
      assertThrows(() => configuredSecurity(tls(settings)), type as new (message: string) => Error).message,
      message,
    );
  });
}

Deno.test("withConfigured: given fields override the configuration, and a key stays with its certificate", () => {
  const config = tls({
    "ca-file": "ca.pem",
    "min-version": 1.3,
    worker: { cert: "w.pem", key: "w.key" },
    client: { cert: "c.pem", key: "c.key" },
  });
  assertEquals<unknown>(
    { ...withConfigured({ tlsClientCert: "mine.pem", tlsMinVersion: "1.2" }, config) },
    {
      tlsCaFile: resolve("ca.pem"),
      tlsMinVersion: "1.2",
      tlsWorkerCert: resolve("w.pem"),
      tlsWorkerKey: resolve("w.key"),
      tlsClientCert: "mine.pem",
    },
  );
  assertEquals(
    { ...withConfigured(undefined, config) },
    { ...withAbsoluteFiles(configuredSecurity(config)) },
  );
});

/** Why a vector is not checked here. */
function elsewhere(vector: Vector): string | undefined {
  if (vector["config"] === undefined) return "reprs and links (python's own; security_test.ts, comm/)";
  if (vector["error"] === undefined || Object.keys(vector["config"] as Vector).length > 0) return undefined;
  return "refused keywords, ciphers and files (security_test.ts, cipher_string_test.ts, tls_context_test.ts)";
}

/** Keywords of Dask's `Security`; versions are members of an enumeration there. */
function fieldsOf(keywords: Vector): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(keywords).filter(([, value]) => value !== null).map(([name, value]) => [
      name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase()),
      value === "771" ? "1.2" : value === "772" ? "1.3" : value,
    ]),
  );
}

Deno.test("withConfigured agrees with Dask on refused settings, versions, and require-encryption", () => {
  const skipped = new Map<string, string[]>();
  for (const vector of loadVectors("security")) {
    const id = String(vector["id"]);
    const reason = elsewhere(vector);
    if (reason !== undefined) {
      skipped.set(reason, [...skipped.get(reason) ?? [], id]);
      continue;
    }
    const config = new Config().with(vector["config"] as Vector, "vector");
    const given = fieldsOf(vector["kwargs"] as Vector);
    if (vector["error"] !== undefined) {
      assertThrows(() => withConfigured(given, config), SecurityError, undefined, id);
      continue;
    }
    const security = withConfigured(given, config);
    assertEquals(requiresEncryption(security), vector["require_encryption"], id);
    const context = vector["context"] as Vector | null;
    if (context === null) continue;
    assertEquals(security.tlsMinVersion ?? "1.2", context["min"] === "TLSv1_3" ? "1.3" : "1.2", id);
    assertEquals(security.tlsMaxVersion ?? "1.3", context["max"] === "TLSv1_2" ? "1.2" : "1.3", id);
  }
  const ids = [...skipped.values()].flat();
  assert(ids.length <= 25, `${ids.length} are skipped`);
  for (const [reason, names] of skipped) {
    // deno-lint-ignore no-console
    console.info(`security.json: ${names.length} elsewhere: ${reason}: ${names}`);
  }
});

Deno.test("configuredSecurity reads variables", () => {
  const config = loadConfig({
    env: {
      DASK_DISTRIBUTED__COMM__TLS__CA_FILE: "ca.pem",
      DASK_DISTRIBUTED__COMM__TLS__WORKER__CERT: "w.pem",
      DASK_DISTRIBUTED__COMM__TLS__MAX_VERSION: "1.2",
    },
  });
  assertEquals<unknown>(
    { ...configuredSecurity(config) },
    { tlsCaFile: "ca.pem", tlsWorkerCert: "w.pem", tlsMaxVersion: "1.2" },
  );
});
