import { assert, assertEquals, assertRejects } from "@std/assert";
import { LogWatch } from "../../tests/support/logs.ts";
import { JoinPki } from "../../tests/support/pki/join_pki.ts";
import { testFile } from "../../tests/support/stored.ts";
import { loadConfig } from "../../runtime/config/load.ts";
import { portable } from "../inline_files.ts";
import { SecurityError } from "../material/errors.ts";
import { configuredSecurity, Security } from "../security.ts";
import { loadTlsContext, TlsContext } from "./tls_context.ts";

const [pki, other] = [await JoinPki.make(), await JoinPki.make()];

Deno.test("loadTlsContext refuses issuers that are incomplete, mixed up, or ordinary CAs", async () => {
  const { tlsWorkerIssuerKey: _, ...incomplete } = pki.security;
  const cases: readonly (readonly [Security, string])[] = [
    [incomplete, 'also needs "tlsWorkerIssuerKey"'],
    [{ ...pki.security, tlsTokenIssuerCert: other.authority.cert }, "is not a token issuer"],
    [{ ...pki.security, tlsWorkerIssuerCert: pki.issuers.token.cert }, "is not a worker issuer"],
    [{ ...pki.security, tlsTokenIssuerCert: other.issuers.token.cert }, "were not made together"],
    [{ ...pki.security, tlsWorkerIssuerKey: pki.issuers.token.key }, "does not belong"],
  ];
  for (const [security, why] of cases) {
    await assertRejects(() => loadTlsContext(security, "scheduler"), SecurityError, why);
  }
});

Deno.test("a scheduler keeps running without joins once the CA above its issuer of 0.3 is replaced", async () => {
  using log = new LogWatch();
  const stored = configuredSecurity(loadConfig({ path: testFile("0.3.0/scheduler.yaml"), env: {} }));
  const context = await loadTlsContext(stored, "scheduler");
  assertEquals(context.acceptsJoins, true);
  const { tlsCaFile = "", tlsSchedulerCert = "", tlsSchedulerKey = "" } = other.security;
  await context.reload({ ...stored, tlsCaFile, tlsSchedulerCert, tlsSchedulerKey });
  await log.line(/No worker can join by token.*--issuers --force/);
  assertEquals([context.acceptsJoins, context.trust.anchors(true).length], [false, 1]);
});

Deno.test("the issuer's key and other roles' keys are not passed to threads and processes, or shown", async () => {
  const keysOf = (security: Security) => Object.keys(security).filter((field) => field.endsWith("Key"));
  assertEquals(keysOf(TlsContext.record(await loadTlsContext(pki.security, "client"))), ["tlsClientKey"]);
  assertEquals(keysOf(await portable(pki.security, "worker")), ["tlsWorkerKey"]);
  assertEquals(keysOf(await portable(pki.security, "scheduler")), ["tlsSchedulerKey", "tlsWorkerIssuerKey"]);
  const context = await loadTlsContext(pki.security, "scheduler");
  const shown = [
    context,
    TlsContext.record(context),
    Security.describe(pki.security),
    context.sharedPolicy(),
  ];
  assert(
    !(Deno.inspect(shown, { depth: 10, strAbbreviateSize: 1e6 }) + JSON.stringify(shown)).includes(
      "PRIVATE KEY",
    ),
  );
});
